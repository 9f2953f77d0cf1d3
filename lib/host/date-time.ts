import { OtaError } from '../base/errors.ts'
import { durationMs } from '../base/parse.ts'

const moment =
  /^(\d{4}-\d\d-\d\d)(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?: ?(?:Z|UTC|[-+]\d\d:?\d\d))?)?$/

/**
 * Reads `6h` from now, or a day or a time, local where it names no zone, as unix ms; throws
 * `USAGE`.
 */
export function parseMoment(text: string, what: string, nowMs: number): number {
  const delayMs = durationMs(text)
  if (delayMs !== null) return nowMs + delayMs
  const [whole, day] = moment.exec(text) ?? []
  // Of a day alone `Date` makes midnight in UTC, and of 30 February 2 March.
  const time = whole === day ? `${text}T00:00` : text
  const atMs = day !== undefined && isDay(day) ? Date.parse(time) : NaN
  if (Number.isSafeInteger(atMs)) return atMs
  throw new OtaError('USAGE', `${what} is a time, got "${text}"`, {
    hint: 'write it as 6h, 2026-11-21T18:00 (local) or 2026-11-21T18:00:00Z'
  })
}

function isDay(text: string): boolean {
  const atMs = Date.parse(`${text}T00:00Z`)
  return !Number.isNaN(atMs) && new Date(atMs).toISOString().startsWith(text)
}

/** Formats a local time to the second, with its UTC offset. */
export function formatTime(ms: number): string {
  const at = new Date(ms)
  const zone = -at.getTimezoneOffset()
  const minutes = Math.abs(zone)
  const sign = zone < 0 ? '-' : '+'
  const offset = `${sign}${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`
  const date = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`
  return `${date} ${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())} ${offset}`
}

function two(n: number): string {
  return String(n).padStart(2, '0')
}
