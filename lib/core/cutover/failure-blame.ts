/**
 * Decides whose fault a failed process is: the release's, the host's or an outage's. This file only turns the
 * upgrade's state into facts. The decision tables in `core/blame/` match them to a rule ("row") with an
 * action. A "late" failure is one after the trial, and the group is the node's cluster under
 * `maxUnavailable`.
 */
import { unreachable } from '../base/assert.ts'
import { MINUTE, SECOND } from '../base/units.ts'
import {
  judgeAttempt,
  noAttempts,
  type AttemptFacts,
  type AttemptRow,
  type Attempts
} from '../blame/attempts.ts'
import { findRow, type Decision } from '../blame/blame.ts'
import { memberProbeRows, ownRollbackRows } from '../blame/other-rows.ts'
import { processRows, type ProcessFacts, type ProcessRow } from '../blame/process-rows.ts'
import { mainProcess } from '../records/ota-json/process-names.ts'
import type { Event, SlotEvent } from './events.ts'
import { quarantineKind, type Reason } from './failure-reasons.ts'
import { runsOutageFix } from './guard/member-failure.ts'
import type { CutoverState, FailedAttempt, Op, ProcessFinding } from './state.ts'
import { isRestartOp } from './edges/operation.ts'
import { hasFailedBefore } from './quarantine.ts'
import { findRollbackTarget } from './rollback-target.ts'
import { versionHealth } from './version-health.ts'
import { lateFailureOf, type LateFailure } from './failure-state.ts'

/** A failure that begins this soon after the daemon's start is attributed to the restart. */
const bootMs = 10 * MINUTE
/** A failure this long counts as lasting, since a restarting dependency would be back by then. */
const briefOutageMs = 45 * SECOND

const groupStates = { open: 'unknown', own: 'healthy', lasting: 'down' } as const

const signals: Readonly<Partial<Record<Reason, ProcessFacts['signal']>>> = {
  exit: 'exit',
  watchdog: 'exit',
  'crash-loop': 'crash-loop',
  'machine-down': 'crash-loop',
  health: 'probe',
  'start-timeout': 'probe',
  pause: 'probe'
}

/** What the state machine has seen. */
export type CutoverEvent =
  /** The web process has failed in its trial. */
  | { readonly tag: 'trial-failure'; readonly reason: Reason }
  /** Such a failure is pending. The caller asks the cluster for permission before any rollback. */
  | { readonly tag: 'held-failure'; readonly reason: Reason }
  /** A process fails while the web process serves. */
  | {
      readonly tag: 'finding'
      readonly finding: Exclude<ProcessFinding, { status: 'starting' }>
      readonly facts: Extract<Event, { tag: 'process-finding' }>['facts']
      readonly nowMs: number
    }
  /** The web process of a committed release has just failed. */
  | { readonly tag: 'late-event'; readonly failure: LateFailure; readonly event: SlotEvent }
  /** Such a failure goes on. */
  | { readonly tag: 'late-failure'; readonly failure: LateFailure }
  /** The old version has been observed after a rollback. `hasFailed`: it has failed too. */
  | {
      readonly tag: 'old-version-observed'
      readonly failure: FailedAttempt
      readonly hasFailed: boolean
    }
  /** The old version does not start. `isRepeat`: the release has worked since it last did not. */
  | { readonly tag: 'rollback-failed'; readonly op: Op; readonly isRepeat: boolean }
  /** A release that has converted the data is stuck. `isLasting`: it has had time to recover. */
  | { readonly tag: 'conversion-failed'; readonly op: Op; readonly isLasting: boolean }
  /** There is no version to roll back to. `isLasting`: the release has since had time to recover. */
  | {
      readonly tag: 'rollback-impossible'
      readonly op: Op
      readonly isLasting: boolean
      readonly followsBoot?: boolean
    }

/** A row about a process, or about the test of the old version that has followed its failure. */
export interface FailureRow
  extends
    Decision<ProcessRow['action'] | AttemptRow['action']>,
    Pick<ProcessRow, 'fault' | 'isHeld' | 'excuse'> {}

export function blameFailure(state: CutoverState, seen: CutoverEvent): FailureRow {
  return judgeFailure(state, seen).row
}

