import type { Policy } from '../../records/authority/policy.ts'
import {
  inOta,
  oneOf,
  only,
  readCount,
  readDuration,
  refuse,
  wrong,
  type Section
} from './values.ts'
import { readWindows } from './weekly.ts'

/** Unix ms of a time as people write it, in the clock and zone of the reader; null: it is none. */
export type MomentOf = (text: string) => number | null

/** Deadlines, retries, and when a release begins, ends and rests. */
export function readTime(file: Section, base: Policy, momentOf: MomentOf): Policy['time'] {
  const { time, gate } = base
  const deadlines = file.section('deadlines')
  const retry = file.section('retry')
  const out: Policy['time'] = {
    downloadMs: deadlines.get('download', time.downloadMs, readDuration),
    migrateMs: deadlines.get('migrate', time.migrateMs, readDuration),
    startMs: deadlines.get('start', time.startMs, readDuration),
    shadowMs: deadlines.get('shadow', time.shadowMs, readDuration),
    trialMs: deadlines.get(
      'trial',
      time.trialMs,
      only(time.trialMs, readDuration, inOta('handover.observe'))
    ),
    // a report is late by one first checkpoint, so that shortened plans notice silence sooner
    reportMs: deadlines.get('report', gate.checkpointsMs[0] ?? time.reportMs, readDuration),
    retryHost: retry.get('host', time.retryHost, (value, path) => {
      const tries = readCount(value, path)
      return tries <= 3 ? tries : refuse(path, 'a node tries three times at most')
    }),
    retryTimedOut: retry.get('timedOut', 2, only(2, readCount, 'who was not ready has failed')),
    maxParallel: file.get('maxParallel', 0, only(0, readCount, 'say `rate.perMinute`')),
    startAtMs: file.get('start', 0, readMoment(momentOf)),
    endAtMs: file.get('end', 0, readMoment(momentOf)),
    endBehavior: file.get('endBehavior', time.endBehavior, stopOnly),
    windows: file.get('windows', [], readWindows),
    endOfLifeMs: file.get('endOfLife', 0, only(0, readMoment(momentOf), endless))
  }
  retry.get('backoff', '2x', oneOf(['2x']))
  deadlines.end()
  retry.end()
  return out
}

const endless = 'nobody is cut off: leave it out'

/** 2001: what is below it was meant in seconds, and would hold nobody. */
const unixMsLeast = 1_000_000_000_000

/** A time as text, or in unix ms; null or 0 for none. */
function readMoment(momentOf: MomentOf): (value: unknown, path: string) => number {
  return (value, path) => {
    if (value === null) return 0
    if (typeof value === 'number') {
      const atMs = readCount(value, path)
      if (atMs === 0 || atMs >= unixMsLeast) return atMs
      return refuse(path, `${value} is long past in unix ms: write a time as text`)
    }
    const atMs = typeof value === 'string' ? momentOf(value) : null
    return atMs ?? wrong(value, path, 'a time like "2026-11-21T18:00:00Z"')
  }
}

const stopOnly = only<Policy['time']['endBehavior']>(
  'stop',
  oneOf(['stop', 'cancel', 'force']),
  'what is under way ends by itself: to end more, `ota-publish abort`'
)
