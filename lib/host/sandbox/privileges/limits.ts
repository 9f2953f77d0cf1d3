/** Decides which resource limits can be enforced, and by which mechanism. */
import type { AppUser } from './app-user.ts'

/** An app's resource limits; null means unlimited. */
export interface Limits {
  readonly memory: number | null
  readonly pids: number | null
  readonly nofile: number | null
}

export const noLimits: Limits = { memory: null, pids: null, nofile: null }

/** The confinement tools available on this host. */
export interface ConfinementSupport {
  /** The delegated cgroup, with the memory and pids controllers. */
  readonly cgroup: string | null
  /** Absolute path; null if not installed. */
  readonly setpriv: string | null
  readonly prlimit: string | null
  readonly isRoot: boolean
  /** Hard limit of open files of this process; null: none. */
  readonly nofileHard: number | null
  /** Address space that this Node reserves and RLIMIT_DATA counts. Apps get the same Node. */
  readonly codeRangeBytes: number
  /** The umask that a child would inherit; null if unknown. */
  readonly umask?: number | null
  /** Whether file locks have no hard limit, so that the soft limit can hold a number that tags a process. */
  readonly canTag?: boolean
}

export type LimitMechanism = 'cgroup' | 'prlimit' | 'nothing'

/** The enforced value, which may differ from the requested one, and its mechanism. */
export interface EnforcedLimit {
  readonly value: number | null
  readonly by: LimitMechanism
}

export interface LimitsView {
  readonly memory: EnforcedLimit
  readonly pids: EnforcedLimit
  readonly nofile: EnforcedLimit
}

const unlimited: EnforcedLimit = { value: null, by: 'nothing' }

/**
 * A cgroup limits memory and processes for the whole app. The fallback, `prlimit`, limits memory
 * per process, and processes only if the app has its own user, since the kernel counts per user.
 */
export function enforcedLimits(
  requested: Limits,
  support: ConfinementSupport,
  user: AppUser | null
): LimitsView {
  const { cgroup, prlimit, nofileHard } = support
  const hasCgroup = cgroup !== null
  const hasPrlimit = prlimit !== null
  const nofile =
    requested.nofile === null ? null : Math.min(requested.nofile, nofileHard ?? Infinity)
  return {
    memory: enforced(requested.memory, hasCgroup ? 'cgroup' : hasPrlimit ? 'prlimit' : null),
    pids: enforced(
      requested.pids,
      hasCgroup ? 'cgroup' : hasPrlimit && user !== null ? 'prlimit' : null
    ),
    nofile: enforced(nofile, hasPrlimit ? 'prlimit' : null)
  }
}

/** The smaller value of each limit. */
export function stricter(a: Limits, b: Limits): Limits {
  return {
    memory: minLimit(a.memory, b.memory),
    pids: minLimit(a.pids, b.pids),
    nofile: minLimit(a.nofile, b.nofile)
  }
}

/**
 * The `prlimit` command prefix; empty if it is not installed. It limits the data segment, because a
 * JavaScript engine reserves far more address space than it uses.
 */
export function prlimitArgv(view: LimitsView, support: ConfinementSupport): readonly string[] {
  const { prlimit, codeRangeBytes } = support
  if (prlimit === null) return []
  const { value, by } = view.memory
  return [
    prlimit,
    '--core=0:0',
    ...flag('nofile', view.nofile),
    ...flag('nproc', view.pids),
    ...flag('data', { value: value === null ? null : value + codeRangeBytes, by })
  ]
}

function flag(name: string, { value, by }: EnforcedLimit): readonly string[] {
  return value === null || by !== 'prlimit' ? [] : [`--${name}=${value}:${value}`]
}

function enforced(value: number | null, by: LimitMechanism | null): EnforcedLimit {
  return value === null || by === null ? unlimited : { value, by }
}

export function minLimit(a: number | null, b: number | null): number | null {
  const both = [a, b].filter((value) => value !== null)
  return both.length === 0 ? null : Math.min(...both)
}
