/** Wraps a command so that it runs as the app user, unprivileged and within its limits. */
import { constants } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { codeRangeBytes } from '../../system/code-range.ts'
import { readLimit, readStatus } from '../../system/proc.ts'
import { findProgram, systemPath } from '../jail/system-mounts.ts'
import { findDelegatedCgroup } from './cgroup.ts'
import {
  enforcedLimits,
  prlimitArgv,
  type Limits,
  type LimitsView,
  type ConfinementSupport
} from './limits.ts'
import { behindWrappers, type AppUser, type Environment, type HomeMount } from './app-user.ts'
import { isAccessible } from '../../system/files.ts'

export interface UnprivilegedCommand {
  /** The wrappers and the command. Each wrapper calls `exec`, so the PID is kept. */
  readonly argv: readonly string[]
  /** The complete environment to start `argv` with. */
  readonly env: Environment
  /** For `spawn`, when there is no `setpriv`. Setting both IDs clears the other groups. */
  readonly uid?: number
  readonly gid?: number
  readonly limits: LimitsView
  /** Whether `no_new_privs` is set. */
  readonly noNewPrivileges: boolean
}

/** That of a systemd service, whatever the node's own is. */
export const defaultUmask = 0o022

/** Joins the cgroup named by `$0` while still privileged. */
const enter = 'echo $$ > "$0/cgroup.procs" && exec "$@"'

/**
 * Uses `setpriv` to switch user and groups, keep only the user's capabilities and forbid new privileges.
 * Without it, the caller's `spawn` switches user. `group` is the slot's existing cgroup.
 */
export function dropPrivileges(
  argv: readonly string[],
  options: {
    readonly user: AppUser | null
    readonly limits: Limits
    /** The command's variables. No wrapper gets them before the user is switched. */
    readonly env?: Environment
    readonly group?: string | null
    /** Apply the user's supplementary groups, which needs an entry in `/etc/passwd`. */
    readonly initGroups?: boolean
    readonly umask?: number
    /** See `newProcessTag`. */
    readonly tag?: number
  },
  support: ConfinementSupport
): UnprivilegedCommand {
  const { user, group = null, env = {} } = options
  const inGroup = group !== null && support.cgroup !== null ? group : null
  const limits = enforcedLimits(options.limits, { ...support, cgroup: inGroup }, user)
  const prlimit = prlimitArgv(limits, support)
  const isTagged = options.tag !== undefined && prlimit.length > 0 && support.canTag === true
  const tagged = isTagged ? [`--locks=${options.tag}:`] : []
  const command = [...prlimit, ...tagged, ...umaskArgv(options.umask, support), ...argv]
  const { setpriv } = support
  // Only root can switch users; `doctor` reports when that is not possible.
  const other = support.isRoot ? user : null
  if (setpriv === null) {
    const ids = other === null ? {} : { uid: other.uid, gid: other.gid }
    return { argv: command, env, ...ids, limits: withoutGroup(limits), noNewPrivileges: false }
  }
  const groups = options.initGroups === true ? '--init-groups' : '--clear-groups'
  const userArgs =
    other === null
      ? []
      : [`--reuid=${other.uid}`, `--regid=${other.gid}`, groups, ...capabilityArgs(other)]
  const dropped = [setpriv, ...userArgs, '--no-new-privs', '--']
  const entered = inGroup === null ? [] : ['/bin/sh', '-c', enter, inGroup]
  const mounted = other?.mount === undefined ? [] : mountArgv(other.mount)
  const wrappers = [...entered, ...mounted, ...dropped]
  const wrapped =
    other === null
      ? { argv: [...wrappers, ...command], env }
      : behindWrappers(wrappers, { argv: command, env })
  return { ...wrapped, limits, noNewPrivileges: true }
}

/** Only ambient capabilities outlast an `exec`, and each must also be inheritable. */
function capabilityArgs({ capabilities = [] }: AppUser): readonly string[] {
  const added = capabilities.map((name) => `+${name.replace('CAP_', '').toLowerCase()}`)
  const inheritable = `--inh-caps=${['-all', ...added].join()}`
  return added.length === 0 ? [inheritable] : [inheritable, `--ambient-caps=${added.join()}`]
}

function umaskArgv(umask: number | undefined, support: ConfinementSupport): readonly string[] {
  if (umask === undefined || umask === support.umask) return []
  return ['/bin/sh', '-c', 'umask "$0" && exec "$@"', umask.toString(8).padStart(3, '0')]
}

function mountArgv({ unshare, closed, home }: HomeMount): readonly string[] {
  const mounts = [
    'umask 022',
    'cd "$1"',
    'mount -n -t tmpfs -o nosuid,nodev,mode=0755,size=64k upswell "$0"',
    'mkdir -p "$1"',
    'mount -n --no-canonicalize --rbind /proc/self/cwd "$1"'
  ].join(' && ')
  const script = `sh -c '${mounts}' "$0" "$1" && shift && exec "$@"`
  return [unshare, '--mount', '--propagation', 'slave', '/bin/sh', '-c', script, closed, home]
}

/** Without `setpriv` nothing runs before the drop that could enter the group. */
function withoutGroup(limits: LimitsView): LimitsView {
  const none = { value: null, by: 'nothing' } as const
  const of = (limit: LimitsView['memory']) => (limit.by === 'cgroup' ? none : limit)
  return { memory: of(limits.memory), pids: of(limits.pids), nofile: limits.nofile }
}

/**
 * Detects the confinement tools of this host. With `readOnly`, no cgroup is prepared and this process
 * stays in its own.
 */
export async function detectConfinement({ readOnly = false } = {}): Promise<ConfinementSupport> {
  const [setpriv, prlimit, cgroup] = await Promise.all([
    findProgram('setpriv', systemPath),
    findProgram('prlimit', systemPath),
    readOnly ? Promise.resolve(null) : findDelegatedCgroup()
  ])
  const openFiles = readLimit('self', 'open files')?.hard ?? Infinity
  const nofileHard = openFiles === Infinity ? null : openFiles
  const isRoot = process.getuid?.() === 0
  const inherited = {
    codeRangeBytes: codeRangeBytes('self'),
    umask: readStatus('self')?.umask ?? null,
    canTag: readLimit('self', 'file locks')?.hard === Infinity
  }
  return { setpriv, prlimit, cgroup, nofileHard, isRoot, ...inherited }
}

/**
 * The errno that executing a program would give, or null. Checked in advance, because behind the
 * wrappers a missing program looks like an ordinary exit.
 */
export async function execErrno(
  program: string,
  { cwd, path }: { readonly cwd: string; readonly path: string }
): Promise<'ENOENT' | 'EACCES' | null> {
  if (!program.includes('/')) {
    return (await findProgram(program, path)) === null ? 'ENOENT' : null
  }
  const file = isAbsolute(program) ? program : join(cwd, program)
  if (!(await isAccessible(file))) return 'ENOENT'
  return (await isAccessible(file, constants.X_OK)) ? null : 'EACCES'
}
