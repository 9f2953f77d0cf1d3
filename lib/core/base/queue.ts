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

/** Runs tasks with the same key one at a time, and tasks with different keys concurrently. */
export class KeyedMutex {
  readonly #entries = new Map<string, { readonly queue: SerialQueue; tasks: number }>()

  async run<T>(key: string, task: () => Promise<T>): Promise<T> {
    const entry = this.#entries.get(key) ?? { queue: new SerialQueue(), tasks: 0 }
    this.#entries.set(key, entry)
    entry.tasks += 1
    try {
      return await entry.queue.run(task)
    } finally {
      entry.tasks -= 1
      if (entry.tasks === 0) this.#entries.delete(key)
    }
  }

  /** Waits for the tasks queued so far. Never rejects. */
  async idle(): Promise<void> {
    await Promise.all([...this.#entries.values()].map(({ queue }) => queue.idle()))
  }
}
