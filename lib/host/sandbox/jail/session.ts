/** Runs a long-lived program in a jail (a sandbox without a network) and exchanges lines with it. */
import { once } from 'node:events'
import { Duplex } from 'node:stream'
import { concat, toText } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { socketLineBytesMax } from '../../../core/base/limits.ts'
import { errnoOf } from '../../system/system-errors.ts'
import type { Jail } from './jail.ts'
import type { SessionJob } from './job.ts'
import { ownerOf, sessionArgv, withScratch } from './command-line.ts'
import { chownForJail, checkMounts, jailSetupError, spawnIsolated } from './spawn.ts'
import { Watchdog } from '../../system/run-bounded.ts'
import { noop } from '../../../core/base/noop.ts'
import { assert } from '../../../core/base/assert.ts'

/** Bytes of trailing output to keep. */
const tailBytes = 64 * 1_024
const setupHint = 'a shadow needs Linux, util-linux, iproute2 and user namespaces'

/** Handlers for the line channel on descriptor 4. */
export interface SessionHandlers {
  /** Called once the program starts. `send` appends the newline. */
  readonly onBegin: (send: (line: string) => void) => void
  readonly onLine: (line: string) => void
}

export interface SessionExit {
  readonly exit: number | null
  /** The end of stdout and stderr. */
  readonly output: string
}

/**
 * Resolves when the program exits or the job's `signal` kills it. Needs an `unshare` jail. Throws
 * `CANNOT_BUILD` if the jail cannot be created.
 */
export async function runJailSession(
  jail: Jail,
  job: SessionJob,
  handlers: SessionHandlers
): Promise<SessionExit> {
  checkJob(job)
  job.signal?.throwIfAborted()
  return await withScratch(async (scratch) => {
    const isRoot = process.getuid?.() === 0
    try {
      if (isRoot) await chownWritable(job, jail.path)
      const argv = sessionArgv({ job, scratch, system: jail.system, isRoot })
      return await spawnSession(argv, { path: jail.path, signal: job.signal }, handlers)
    } catch (cause) {
      const errno = errnoOf(cause)
      if (errno === null || cause instanceof OtaError) throw cause
      throw jailSetupError(errno, setupHint, cause)
    }
  }, ownerOf(job))
}

async function chownWritable(job: SessionJob, path: string): Promise<void> {
  for (const { path: folder } of job.writable) await chownForJail(folder, path, ownerOf(job))
  for (const { upper } of job.overlays) await chownForJail(upper, path, ownerOf(job))
}

/** Runs a command that isolates itself, and then writes to descriptor 3. */
export async function spawnSession(
  argv: readonly string[],
  { path, signal }: { readonly path: string; readonly signal: AbortSignal | undefined },
  handlers: SessionHandlers
): Promise<SessionExit> {
  const child = spawnIsolated(argv, { path, pipes: 4 })
  const [, stdout, stderr, ready, channel] = child.stdio
  const output = tail([stdout, stderr])
  let started = false
  if (channel instanceof Duplex) {
    eachLine(channel.on('error', noop), handlers.onLine)
    ready?.once('data', () => {
      started = true
      handlers.onBegin((line) => channel.write(`${line}\n`))
    })
  }
  const watchdog = new Watchdog(() => child.kill('SIGKILL'), { signal })
  await once(child, 'close').finally(() => watchdog.stop())
  if (started || signal?.aborted === true) return { exit: child.exitCode, output: output() }
  throw jailSetupError(output().trim().split('\n').at(-1) ?? '', setupHint)
}

/** The last bytes of some streams, in the order they came. */
function tail(streams: readonly (NodeJS.ReadableStream | null | undefined)[]): () => string {
  let buffer: Uint8Array = new Uint8Array()
  for (const stream of streams) {
    stream?.on('data', (bytes: Uint8Array) => {
      buffer = concat([buffer, bytes]).slice(-tailBytes)
    })
  }
  return () => toText(buffer)
}

/** Drops overlong lines. */
function eachLine(stream: NodeJS.ReadableStream, onLine: (line: string) => void): void {
  let [rest, skips] = ['', false]
  stream.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) {
      if (skips) skips = false
      else onLine(line)
    }
    if (rest.length <= socketLineBytesMax) return
    rest = ''
    skips = true
  })
}

function checkJob(job: SessionJob): void {
  const layers = job.overlays.flatMap(({ lower, upper, work }) => [lower, upper, work])
  const links = job.links.flatMap(({ path, at }) => [path, at])
  checkMounts(job, [...links, ...layers, ...job.overlays.map(({ at }) => at)])
  for (const path of layers) assert(!/[,:\\]/.test(path), 'a path that options of a mount can name')
}
