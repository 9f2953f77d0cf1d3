/** Limits the names of an app's own metrics, and converts their measured values (readings) for storage. */

/** Readings are stored as integer thousandths, to allow values such as 12.5 ms or an error ratio. */
export const readingScale = 1_000
const maxReading = 2 ** 42

/** A reading in its stored unit; null if it is negative or too large. */
export function scaleReading(value: number): number | null {
  const scaled = Math.round(value * readingScale)
  return scaled >= 0 && scaled <= maxReading ? scaled : null
}

export function isMetricName(name: string): boolean {
  return /^[a-z][a-z0-9._-]{0,31}$/.test(name)
}
