import { parentPort, Worker, workerData } from 'node:worker_threads'
import { assert } from '../../core/base/assert.ts'
import { OtaError } from '../../core/base/errors.ts'

/** A thread sends any number of progress messages and one result. */
type Message<W, T> =
  | { readonly tag: 'word'; readonly word: W }
  | { readonly tag: 'end'; readonly end: T }

export interface ThreadOptions<W> {
  /** Path of the worker module, which calls `workerContext`. */
  readonly file: string
  /** The worker's input, passed as a copy. */
  readonly input: unknown
  /** Size of V8's young generation in MiB; larger means fewer collections. */
  readonly youngMb: number
  readonly signal: AbortSignal
  readonly onProgress: (progress: W) => void
}

/**
 * Runs long work in a worker thread with its own heap settings. Returns null if aborted, and throws
 * `INTERNAL` if the thread fails.
 */
export async function runInThread<W, T>(options: ThreadOptions<W>): Promise<T | null> {
  const { file, input, youngMb, signal, onProgress } = options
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
export interface WorkerContext {
  readonly input: unknown
  readonly progress: (progress: unknown) => void
  readonly end: (end: unknown) => void
}

export function workerContext(): WorkerContext {
  const port = parentPort
  assert(port !== null, 'running in a worker thread')
  const post = (message: Message<unknown, unknown>): void => port.postMessage(message)
  return {
    input: workerData,
    progress: (progress) => post({ tag: 'word', word: progress }),
    end: (end) => post({ tag: 'end', end })
  }
}
