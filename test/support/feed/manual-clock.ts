import { setTimeout as delay } from 'node:timers/promises'
import type { Clock } from '../../../lib/core/base/ports.ts'

export interface DrivenClock extends Clock {
  /** Advances time and fires due timers. */
  advance(ms: number): Promise<void>
  /** Advances time until the promise settles. */
  advanceUntilSettled<T>(promise: Promise<T>): Promise<T>
  /** The same, but no faster than real time, so that slow I/O does not run into a timeout. */
  tickUntilSettled<T>(promise: Promise<T>): Promise<T>
}

interface Timer {
  readonly atMs: number
  readonly fn: () => void
}

/** A clock that advances only when the test asks. */
export function drivenClock(): DrivenClock {
  let nowMs = 1_000_000
  const timers = new Set<Timer>()
  const due = (untilMs: number): Timer | undefined =>
    [...timers].filter(({ atMs }) => atMs <= untilMs).toSorted((a, b) => a.atMs - b.atMs)[0]
  const clock: DrivenClock = {
    wallMs: () => nowMs,
    steadyMs: () => nowMs,
    after(delayMs, fn) {
      const timer = { atMs: nowMs + delayMs, fn }
      timers.add(timer)
      return () => timers.delete(timer)
    },
    async advance(ms) {
      const untilMs = nowMs + ms
      for (let timer = due(untilMs); timer !== undefined; timer = due(untilMs)) {
        timers.delete(timer)
        nowMs = Math.max(nowMs, timer.atMs)
        timer.fn()
        await yieldToIo()
      }
      nowMs = untilMs
      await yieldToIo()
    },
    async advanceUntilSettled(promise) {
      const state = { isOver: false }
      const over = (): void => {
        state.isOver = true
      }
      promise.then(over, over)
      while (!state.isOver) await clock.advance(250)
      return await promise
    },
    async tickUntilSettled(promise) {
      const settled = Promise.allSettled([promise])
      while ((await Promise.race([settled, delay(250, null)])) === null) await clock.advance(250)
      return await promise
    }
  }
  return clock
}

/** Waits briefly in real time, because streams and storage ignore the manual clock. */
async function yieldToIo(): Promise<void> {
  await delay(2)
}
