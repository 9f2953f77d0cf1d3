/**
 * Measures the CPU time, input and output of queue workers, and looks for one that was steadily busy and
 * falls idle at the upgrade, as when it listens to the wrong queue. Such a worker neither crashes nor prints
 * errors. Four idle comparisons with the old version's usual activity count as a finding.
 */
import { MINUTE, SECOND } from '../../../../base/units.ts'
import * as json from '../../../../records/json-format.ts'
import type { AppMeasurement } from '../../../../records/measurement.ts'
import { mainProcess } from '../../../../records/ota-json/process-names.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { figure, isComparisonDue, mapFields } from '../../usage.ts'
import { lowerMedian } from '../../../../base/collections.ts'

const measures = {
  /** The duration times the number of its instances. */
  instanceMs: json.number,
  cpuMs: json.number,
  readBytes: json.number,
  waits: json.number,
  lines: json.number,
  batchLines: json.withDefault(json.number, 0),
  errors: json.number
}

export const activityFormat = json.struct({ durationMs: json.number, ...measures })

/** What one worker did during some time. The counts are those of `WorkerCounts`. */
export type Activity = json.Infer<typeof activityFormat>

/** By name. A worker is left out for the time in which it was starting, or not running. */
export type Activities = ReadonlyMap<string, Activity>

type Measure = keyof typeof measures

/** A little less than the time between two readings, so that each begins a block. */
export const activityBlockMs = 25 * SECOND
/** A shorter block says too little, and is added to the block before it. */
const minBlockMs = 15 * SECOND
/** The usual activity is the median of so many of the last blocks. */
const usualBlocks = 4

/**
 * Rates per second and instance. A measure that was lower says nothing about jobs, since an idle
 * worker still polls and sends heartbeats.
 */
const significant = { cpuMs: 1, readBytes: 300, waits: 2, lines: 0.2 }

interface IdlePattern {
  /** At most this much is left of each measure. */
  readonly shares: typeof significant
  /** The least CPU time before, and the most afterwards, per second and instance. */
  readonly busyCpuMs: number
  readonly idleCpuMs: number
}

const outputEnded: IdlePattern = {
  shares: { cpuMs: 1 / 2, readBytes: 1 / 2, waits: 2 / 3, lines: 1 / 10 },
  busyCpuMs: significant.cpuMs,
  idleCpuMs: 50
}
/** For a worker that logs no jobs, or logs its polls too. A more efficient version looks similar. */
const workEnded: IdlePattern = {
  shares: { cpuMs: 1 / 4, readBytes: 1 / 8, waits: 1 / 3, lines: 1 / 2 },
  busyCpuMs: 4,
  idleCpuMs: 6
}
/** Printing a line takes less CPU time than this. */
const lineCpuMs = 2
/** Polls and heartbeats read less than this, per second and instance. */
const maxHeartbeatBytes = 800

function activityOf(durationMs: number, count: (measure: Measure) => number): Activity {
  return { durationMs, ...mapFields(measures, count) }
}

export const noActivity = activityOf(0, () => 0)

function perSecond(activity: Activity, measure: Measure): number {
  return activity.durationMs === 0 ? 0 : (activity[measure] * SECOND) / activity.durationMs
}

export function addActivity(a: Activity, b: Activity): Activity {
  return activityOf(a.durationMs + b.durationMs, (measure) => a[measure] + b[measure])
}

type WorkerMeasurements = NonNullable<AppMeasurement['workers']>

export function activitiesBetween(
  before: WorkerMeasurements,
  after: WorkerMeasurements,
  durationMs: number
): Activities {
  const activities = new Map<string, Activity>()
  for (const [name, now] of Object.entries(after)) {
    const then = before[name]
    if (now.series === null || then?.series !== now.series) continue
    // A count falls when a thread or a child exits.
    const increase = (measure: Measure): number =>
      measure === 'instanceMs'
        ? now.instances * durationMs
        : Math.max(0, (now[measure] ?? 0) - (then[measure] ?? 0))
    activities.set(name, activityOf(durationMs, increase))
  }
  return activities
}

export function addActivities(earlier: Activities | null, later: Activities): Activities {
  const sums = new Map(earlier)
  for (const [name, one] of later) sums.set(name, addActivity(sums.get(name) ?? noActivity, one))
  return sums
}

/** One worker's blocks, oldest first. Empty if it has not been running lately. */
function blocksOf(history: readonly Activities[], name: string): readonly Activity[] {
  // The last block may hold only the handover.
  if (!history.slice(-2).some((block) => block.has(name))) return []
  const blocks: Activity[] = []
  for (const block of history.flatMap((activities) => activities.get(name) ?? [])) {
    const isShort = Math.min(block.durationMs, blocks.at(-1)?.durationMs ?? Infinity) < minBlockMs
    blocks.push(isShort ? addActivity(blocks.pop() ?? noActivity, block) : block)
  }
  return blocks
}

/** One second of a worker's recent activity. */
function usualActivity(blocks: readonly Activity[]): Activity {
  return activityOf(SECOND, (measure) => {
    const rates = blocks.slice(-usualBlocks).map((block) => perSecond(block, measure))
    return lowerMedian(rates) ?? 0
  })
}

