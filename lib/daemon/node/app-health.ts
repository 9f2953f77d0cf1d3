/**
 * Derives from the upgrade's state what the fleet and the operator are told about the app: its health,
 * failures whose cause is still open, and alarms. A "late" failure is one after the release's trial, and an
 * op (upgrade attempt) is `stuck` if its rollback was impossible or has failed.
 */
import type { Code } from '../../core/base/error-codes.ts'
import { isOldFailureExpected } from '../../core/cutover/edges/failed-conversion.ts'
import { isLateFirstInstall } from '../../core/cutover/edges/late-first-install.ts'
import { isBefore } from '../../core/cutover/edges/operation.ts'
import {
  describeFailureReason,
  isLivenessFailure,
  reasonCode
} from '../../core/cutover/failure-reasons.ts'
import { firstInstallFailure } from '../../core/cutover/quarantine.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import type { Health, NodeFacts } from '../../core/rollout/state/input.ts'
import { awaitsTraffic, isWorking, versionHealth } from '../../core/cutover/version-health.ts'
import { isFailureExcused } from '../../core/cutover/failure-blame.ts'
import {
  isLateFailureBlamed,
  isLateFailureUnreported
} from '../../core/cutover/edges/late-failure.ts'
import { openSuspicion } from '../../core/cutover/edges/suspected-failure.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import {
  lateFailureOf,
  oldVersionCheckOf,
  type LateFailure
} from '../../core/cutover/failure-state.ts'

/**
 * The app's health, as the node reports it. During a handover or trial, the result of that upgrade
 * is reported instead, so this is null unless the app is starting or has restarted.
 *
 * In a self-update the app is the daemon, which cannot observe its own exits. That daemon passes
 * its start time as `daemonStartMs`.
 */
export function appHealth(state: CutoverState, daemonStartMs: number | null = null): Health | null {
  const health = supervisedHealth(state)
  const exitMs = state.op?.state === 'trial' ? state.slots[state.live]?.exits.at(-1) : undefined
  const restartedMs = daemonStartMs ?? exitMs
  const { status, isServing } = versionHealth(state)
  const doubts = {
    ...(restartedMs !== undefined && { restartedMs }),
    ...(isServing && status !== 'working' && { isUnproven: true }),
    ...(awaitsTraffic(state) && { awaitsTraffic: true }),
    ...firstTrial(state)
  }
  if (Object.keys(doubts).length === 0) return health
  return { loopedMs: null, isBad: false, ...health, ...doubts }
}

function firstTrial({ op }: CutoverState): Pick<Health, 'installedMs'> {
  if (op?.state !== 'trial' || op.from !== null || op.deadline === null) return {}
  return { installedMs: op.deadline - op.warmMs - op.observeMs }
}

function supervisedHealth(state: CutoverState): Health | null {
  const { op, pointer, slots, live } = state
  const lateFailure = lateFailureOf(state)
  const slot = slots[live]
  const { status, isServing } = versionHealth(state)
  // After an exclusive handover, the trial begins before the first passed probe.
  const isStarting = op?.state === 'trial' && !isServing
  const undecided = { loopedMs: null, isBad: false, isUndecided: true }
  if (isFailureExcused(state)) return undecided

  if (isStarting || op?.state === 'back' || op?.state === 'stuck') return undecided
  const isSwitching = op !== null && !isBefore(op.state, 'cutover')
  if (isSwitching || slot === null || slot.release !== pointer?.release) return null
  const isBad = status === 'unready' && !isServing
  // In a cluster, a failing trial is committed when a fix is about to replace it, so that proves no health.
  if (lateFailure === null && state.group !== null && !isServing && !isBad) return undecided
  if (lateFailure === null) return { loopedMs: null, isBad }
  const { isCrashLoop } = lateFailure
  return {
    loopedMs: isCrashLoop ? (slot.exits.at(-1) ?? null) : null,
    isBad,
    isUndecided: !isLateFailureBlamed(state, lateFailure),
    isHostFault: isLateFailureUnreported(state, lateFailure)
  }
}

/** The release whose failure is neither counted nor explained so far. */
function unexplainedRelease(state: CutoverState): string | undefined {
  const { op, pointer, group } = state
  const lateFailure = lateFailureOf(state)
  const suspected = openSuspicion(state)
  const staysInstalled =
    group === null &&
    lateFailure !== null &&
    (lateFailure.phase === 'no-target' || lateFailure.sharedFailures > 0)
  if (op?.state === 'stuck') return op.release
  const isInstalled = staysInstalled || isLeavingAfterFailedRollback(state)
  return suspected?.release ?? (isInstalled ? pointer?.release : undefined)
}

