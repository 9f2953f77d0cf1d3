/**
 * Decides when a cron-like process runs, and records runs that were missed, skipped, lost or failed. One
 * elected server, the holder, starts the runs. All share a record, in which `handled` is the due time of the
 * last run dealt with and `open` that of an unfinished one, both in minutes of wall time.
 */
import { MINUTE } from '../base/units.ts'
import { nextDueMs, type Schedule } from '../records/ota-json/schedule.ts'
import { shortName, type RunRecord } from '../records/process-status.ts'

/** A run that could not start on time, as during a change of server, still starts this late. */
const lateMs = 15 * MINUTE
/** A record that is further ahead comes from a wrong clock, and would suppress runs. */
const skewMs = 5 * MINUTE
/** The runs remembered. More would pause a frequent job for long after the clock is set back. */
const startsKept = 8

/** This server's latest run of the process. */
export interface LocalRun {
  readonly dueMs: number
  readonly result: 'running' | 'done' | 'failed'
}

export interface RunsInput {
  readonly nowMs: number
  readonly schedule: Schedule
  /** What this server and the others have recorded. */
  readonly records: readonly RunRecord[]
  /** From `rememberStart`. */
  readonly started: readonly number[]
  readonly local: LocalRun | null
  /** Whether the runs are this server's to start. */
  readonly isHolder: boolean
  readonly runsElsewhere: boolean
}

export interface RunsStep {
  readonly record: RunRecord
  /** The due time of the run to start now, or null. The record has it once `local` does. */
  readonly startMs: number | null
}

export function advanceRuns(input: RunsInput): RunsStep {
  const { nowMs, schedule, local, isHolder, runsElsewhere } = input
  let record = withLocalRun(newestRecord(input), local, nowMs)
  const lastStart = Math.max(...input.started.filter((due) => due * MINUTE <= nowMs))
  if (lastStart > record.handled) record = { ...record, hasHistory: true, handled: lastStart }
  if (!isHolder) return { record, startMs: null }
  const isBusy = runsElsewhere || local?.result === 'running'
  if (record.open > 0 && !isBusy) record = { ...withFault(record, 'lost', record.open), open: 0 }
  for (;;) {
    const dueMs = nextDueMs(schedule, record.handled * MINUTE)
    if (dueMs === null || dueMs > nowMs) return { record, startMs: null }
    const isLatest = (nextDueMs(schedule, dueMs) ?? Infinity) > nowMs
    if (isLatest && !isBusy && nowMs - dueMs <= lateMs) return { record, startMs: dueMs }
    // After a long outage, the runs that are too late need not be visited one by one.
    const handled = Math.max(toMinutes(dueMs), toMinutes(nowMs - lateMs) - 1)
    record = { ...withFault(record, isBusy ? 'skipped' : 'missed', toMinutes(dueMs)), handled }
  }
}

/**
 * Adds the record's run to the due times, in minutes, of the runs that were last started. A server
 * whose clock is behind discards its record, but these runs are never started again.
 */
export function rememberStart(started: readonly number[], record?: RunRecord): readonly number[] {
  if (record === undefined || !record.hasHistory) return started
  const { handled, open, fault } = record
  const due = open > 0 || fault === 'missed' || fault === 'skipped' ? open : handled
  if (due === 0 || started.includes(due)) return started
  // Runs under a late clock must not displace those that lie ahead of it.
  const later = started.filter((one) => one > due).slice(0, startsKept)
  return [...started.filter((one) => one < due).slice(1 - startsKept), due, ...later]
}

/** A changed schedule starts a new history. Without any, runs count from when it was first seen. */
function newestRecord({ nowMs, schedule: { cron, tz }, records }: RunsInput): RunRecord {
  const schedule = shortName(`${cron} ${tz}`)
  const handled = toMinutes(nowMs)
  const usable = records.filter(
    (record) => record.schedule === schedule && record.handled * MINUTE <= nowMs + skewMs
  )
  const fresh = {
    schedule,
    hasHistory: false,
    handled,
    open: 0,
    fault: 'none',
    faultAt: 0
  } as const
  return usable.toSorted(compareRecords).at(-1) ?? fresh
}

function compareRecords(a: RunRecord, b: RunRecord): number {
  return (
    Number(a.hasHistory) - Number(b.hasHistory) ||
    (a.hasHistory ? a.handled - b.handled : b.handled - a.handled) ||
    Number(a.open === 0) - Number(b.open === 0) ||
    // A server that was thought lost knows how its run really ended.
    Number(b.fault === 'lost') - Number(a.fault === 'lost')
  )
}

function withLocalRun(known: RunRecord, local: LocalRun | null, nowMs: number): RunRecord {
  if (local === null || local.dueMs > nowMs + skewMs) return known
  const due = toMinutes(local.dueMs)
  const record =
    due > known.handled ? { ...known, hasHistory: true, handled: due, open: due } : known
  const isOwn = record.open === due || (record.fault === 'lost' && record.faultAt === due)
  if (!isOwn || local.result === 'running') return record
  const closed = { ...record, open: record.open === due ? 0 : record.open }
  if (local.result === 'failed') return withFault(closed, 'failed', due)
  return record.faultAt > due ? closed : { ...closed, fault: 'none', faultAt: 0 }
}

function withFault(record: RunRecord, fault: RunRecord['fault'], faultAt: number): RunRecord {
  return { ...record, hasHistory: true, fault, faultAt }
}

function toMinutes(ms: number): number {
  return Math.floor(ms / MINUTE)
}
