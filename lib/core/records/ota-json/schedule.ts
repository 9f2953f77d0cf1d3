/** The cron schedules of `processes`. */
import { Cron, CronPattern } from 'croner'
import { memoize } from '../../base/memoize.ts'

export interface Schedule {
  /** Five fields, or a name such as `@daily`. */
  readonly cron: string
  /** An IANA time zone, or an offset from UTC. */
  readonly tz: string
}

const parsed = memoize(({ cron, tz }: Schedule) => parse({ cron: withListedTimes(cron), tz }))

/** The first time after `afterMs` at which a run is due; null if there is none. */
export function nextDueMs(schedule: Schedule, afterMs: number): number | null {
  return nextRunMs(parsed(schedule), afterMs)
}

/**
 * As under cron, a schedule without a star in the minute or the hour makes up for a time that the clocks
 * skip, and runs only once at a time that they repeat.
 */
function parse({ cron, tz }: Schedule): Cron {
  const utcOffset = tz === 'UTC' ? 0 : offsetMinutes(tz)
  // Without a callback, no timer is started.
  return new Cron(cron, {
    mode: '5-part',
    fixedTimeRule: 'no-wildcard',
    ...(utcOffset === null ? { timezone: tz } : { utcOffset })
  })
}

function nextRunMs(job: Cron, afterMs: number): number | null {
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  return job.nextRun(new Date(afterMs))?.getTime() ?? null
}

function fieldsOf(cron: string): string[] {
  return cron.trim().split(/ +/)
}

/** Writes times such as `0-6/3` as `0,3,6`, because Croner takes any step for a star. */
function withListedTimes(cron: string): string {
  const [minute = '', hour = '', ...days] = fieldsOf(cron)
  if (!/^[\d,-]*\/[\d,/-]*$/.test(minute + hour)) return cron
  const pattern = new CronPattern(cron)
  const lists = [pattern.minute, pattern.hour].map((flags) =>
    flags.flatMap((isSet, value) => (isSet ? [value] : [])).join()
  )
  return [...lists, ...days].join(' ')
}

/** Reads a zone such as `+02:00`, which only some versions of Node know. Null for any other zone. */
export function offsetMinutes(tz: string): number | null {
  const [, sign, hours, minutes = 0] = /^([+-])([01]\d|2[0-3])(?::?([0-5]\d))?$/.exec(tz) ?? []
  return sign === undefined
    ? null
    : (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes))
}

/**
 * If one of the two day fields starts with a star and a step, cron needs both fields to match, and
 * nodes need only one. Nodes keep that reading, since signed releases rely on it. Returns the
 * expression with which nodes of every version do as cron does, or null if they already do.
 */
export function spellingAsInCron(cron: string): string | null {
  const [minute, hour, day = '*', month, weekday = '*'] = fieldsOf(cron)
  const needsBoth =
    weekday.startsWith('+') || [day, weekday].some((field) => /^[*?](?:,|$)/.test(field))
  if (needsBoth || ![day, weekday].some((field) => field.startsWith('*'))) return null
  return `${minute} ${hour} ${day} ${month} +${weekday}`
}

/** Why the expression cannot be used, or null. */
export function cronProblem(cron: string): string | null {
  // The library would take a text with a colon for a single date.
  if (!/^(?:@[a-z]+|[^\s:]+(?: +[^\s:]+){4})$/i.test(cron.trim())) return 'it needs five fields'
  try {
    return nextDueMs({ cron, tz: 'UTC' }, 0) === null ? 'that date never comes' : null
  } catch (error) {
    if (!(error instanceof Error)) throw error
    // oxlint-disable-next-line messages/no-matching -- The message is croner's.
    return error.message.replace(/^Cron\w*: /, '')
  }
}

export function isTimeZone(tz: string): boolean {
  try {
    return tz !== '' && nextDueMs({ cron: '@daily', tz }, 0) !== null
  } catch (error) {
    if (error instanceof Error) return false
    throw error
  }
}
