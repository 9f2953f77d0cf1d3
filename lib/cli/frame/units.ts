import { OtaError } from '../../base/errors.ts'
import { durationMs, sharePpm } from '../../base/parse.ts'
import { DAY, GIB, HOUR, KIB, MIB, MINUTE, SECOND } from '../../base/units.ts'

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

/** Reads `90s 10m 6h 14d` (also `250ms`) as milliseconds; throws `USAGE` that names `what`. */
export function parseDuration(text: string, what: string): number {
  const ms = durationMs(text)
  if (ms === null) {
    throw new OtaError('USAGE', `${what} is a duration, got "${text}"`, {
      hint: 'write it as 90s, 10m, 6h or 14d'
    })
  }
  return ms
}

/** Reads `64MiB`, `64M` (the same), `10MB`, `512` as bytes; throws `USAGE` that names `what`. */
export function parseSize(text: string, what: string): number {
  const match = /^(\d+(?:\.\d+)?)(B|kB|MB|GB|KiB|MiB|GiB|K|M|G|)$/.exec(text)
  const unit = SIZES[match?.[2] ?? '-']
  const bytes = unit === undefined ? NaN : Math.round(Number(match?.[1]) * unit)
  if (!Number.isSafeInteger(bytes)) {
    throw new OtaError('USAGE', `${what} is a size, got "${text}"`, {
      hint: 'write it as 512, 64KiB, 10MB or 2GiB'
    })
  }
  return bytes
}

/** Parses a percentage to ppm; throws `USAGE` that names `what`. */
export function parseShare(text: string, what: string): number {
  const ppm = sharePpm(text)
  if (ppm === 'ambiguous') {
    throw new OtaError('USAGE', `${what} is ${text}: a bare number between 0 and 1 is refused`, {
      hint: `write ${text}% or ${Number(text) * 100}`
    })
  }
  if (typeof ppm !== 'number') {
    throw new OtaError('USAGE', `${what} is a share from 0 to 100, got "${text}"`)
  }
  return ppm
}

/** Reads a whole number from `min` to `max`; throws `USAGE` that names `what`. */
export function parseCount(text: string, what: string, range: { min: number; max: number }) {
  const count = /^\d+$/.test(text) ? Number(text) : NaN
  if (!(count >= range.min && count <= range.max)) {
    const need = `a whole number from ${range.min} to ${range.max}`
    throw new OtaError('USAGE', `${what} is ${need}, got "${text}"`)
  }
  return count
}

/** `41 min`, `6 h`, for people: the largest unit that stays a number above 1.5. */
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

/** `37.2 %`. */
export function formatShare(ppm: number): string {
  return `${(ppm / 10_000).toFixed(1)} %`
}
export { parseMoment } from '../../host/date-time.ts'
