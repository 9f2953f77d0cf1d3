/** Finds a working sandbox and runs programs in it. */
import { assert } from '../../../core/base/assert.ts'
import { toText } from '../../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../../core/base/errors.ts'
import { MIB, SECOND } from '../../../core/base/units.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { listPids, readStatus } from '../../system/proc.ts'
import { jailUser, type JailExit, type JailJob } from './job.ts'
import { bwrapArgv, unshareArgv, withScratch } from './command-line.ts'
import { findProgram, systemPath, systemMounts, type SystemMounts } from './system-mounts.ts'
import { chownForJail, spawnBounded, checkMounts, jailSetupError } from './spawn.ts'

export type JailKind = 'bwrap' | 'unshare'

/**
 * A sandbox with a read-only system and the job's folders, and no network, host processes, home or
 * inherited environment. The program is unprivileged and dies with its parent.
 */
export interface Jail {
  readonly kind: JailKind
  /** Search path for the sandbox tools. */
  readonly path: string
  readonly system: SystemMounts
  /** The process limit covers this jail alone. Otherwise all processes of its user count. */
  readonly hasOwnProcessLimit?: true
}

export type JailLookup =
  | { readonly tag: 'jail'; readonly jail: Jail }
  | { readonly tag: 'none'; readonly why: string }

export interface FindJailOptions {
  readonly path?: string
  readonly kinds?: readonly JailKind[]
}

const setupHint = 'it needs Linux with bubblewrap, or util-linux and user namespaces'

const probeLimits = {
  timeMs: 20 * SECOND,
  memoryBytes: 256 * MIB,
  tmpBytes: MIB,
  fileBytes: MIB,
  outputBytes: 64 * 1_024,
  // Without `hasOwnProcessLimit`, the threads of all other jails count too.
  processes: 512
}

/** Checks the isolation: unprivileged user, few processes, no home, read-only system. */
const probe =
  'set -- /proc/[0-9]*; test "$(id -u)" = 65534 && test $# -lt 10 && test ! -e /home && ' +
  'test ! -e /root && test ! -w /usr && test "$(grep -c : /proc/net/dev)" -le 1'

/** Tries bubblewrap, then `unshare`. Containers and hardened kernels often permit neither. */
export async function findJail(options: FindJailOptions = {}): Promise<JailLookup> {
  const path = options.path ?? systemPath
  const reasons: string[] = []
  const system = await systemMounts()
  for (const kind of options.kinds ?? ['bwrap', 'unshare']) {
    if ((await findProgram(kind, path)) === null) {
      reasons.push(`${kind} is not installed`)
      continue
    }
    let failure: string | null = null
    for (const counting of countingModes()) {
      const jail: Jail = { kind, path, system, ...counting }
      failure = await tryJail(jail)
      if (failure === null) return { tag: 'jail', jail }
    }
    reasons.push(`${kind}: ${failure}`)
  }
  return { tag: 'none', why: reasons.join('; ') }
}

/**
 * Since Linux 5.14 processes are counted per user namespace. A non-root jail always has one; root
 * needs an extra one, which the host may forbid.
 */
function countingModes(): readonly Pick<Jail, 'hasOwnProcessLimit'>[] {
  return process.getuid?.() === 0 ? [{ hasOwnProcessLimit: true }, {}] : [{}]
}

/** Returns the failure reason, or null. */
async function tryJail(jail: Jail): Promise<string | null> {
  const argv = ['sh', '-c', probe]
  const job = { argv, cwd: '/tmp', readOnly: [], writable: [], env: new Map<string, string>() }
  const end = await attempt(() => runJailed(jail, { ...job, limits: probeLimits }))
  if (isOtaError(end)) return end.message
  return end.exit === 0 ? null : 'the isolation check failed'
}

/**
 * Runs a program in a jail and returns how it exited. Throws `CANNOT_BUILD` if the jail cannot be
 * created. Aborting `signal` kills the program and throws the abort reason.
 */
export async function runJailed(jail: Jail, job: JailJob): Promise<JailExit> {
  checkJob(job)
  checkMounts(job)
  job.signal?.throwIfAborted()
  return await withScratch(async (scratch) => {
    const isRoot = process.getuid?.() === 0
    const buildArgv = jail.kind === 'bwrap' ? bwrapArgv : unshareArgv
    const { system, hasOwnProcessLimit = false } = jail
    const counted = isRoot && !hasOwnProcessLimit ? allowForExistingThreads(job) : job
    const argv = buildArgv({ job: counted, scratch, system, isRoot, hasOwnProcessLimit })
    try {
      if (isRoot) for (const { path } of job.writable) await chownForJail(path, jail.path)
      const { end, started } = await spawnBounded(argv, jail.path, job)
      job.signal?.throwIfAborted()
      if (started || end.timedOut) return end
      throw jailSetupError(toText(end.output).trim().split('\n').at(-1) ?? '', setupHint)
    } catch (cause) {
      // Already explained, or aborted by the caller.
      if (isOtaError(cause, 'CANNOT_BUILD') || job.signal?.aborted === true) throw cause
      const failure = isOtaError(cause) ? cause.message : errnoOf(cause)
      if (failure === null) throw cause
      throw jailSetupError(failure, setupHint, cause)
    }
  })
}

/** Raises the process limit by the threads that the jail user already runs. */
function allowForExistingThreads(job: JailJob): JailJob {
  const processes = job.limits.processes + countThreads(jailUser)
  return { ...job, limits: { ...job.limits, processes } }
}

/** These values are later split at spaces and "=". */
function checkJob({ argv, env }: JailJob): void {
  const [program = ''] = argv
  assert(program !== '' && !program.includes('=') && !program.startsWith('-'), 'a program is named')
  for (const name of env.keys()) assert(/^[A-Za-z_]\w*$/.test(name), 'a name of a variable')
}

/** A user's thread count as RLIMIT_NPROC sees it; 0 without `/proc`. */
function countThreads(uid: string): number {
  return listPids()
    .map(readStatus)
    .reduce((sum, status) => sum + (status?.uid === Number(uid) ? status.threads : 0), 0)
}
