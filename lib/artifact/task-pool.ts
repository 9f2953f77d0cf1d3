/**
 * Concurrency hides disk sync latency, which dominates for trees with many files. Three tasks leave
 * one libuv thread free for other work.
 */
const defaultConcurrency = 3

/** Runs a few tasks concurrently. `start` applies back-pressure, which bounds memory use. */
export class TaskPool {
  readonly #running = new Set<Promise<void>>()
  readonly #concurrency: number
  #failure: { readonly error: unknown } | null = null

  constructor(concurrency = defaultConcurrency) {
    this.#concurrency = concurrency
  }

  /** Starts a task once a slot is free. Throws if an earlier task failed. */
  async start(task: () => Promise<void>): Promise<void> {
    while (this.#running.size >= this.#concurrency) await Promise.race(this.#running)
    this.#throwIfFailed()
    const running = this.#run(task).then(() => {
      this.#running.delete(running)
    })
    this.#running.add(running)
  }

  /** Waits for all tasks, then throws the first failure, if any. */
  async end(): Promise<void> {
    await this.settle()
    this.#throwIfFailed()
  }

  /** Waits for all tasks. Never throws. */
  async settle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  async #run(task: () => Promise<void>): Promise<void> {
    try {
      await task()
    } catch (error) {
      this.#failure ??= { error }
    }
  }

  #throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error
  }
}

/**
 * Runs `task` on each item, a few at a time. Throws the first failure once all tasks have ended.
 */
export async function forEachConcurrent<T>(
  items: Iterable<T>,
  task: (item: T) => Promise<void>
): Promise<void> {
  const pool = new TaskPool()
  try {
    for (const item of items) await pool.start(async () => await task(item))
    await pool.end()
  } finally {
    await pool.settle()
  }
}
