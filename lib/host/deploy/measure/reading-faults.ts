import { evictOldest } from '../../../core/base/collections.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { ScrapeResult, ReadFailure } from './metric-scraper.ts'

/** A reading that failed when it was last taken. */
export interface ReadingFault extends ReadFailure {
  readonly name: string
  /** Whether `ota.json` says which direction is a regression (`bad`), so that versions are compared by it. */
  readonly isCompared: boolean
  readonly atMs: number
  /** It has failed for longer than an app usually needs to offer its metrics after a start. */
  readonly isLasting: boolean
}

const lastingMs = 30 * SECOND
const releasesMax = 4

/**
 * Remembers which readings fail for the latest process of each recent release, and since when. A reading is a
 * metric that the node takes from the app's metrics page or from a command.
 */
export class ReadingFaults {
  readonly #clock: Clock
  readonly #faults = new Map<string, readonly (ReadingFault & { readonly sinceMs: number })[]>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  of(release: string): readonly ReadingFault[] {
    return this.#faults.get(release) ?? []
  }

  onStart(release: string): void {
    this.#faults.delete(release)
  }

  record(release: string, readings: readonly ScrapeResult[]): void {
    const [nowMs, atMs] = [this.#clock.steadyMs(), this.#clock.wallMs()]
    const before = this.#faults.get(release) ?? []
    const faults = readings.flatMap(({ metric: { name, bad }, failure }) => {
      if (failure === null) return []
      const sinceMs = before.find((fault) => fault.name === name)?.sinceMs ?? nowMs
      const isLasting = nowMs - sinceMs >= lastingMs
      return { ...failure, name, isCompared: bad !== undefined, atMs, sinceMs, isLasting }
    })
    this.#faults.delete(release)
    evictOldest(this.#faults.set(release, faults), releasesMax)
  }
}
