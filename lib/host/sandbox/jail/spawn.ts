import { execFile } from 'node:child_process'
import * as fs from 'node:fs/promises'
import { constants } from 'node:os'
import { promisify } from 'node:util'
import { concat, type Bytes } from '../../../core/base/bytes.ts'
import {
  allClosed,
  openOutputPipes,
  socketPipes,
  spawnWithOutput
} from '../../system/output-pipes.ts'
import { onDisk } from '../../system/system-errors.ts'
import { jailUser, type JailExit, type JailJob } from './job.ts'
import { spawnIsolated } from './spawn-isolated.ts'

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
  return await new Promise((resolve, reject) => {
    const { child, streams } = spawnWithOutput(pipes, (output) =>
      spawnIsolated(argv, { path, pipes: 3, output })
    )
    const [stdout, stderr] = streams
    const ready = child.stdio[3]
    const closed = allClosed(streams)
    const parts: Part[] = []
    let [printed, started, timedOut, overflowed] = [0, false, false, false]
    const kill = (): void => void child.kill('SIGKILL')
    const timer = setTimeout(() => {
      timedOut = true
      kill()
    }, limits.timeMs)
    const collect = (bytes: Bytes, isStdout: boolean): void => {
      const left = limits.outputBytes - printed
      printed += bytes.byteLength
      if (left > 0) parts.push({ isStdout, bytes: bytes.slice(0, left) })
      if (bytes.byteLength <= left || overflowed) return
      overflowed = true
      kill()
    }
    stdout?.on('data', (bytes: Bytes) => collect(bytes, true))
    stderr?.on('data', (bytes: Bytes) => collect(bytes, false))
    ready?.on('data', () => (started = true))
    const settle = (action: () => void): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', kill)
      action()
    }
    signal?.addEventListener('abort', kill, { once: true })
    if (signal?.aborted === true) kill()
    child.once('error', (cause) => settle(() => reject(cause)))
    const finish = (code: number | null, by: string | null): void => {
      const output = concat(parts.map(({ bytes }) => bytes))
      const own = concat(parts.flatMap(({ isStdout, bytes }) => (isStdout ? [bytes] : [])))
      const how = timedOut || overflowed ? { exit: null, signal: 'SIGKILL' } : exitStatus(code, by)
      const end = { ...how, timedOut, overflowed, output, stdout: own }
      settle(() => resolve({ end, started }))
    }
    child.once('close', (code, by) => void closed.then(() => finish(code, by)))
  })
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
