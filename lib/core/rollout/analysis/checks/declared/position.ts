/**
 * Nodes compare a gauge by its last digits, since they need only the distance between their values.
 * A node that has about the same value can restore the leading digits, and any other cannot.
 */
import { lowerMedian, median } from '../../../../base/collections.ts'
import { HOUR } from '../../../../base/units.ts'
import type { History } from '../../baseline.ts'
import { readingsOf } from '../../sample.ts'
import { meanOf } from './usual-readings.ts'

export interface Position {
  /** A power of ten. It is infinite for the whole value, which version 0.31.0 sends. */
  readonly modulus: number
  readonly remainder: number
}

const modulusMin = 1_000
/** The last digits repeat only after this time, which is longer than a node takes to notice a lag. */
const cycleMs = 2 * HOUR

export function positionOf(value: number, name: string, history: History): Position {
  const gain = cycleMs * usualGainPerMs(history, name)
  let modulus = modulusMin
  while (modulus < gain) modulus *= 10
  return { modulus, remainder: value - modulus * Math.floor(value / modulus) }
}

/** The median leaves out restarts and the catching up after them. */
function usualGainPerMs(history: History, name: string): number {
  const points = history
    .flatMap(({ fromMs, sample }) => {
      const mean = meanOf(readingsOf(sample, name))
      return mean === null ? [] : { fromMs, mean }
    })
    .toSorted((a, b) => a.fromMs - b.fromMs)
  const gains = points.flatMap(({ fromMs, mean }, index) => {
    const before = points[index - 1]
    return before && fromMs > before.fromMs ? (mean - before.mean) / (fromMs - before.fromMs) : []
  })
  return median(gains) ?? 0
}

/** The modulus that most of these positions reach, so that one node cannot choose it. */
export function commonModulus(positions: readonly (Position | null)[]): number {
  return lowerMedian(positions.flatMap((one) => one?.modulus ?? [])) ?? Infinity
}

/** The lowest value from `from` upwards that has this position; null if the position has too few digits. */
export function valueAt(position: Position | null, modulus: number, from: number): number | null {
  if (position === null || position.modulus < modulus) return null
  const { remainder } = position
  if (modulus === Infinity) return remainder
  return remainder + modulus * Math.ceil((from - remainder) / modulus)
}
