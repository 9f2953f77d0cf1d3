/** The Linux capabilities that an operator grants the app's user. No release can ask for one. */
import { OtaError } from '../../../core/base/errors.ts'
import { readProc } from '../../system/proc.ts'
import { findProgram, systemPath } from '../jail/system-mounts.ts'
import type { AppUser } from './app-user.ts'

/** In the order of their bits. */
export const capabilityNames: readonly string[] = `CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID
  KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK
  IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE
  SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE
  MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE`
  .split(/\s+/)
  .map((name) => `CAP_${name}`)

/** The capabilities in one of this process's sets: effective or ambient. */
function ownCapabilities(set: 'CapEff' | 'CapAmb'): readonly string[] {
  const mask = new RegExp(`^${set}:\\s*(\\w+)`, 'm').exec(readProc('self/status'))?.[1] ?? '0'
  return capabilityNames.filter((_, bit) => ((BigInt(`0x${mask}`) >> BigInt(bit)) & 1n) === 1n)
}

/**
 * Adds the configured capabilities, and the node's ambient ones, which its unit can set. An ambient set
 * that can change users is meant for the node itself, as in some containers, and would make the app
 * root. Throws `CONFIG_INVALID` if this process cannot pass them on.
 */
export async function withCapabilities(
  user: AppUser,
  configured: readonly string[]
): Promise<AppUser> {
  const [effective, ambient] = [ownCapabilities('CapEff'), ownCapabilities('CapAmb')]
  const missing = configured.filter((name) => !effective.includes(name))
  if (missing.length > 0) {
    throw new OtaError(
      'CONFIG_INVALID',
      `[app] capabilities: the node lacks ${missing.join(', ')}`,
      {
        hint: "add that to the container's capabilities, or to CapabilityBoundingSet in the node's unit"
      }
    )
  }
  const granted = [...configured, ...(ambient.includes('CAP_SETUID') ? [] : ambient)]
  if (granted.length === 0) return user
  if ((await findProgram('setpriv', systemPath)) === null) {
    throw new OtaError('CONFIG_INVALID', "setpriv is needed to grant the app's user capabilities", {
      hint: 'install util-linux'
    })
  }
  return { ...user, capabilities: [...new Set(granted)] }
}
