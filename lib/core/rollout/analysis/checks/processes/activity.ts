/** How much work queue workers do, and whether one has stopped taking jobs. */
import { SECOND } from '../../../../base/units.ts'
import type { AppMeasurement } from '../../../../records/measurement.ts'
import { recordBlock, type History } from '../../baseline.ts'
import * as json from '../../../../records/json-format.ts'

export const activityFormat = json.struct({
  durationMs: json.number,
  /** The duration times the number of its instances. */
  instanceMs: json.number,
  cpuMs: json.number,
  readBytes: json.number,
  waits: json.number,
  lines: json.number,
  batchLines: json.withDefault(json.number, 0),
  errors: json.number
})

/** What one worker did during some time. The counts are those of `WorkerCounts`. */
export type Activity = json.Infer<typeof activityFormat>

/** By name. A worker is left out for the time in which it was starting, or not running. */
export type Activities = ReadonlyMap<string, Activity>

type Measure = Exclude<keyof Activity, 'durationMs'>

/** A little less than the time between two readings, so that each begins a block. */
const activityBlockMs = 25 * SECOND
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
  return {
    durationMs,
    instanceMs: count('instanceMs'),
    cpuMs: count('cpuMs'),
    readBytes: count('readBytes'),
    waits: count('waits'),
    lines: count('lines'),
    batchLines: count('batchLines'),
    errors: count('errors')
  }
}

export const noActivity = activityOf(0, () => 0)

export function perSecond(activity: Activity, measure: Measure): number {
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

export function recordActivities(
  history: History<Activities>,
  release: string,
  activities: Activities,
  nowMs: number
): History<Activities> {
  const merge = (earlier: Activities | null): Activities => {
    const sums = new Map(earlier)
    for (const [name, one] of activities)
      sums.set(name, addActivity(sums.get(name) ?? noActivity, one))
    return sums
  }
  return recordBlock(history, { release, fromMs: nowMs }, merge, activityBlockMs)
}

/** One worker's blocks, oldest first. Empty if it has not been running lately. */
export function blocksOf(history: readonly Activities[], name: string): readonly Activity[] {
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
export function usualActivity(blocks: readonly Activity[]): Activity {
  return activityOf(SECOND, (measure) => {
    const rates = blocks.slice(-usualBlocks).map((block) => perSecond(block, measure))
    return rates.toSorted((a, b) => a - b)[(rates.length - 1) >> 1] ?? 0
  })
}

/** Whether a worker has had jobs without a pause, from the first ones to the end of `blocks`. */
export function wasSteadilyBusy(blocks: readonly Activity[]): boolean {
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
export function isBatch(now: Activity, whenIdle: Activity): boolean {
  const hasDoubled = (measure: Measure): boolean =>
    perSecond(now, measure) > 2 * perSecond(whenIdle, measure)
  const hasInput = perInstance(now, 'readBytes') > maxHeartbeatBytes && hasDoubled('readBytes')
  return hasInput || hasDoubled('lines')
}

/** Whether a worker does none of its usual work. More must have ended than its logging. */
export function isIdle(now: Activity, usual: Activity): boolean {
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
