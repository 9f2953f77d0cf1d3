/**
 * The rollout state that a node persists between decisions, mainly one `Run` for each rollout. A stage fills
 * with canaries and then bakes (is observed); `hold` means blocked. A small plan is a queue without stages.
 * An enrolment is the node's role in a stage (its arm): canary, or baseline node on the old version.
 */
import { mapTimes, type TimeMap } from '../../base/map-times.ts'
import type { Result } from '../../evidence/reports/result.ts'
import type { Arm } from '../../evidence/stage-plan.ts'
import type { Cause, Metric } from '../../records/evidence/types.ts'

/** Census intervals recorded after an absence. */
export interface AbsenceState {
  /** The first interval in which the node takes part in census sampling again. */
  readonly quietUntil?: number
  /** The first interval in which it may report on a release, after more than a week offline. */
  readonly reportsFrom?: number
  /** The latest interval ever seen. Kept while the clock is earlier and unconfirmed by peers. */
  readonly seen?: number
}

/** The phase of a rollout as seen by this node. */
export type Phase = (typeof phases)[number]

export const phases = [
  'waiting',
  'shadow',
  'filling',
  'baking',
  'hold',
  'pending-halt',
  'halted',
  'stalled',
  'completed',
  'ended'
] as const

/** The stored names of a measured pass, a doubt, and a result that takes longer. */
export const analysisMarks = ['measured', 'held', 'analysing'] as const
export type AnalysisMark = (typeof analysisMarks)[number]

export function markOf({ kind, finding, age }: Result): AnalysisMark | undefined {
  if (kind === 'doubt') return 'held'
  if (kind === 'trying' && age > 0) return 'analysing'
  return finding === 'measured' ? finding : undefined
}

/** One enrolment of this node, published or not. */
export interface OwnEnrolment {
  readonly arm: Arm
  readonly stage: number
  readonly stratum: number
  readonly enrolMs: number
  /** The node was drawn as a reporter and publishes its outcomes. */
  readonly isReporter: boolean
  /** Sequence number of the last outcome; 0 right after enrolling. */
  readonly seq: number
  /** What the last outcome said about the canary analysis. */
  readonly mark?: AnalysisMark | undefined
  /** No further outcomes follow, for example after a failure or after leaving the arm. */
  readonly isFinished: boolean
  /** The node has upgraded outside the order, and enrolled when no other was left to take a turn. */
  readonly isOutOfTurn?: true
  /** The node is a baseline node that restarts first. */
  readonly restarts?: true
  /** The start of its age: that restart, or when a canary found no record of its upgrade. */
  readonly sinceMs?: number
  /** A reserve reporter records outcomes but publishes them only if a block calls it up. */
  readonly reserve?: boolean
  /** Bit mask of the metrics with baseline data. `metrics` has their values after the bake. */
  readonly dataMask?: number
  readonly metrics?: readonly Metric[]
  /** A reserve reporter's unpublished failure. */
  readonly failed?: { readonly cause: Cause; readonly tries: number }
}

/** A period in which the rollout's stages do not advance. */
export interface Suspension {
  readonly sinceMs: number
  /** Caused by a brake or pause. The bake then restarts instead of continuing. */
  readonly isManual: boolean
}

/** This node's state for one rollout and resume number. A plan uses `small` or `staged`. */
export interface Run {
  readonly resume: number
  readonly phase: Phase
  /** The current stage, starting at 1; 0 before the first. A small plan has one. */
  readonly stage: number
  readonly seenMs: number
  /** Local start of the stage; jitter counts from it. */
  readonly startMs: number
  readonly heldSinceMs: number | null
  /** Set while the rollout is suspended, such as by a brake, a pause or stale beacons. */
  readonly suspension?: Suspension | null
  /** End of the last brake or pause in this stage. The bake restarts from there. */
  readonly lapsedMs?: number | null
  /** The node missed part of the rollout. It follows the majority and does not report. */
  readonly isCatchingUp: boolean
  /** When the evidence first called for a halt. */
  readonly crossedMs: number | null
  readonly haltStage: number | null
  /** When the end of the rollout was learned. The rollback delay counts from it. */
  readonly learnedMs: number | null
  readonly enrolments: readonly OwnEnrolment[]
  /** The highest stage that this node gave a verdict for. */
  readonly verdictStage: number
  readonly verdictKind: 'none' | 'widen-to' | 'halted' | 'completed'
  /** Time of the failed attempt that awaits its single retry. */
  readonly failedMs: number | null
  readonly failedTries: number
  /** The canaries that have shut down in good order without a finding, by hex key. */
  readonly departed?: readonly string[]
  readonly small: SmallPlanState
  readonly staged: StagedPlanState
}

/** The queue of a small plan, in which nodes take turns. */
export interface SmallPlanState {
  /** Since when this node has been next. `front` has the same for other nodes, by hex key. */
  readonly nextMs: number | null
  readonly front: Readonly<Record<string, number>>
  /** The nodes that let their turns pass, in that order. */
  readonly late: readonly string[]
  /** Deadlines are doubled after a stall without a failure. */
  readonly hasDoubledDeadlines: boolean
}