/** Also counts the attempt, if the old version has been observed after it. */
export function judgeFailure(
  state: CutoverState,
  seen: CutoverEvent
): { readonly row: FailureRow; readonly attempts: Attempts } {
  const failure = seen.tag === 'old-version-observed' ? seen.failure : null
  const release =
    'op' in seen ? seen.op.release : (failure?.release ?? state.pointer?.release ?? '')
  const confirmations = Number(hasReturned(state, release))
  const attempts = failure === null ? noAttempts : { ...failure.attempts, confirmations }
  const compared = comparison(state, seen)
  if ('symptom' in compared)
    return { row: findRow(processRows, processFacts(state, seen, release, compared)), attempts }
  return judgeAttempt(attempts, {
    signal: 'process',
    ...compared,
    hasWorkedNowhere: whereItWorked(state, release) === 'nowhere',
    followsBoot: failure?.followsBoot === true,
    mayHaveBrokenOld: mayHaveBrokenOld(state, release),
    hasHadTurn: compared.course === 'lasting'
  })
}

/** Whether the release has failed again after the old version had worked. */
function hasReturned(state: CutoverState, release: string): boolean {
  return hasFailedBefore(state, release) || lateFailureOf(state)?.phase === 'confirmed'
}

type Untested = Pick<ProcessFacts, 'oldVersion' | 'symptom'>
type Tested = Pick<AttemptFacts, 'oldVersion' | 'course'>

function processFacts(
  state: CutoverState,
  seen: CutoverEvent,
  release: string,
  compared: Untested
): ProcessFacts {
  const { op, recoveredMs } = state
  const suspected = seen.tag === 'old-version-observed' ? seen.failure : null
  const late = seen.tag === 'late-event' ? seen : null
  const found = seen.tag === 'finding' ? seen : null
  const isWorker = found !== null && found.finding.process !== mainProcess
  const isInTrial = op?.state === 'trial'
  const signal = observedSignal(state, seen)
  const isRunning = found !== null || (seen.tag === 'trial-failure' && signal === 'probe')
  return {
    signal,
    process: suspected?.process ?? (isWorker ? 'worker' : 'web'),
    stage: isCompleted(state) ? 'completed' : isInTrial ? 'trial' : 'rolling-out',
    ...compared,
    isInTrial,
    isFirstInstall: isInTrial && op.from === null,
    hasWorked: whereItWorked(state, release),
    hasRun: 'op' in seen && hasStayedUp(state, seen.op),
    isServing: found !== null,
    isRecent: found?.facts.isRecent === true,
    loggedConnectionError:
      compared.oldVersion === 'incompatible'
        ? state.lacksService.some((one) => one === release || one === state.pointer?.release)
        : loggedConnectionError(seen),
    hasHostFault: late
      ? quarantineKind(late.failure.reason) === 'host'
      : found?.facts.hasHostFault === true,
    followsNodeStart:
      late !== null && recoveredMs !== null && late.failure.sinceMs < recoveredMs + bootMs,
    followsBoot: isAfterBoot(seen),
    group: groupOf(state),
    sharesCrash: state.group?.sharesCrash === true,
    needsTurn: isInTrial && isRunning && state.group !== null,
    isOutageFix: runsOutageFix(state),
    canRollBack: canRollBack(state, seen)
  }
}

function isAfterBoot(seen: CutoverEvent): boolean {
  return 'followsBoot' in seen
    ? seen.followsBoot
    : 'op' in seen && seen.op.reason === 'machine-down'
}

/** Whether the machine or its launcher has just started, and no upgrade has happened since. */
export function followsBoot({ isRebooted, recoveredMs }: CutoverState, nowMs: number): boolean {
  return isRebooted && recoveredMs !== null && nowMs < recoveredMs + bootMs
}

function canRollBack(state: CutoverState, seen: CutoverEvent): boolean {
  // The app is down, so even a version below the signers' minimum (floor) may start, unless it was aborted.
  if ('op' in seen) return !state.forbiddenTargets.includes(seen.op.from?.release ?? '')
  return findRollbackTarget(state, reasonOf(seen)) !== null
}

function reasonOf(seen: Exclude<CutoverEvent, { op: Op }>): Reason {
  return ('failure' in seen ? seen.failure : 'finding' in seen ? seen.finding : seen).reason
}

function loggedConnectionError(seen: CutoverEvent): boolean {
  if (seen.tag === 'late-event') return 'loggedConnectionError' in seen.event
  return seen.tag === 'finding' && seen.facts.loggedConnectionError === true
}

function observedSignal(state: CutoverState, seen: CutoverEvent): ProcessFacts['signal'] {
  if (seen.tag === 'conversion-failed' && seen.isLasting)
    return versionHealth(state).status === 'unready' ? 'probe' : 'crash-loop'
  if (seen.tag === 'late-failure') {
    const isProbe = !seen.failure.isCrashLoop || versionHealth(state).status === 'unready'
    return isProbe ? 'probe' : 'crash-loop'
  }
  if (seen.tag === 'finding' && seen.finding.status === 'unready') return 'probe'
  return signalOf('op' in seen ? seen.op.reason : reasonOf(seen))
}

