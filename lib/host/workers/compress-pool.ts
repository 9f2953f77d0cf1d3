import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { compressOnThisThread, type Compressed } from '../../core/artifact/compression.ts'
import { copy, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { MIB } from '../../core/base/units.ts'

/** Starting a thread costs as much as compressing this many bytes. */
const bytesPerThread = 2 * MIB
/** The thread that reads and hashes the files cannot keep more busy. */
const maxThreads = 16

interface Thread {
  readonly worker: Worker
  /** A thread answers in order. */
  readonly waiting: { resolve(result: Compressed): void; reject(error: unknown): void }[]
}

/** Compresses chunks on all cores. Threads start as work arrives, so a small job starts none. */
export class CompressPool {
  readonly #threads: Thread[] = []
  #size: number
  #bytes = 0

  constructor(cores = availableParallelism()) {
    this.#size = cores < 2 ? 0 : Math.min(cores, maxThreads)
  }

  /** Calls that should be pending at once to keep every thread busy. */
  get concurrency(): number {
    return 1 + 4 * this.#size
  }

  /** Gives the same output as `compress`. After `close`, it works on the calling thread. */
  readonly compress = async (raw: Bytes): Promise<Compressed> => {
    this.#bytes += raw.byteLength
    const wanted = Math.min(this.#size, Math.floor(this.#bytes / bytesPerThread))
    if (this.#threads.length < wanted) this.#threads.push(this.#start())
    const [thread] = this.#threads.toSorted((a, b) => a.waiting.length - b.waiting.length)
    if (thread === undefined) return await compressOnThisThread(raw)
    return await new Promise<Compressed>((resolve, reject) => {
      thread.waiting.push({ resolve, reject })
      // Posting a view would copy its whole buffer.
      thread.worker.postMessage(raw.byteLength < raw.buffer.byteLength ? copy(raw) : raw, [])
    })
  }

  async close(): Promise<void> {
    this.#size = 0
    await Promise.all(this.#threads.splice(0).map(({ worker }) => worker.terminate()))
  }

  #start(): Thread {
    const worker = new Worker(join(import.meta.dirname, 'compress-thread.js'), { execArgv: [] })
    const thread: Thread = { worker, waiting: [] }
    worker.on('message', (result: Compressed) => thread.waiting.shift()?.resolve(result))
    worker.once('error', (cause) => {
      this.#threads.splice(this.#threads.indexOf(thread), 1)
      const error = new OtaError('INTERNAL', 'a compression thread failed', { cause })
      for (const call of thread.waiting.splice(0)) call.reject(error)
    })
    return thread
  }
}
