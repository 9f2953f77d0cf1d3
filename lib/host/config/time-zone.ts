import { HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import type { ZoneOffset } from '../../core/rollout/state/maintenance-windows.ts'

const formats = new Map<string, Intl.DateTimeFormat | null>()

/** Returns the UTC offset of an IANA time zone at a given time, including daylight saving. */
export const zoneOffset: ZoneOffset = (tz, atMs) => {
  const format = getFormat(tz)
  if (format === null) return null
  const name = format.formatToParts(atMs).find(({ type }) => type === 'timeZoneName')?.value ?? ''
  const [, sign, hours, minutes, seconds] =
    /^GMT(?:([+-])(\d\d):(\d\d)(?::(\d\d))?)?$/.exec(name) ?? []
  const offsetMs =
    Number(hours ?? 0) * HOUR + Number(minutes ?? 0) * MINUTE + Number(seconds ?? 0) * SECOND
  return sign === '-' ? -offsetMs : offsetMs
}

function getFormat(tz: string): Intl.DateTimeFormat | null {
  const cached = formats.get(tz)
  if (cached !== undefined) return cached
  const format = createFormat(tz)
  formats.set(tz, format)
  return format
}

/** Returns null for an unknown zone. A window in such a zone never opens. */
function createFormat(timeZone: string): Intl.DateTimeFormat | null {
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}
