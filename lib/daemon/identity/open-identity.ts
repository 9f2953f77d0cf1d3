import { join, resolve } from 'node:path'
import { equal } from '../../core/base/bytes.ts'
import { isOtaError, OtaError, orNull } from '../../core/base/errors.ts'
import type { Disk, Log, Random } from '../../core/base/ports.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { readInvite } from '../../core/trust/z32-file.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { openIdentity, type Identity } from '../../net/replica/identity.ts'
import { keyPath, readMembership, restoreKeys, saveKeyBackup } from './key-backup.ts'

/** The configured invite; null if there is none, or its file is gone or unreadable. */
export async function configuredInvite(
  disk: Disk,
  home: string,
  { invite }: Pick<NodeConfig, 'invite'>
): Promise<InviteFile | null> {
  return invite === null ? null : await orNull(() => readInvite(disk, resolve(home, invite)))
}

/** Restores damaged keys. A removed membership stays so if another invite or slot is configured. */
export async function repairIdentity(
  disk: Disk,
  log: Log,
  home: string,
  config: NodeConfig
): Promise<void> {
  await restoreKeys(disk, log, home, async ({ certificate: { invite, slot } }) => {
    const file = await configuredInvite(disk, home, config)
    return file === null || (equal(file.invite.invite, invite) && (config.slot ?? slot) === slot)
  })
}

/** Loads or creates a home's identity. Throws `CONFIG_INVALID` if it is damaged beyond repair. */
export async function openHomeIdentity(
  ports: { readonly disk: Disk; readonly random: Random; readonly nowMs: number },
  home: string,
  enrolment: { readonly invite: InviteFile | null; readonly slot: number | null }
): Promise<Identity> {
  const { disk } = ports
  const hint =
    'restore daemon/keys from a backup, or stop the node and run: ota-node reset-identity'
  const identity = await openIdentity(ports, join(home, 'daemon', 'keys'), enrolment).catch(
    (cause: unknown) => {
      if (!isOtaError(cause) || !['NOT_CANONICAL', 'CONFIG_INVALID'].includes(cause.code))
        throw cause
      throw new OtaError(cause.code, cause.message, { hint, cause })
    }
  )
  if (identity.membership !== null && (await readMembership(disk, home)) === null) {
    const text = `${keyPath(home, 'membership')} is damaged or belongs to another node key`
    throw new OtaError('CONFIG_INVALID', text, { hint })
  }
  await saveKeyBackup(disk, home).catch(inBackground)
  return identity
}
