import { noop } from '../../core/base/noop.ts'
import { SerialQueue } from '../../core/base/queue.ts'

/**
 * Runs tasks one at a time, in order. The first error stops the queue and is passed to `onFatal`,
 * because no step may follow one that could not be journaled.
 */
export class FailStopQueue {
  readonly #queue = new SerialQueue()
  #closed = false
  #failure: { readonly error: unknown } | null = null
  readonly #onFatal: (error: unknown) => void

  constructor(onFatal: (error: unknown) => void) {
    this.#onFatal = onFatal
  }

  /** Resolves to the task's result. Rejects with its error, or the one that stopped the queue. */
  async add<T>(task: () => Promise<T>): Promise<T> {
    return await this.#queue.run(async () => {
      if (this.#failure !== null) throw this.#failure.error
      try {
        return await task()
      } catch (error) {
        this.#failure = { error }
        if (!this.#closed) this.#onFatal(error)
        throw error
      }
    })
  }

  /** Queues a task without waiting for it. */
  push(task: () => Promise<void>): void {
    if (this.#closed) return
    // The error has been passed to `onFatal`.
    this.add(task).catch(noop)
  }

  /** Ignores further `push` calls and waits for pending tasks. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#queue.idle()
  }
}
