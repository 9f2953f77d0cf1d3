/**
 * What a node is doing about a failure of its app. It is in at most one of these states, each with its own
 * times and counters. The op is the upgrade attempt, which is `stuck` if its rollback was impossible or has
 * failed. README.md has the diagram, and `step-builder.ts` asserts it.
 */
import { mapTimes, type TimeMap } from '../base/map-times.ts'
import type { ReleaseName } from '../records/current-pointer.ts'
import type { Reason } from './failure-reasons.ts'

export type Failure = InstalledFailure | OldVersionCheck

/** The installed version fails. The state of the op determines which of these it can be. */
export type InstalledFailure = PendingFailure | LateFailure | NoOtherVersion | FailedRollback

/** A failure in a trial, pending until the cluster's other members show whether it is an outage. */
export interface PendingFailure {
  readonly kind: 'held'
  readonly reason: Reason
}

/** A crash loop or bad health of a committed release. */
export interface LateFailure {
  readonly kind: 'late'
  /** `crash-loop`, `health`, or the host fault behind either. */
  readonly reason: Reason
  readonly isCrashLoop: boolean
  readonly sinceMs: number
  /**
   * `observing`: it may still recover; `testing`: the previous version is starting; `confirming`:
   * that version is healthy; `both-fail`: it failed too; `no-target`: a rollback is impossible.
   *
   * `stopping`: the release makes room for the test; `retrying`: it starts once more after the test;
   * `confirmed`: that start failed; `waiting`: the release is not to blame.
   */
  readonly phase:
    | 'observing'
    | 'stopping'
    | 'testing'
    | 'confirming'
    | 'retrying'
    | 'confirmed'
    | 'both-fail'
    | 'no-target'
    | 'waiting'
  readonly phaseMs: number
  /** Why a completed release is not rolled back; null while a rollback is possible. */
  readonly excuse: 'restart' | 'dependency' | 'host' | 'both-fail' | 'untestable' | null
  /** The time between its last two exits; 0 without a crash loop. */
  readonly cycleMs: number
  /** How often the previous version has failed too. */
  readonly sharedFailures: number
  /** A test has been ended for an upgrade, which the next test must not overtake. */
  readonly hasYielded?: true
  /** Since when a crash-looping app has been healthy; null while it is not. */
  readonly healthyMs: number | null
}

/**
 * The op is `stuck`, and the node only restarts the installed version. `cannot-roll-back`: that is the
 * release, which has no usable predecessor. `cannot-return`: it is the old version, which does not
 * serve, and the release has never run, is blamed, or was rejected by the operator.
 */
export interface NoOtherVersion {
  readonly kind: 'cannot-roll-back' | 'cannot-return'
}

/** The op is `stuck`, because the old version does not serve. The node tries both versions in turn. */
export interface FailedRollback {
  readonly kind: 'rollback-failed'
  /** The release that was to be rolled back. */
  readonly release: ReleaseName
  readonly sinceMs: number
  /** An earlier rollback of the release has failed too, so it gets no further trial. */
  readonly isRepeat: boolean
  /** How often the node has returned to the release. */
  readonly switches: number
  /** The earliest time of the next switch or trial. */
  readonly dueMs: number
  /** The exits of the installed version since it was last healthy. */
  readonly exits: number
  /** The installed version has exited or failed its probe since the last switch. */
  readonly hasFailed: boolean
  /** A person has asked for the release, so its trial is repeated as soon as it works. */
  readonly isRequested: boolean
}

/** The node has rolled back, and observes the old version before it judges `failedAttempt`. */
export interface OldVersionCheck {
  readonly kind: 'checking-old-version'
  readonly sinceMs: number
  readonly hasOldVersionFailed: boolean
  /** The old version is installed, so the node handles its failures as it does at any other time. */
  readonly oldVersionFailure: InstalledFailure | null
}

/** The part of the cutover's state that these functions read. */
interface State {
  readonly failure: Failure | null
}

interface StateWithHistory extends State {
  readonly lastFailedRollback: FailedRollback | null
}

export function installedFailureOf({ failure }: State): InstalledFailure | null {
  return failure?.kind === 'checking-old-version' ? failure.oldVersionFailure : failure
}

export function lateFailureOf(state: State): LateFailure | null {
  const failure = installedFailureOf(state)
  return failure?.kind === 'late' ? failure : null
}

export function failedRollbackOf(state: State): FailedRollback | null {
  const failure = installedFailureOf(state)
  return failure?.kind === 'rollback-failed' ? failure : null
}

/** Whether the op is stuck because no rollback was possible. */
export function neverLeftRelease(state: State): boolean {
  return installedFailureOf(state)?.kind === 'cannot-roll-back'
}

export function oldVersionCheckOf({ failure }: State): OldVersionCheck | null {
  return failure?.kind === 'checking-old-version' ? failure : null
}

/** Replaces the installed version's failure. A check of the old version goes on. */
export function withInstalledFailure(state: State, failure: InstalledFailure | null): State {
  const check = oldVersionCheckOf(state)
  return { failure: check === null ? failure : { ...check, oldVersionFailure: failure } }
}

/** Applies `past` to each time that has passed, and `due` to each deadline. */
export function mapFailureTimes(
  state: StateWithHistory,
  past: TimeMap,
  due: TimeMap
): StateWithHistory {
  const mapRollback = (one: FailedRollback): FailedRollback => ({
    ...one,
    sinceMs: past(one.sinceMs),
    dueMs: due(one.dueMs)
  })
  const mapInstalled = (one: InstalledFailure): InstalledFailure => {
    if (one.kind === 'rollback-failed') return mapRollback(one)
    return one.kind === 'late' ? mapTimes(one, past, ['sinceMs', 'phaseMs', 'healthyMs']) : one
  }
  const [check, installed] = [oldVersionCheckOf(state), installedFailureOf(state)]
  const failure = mapTimes(check, past, ['sinceMs'])
  return {
    ...withInstalledFailure({ failure }, installed && mapInstalled(installed)),
    lastFailedRollback: state.lastFailedRollback && mapRollback(state.lastFailedRollback)
  }
}