/** The current stage of a staged plan, which fills and then bakes. */
export interface StagedPlanState {
  /** When the bake began; null while the stage fills. */
  readonly bakeMs: number | null
  readonly bakeTimes: 1 | 2
  readonly enrolledAtBake: number
  /** The evidence reached the block threshold. Cleared when it falls below a third of that. */
  readonly held: boolean
  /** Open membership: when evidence first blocked the release. The block ends after `openHold`. */
  readonly openHeldMs?: number
  /** Reserve reporters are called up because the stage has been blocked for one bake. */
  readonly reservesActive?: boolean
  /** A single node upgrades first, for example because no shadow passed. */
  readonly solo: boolean
  /** That node is one that a bad release has left broken. False once that wait is over. */
  readonly awaitsBroken?: boolean
  /** The first stage opened without a passed shadow. Never cleared. */
  readonly unchecked?: boolean
  /** This node's shadow result was published or is no longer needed. */
  readonly isShadowReported?: boolean
}

export function withSmall(run: Run, changes: Partial<SmallPlanState>): Run {
  return { ...run, small: { ...run.small, ...changes } }
}

export function withStaged(run: Run, changes: Partial<StagedPlanState>): Run {
  return { ...run, staged: { ...run.staged, ...changes } }
}

/** Whether the rollout has not ended, as far as this node knows. */
export function isUnderWay({ phase }: Run): boolean {
  return phase !== 'completed' && phase !== 'halted' && phase !== 'ended'
}

/** Persisted whenever it changes. An unchanged memory keeps its object identity. */
export interface RolloutMemory {
  readonly v: 1
  /** Keyed by hex release id. */
  readonly runs: Readonly<Record<string, Run>>
  readonly census: CensusMemory | null
  /** When each abort was learned, keyed by hex release id. */
  readonly aborted: Readonly<Record<string, number>>
  /** When each release was first seen, keyed by hex release id. Kept only under `policy.minAge`. */
  readonly firstSeen?: Readonly<Record<string, number>>
  /** A follower's delays, keyed by hex release id. Kept only among many followers. */
  readonly followerDelays?: Readonly<Record<string, FollowerDelay>>
  /** State of the era census. Null or absent if no era is upcoming. */
  readonly eraSignal?: EraSignalMemory | null
}

/** A delay that passes only while nothing else holds the follower back. */
export interface FollowerDelay {
  /** The number of followers that sets its length. */
  readonly followers: number
  /** When it began, moved forward by the time for which it has been stopped. */
  readonly startMs: number
  /** Since when it has been stopped, or null while it passes. */
  readonly stoppedMs: number | null
}

export interface EraSignalMemory {
  /** The anchor in hex. `interval` numbers the ten-minute period. */
  readonly anchor: string
  readonly interval: number
  readonly dueMs: number
  /** Anchors already reported in this interval. */
  readonly reportedAnchors: readonly string[]
}

export interface CensusMemory extends AbsenceState {
  /** The anchor in hex. `interval` numbers the hour. */
  readonly anchor: string
  readonly interval: number
  /** When to publish: a per-node delay after the anchor or interval changed. */
  readonly dueMs: number
  readonly isPublished: boolean
  /** Anchors already reported in this interval. */
  readonly reportedAnchors: readonly string[]
}

export const emptyMemory: RolloutMemory = { v: 1, runs: {}, census: null, aborted: {} }

/** Every field of a run that is named `…Ms` is a timestamp. */
function mapStamps<T extends object>(value: T, map: TimeMap): T {
  const fields = Object.keys(value).filter((field) => field.endsWith('Ms'))
  return mapTimes(value, map, fields as (keyof T)[])
}

function mapRun(run: Run, map: TimeMap): Run {
  return {
    ...mapStamps(run, map),
    ...(run.suspension ? { suspension: mapStamps(run.suspension, map) } : {}),
    enrolments: run.enrolments.map((enrolment) => mapStamps(enrolment, map)),
    small: {
      ...mapStamps(run.small, map),
      front: mapTimes(run.small.front, map, Object.keys(run.small.front))
    },
    staged: mapStamps(run.staged, map)
  }
}

/** Applies `map` to every timestamp that a rollout measures a duration from. */
export function mapRolloutTimes(memory: RolloutMemory, map: TimeMap): RolloutMemory {
  const { runs, aborted, firstSeen, followerDelays, census, eraSignal } = memory
  return {
    ...memory,
    runs: Object.fromEntries(Object.entries(runs).map(([hex, run]) => [hex, mapRun(run, map)])),
    aborted: mapTimes(aborted, map, Object.keys(aborted)),
    ...(firstSeen && { firstSeen: mapTimes(firstSeen, map, Object.keys(firstSeen)) }),
    ...(followerDelays && {
      followerDelays: Object.fromEntries(
        Object.entries(followerDelays).map(([hex, delay]) => [hex, mapStamps(delay, map)])
      )
    }),
    census: mapTimes(census, map, ['dueMs']),
    ...(eraSignal ? { eraSignal: mapTimes(eraSignal, map, ['dueMs']) } : {})
  }
}
