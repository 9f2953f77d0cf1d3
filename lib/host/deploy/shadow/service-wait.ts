import { SECOND } from '../../../core/base/units.ts'

/** How long after its first failed connection an app may still become ready. */
const patienceMs = { retrying: 5 * SECOND, silent: 15 * SECOND }

/**
 * Notices an app that waits for a service which the jail lacks, such as its database. Running it
 * until its start timeout would delay every upgrade, and its failure would say nothing.
 */
export class ServiceWait {
  #count = 0
  #firstMs: number | null = null
  #isRetrying = false

  /** Call while the app is not ready, with the number of its failed connections so far. */
  isHopeless(count: number, nowMs: number): boolean {
    if (count > this.#count) {
      this.#count = count
      this.#firstMs ??= nowMs
      // Attempts in quick succession are one connection to several addresses.
      this.#isRetrying ||= nowMs - this.#firstMs >= SECOND
    }
    const limitMs = this.#isRetrying ? patienceMs.retrying : patienceMs.silent
    return this.#firstMs !== null && nowMs - this.#firstMs >= limitMs
  }
}
