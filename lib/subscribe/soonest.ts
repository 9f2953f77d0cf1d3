import type { Clock } from '../base/ports.ts'

/** One timer for all who want something done again: it goes off at the soonest time asked for. */
export class Soonest {
  readonly #clock: Clock
  readonly #deed: () => void
  #cancel: (() => void) | null = null
  #atMs = 0

  constructor(clock: Clock, deed: () => void) {
    this.#clock = clock
    this.#deed = deed
  }

  /** After `delayMs`, or sooner if that was said before. */
  in(delayMs: number): void {
    const atMs = this.#clock.steadyMs() + delayMs
    if (this.#cancel !== null && this.#atMs <= atMs) return
    this.#cancel?.()
    this.#atMs = atMs
    this.#cancel = this.#clock.after(delayMs, () => {
      this.#cancel = null
      this.#deed()
    })
  }

  close(): void {
    this.#cancel?.()
  }
}
