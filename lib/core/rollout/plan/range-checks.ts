/** Range checks on policy fields. Errors show values in the units of a policy file. */
import { DAY, HOUR, MINUTE, PPM, SECOND } from '../../base/units.ts'
import { rejectField } from './field-readers.ts'

type RangeCheck = (path: string, value: number, low: number, high: number) => void

function rangeCheck(format: (value: number) => string): RangeCheck {
  return (path, value, low, high) => {
    // Written as a positive test so that NaN fails.
    if (Number.isSafeInteger(value) && value >= low && value <= high) return
    rejectField(path, `must be from ${format(low)} to ${format(high)}, not ${format(value)}`)
  }
}

const durationUnits = [
  [DAY, 'd'],
  [HOUR, 'h'],
  [MINUTE, 'm'],
  [SECOND, 's']
] as const

/** Never rounds, or a value just outside the range would look like its bound. */
function exactDuration(ms: number): string {
  if (ms === 0) return '0s'
  const [size, unit] = durationUnits.find(([unitMs]) => ms % unitMs === 0) ?? [1, 'ms']
  return `${ms / size}${unit}`
}

export const exactShare = (ppm: number): string => `${ppm / (PPM / 100)}%`

export const checkRange = rangeCheck(String)
export const checkDuration = rangeCheck(exactDuration)
export const checkShare = rangeCheck(exactShare)
export const checkFraction = rangeCheck((ppm) => String(ppm / PPM))
export const checkFactor = rangeCheck((thousandths) => String(thousandths / 1_000))
