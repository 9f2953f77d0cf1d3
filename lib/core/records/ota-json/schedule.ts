/** The cron schedules of `processes`. */
import { Cron } from 'croner'

export interface Schedule {
  /** Five fields, or a name such as `@daily`. */
  readonly cron: string
  /** An IANA time zone. */
  readonly tz: string
}

/** The first time after `afterMs` at which a run is due; null if there is none. */
export function nextDueMs({ cron, tz }: Schedule, afterMs: number): number | null {
  // Without a callback, no timer is started.
  const job = new Cron(cron, {
    mode: '5-part',
    ...(tz === 'UTC' ? { utcOffset: 0 } : { timezone: tz })
  })
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  return job.nextRun(new Date(afterMs))?.getTime() ?? null
}

/** Why the expression cannot be used, or null. */
export function cronProblem(cron: string): string | null {
  // The library would take a text with a colon for a single date.
  if (!/^(?:@[a-z]+|[^\s:]+(?: +[^\s:]+){4})$/i.test(cron.trim())) return 'it needs five fields'
  try {
    return nextDueMs({ cron, tz: 'UTC' }, 0) === null ? 'that date never comes' : null
  } catch (error) {
    if (!(error instanceof Error)) throw error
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
