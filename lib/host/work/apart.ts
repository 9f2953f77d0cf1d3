import { parentPort, Worker, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { OtaError } from '../../base/errors.ts'

/** A thread sends any number of progress messages and one result. */
type Message<W, T> =
  { readonly tag: 'word'; readonly word: W } | { readonly tag: 'end'; readonly end: T }

export interface ApartOptions<W> {
  /** Path of the worker module, which calls `workerContext`. */
  readonly file: string
  /** The worker's input, passed as a copy. */
  readonly given: unknown
  /** Size of V8's young generation in MiB; larger means fewer collections. */
  readonly youngMb: number
  readonly signal: AbortSignal
  readonly heard: (progress: W) => void
}

/**
 * Runs long work in a worker thread with its own heap settings. Returns null if aborted, and throws
 * `INTERNAL` if the thread fails.
 */
export async function runApart<W, T>(options: ApartOptions<W>): Promise<T | null> {
  const { file, given: input, youngMb, signal, heard: onProgress } = options
  if (signal.aborted) return null
  const worker = new Worker(file, {
    workerData: input,
    resourceLimits: { maxYoungGenerationSizeMb: youngMb },
    stdin: false
  })
  const listening = new AbortController()
  try {
    return await new Promise<T | null>((resolve, reject) => {
      signal.addEventListener('abort', () => resolve(null), { signal: listening.signal })
      worker.on('message', (message: Message<W, T>) => {
        if (message.tag === 'end') resolve(message.end)
        else onProgress(message.word)
      })
      const hint = 'it may have run out of memory'
      const fail = (cause?: unknown) =>
        reject(new OtaError('INTERNAL', 'a worker thread failed', { hint, cause }))
      worker.once('error', fail)
      worker.once('exit', () => fail())
    })
  } finally {
    listening.abort()
    await worker.terminate()
  }
}

/** The worker's side: its input and the functions to report back. */
export interface OwnThread {
  readonly given: unknown
  readonly say: (progress: unknown) => void
  readonly end: (end: unknown) => void
}

export function ownThread(): OwnThread {
  const port = parentPort
  assert(port !== null, 'running in a worker thread')
  const post = (message: Message<unknown, unknown>): void => port.postMessage(message)
  return {
    given: workerData,
    say: (progress) => post({ tag: 'word', word: progress }),
    end: (end) => post({ tag: 'end', end })
  }
}
