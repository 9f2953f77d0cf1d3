/**
 * Spawns the first process of a jail (sandbox), without this process's environment, terminal or open files.
 */
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs/promises'
import { constants } from 'node:os'
import { promisify } from 'node:util'
import { concat, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { assert } from '../../../core/base/assert.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import {
  allClosed,
  openOutputPipes,
  socketPipes,
  spawnWithOutput,
  type OutputPipes
} from '../../system/output-pipes.ts'
import { onDisk } from '../../system/system-errors.ts'
import { Watchdog } from '../../system/run-bounded.ts'
import { listDescriptors, readDescriptorFlags } from '../../system/proc.ts'
import { withFileSync } from '../../system/files.ts'
import { jailUser, type JailExit, type JailJob } from './job.ts'

/** A shell reports death by signal as 128 plus the signal number. */
const signalBase = 128

interface Part {
  readonly isStdout: boolean
  readonly bytes: Bytes
}

/**
 * Runs a program with a clean environment and limits on time and output, until its streams close.
 * `started` tells whether it wrote to descriptor 3.
 */
export async function spawnBounded(
  argv: readonly string[],
  path: string,
  { limits, signal, opensOutput }: Pick<JailJob, 'limits' | 'signal' | 'opensOutput'>
): Promise<{ readonly end: JailExit; readonly started: boolean }> {
  const pipes = opensOutput === true ? await openOutputPipes() : socketPipes
  const { child, streams } = spawnWithOutput(pipes, (output) =>
    spawnIsolated(argv, { path, pipes: 3, output })
  )
  const closed = allClosed(streams)
  const bounds = { timeMs: limits.timeMs, outputMax: limits.outputBytes, signal }
  const watchdog = new Watchdog(() => child.kill('SIGKILL'), bounds)
  const parts: Part[] = []
  for (const [index, stream] of streams.entries()) {
    stream.on('data', (bytes: Bytes) => {
      const left = watchdog.outputLeft
      if (left > 0) parts.push({ isStdout: index === 0, bytes: bytes.slice(0, left) })
      watchdog.onOutput(bytes.byteLength)
    })
  }
  let started = false
  child.stdio[3]?.on('data', () => (started = true))
  await Promise.all([once(child, 'close'), closed]).finally(() => watchdog.stop())
  const { timedOut, overflowed } = watchdog
  const output = concat(parts.map(({ bytes }) => bytes))
  const stdout = concat(parts.flatMap(({ isStdout, bytes }) => (isStdout ? [bytes] : [])))
  const how =
    timedOut || overflowed
      ? { exit: null, signal: 'SIGKILL' }
      : exitStatus(child.exitCode, child.signalCode)
  return { end: { ...how, timedOut, overflowed, output, stdout }, started }
}

function exitStatus(code: number | null, by: string | null): Pick<JailExit, 'exit' | 'signal'> {
  if (code === null) return { exit: null, signal: by }
  const names = Object.entries(constants.signals)
  const name = names.find(([, number]) => code === signalBase + number)?.[0] ?? null
  return name === null ? { exit: code, signal: null } : { exit: null, signal: name }
}

/** Recursively chowns a folder, unless the owner already has it. */
export async function chownForJail(
  folder: string,
  path: string,
  owner = `${jailUser}:${jailUser}`
): Promise<void> {
  await onDisk('change the owner of', folder, async () => {
    if ((await fs.lstat(folder)).uid === Number(owner.split(':')[0])) return
    await promisify(execFile)('chown', ['-hR', owner, '--', folder], { env: { PATH: path } })
  })
}

/** `failure` is the last line that the jail printed, or an errno. */
export function jailSetupError(failure: string, hint: string, cause?: unknown): OtaError {
  const reason = failure === '' ? 'it exited during setup' : failure.slice(0, 300)
  return new OtaError('CANNOT_BUILD', `cannot create the jail: ${reason}`, { hint, cause })
}

/** These values are later split at newlines. */
export function checkMounts(
  { cwd, readOnly, writable }: Pick<JailJob, 'cwd' | 'readOnly' | 'writable'>,
  otherPaths: readonly string[] = []
): void {
  const paths = [...readOnly, ...writable].flatMap(({ path, at }) => [path, at])
  for (const path of [cwd, ...paths, ...otherPaths]) {
    assert(path.startsWith('/') && !/\p{Cc}/u.test(path), 'an absolute single-line path')
  }
  const isHidden = readOnly.some(({ at }) => writable.some((mount) => isWithin(at, mount.at)))
  assert(!isHidden, 'nothing read-only lies in a place that may be written')
}

/** `O_CLOEXEC`, as `/proc/PID/fdinfo` shows it. */
const closeOnExec = 0o2_000_000

/**
 * Starts a jail's first process with no input and `pipes` pipes from descriptor 1 on. It gets none
 * of this process's environment, terminal or open files. `output` replaces the first two pipes.
 */
export function spawnIsolated(
  [name = '', ...args]: readonly string[],
  { path, pipes, output = [] }: { path: string; pipes: number; output?: OutputPipes['stdio'] }
): ChildProcess {
  const inherited = new Set(inheritableDescriptors())
  return withFileSync('/dev/null', 'r', (devNull) => {
    // `spawn` cannot close a descriptor in the child, but it can replace one.
    const stdio = Array.from({ length: Math.max(pipes, ...inherited) + 1 }, (_, fd) => {
      if (fd >= 1 && fd <= pipes) return output[fd - 1] ?? ('pipe' as const)
      return inherited.has(fd) ? devNull : ('ignore' as const)
    })
    // A new session cuts off access to the controlling terminal.
    return spawn(name, args, { detached: true, env: { PATH: path, LC_ALL: 'C' }, stdio })
  })
}

/** Node protects its own descriptors, but not those of addons or high ones from its parent. */
function inheritableDescriptors(): readonly number[] {
  return listDescriptors('self').filter(
    (fd) => ((readDescriptorFlags(fd) ?? closeOnExec) & closeOnExec) === 0
  )
}
