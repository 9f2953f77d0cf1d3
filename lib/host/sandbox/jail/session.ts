/** Runs a long-lived program in a jail and exchanges lines with it. */
import { assert } from '../../../core/base/assert.ts'
import { concat, toText } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { socketLineBytesMax } from '../../../core/base/limits.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import { errnoOf } from '../../system/system-errors.ts'
import type { Jail } from './jail.ts'
import type { SessionJob } from './job.ts'
import { ownerOf, sessionArgv, withScratch } from './command-line.ts'
import { chownForJail } from './spawn.ts'
import { spawnIsolated } from './spawn-isolated.ts'

/** Bytes of trailing output to keep. */
const tailBytes = 64 * 1_024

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
      return await spawnSession(argv, { path: jail.path, job, handlers })
    } catch (cause) {
      const errno = errnoOf(cause)
      if (errno === null || cause instanceof OtaError) throw cause
      throw jailSetupError(errno, cause)
    }
  }, ownerOf(job))
}

async function chownWritable(job: SessionJob, path: string): Promise<void> {
  for (const { path: folder } of job.writable) await chownForJail(folder, path, ownerOf(job))
  for (const { upper } of job.overlays) await chownForJail(upper, path, ownerOf(job))
}

interface Session {
  readonly path: string
  readonly job: Pick<SessionJob, 'signal'>
  readonly handlers: SessionHandlers
}

/** Runs a command that isolates itself, and then writes to descriptor 3. */
export async function spawnSession(
  argv: readonly string[],
  { path, job, handlers }: Session
): Promise<SessionExit> {
  return await new Promise((resolve, reject) => {
    const child = spawnIsolated(argv, { path, pipes: 4 })
    const [, stdout, stderr, ready, channel] = child.stdio
    const output = tail([stdout, stderr])
    let started = false
    ready?.on('data', () => {
      if (started) return
      started = true
      handlers.onBegin((line) => {
        if (channel !== null && channel !== undefined && 'write' in channel) {
          channel.write(`${line}\n`)
        }
      })
    })
    channel?.on('error', () => undefined)
    if (channel !== null && channel !== undefined && 'read' in channel) {
      eachLine(channel, handlers.onLine)
    }
    const kill = (): void => void child.kill('SIGKILL')
    job.signal?.addEventListener('abort', kill, { once: true })
    if (job.signal?.aborted === true) kill()
    child.once('error', reject)
    child.once('close', (exit) => {
      job.signal?.removeEventListener('abort', kill)
      const isEnded = job.signal?.aborted === true
      if (started || isEnded) resolve({ exit, output: output() })
      else reject(jailSetupError(output().trim().split('\n').at(-1) ?? ''))
    })
  })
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

function jailSetupError(failure: string, cause?: unknown): OtaError {
  const reason = failure === '' ? 'it exited during setup' : failure.slice(0, 300)
  return new OtaError('CANNOT_BUILD', `cannot create the jail: ${reason}`, {
    hint: 'a shadow needs Linux, util-linux, iproute2 and user namespaces',
    cause
  })
}

function checkJob({ cwd, readOnly, writable, links, overlays }: SessionJob): void {
  const paths = [...readOnly, ...writable, ...links].flatMap(({ path, at }) => [path, at])
  const layers = overlays.flatMap(({ lower, upper, work }) => [lower, upper, work])
  for (const path of [cwd, ...paths, ...layers, ...overlays.map(({ at }) => at)]) {
    assert(path.startsWith('/') && !/\p{Cc}/u.test(path), 'an absolute single-line path')
  }
  for (const path of layers) assert(!/[,:\\]/.test(path), 'a path that options of a mount can name')
  const isHidden = (at: string): boolean => writable.some((mount) => isWithin(at, mount.at))
  assert(!readOnly.some(({ at }) => isHidden(at)), 'nothing read-only in what may be written')
}