/** What is known about the old version, and how the failure has developed. */
function comparison(state: CutoverState, seen: CutoverEvent): Untested | Tested {
  const { healthPeriod: period } = state
  switch (seen.tag) {
    case 'trial-failure':
    case 'held-failure':
    case 'late-event':
      return { oldVersion: 'untested', symptom: 'present' }
    case 'finding': {
      const failingMs = period?.isWorking === false ? seen.nowMs - period.sinceMs : 0
      const isLasting = Math.max(failingMs, 2 * (seen.finding.runMs ?? 0)) >= briefOutageMs
      return { oldVersion: 'untested', symptom: isLasting ? 'lasting' : 'present' }
    }
    case 'late-failure': {
      const { phase } = seen.failure
      if (phase === 'confirming') return { oldVersion: 'works', course: 'present' }
      return { oldVersion: phase === 'no-target' ? 'untestable' : 'untested', symptom: 'lasting' }
    }
    case 'old-version-observed': {
      const { release } = seen.failure
      if (!seen.hasFailed) return { oldVersion: 'works', course: 'present' }
      if (period?.isWorking === true) return { oldVersion: 'fails', course: 'ended' }
      return state.conversion === release
        ? {
            oldVersion: 'incompatible',
            symptom: hasReturned(state, release) ? 'returned' : 'present'
          }
        : { oldVersion: 'fails', course: 'lasting' }
    }
    case 'conversion-failed':
      return { oldVersion: 'incompatible', symptom: seen.isLasting ? 'lasting' : 'present' }
    case 'rollback-failed':
      if (isConversion(state, seen.op)) return { oldVersion: 'incompatible', symptom: 'present' }
      // An old version that failed while the release worked proves no outage.
      return seen.isRepeat
        ? { oldVersion: 'untestable', symptom: 'returned' }
        : { oldVersion: 'fails', course: 'present' }
    case 'rollback-impossible': {
      const first = hasFailedBefore(state, seen.op.release) ? 'returned' : 'present'
      return { oldVersion: 'untestable', symptom: seen.isLasting ? 'lasting' : first }
    }
    default:
      return unreachable(seen)
  }
}

function groupOf({ group }: CutoverState): ProcessFacts['group'] {
  return group === null ? 'none' : groupStates[group.verdict]
}

/** Whether the reason is an exit or a failed probe. The other reasons name their own cause. */
export function isProcessFailure(reason: Reason | null): boolean {
  return reason !== null && reason in signals
}

export function signalOf(reason: Reason | null): ProcessFacts['signal'] {
  return (reason && signals[reason]) ?? 'exit'
}

/** For a self-update or changed settings, an earlier healthy run proves nothing. */
export function whereItWorked(state: CutoverState, release: string): ProcessFacts['hasWorked'] {
  const { op, isDaemon, workedHere, workedElsewhere } = state
  if (isDaemon || (op?.release === release && isRestartOp(op))) return 'nowhere'
  if (workedHere.includes(release)) return 'here'
  return workedElsewhere === release ? 'elsewhere' : 'nowhere'
}

/** Whether the release's command may be why the old version fails. */
export function mayHaveBrokenOld({ migration }: CutoverState, release: string): boolean {
  return migration?.release === release
}

/** Whether the op's release has converted the data one way, and has then exited or failed its probe. */
export function isConversion({ conversion }: CutoverState, op: Op): boolean {
  return conversion === op.release && isProcessFailure(op.reason)
}

/** Whether the op's release has passed its probe here, or was still running when it failed. */
function hasStayedUp({ lastServed }: CutoverState, op: Op): boolean {
  // Without a start, the op is that of a committed release.
  const hasServed = op.starts === 0 || op.hasServed === true || lastServed === op.release
  return hasServed || signalOf(op.reason) === 'probe'
}

/** Whether the installed release is an app whose rollout is complete. */
export function isCompleted({ pointer, lastGood, isDaemon }: CutoverState): boolean {
  return !isDaemon && pointer !== null && pointer.release === lastGood
}

/** Whether the node may leave the installed release without a person's command or a halt. */
export function mayRollBackByItself(state: CutoverState): boolean {
  return findRow(ownRollbackRows, { isOutageFix: runsOutageFix(state) }).action === 'roll-back'
}

/** Whether a member fails its probe in a way that says nothing about its release so far. */
export function isFailureExcused(state: CutoverState): boolean {
  const isUnready =
    versionHealth(state).status === 'unready' || lateFailureOf(state)?.isCrashLoop === false
  return isUnready && findRow(memberProbeRows, { group: groupOf(state) }).action === 'ignore'
}
