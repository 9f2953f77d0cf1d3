/** Parses and formats dates and times in the machine's time zone. */
import { OtaError } from '../../core/base/errors.ts'
import { durationMs } from '../../core/base/parse.ts'

const dateTimePattern =
  /^(\d{4}-\d\d-\d\d)(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?: ?(?:Z|UTC|[-+]\d\d:?\d\d))?)?$/

/**
 * Parses a delay from now (`6h`), a date, or a date and time to Unix milliseconds. Times without a
 * zone are local. Throws `USAGE`.
 */
export function parseDateTime(text: string, label: string, nowMs: number): number {
  const delayMs = durationMs(text)
  if (delayMs !== null) return nowMs + delayMs
  const [whole, day] = dateTimePattern.exec(text) ?? []
  // `Date` would read a bare date as midnight UTC, and 30 February as 2 March.
  const time = whole === day ? `${text}T00:00` : text
  const atMs = day !== undefined && isValidDate(day) ? Date.parse(time) : NaN
  if (Number.isSafeInteger(atMs)) return atMs
  throw new OtaError('USAGE', `${label} must be a time, got "${text}"`, {
    hint: 'write it as 6h, 2026-11-21T18:00 (local) or 2026-11-21T18:00:00Z'
  })
}

function isValidDate(text: string): boolean {
  const atMs = Date.parse(`${text}T00:00Z`)
  return !Number.isNaN(atMs) && new Date(atMs).toISOString().startsWith(text)
}

/** Formats a local time to the second, with its UTC offset. */
export function formatTime(ms: number): string {
  const at = new Date(ms)
  const zone = -at.getTimezoneOffset()
  const minutes = Math.abs(zone)
  const sign = zone < 0 ? '-' : '+'
  const offset = `${sign}${pad2(Math.floor(minutes / 60))}:${pad2(minutes % 60)}`
  const date = `${at.getFullYear()}-${pad2(at.getMonth() + 1)}-${pad2(at.getDate())}`
  return `${date} ${pad2(at.getHours())}:${pad2(at.getMinutes())}:${pad2(at.getSeconds())} ${offset}`
}

function pad2(n: number): string {
  return String(n).padStart(2, '0')
}