/** Whether a worker has had jobs without a pause, from the first ones to the end of `blocks`. */
function wasSteadilyBusy(blocks: readonly Activity[]): boolean {
  const usual = usualActivity(blocks)
  // A worker that was busy with failing may have nothing to do once it is fixed.
  const wasFailing = usual.errors >= Math.max(significant.lines, usual.lines / 50)
  if (wasFailing || !isIdle(noActivity, usual)) return false
  const idle = blocks.map((block) => isIdle(block, usual))
  // A single busy block can be a slow start.
  const firstBusy = idle.findIndex((isPause, index) => !isPause && idle[index + 1] !== true)
  return firstBusy >= 0 && !idle.includes(true, firstBusy)
}

function perInstance(activity: Activity, measure: Measure): number {
  return activity.instanceMs === 0 ? 0 : (activity[measure] * SECOND) / activity.instanceMs
}

/** A few such lines that the old version printed too can come from a timer, and prove no jobs. */
function reportsBatches(now: Activity, usual: Activity): boolean {
  return now.batchLines > 0 && (usual.batchLines === 0 || 2 * usual.batchLines >= usual.lines)
}

/** A worker that handles its jobs in batches saves CPU time and output, but reads as much. */
function readsAsUsual(now: Activity, usual: Activity): boolean {
  if (perSecond(now, 'readBytes') <= perSecond(usual, 'readBytes') / 2) return false
  const bytes = perInstance(usual, 'readBytes')
  if (perInstance(usual, 'lines') < significant.lines) return bytes > maxHeartbeatBytes
  const logsBatches =
    perSecond(now, 'lines') <= outputEnded.shares.lines * perSecond(usual, 'lines')
  return now.lines > 0 && bytes > (logsBatches ? significant.readBytes : maxHeartbeatBytes)
}

/** Whether a busy time between idle ones had input or output, which a garbage collection lacks. */
function isBatch(now: Activity, whenIdle: Activity): boolean {
  const hasDoubled = (measure: Measure): boolean =>
    perSecond(now, measure) > 2 * perSecond(whenIdle, measure)
  const hasInput = perInstance(now, 'readBytes') > maxHeartbeatBytes && hasDoubled('readBytes')
  return hasInput || hasDoubled('lines')
}

/** Whether a worker does none of its usual work. More must have ended than its logging. */
function isIdle(now: Activity, usual: Activity): boolean {
  type Compared = keyof typeof significant
  const counts = (measure: Compared): boolean => perInstance(usual, measure) >= significant[measure]
  const fell = (measure: Compared, { shares }: IdlePattern): boolean =>
    counts(measure) && perSecond(now, measure) <= shares[measure] * perSecond(usual, measure)
  const usesLessCpu = (pattern: IdlePattern): boolean =>
    fell('cpuMs', pattern) &&
    perInstance(usual, 'cpuMs') >= pattern.busyCpuMs &&
    perInstance(now, 'cpuMs') <= pattern.idleCpuMs
  const hasLessInput = (pattern: IdlePattern): boolean =>
    fell('readBytes', pattern) || fell('waits', pattern)
  if (reportsBatches(now, usual) || readsAsUsual(now, usual)) return false
  if (fell('lines', outputEnded)) {
    const savedMs = perSecond(usual, 'cpuMs') - perSecond(now, 'cpuMs')
    // A worker that polls on a timer waits as often as before.
    const isUnexplained =
      !counts('readBytes') &&
      usesLessCpu(workEnded) &&
      savedMs > lineCpuMs * perSecond(usual, 'lines')
    return isUnexplained || (usesLessCpu(outputEnded) && hasLessInput(outputEnded))
  }
  const logsJobs = counts('lines') && !fell('lines', workEnded)
  return !logsJobs && usesLessCpu(workEnded) && hasLessInput(workEnded)
}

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
/** A worker that usually prints this many lines a second has no jobs if a window has none. */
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
  readonly settings: AnalysisSettings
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

function addWindow(check: ActivityCheck, window: ActivityWindow): ActivityCheck {
  const { wholeMs, activities = new Map<string, Activity>(), settings } = window
  const watched = check.watched.map((before) => {
    const own = activities.get(before.name)
    if (own === undefined) return before
    const cpuMs = own.cpuMs + surplusCpuMs(check, activities)
    const worker = { ...before, recent: addActivity(before.recent, { ...own, cpuMs }) }
    const isDue = isComparisonDue(worker.recent, comparisonMs(settings))
    return isDue ? endComparison(check, worker) : worker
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
  window: ActivityWindow
): ActivityCheck | null {
  if (awaitsOldWorker(before, window)) return restartedWorkers(before)
  const check = addWindow(before, window)
  if (check.ageMs < Math.max(slowStartMs, window.settings.minWarmUpMs)) return check
  // The release may have removed a worker, or another node may run it now.
  const isGone = (name: string): boolean =>
    check.ageMs >= window.settings.periodMs && window.activities?.has(name) !== true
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
  window: ActivityWindow
): readonly [ActivityCheck, 'busy' | 'empty' | null] {
  const check = addWindow(before, window)
  if (check.watched.some(takesJobs)) return [check, 'busy']
  const isOver = check.ageMs >= Math.max(slowStartMs, window.settings.periodMs)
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
