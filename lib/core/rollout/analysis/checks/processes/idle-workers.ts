/**
 * Looks for a worker that was steadily busy and falls idle at the upgrade, as one does that listens
 * to the wrong queue. Such a worker neither crashes nor prints errors.
 */
import { MINUTE, SECOND } from '../../../../base/units.ts'
import { mainProcess } from '../../../../records/ota-json/process-names.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import {
  addActivity,
  blocksOf,
  isBatch,
  isIdle,
  noActivity,
  perSecond,
  usualActivity,
  wasSteadilyBusy,
  activityFormat,
  type Activities,
  type Activity
} from './activity.ts'
import { figure } from '../../usage.ts'
import * as json from '../../../../records/json-format.ts'

const workerFormat = json.struct({
  name: json.string,
  /** Since the last comparison. */
  recent: activityFormat,
  /** The comparisons that have found it idle, and those in a row that have found it busy. */
  idle: json.count,
  busy: json.count,
  /** What it did in the last comparison that found it idle. */
  whenIdle: json.orNull(activityFormat),
  /** How often it has done a batch of jobs after a pause. */
  batches: json.withDefault(json.count, 0)
})

export type WatchedWorker = json.Infer<typeof workerFormat>

export const activityCheckFormat = json.struct({
  /** Of each worker of the old version. */
  usual: json.map(activityFormat),
  /** Those that were steadily busy, until they have proved to be busy again. */
  watched: json.array(workerFormat),
  /** How long the serving version has been observed. */
  ageMs: json.number
})

export type ActivityCheck = json.Infer<typeof activityCheckFormat>

const idleToReport = 4
/** One busy comparison can be the end of a slow start, or a garbage collection. */
const busyToClear = 2
const batchesToClear = 2
/** With so many lines a second, few windows have none. */
const steadyLines = 0.2
const minBaselineMs = 20 * SECOND
/** A result waits this long for a first reading of a worker. */
const firstReadingMs = 30 * SECOND
/** Until then, a busy worker may still be loading its code. */
export const slowStartMs = MINUTE

function comparisonMs({ watchWindowMs }: AnalysisSettings): number {
  return Math.max(5 * SECOND, watchWindowMs / 2)
}

const unobserved = (name: string): WatchedWorker => ({
  name,
  recent: noActivity,
  idle: 0,
  busy: 0,
  whenIdle: null,
  batches: 0
})

/** `history` is that of the old version. Null if none of its workers was steadily busy. */
export function beginActivityCheck(
  history: readonly Activities[],
  settings: AnalysisSettings
): ActivityCheck | null {
  return checkOf(history, (blocks) => {
    const { durationMs } = blocks.reduce(addActivity, noActivity)
    return durationMs >= Math.max(minBaselineMs, comparisonMs(settings)) && wasSteadilyBusy(blocks)
  })
}

/** For the old version after a rollback. It covers every worker that had jobs before the upgrade. */
export function beginOldWorkerCheck(history: readonly Activities[]): ActivityCheck | null {
  return checkOf(history, (blocks) => {
    const usual = usualActivity(blocks)
    return usual.lines >= steadyLines || isIdle(noActivity, usual)
  })
}

/** Whether each worker has been idle, or has printed nothing in this window although it usually does. */
export function lacksJobs({ watched, usual }: ActivityCheck, window: ActivityWindow): boolean {
  const isSilent = (name: string): boolean =>
    (usual.get(name)?.lines ?? 0) >= steadyLines && window.activities?.get(name)?.lines === 0
  return watched.every(({ name, idle }) => idle > 0 || isSilent(name))
}

function checkOf(
  history: readonly Activities[],
  wasBusy: (blocks: readonly Activity[]) => boolean
): ActivityCheck | null {
  const names = [...new Set(history.flatMap((block) => [...block.keys()]))]
  const busy = names.filter((name) => wasBusy(blocksOf(history, name)))
  if (busy.length === 0) return null
  const usual = new Map(names.map((name) => [name, usualActivity(blocksOf(history, name))]))
  return { usual, watched: busy.map(unobserved), ageMs: 0 }
}

/** The same limits, for processes that have just started. */
export function restartedWorkers(check: ActivityCheck, workers = check.watched): ActivityCheck {
  return {
    ...check,
    watched: workers.map(({ name, whenIdle }) => ({ ...unobserved(name), whenIdle })),
    ageMs: 0
  }
}

interface ActivityWindow {
  readonly wholeMs: number
  readonly activities: Activities | undefined
  readonly hasOldWorkers: boolean
}

/** A release may move jobs to another process, so CPU time far above the usual counts for all. */
function surplusCpuMs({ usual }: ActivityCheck, activities: Activities): number {
  return [...activities].reduce((sum, [name, { cpuMs, durationMs }]) => {
    const usualMs = (perSecond(usual.get(name) ?? noActivity, 'cpuMs') * durationMs) / SECOND
    return cpuMs > 2 * usualMs ? sum + cpuMs - usualMs : sum
  }, 0)
}

