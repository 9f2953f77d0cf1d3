import type { Bytes } from '../../../core/base/bytes.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'

const maxItems = 64
const maxAgeMs = MINUTE

/**
 * Evidence can arrive before the trust, release or membership needed to validate it. Items that the
 * pool ignored are kept here for a minute and retried when any of those changes.
 */
export class RetryBuffer {
  readonly #clock: Clock
  readonly #entries: { readonly item: Bytes; readonly atMs: number }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(item: Bytes): void {
    this.#entries.push({ item, atMs: this.#clock.steadyMs() })
    if (this.#entries.length > maxItems) this.#entries.shift()
  }

  /** Empties the buffer and returns the items that have not expired. */
  takeAll(): readonly Bytes[] {
    const nowMs = this.#clock.steadyMs()
    const entries = this.#entries.splice(0)
    return entries.filter(({ atMs }) => nowMs < atMs + maxAgeMs).map(({ item }) => item)
  }
}
