/**
 * Concurrency hides disk sync latency, which dominates for trees with many files. Three tasks leave
 * one libuv thread free for other work.
 */
const defaultConcurrency = 3

/** Runs a few tasks concurrently. `start` applies back-pressure, which bounds memory use. */
export class TaskPool {
  readonly #concurrency: number
  #running = 0
  /** Called when the next task ends. */
  readonly #waiting: (() => void)[] = []
  #failure: { readonly error: unknown } | null = null

  constructor(concurrency = defaultConcurrency) {
    this.#concurrency = concurrency
  }

  /** Starts a task once a slot is free. Throws if an earlier task failed. */
  async start(task: () => Promise<void>): Promise<void> {
    while (this.#running >= this.#concurrency) await this.#nextEnd()
    this.#throwIfFailed()
    void this.#run(task)
  }

  /** Waits for all tasks, then throws the first failure, if any. */
  async end(): Promise<void> {
    await this.settle()
    this.#throwIfFailed()
  }

  /** Waits for all tasks. Never throws. */
  async settle(): Promise<void> {
    while (this.#running > 0) await this.#nextEnd()
  }

  #nextEnd(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve)
    })
  }

  async #run(task: () => Promise<void>): Promise<void> {
    this.#running += 1
    try {
      await task()
    } catch (error) {
      this.#failure ??= { error }
    }
    this.#running -= 1
    for (const wake of this.#waiting.splice(0)) wake()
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
