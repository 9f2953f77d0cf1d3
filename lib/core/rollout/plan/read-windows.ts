/** Parses weekly maintenance windows. */
import { parseTimeOfDay, parseWeekdays } from '../../base/quantities.ts'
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

/** The limit of the signed policy format. */
const windowsMax = 8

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
