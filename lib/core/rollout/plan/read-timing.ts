/** Reads the timing fields of a policy file. */
import type { Policy } from '../../records/authority/policy.ts'
import {
  belongsInOtaJson,
  oneOf,
  fixedValue,
  readCount,
  readDuration,
  rejectField,
  rejectValue,
  type Section
} from './field-readers.ts'
import { readWindows } from './read-windows.ts'

/** Parses a time to unix ms, using the caller's clock and zone. Returns null if invalid. */
export type TimeParser = (text: string) => number | null

/** Reads deadlines, retries, start and end times, and maintenance windows. */
export function readTime(file: Section, base: Policy, parseTime: TimeParser): Policy['time'] {
  const { time, gate } = base
  const deadlines = file.section('deadlines')
  const retry = file.section('retry')
  const timing: Policy['time'] = {
    downloadMs: deadlines.get('download', time.downloadMs, readDuration),
    migrateMs: deadlines.get('migrate', time.migrateMs, readDuration),
    startMs: deadlines.get('start', time.startMs, readDuration),
    shadowMs: deadlines.get('shadow', time.shadowMs, readDuration),
    trialMs: deadlines.get(
      'trial',
      time.trialMs,
      fixedValue(time.trialMs, readDuration, belongsInOtaJson('handover.observe'))
    ),
    // Defaults to the first checkpoint, so that shortened plans detect silence sooner.
    reportMs: deadlines.get('report', gate.checkpointsMs[0] ?? time.reportMs, readDuration),
    retryHost: retry.get('host', time.retryHost, (value, path) => {
      const tries = readCount(value, path)
      return tries <= 3 ? tries : rejectField(path, 'must be at most 3')
    }),
    retryTimedOut: retry.get(
      'timedOut',
      2,
      fixedValue(2, readCount, 'a start that times out counts as a failure')
    ),
    maxParallel: file.get('maxParallel', 0, fixedValue(0, readCount, 'use `rate.perMinute`')),
    startAtMs: file.get('start', 0, timestampReader(parseTime)),
    endAtMs: file.get('end', 0, timestampReader(parseTime)),
    endBehavior: file.get('endBehavior', time.endBehavior, stopOnly),
    windows: file.get('windows', [], readWindows),
    endOfLifeMs: file.get('endOfLife', 0, fixedValue(0, timestampReader(parseTime), unsupported))
  }
  retry.get('backoff', '2x', oneOf(['2x']))
  deadlines.end()
  retry.end()
  return timing
}

const unsupported = 'is not supported: leave it out'

/** September 2001. A smaller timestamp was probably given in seconds. */
const minUnixMs = 1_000_000_000_000

/** A time as text, or in unix ms; null or 0 for none. */
function timestampReader(parseTime: TimeParser): (value: unknown, path: string) => number {
  return (value, path) => {
    if (value === null) return 0
    if (typeof value === 'number') {
      const atMs = readCount(value, path)
      if (atMs === 0 || atMs >= minUnixMs) return atMs
      return rejectField(path, `${value} is too small for unix ms: write the time as a string`)
    }
    const atMs = typeof value === 'string' ? parseTime(value) : null
    return atMs ?? rejectValue(value, path, 'a time like "2026-11-21T18:00:00Z"')
  }
}

const stopOnly = fixedValue<Policy['time']['endBehavior']>(
  'stop',
  oneOf(['stop', 'cancel', 'force']),
  'upgrades in progress always finish: to cancel them, run `ota-publish abort`'
)