function looksIdle({ usual }: ActivityCheck, { name, recent }: WatchedWorker): boolean {
  return recent.durationMs > 0 && isIdle(recent, usual.get(name) ?? noActivity)
}

function addWindow(
  check: ActivityCheck,
  { wholeMs, activities = new Map() }: ActivityWindow,
  settings: AnalysisSettings
): ActivityCheck {
  const watched = check.watched.map((before) => {
    const own = activities.get(before.name)
    if (own === undefined) return before
    const cpuMs = own.cpuMs + surplusCpuMs(check, activities)
    const worker = { ...before, recent: addActivity(before.recent, { ...own, cpuMs }) }
    // Timers are not exact, so a window that is a little short completes a comparison too.
    if (worker.recent.durationMs < 0.9 * comparisonMs(settings)) return worker
    return endComparison(check, worker)
  })
  return { ...check, watched, ageMs: check.ageMs + wholeMs }
}

function endComparison(check: ActivityCheck, worker: WatchedWorker): WatchedWorker {
  const { recent, idle, whenIdle, batches } = worker
  const next = { ...worker, recent: noActivity }
  if (looksIdle(check, worker)) return { ...next, idle: idle + 1, busy: 0, whenIdle: recent }
  const busy = worker.busy + 1
  if (idle > 0 && whenIdle !== null && isBatch(recent, whenIdle))
    return { ...next, busy, idle: 0, batches: batches + 1 }
  return { ...next, busy, idle: busy < busyToClear ? idle : 0 }
}

function takesJobs({ busy, batches }: WatchedWorker): boolean {
  return busy >= busyToClear || batches >= batchesToClear
}

/** Whether a worker may be waiting for its predecessor to end, or for that one's lock. */
function awaitsOldWorker(check: ActivityCheck, window: ActivityWindow): boolean {
  const isWaiting = (worker: WatchedWorker): boolean => {
    const recent = window.activities?.get(worker.name)
    return recent === undefined || looksIdle(check, { ...worker, recent })
  }
  return window.hasOldWorkers && check.watched.some(isWaiting)
}

/** Null once no worker is left to watch. A queue that empties later says nothing about the release. */
export function observeActivity(
  before: ActivityCheck,
  window: ActivityWindow,
  settings: AnalysisSettings
): ActivityCheck | null {
  if (awaitsOldWorker(before, window)) return restartedWorkers(before)
  const check = addWindow(before, window, settings)
  if (check.ageMs < Math.max(slowStartMs, settings.minWarmUpMs)) return check
  // The release may have removed a worker, or another node may run it now.
  const isGone = (name: string): boolean =>
    check.ageMs >= settings.periodMs && window.activities?.has(name) !== true
  const watched = check.watched.filter((worker) => !takesJobs(worker) && !isGone(worker.name))
  return watched.length === 0 ? null : { ...check, watched }
}

/** The workers that have been idle for long enough to count as a finding. */
export function idleWorkers(check: ActivityCheck | null): readonly WatchedWorker[] {
  return check?.watched.filter(({ idle }) => idle >= idleToReport) ?? []
}

/** Whether a worker has yet to be measured, or looks idle but not for long enough. */
export function isIdlenessUndecided(check: ActivityCheck): boolean {
  if (idleWorkers(check).length > 0) return false
  return check.watched.some((worker) => {
    const isUnread = worker.busy === 0 && worker.recent.durationMs === 0
    return worker.idle > 0 || looksIdle(check, worker) || (isUnread && check.ageMs < firstReadingMs)
  })
}

/** Tells whether the old version has jobs after the rollback; null until that is known. */
export function checkQueue(
  before: ActivityCheck,
  window: ActivityWindow,
  settings: AnalysisSettings
): readonly [ActivityCheck, 'busy' | 'empty' | null] {
  const check = addWindow(before, window, settings)
  if (check.watched.some(takesJobs)) return [check, 'busy']
  const isOver = check.ageMs >= Math.max(slowStartMs, settings.periodMs)
  return [check, isOver || check.watched.every(({ idle }) => idle > 0) ? 'empty' : null]
}

/** Names only the first worker and one figure, to fit into a node's status. */
export function describeIdle({ watched: [first, ...others], usual }: ActivityCheck): string {
  const name =
    first === undefined || first.name === mainProcess ? 'the app' : `process ${first.name}`
  const text = `${name}${others.length > 0 ? ` and ${others.length} more` : ''} fell idle`
  const [before, after] = [usual.get(first?.name ?? ''), first?.whenIdle]
  if (!before || !after) return text
  const perMinute = (measure: 'lines' | 'cpuMs'): string =>
    [before, after].map((one) => figure((perSecond(one, measure) * MINUTE) / SECOND)).join(' to ')
  return perSecond(before, 'lines') > 2 * perSecond(after, 'lines')
    ? `${text}, from ${perMinute('lines')} lines a minute`
    : `${text}, from ${perMinute('cpuMs')} CPU ms a minute`
}
