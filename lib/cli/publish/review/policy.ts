import { DAY, HOUR, MINUTE, SECOND } from '../../../base/units.ts'
import type { Difference } from '../../../publish/diff.ts'
import { formatTime } from '../../../host/system/date-time.ts'

const units: readonly (readonly [number, string])[] = [
  [DAY, 'd'],
  [HOUR, 'h'],
  [MINUTE, 'm'],
  [SECOND, 's']
]

/** Converts a policy change from milliseconds and ppm to plan-file units, without rounding. */
export function formatPolicyChange({ path, from, to }: Difference): Difference {
  const [, name = path, unit = ''] = /^(.*?)(AtMs|Ms|Ppm)$/.exec(path) ?? []
  const read =
    unit === 'AtMs' ? momentOf : unit === 'Ms' ? durationOf : unit === 'Ppm' ? shareOf : null
  if (read === null) return { path, from, to }
  const all = (text: string) => text.replaceAll(/\b\d+\b/g, (digits) => read(Number(digits)))
  return { path: name, from: all(from), to: all(to) }
}

function momentOf(ms: number): string {
  return ms === 0 ? 'none' : formatTime(ms)
}

function durationOf(ms: number): string {
  const [unit, name] = units.find(([one]) => ms > 0 && ms % one === 0) ?? [1, 'ms']
  return ms === 0 ? '0' : `${ms / unit}${name}`
}

function shareOf(ppm: number): string {
  return `${ppm / 10_000}%`
}
