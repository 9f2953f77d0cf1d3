/** Clocks that tests speed up, slow down or advance by hand. */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from '../../lib/core/base/ports.ts'
import { realClock } from '../../lib/host/system/clock.ts'

/** Long enough for pending loopback I/O to finish. */
const momentMs = 300

/** Fires timers of at least `fromMs` after `momentMs` and advances steady time to match. */
export function fastForwardTimers(fromMs: number): Pick<Clock, 'steadyMs' | 'after'> {
  const clock = realClock()
  let aheadMs = 0
  return {
    steadyMs: () => clock.steadyMs() + aheadMs,
    after: (delayMs, fn) => {
      if (delayMs < fromMs) return clock.after(delayMs, fn)
      return clock.after(momentMs, () => {
        aheadMs += delayMs
        fn()
      })
    }
  }
}

/** A clock slowed by a factor of `times`, so timeouts do not fire on a loaded machine. */
export function slowedClock(times: number): Clock {
  const clock = realClock()
  return {
    wallMs: () => clock.wallMs(),
    steadyMs: () => Math.floor(clock.steadyMs() / times),
    after: (delayMs, fn) => clock.after(delayMs * times, fn)
  }
}

/** A manual clock that runs timers in due order. */
export class DrivenClock implements Clock {
  #atMs = 1_000_000
  readonly #timers = new Set<{ readonly dueMs: number; readonly fn: () => void }>()

  wallMs(): number {
    return this.#atMs
  }

  steadyMs(): number {
    return this.#atMs
  }

  after(delayMs: number, fn: () => void): () => void {
    const timer = { dueMs: this.#atMs + delayMs, fn }
    this.#timers.add(timer)
    return () => this.#timers.delete(timer)
  }

  /** Advances time. Between timers, only work in memory gets to finish. */
  async drive(ms: number): Promise<void> {
    await this.#run(ms, setImmediate)
  }

  /** Advances time. Between timers, real streams and storage get a moment. */
  async advance(ms: number): Promise<void> {
    await this.#run(ms, yieldToIo)
    await yieldToIo()
  }

  /** Advances time until the promise settles. */
  async advanceUntilSettled<T>(promise: Promise<T>): Promise<T> {
    const state = { isOver: false }
    const over = (): void => void (state.isOver = true)
    promise.then(over, over)
    while (!state.isOver) await this.advance(250)
    return await promise
  }

  /** The same, but no faster than real time, so that slow I/O does not run into a timeout. */
  async tickUntilSettled<T>(promise: Promise<T>): Promise<T> {
    const settled = Promise.allSettled([promise])
    while ((await Promise.race([settled, sleep(250, null)])) === null) await this.advance(250)
    return await promise
  }

  async #run(ms: number, afterTimer: () => Promise<void>): Promise<void> {
    const endMs = this.#atMs + ms
    for (;;) {
      const due = [...this.#timers].filter(({ dueMs }) => dueMs <= endMs)
      const [next] = due.toSorted((x, y) => x.dueMs - y.dueMs)
      if (next === undefined) break
      this.#timers.delete(next)
      this.#atMs = Math.max(this.#atMs, next.dueMs)
      next.fn()
      await afterTimer()
    }
    this.#atMs = endMs
  }
}

async function yieldToIo(): Promise<void> {
  await sleep(2)
}
