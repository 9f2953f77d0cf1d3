/**
 * Sums the values (readings) that a program records with `metric` over one window, a short period. Per
 * metric, it keeps the sum, the sum of squares and a histogram (`Sketch`), whose buckets are the `cells`.
 */

import { OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { MetricTotals } from '../../../core/records/measurement.ts'
import { Sketch } from '../../../core/rollout/gate/quantile-test.ts'
import { isMetricName, scaleReading } from '../../../core/rollout/plan/metric-reading.ts'

export interface Readings extends MetricTotals {
  readonly name: string
  readonly cells: readonly [number, number][]
}

/** What one instance measured in a few seconds, or in one short run. */
export interface MetricWindow {
  /** Null for the bundled version. */
  readonly release: string | null
  readonly atMs: number
  readonly readings: readonly Readings[]
}

/** The length of a window while no plan asks for another. */
export const defaultWindowMs = 10 * SECOND
const namesMax = 64

/** Adds up the readings of the current window. */
export class OpenWindow {
  readonly #totals = new Map<string, { sketch: Sketch; sum: number; sumOfSquares: number }>()
  readonly #onBadValue: (error: OtaError) => void

  constructor(onBadValue: (error: OtaError) => void) {
    this.#onBadValue = onBadValue
  }

  /** Throws `USAGE` for an invalid name. A bad value is only reported, since it may be transient. */
  add(name: string, value: number): void {
    if (typeof name !== 'string' || !isMetricName(name)) {
      throw new OtaError('USAGE', `"${name}" is not a metric name`, {
        hint: 'use up to 32 of a-z, 0-9, ".", "_" and "-", starting with a letter'
      })
    }
    const scaled = typeof value === 'number' ? scaleReading(value) : null
    if (scaled === null) {
      const text = `metric "${name}" needs a number from 0 to 4e9`
      return this.#onBadValue(new OtaError('USAGE', text))
    }
    const totals = this.#totals.get(name) ?? { sketch: new Sketch(), sum: 0, sumOfSquares: 0 }
    totals.sketch.add(scaled)
    totals.sum += value
    totals.sumOfSquares += value * value
    if (this.#totals.size < namesMax) this.#totals.set(name, totals)
  }

  /** Ends the window and begins the next. Null if it has no readings. */
  take(release: string | null, atMs: number): MetricWindow | null {
    if (this.#totals.size === 0) return null
    const readings = [...this.#totals].map(([name, { sketch, sum, sumOfSquares }]) => {
      return { name, count: sketch.count, sum, sumOfSquares, cells: sketch.cells() }
    })
    this.#totals.clear()
    return { release, atMs, readings }
  }
}
