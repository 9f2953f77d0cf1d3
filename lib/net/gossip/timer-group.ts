import type { Clock } from '../../core/base/ports.ts'

/** A text, or the object that the timer is for. */
type Name = string | object

/** A set of timers that are cancelled together on `close`. */
export class TimerGroup {
  readonly #clock: Clock
  readonly #cancels = new Map<Name, () => void>()
  /** Throttled calls that wait for their interval to end. */
  readonly #deferred = new Set<string>()
  #nextId = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Starts a named timer, unless one with this name is pending. */
  once(name: Name, delayMs: number, fn: () => void): void {
    if (this.#cancels.has(name)) return
    const cancel = this.#clock.after(delayMs, () => {
      this.#cancels.delete(name)
      fn()
    })
    this.#cancels.set(name, cancel)
  }

  /** Calls `fn` now, or at the end of the interval that the previous call began. */
  throttle(name: string, intervalMs: number, fn: () => void): void {
    if (this.#cancels.has(name)) return void this.#deferred.add(name)
    this.once(name, intervalMs, () => {
      if (this.#deferred.delete(name)) this.throttle(name, intervalMs, fn)
    })
    fn()
  }

  /** Starts an unnamed timer. */
  after(delayMs: number, fn: () => void): void {
    this.once(`${this.#nextId++}`, delayMs, fn)
  }

  cancel(name: Name): void {
    this.#cancels.get(name)?.()
    this.#cancels.delete(name)
  }

  close(): void {
    for (const cancel of this.#cancels.values()) cancel()
    this.#cancels.clear()
  }
}
