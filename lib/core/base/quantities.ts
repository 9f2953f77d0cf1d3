/**
 * Parses and formats durations, sizes, percentages, counts and times. A parser with a `label` throws
 * `USAGE`, and the label names the flag or key.
 */
import { OtaError } from './errors.ts'
import { durationMs, sharePpm } from './parse.ts'
import { DAY, GIB, HOUR, KIB, MIB, MINUTE, SECOND } from './units.ts'

const SIZES: Readonly<Record<string, number>> = {
  '': 1,
  B: 1,
  kB: 1_000,
  MB: 1_000_000,
  GB: 1_000_000_000,
  KiB: KIB,
  MiB: MIB,
  GiB: GIB,
  K: KIB,
  M: MIB,
  G: GIB
}

/** Parses `250ms`, `90s`, `10m`, `6h` or `14d` to milliseconds. */
export function parseDuration(text: string, label: string): number {
  const ms = durationMs(text)
  if (ms === null) {
    throw new OtaError('USAGE', `${label} must be a duration, got "${text}"`, {
      hint: 'write it as 90s, 10m, 6h or 14d'
    })
  }
  return ms
}

/** Parses `512`, `10MB` or `64MiB` (also written `64M`) to bytes. */
export function parseSize(text: string, label: string): number {
  const match = /^(\d+(?:\.\d+)?)(B|kB|MB|GB|KiB|MiB|GiB|K|M|G|)$/.exec(text)
  const unit = SIZES[match?.[2] ?? '-']
  const bytes = unit === undefined ? NaN : Math.round(Number(match?.[1]) * unit)
  if (!Number.isSafeInteger(bytes)) {
    throw new OtaError('USAGE', `${label} must be a size, got "${text}"`, {
      hint: 'write it as 512, 64KiB, 10MB or 2GiB'
    })
  }
  return bytes
}

/** Parses a percentage to parts per million. */
export function parseShare(text: string, label: string): number {
  const ppm = sharePpm(text)
  if (ppm === 'ambiguous') {
    throw new OtaError('USAGE', `${label} is ${text}: a bare number between 0 and 1 is ambiguous`, {
      hint: `write ${text}% or ${Number(text) * 100}`
    })
  }
  if (typeof ppm !== 'number') {
    throw new OtaError('USAGE', `${label} must be a percentage from 0 to 100, got "${text}"`)
  }
  return ppm
}

/** Parses an integer from `min` to `max`. */
export function parseCount(text: string, label: string, range: { min: number; max: number }) {
  const count = /^\d+$/.test(text) ? Number(text) : NaN
  if (!(count >= range.min && count <= range.max)) {
    const expected = `a whole number from ${range.min} to ${range.max}`
    throw new OtaError('USAGE', `${label} must be ${expected}, got "${text}"`)
  }
  return count
}

/** Formats as `41 min` or `6 h`, in the largest unit that gives exactly 1 or at least 1.5. */
export function formatDuration(ms: number): string {
  const steps: readonly [number, string][] = [
    [DAY, 'd'],
    [HOUR, 'h'],
    [MINUTE, 'min'],
    [SECOND, 's']
  ]
  for (const [unit, name] of steps) {
    if (ms >= 1.5 * unit || ms === unit) return `${Math.round((ms / unit) * 10) / 10} ${name}`
  }
  return `${ms} ms`
}

/** Formats as `3 min ago`, and as at least a second. */
export function formatAge(ageMs: number): string {
  return `${formatDuration(Math.max(1, Math.round(ageMs / SECOND)) * SECOND)} ago`
}

/** Formats as `37.2 %`. */
export function formatShare(ppm: number): string {
  return `${(ppm / 10_000).toFixed(1)} %`
}

/** Formats a duration with at most its two largest units. */
export function formatTimeSpan(ms: number): string {
  if (ms < MINUTE) return `${Math.ceil(ms / SECOND)} s`
  if (ms < HOUR) return `${Math.floor(ms / MINUTE)} min`
  if (ms < DAY) return `${Math.floor(ms / HOUR)} h ${Math.floor((ms % HOUR) / MINUTE)} min`
  return `${Math.floor(ms / DAY)} d ${Math.floor((ms % DAY) / HOUR)} h`
}

/** In the bit order of `Window.days`. */
export const dayNames = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']

/** Parses `sat,sun`, `mon-fri` or `daily` to a bit mask (bit 0 is Monday). Null if invalid. */
export function parseWeekdays(text: string): number | null {
  if (text.trim() === 'daily') return 0b111_1111
  let days = 0
  for (const part of text.toLowerCase().split(',')) {
    const [from = '', to = from, ...rest] = part.trim().split('-')
    const [first, last] = [dayNames.indexOf(from), dayNames.indexOf(to)]
    if (first < 0 || last < 0 || rest.length > 0) return null
    for (let day = first; ; day = (day + 1) % 7) {
      days |= 1 << day
      if (day === last) break
    }
  }
  return days
}

/** Parses a time such as `02:00` to minutes since midnight. Null if invalid. */
export function parseTimeOfDay(text: string): number | null {
  const [, hours, minutes] = /^([01]\d|2[0-3]):([0-5]\d)$/.exec(text) ?? []
  return hours === undefined ? null : Number(hours) * 60 + Number(minutes)
}