/** Another release has replaced the stuck op, which does not show that the installed one works. */
function isLeavingAfterFailedRollback({ op, pointer, lastFailedRollback }: CutoverState): boolean {
  if (op === null || lastFailedRollback === null || lastFailedRollback.isRequested) return false
  return lastFailedRollback.release === pointer?.release && op.release !== pointer.release
}

export function unexplainedFailure(state: CutoverState): Pick<NodeFacts, 'unexplained'> {
  const release = unexplainedRelease(state)
  if (release === undefined) return {}
  const suspected = openSuspicion(state)
  return {
    unexplained: {
      release: fromZ32(release),
      isTestingOldVersion: suspected !== null && oldVersionCheckOf(state) !== null
    }
  }
}

/** Leaves out an attempt that works so far, and includes a release that has used up its attempts. */
export function unexplainedFault(state: CutoverState): Pick<NodeFaults, 'unexplained'> {
  const { pointer, quarantine, workedHere } = state
  const abandoned = quarantine.find(
    ({ active, code, release }) => active && code === 'baseline-bad' && workedHere.includes(release)
  )
  const release = unexplainedRelease(state) ?? abandoned?.release
  if (release === undefined || (release === pointer?.release && isWorking(state))) return {}
  return { unexplained: { release } }
}

/** The release that fails here just as its predecessor does, for as long as the app is not working. */
export function releaseFailingLikeOld(state: CutoverState): string | undefined {
  const { op, pointer } = state
  if (isWorking(state)) return undefined
  if (isOldFailureExpected(state)) return undefined
  const suspected = openSuspicion(state)
  if (suspected !== null && oldVersionCheckOf(state)?.hasOldVersionFailed === true)
    return suspected.release
  const reason = op?.reason ?? null
  const isOwnRollback = reason !== null && (reason === 'health' || isLivenessFailure(reason))
  if (op?.state === 'stuck') return op.from !== null && isOwnRollback ? op.release : undefined
  return (lateFailureOf(state)?.sharedFailures ?? 0) > 0 ? pointer?.release : undefined
}

const excuses: Readonly<Record<NonNullable<LateFailure['excuse']>, string>> = {
  restart: 'it worked before the node restarted, so something that it needs may be late',
  dependency: 'it cannot reach a dependency',
  host: 'the fault is on this machine',
  'both-fail': 'the previous version fails too',
  untestable: 'the previous version cannot be tested on the migrated state'
}

export interface AppAlarm {
  readonly code: Code
  readonly text: string
}

/** The alarm for a node whose first install has failed, or null. */
export function firstInstallAlarm(state: CutoverState): AppAlarm | null {
  const { op } = state
  if (op?.state === 'stuck' && op.from === null && op.reason !== null) {
    const cause = `release ${op.release.slice(0, 8)} failed its trial, because ${describeFailureReason(op.reason)}`
    const text = `${cause}. This node has no other release, and keeps restarting it; for details, run: ota-node why`
    return { code: 'APP_DOWN', text }
  }
  const failure = firstInstallFailure(state)
  if (failure === null) return null
  const { release, code, active, nextMs } = failure
  const cause = `release ${release.slice(0, 8)} did not start, because ${describeFailureReason(code)}`
  const retry =
    active && nextMs === null ? 'It is not tried again' : 'It is tried again within a minute'
  const next = isLateFirstInstall(state) ? 'It is left to finish its start' : retry
  return {
    code: code === 'disk' || code === 'denied' ? reasonCode(code) : 'APP_DOWN',
    text: `this node runs no app: ${cause}. ${next}; for details, run: ota-node why`
  }
}

/** The alarm for a late failure that a rollback cannot end, or null. */
export function lateFailureAlarm(state: CutoverState): AppAlarm | null {
  const { pointer } = state
  const lateFailure = lateFailureOf(state)
  if (lateFailure === null) return null
  const { phase, sharedFailures, isCrashLoop, excuse } = lateFailure
  const code = isCrashLoop ? 'CRASH_LOOP' : 'HEALTH_FAILED'
  const alarm = (why: string) =>
    ({ code, text: `the app is failing and was not rolled back: ${why}` }) as const
  if (excuse !== null) {
    const mayRollBack = Boolean(pointer?.prev) && excuse !== 'both-fail' && excuse !== 'host'
    const remedy = mayRollBack ? '; if the release is at fault, run: ota-node rollback' : ''
    return alarm(`${excuses[excuse]}${remedy}`)
  }
  if (phase !== 'no-target')
    return sharedFailures > 0 ? alarm('the previous version fails too') : null
  if (!pointer?.prev) return alarm('no previous version is kept')
  return pointer.prev.back === 'none'
    ? alarm('data would be lost; see ota-node rollback --accept-loss')
    : alarm('the previous version is no longer allowed to run')
}
