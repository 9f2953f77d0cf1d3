import type { Clock } from '../../core/base/ports.ts'

/** A timer that fires once, at the earliest of the times requested. */
export class CoalescingTimer {
  readonly #clock: Clock
  readonly #callback: () => void
  #cancel: (() => void) | null = null
  #atMs = 0

  constructor(clock: Clock, callback: () => void) {
    this.#clock = clock
    this.#callback = callback
  }

  /** Fires after `delayMs`, unless already scheduled to fire sooner. */
  schedule(delayMs: number): void {
    const atMs = this.#clock.steadyMs() + delayMs
    if (this.#cancel !== null && this.#atMs <= atMs) return
    this.#cancel?.()
    this.#atMs = atMs
    this.#cancel = this.#clock.after(delayMs, () => {
      this.#cancel = null
      this.#callback()
    })
  }

  close(): void {
    this.#cancel?.()
  }
}
