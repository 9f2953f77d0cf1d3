import { DAY, HOUR, MINUTE, SECOND } from '../../../core/base/units.ts'
import type { Difference } from '../../../publisher/diff.ts'
import { formatTime } from '../../../host/system/date-time.ts'

const units: readonly (readonly [number, string])[] = [
  [DAY, 'd'],
  [HOUR, 'h'],
  [MINUTE, 'm'],
  [SECOND, 's']
]

/** Converts a change from milliseconds and ppm to plan-file units, without rounding. */
export function formatPolicyChange({ path, from, to }: Difference): Difference {
  const [, name = path, unit = ''] = /^(.*?)(AtMs|Ms|Ppm)$/.exec(path) ?? []
  const format =
    unit === 'AtMs' ? timeText : unit === 'Ms' ? durationText : unit === 'Ppm' ? shareText : null
  if (format === null) return { path, from, to }
  const formatNumbers = (text: string) =>
    text.replaceAll(/\b\d+\b/g, (digits) => format(Number(digits)))
  return { path: name, from: formatNumbers(from), to: formatNumbers(to) }
}

function timeText(ms: number): string {
  return ms === 0 ? 'none' : formatTime(ms)
}

function durationText(ms: number): string {
  const [unit, name] = units.find(([unitMs]) => ms > 0 && ms % unitMs === 0) ?? [1, 'ms']
  return ms === 0 ? '0' : `${ms / unit}${name}`
}

function shareText(ppm: number): string {
  return `${ppm / 10_000}%`
}
