/**
 * Samples the app's `responsibility` (how critical it is now, from 0 to 100) for the node's status, and
 * limits how often the reported value changes. Nodes use it to order their upgrades.
 */
import { noop } from '../../core/base/noop.ts'
import type { Clock } from '../../core/base/ports.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { TokenBucket } from '../../core/base/token-bucket.ts'

const sampleMs = 5 * SECOND
/** A value that keeps changing would reorder the queue before any node could confirm its turn. */
const changes = { burst: 8, everyMs: 5 * MINUTE }

export class ReportedResponsibility {
  #value: number
  #cancelTimer = noop

  constructor(clock: Clock, read: () => number, onChange: () => void) {
    const allowance = new TokenBucket(clock, changes.burst, SECOND / changes.everyMs)
    const sample = (): void => {
      this.#cancelTimer = clock.after(sampleMs, sample)
      const value = read()
      if (value === this.#value || !allowance.take()) return
      this.#value = value
      onChange()
    }
    this.#value = read()
    sample()
  }

  get value(): number {
    return this.#value
  }

  close(): void {
    this.#cancelTimer()
  }
}
