import { noop } from './noop.ts'

/**
 * Runs tasks one at a time, in order. A failure reaches only the caller of that task. The launcher
 * uses this file, so it must not import any package.
 */
export class SerialQueue {
  #tail: Promise<void> = Promise.resolve()

  async run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(task)
    this.#tail = result.then(noop, noop)
    return await result
  }

  /** Waits for the tasks queued so far. Never rejects. */
  async idle(): Promise<void> {
    await this.#tail
  }
}
