import { parentPort, Worker, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { OtaError } from '../../base/errors.ts'

/** What the thread says: as often as it likes how far it is, and once what came of it. */
type Said<W, T> =
  { readonly tag: 'word'; readonly word: W } | { readonly tag: 'end'; readonly end: T }

export interface ApartOptions<W> {
  /** Path of the module that does the work and calls `ownThread`. */
  readonly file: string
  /** What it is given; it arrives as a copy. */
  readonly given: unknown
  /** JavaScript's memory for what is young, in MiB: the more, the seldomer it is cleared out. */
  readonly youngMb: number
  readonly signal: AbortSignal
  readonly heard: (word: W) => void
}

/**
 * Does long work in a thread of its own, so that the loop of the process stays free and memory can
 * be shared out for that work. Null if the signal ended it; throws `INTERNAL` if it broke.
 */
export async function runApart<W, T>(options: ApartOptions<W>): Promise<T | null> {
  const { file, given, youngMb, signal, heard } = options
  if (signal.aborted) return null
  const worker = new Worker(file, {
    workerData: given,
    resourceLimits: { maxYoungGenerationSizeMb: youngMb },
    stdin: false
  })
  const listening = new AbortController()
  try {
    return await new Promise<T | null>((resolve, reject) => {
      signal.addEventListener('abort', () => resolve(null), { signal: listening.signal })
      worker.on('message', (said: Said<W, T>) => {
        if (said.tag === 'end') resolve(said.end)
        else heard(said.word)
      })
      const hint = 'it may have got no memory'
      const broken = (cause?: unknown) =>
        reject(new OtaError('INTERNAL', 'the work in a thread broke', { hint, cause }))
      worker.once('error', broken)
      worker.once('exit', () => broken())
    })
  } finally {
    listening.abort()
    await worker.terminate()
  }
}

/** The side of the thread: what it was given, and how it says what. */
export interface OwnThread {
  readonly given: unknown
  readonly say: (word: unknown) => void
  readonly end: (end: unknown) => void
}

export function ownThread(): OwnThread {
  const port = parentPort
  assert(port !== null, 'this is a thread')
  const tell = (said: Said<unknown, unknown>): void => port.postMessage(said)
  return {
    given: workerData,
    say: (word) => tell({ tag: 'word', word }),
    end: (end) => tell({ tag: 'end', end })
  }
}
