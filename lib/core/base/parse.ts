/** Parsers for durations, percentages, version requirements and network destinations. */
import { DAY, HOUR, MINUTE, PPM, SECOND } from './units.ts'

const unitMs: Readonly<Record<string, number>> = { ms: 1, s: SECOND, m: MINUTE, h: HOUR, d: DAY }

/** Parses `250ms`, `90s`, `10m`, `1.5h` or `14d` to whole milliseconds; null if invalid. */
export function durationMs(text: string): number | null {
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text) ?? []
  const ms = Math.round(Number(amount) * (unitMs[unit] ?? NaN))
  return Number.isSafeInteger(ms) ? ms : null
}

/**
 * Parses a percentage such as `5`, `"5"` or `"0.1%"` to parts per million. A value between 0 and 1
 * needs the percent sign, because 0.1 could also mean 10 %.
 */
export function sharePpm(value: unknown): number | 'malformed' | 'ambiguous' | 'out-of-range' {
  const match = typeof value === 'string' ? /^(\d+(?:\.\d+)?)(%?)$/.exec(value) : null
  if (match === null && typeof value !== 'number') return 'malformed'
  const percent = Number(match?.[1] ?? value)
  if (match?.[2] !== '%' && percent > 0 && percent < 1) return 'ambiguous'
  const ppm = Math.round(percent * (PPM / 100))
  return ppm >= 0 && ppm <= PPM ? ppm : 'out-of-range'
}

/**
 * Whether `version` meets a minimum such as `20`, `1.2.3` or `>=20.19`; false if either is invalid.
 * A prerelease or build suffix on `version` is ignored.
 */
export function isAtLeast(version: string, minimum: string): boolean {
  const actual = versionParts(version.replace(/[-+].*/, ''))
  const required = versionParts(minimum)
  if (actual === null || required === null) return false
  const differences = actual.map((part, index) => part - (required[index] ?? 0))
  return (differences.find((difference) => difference !== 0) ?? 0) >= 0
}

function versionParts(text: string): readonly number[] | null {
  const match = /^(?:>=\s*)?(\d+)(?:\.(\d+))?(?:\.(\d+))?$/.exec(text.trim())
  return match === null ? null : [1, 2, 3].map((index) => Number(match[index] ?? 0))
}

export const destinationPattern =
  /^(?:udp:dht|(?:tcp|udp):(?:[^:\s[\]]+|\[[0-9a-fA-F:.]+\](?:\/\d+)?):(?:\*|\d{1,5}))$/

/** Whether `text` is a valid entry for `network.expect`. */
export function isDestination(text: string): boolean {
  return destinationPattern.test(text)
}
