/** Parses weekly maintenance windows. */
import { DAY, MINUTE } from '../../base/units.ts'
import type { Window } from '../../records/authority/policy.ts'
import {
  readDuration,
  readText,
  rejectField,
  rejectKeys,
  type Section,
  listOf
} from './field-readers.ts'

/** In the bit order of `Window.days`. */
export const dayNames = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']
/** The limit of the signed policy format. */
const windowsMax = 8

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

/** Reads `[{ days, start, length, tz }]`. Nodes upgrade only within these windows. */
export const readWindows = listOf(windowsMax, readWindow)

function readWindow(entry: Section): Window {
  const window = {
    days: entry.get('days', 0b111_1111, (value, path) => {
      const text = readText(value, path)
      return (
        parseWeekdays(text) ??
        rejectField(path, `must be days like "sat,sun", "mon-fri" or "daily", not "${text}"`)
      )
    }),
    startMinute: entry.get('start', -1, (value, path) => {
      const text = readText(value, path)
      return (
        parseTimeOfDay(text) ?? rejectField(path, `"${text}" is not a time of day like "02:00"`)
      )
    }),
    lengthMs: entry.get('length', 0, readDuration),
    tz: entry.get('tz', 'UTC', readText)
  }
  rejectKeys(entry, { cron: 'windows are weekly: use `days`, `start` and `length`' })
  entry.end()
  if (window.startMinute < 0)
    rejectField(entry.at('start'), 'is missing: write a time like "02:00"')
  const isInRange = window.lengthMs >= 10 * MINUTE && window.lengthMs <= 7 * DAY
  if (!isInRange) rejectField(entry.at('length'), 'must be between 10m and 7d')
  return window
}
