/**
 * Handles a rollback whose old version does not start: the node returns to the release that it was leaving.
 * The release may have converted the data, or an outage may affect both, so the node alternates between the
 * two until one is healthy. If they can run side by side, a version that answers requests keeps its traffic.
 * The op (the upgrade attempt) stays `stuck` meanwhile. A "row" is a rule of the decision tables in
 * `core/blame/`.
 */
import { backoffMs } from '../../base/backoff.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { findRow } from '../../blame/blame.ts'
import { failedRollbackRows, outgoingRows } from '../../blame/other-rows.ts'
import { findGround, type Ground } from '../../grounds/switch-rule.ts'
import type { Pointer } from '../../records/current-pointer.ts'
import type { SlotEvent } from '../events.ts'
import type { Reason } from '../failure-reasons.ts'
import { blameFailure, isConversion, mayHaveBrokenOld } from '../failure-blame.ts'
import { isFailing } from '../guard/member-failure.ts'
import type { CutoverState, Op, SlotName } from '../state.ts'
import { isUp, nextSeq, otherSlot, type StepBuilder } from '../step-builder.ts'
import { versionHealth } from '../version-health.ts'
import { ensureServing } from './handover.ts'
import { isRestartOp } from './operation.ts'
import { restartLiveSlot } from './previous-version-test.ts'
import { failedRollbackOf, neverLeftRelease, type FailedRollback } from '../failure-state.ts'

/** The exits in a row that cause a switch. One exit may have a passing cause, such as a lock still taken. */
const exitsMax = 3
/** The delay between attempts to leave a healthy release, and between the switches of a node in a cluster. */
export const switchBackoff = { leastMs: 30 * SECOND, mostMs: 30 * MINUTE }
/** How long the release must serve after the return, before its trial or its rollback is repeated. */
const provenMs = MINUTE
/**
 * How long a failing version stays installed before the other is tried. A member of a cluster waits longer,
 * since each of its restarts prolongs the cluster's outage.
 */
const failingMs = { alone: MINUTE, member: 5 * MINUTE }
/** Between attempts to roll back while the next release is staged. */
const stagedDelayMs = 10 * MINUTE

/** With these reasons, the version was serving when the rollback began. */
const whileServing: ReadonlySet<Reason | null> = new Set([
  'halted',
  'aborted',
  'suspected-regression',
  'replaced'
])
const whileRunning: ReadonlySet<Reason | null> = new Set(['health', 'start-timeout', 'pause'])

const whileKilled: ReadonlySet<Reason | null> = new Set(['watchdog', 'over-limit', 'neighbour'])

export const returnedText =
  'the rollback failed: the previous version could not start, so the node has returned to this one'

/** Whether the node is back on the release that it had tried to leave. */
export function isBackOnRelease({ op, pointer }: CutoverState): boolean {
  return op?.state === 'stuck' && op.tries > 0 && pointer?.release === op.release
}

/**
 * Staging the next release replaces a stuck op, and so ends its backoff. Another rollback would
 * discard those files, so it waits for a fixed time instead.
 */
export function delaysNextRollback(
  { op, pointer, lastFailedRollback: failed }: CutoverState,
  nowMs: number
): boolean {
  if (op === null || failed === null || op.release === failed.release) return false
  return pointer?.release === failed.release && nowMs < failed.dueMs + stagedDelayMs
}

/** Whether a stuck op's failure has been reported. Until then, its deadline is the next review. */
export function isBlamed(op: Op): boolean {
  return op.deadline === null
}

/** Whether the node may by itself start a release again that it has left for this reason. */
export function mayReturnTo(reason: Reason | null): boolean {
  return judgeReturn(reason, null).action === 'switch'
}

/** Logs the rule that forbids a return to the release, if there is one. */
export function followRefusedReturn(step: StepBuilder, op: Op): void {
  const row = judgeReturn(op.reason, null)
  if (row.action === 'keep') step.follow(row)
}

/** `exit` is null unless the live process has just exited. */
function judgeReturn(
  reason: Reason | null,
  exit: {
    readonly state: CutoverState
    readonly event: SlotEvent
    readonly wasServing: boolean
  } | null
): (typeof failedRollbackRows)[number] {
  return findRow(failedRollbackRows, {
    isByOperator: reason === 'operator',
    mayWaitForService: exit !== null && (exit.state.group !== null || !isBackOnRelease(exit.state)),
    loggedConnectionError: exit !== null && 'loggedConnectionError' in exit.event,
    wasServing: exit?.wasServing === true
  })
}

/** Whether the version in `slot` keeps its traffic while the other version starts. */
export function keepsServing(state: CutoverState, op: Op, slot: SlotName): boolean {
  const { release, status } = state.slots[slot] ?? {}
  const reason = release === op.release ? op.reason : null
  const isAnswering = status === 'bad' && state.routed === slot
  const { action } = findRow(outgoingRows, {
    probe: status === 'healthy' ? 'passes' : isAnswering ? 'fails' : 'none',
    overlaps: overlaps(state, op) && !isRestartOp(op),
    isRejected: reason === 'operator' || reason === 'aborted',
    isKilled: whileKilled.has(reason)
  })
  return action === 'serve'
}

/** Whether the version that is not installed still answers requests. */
export function isOtherServing({ slots, live, routed }: CutoverState): boolean {
  const status = slots[otherSlot(live)]?.status
  return status === 'healthy' || (isUp(status) && routed === otherSlot(live))
}

/** When a release that could not be rolled back has recovered for long enough to repeat its trial. */
export function recoveryDueMs(state: CutoverState): number | null {
  const { op, healthPeriod } = state
  if (op?.state !== 'stuck' || isBlamed(op) || op.from === null) return null
  return neverLeftRelease(state) && healthPeriod?.isWorking === true
    ? healthPeriod.sinceMs + provenMs
    : null
}

/** Whether the op's release has run here, or has changed the data, so that the node may return to it. */
export function hasRun(state: CutoverState, op: Op): boolean {
  // Without a start, the op is that of a committed release.
  const wasCommitted = op.starts === 0
  return (
    wasCommitted ||
    op.tries > 0 ||
    op.hasServed === true ||
    mayHaveBrokenOld(state, op.release) ||
    (isConversion(state, op) && !(op.state === 'stuck' && isBlamed(op))) ||
    whileServing.has(op.reason) ||
    whileRunning.has(op.reason)
  )
}

/** Begins to watch a stuck op, unless its release has never run. Returns whether it does. */
export function trackFailedRollback(step: StepBuilder, op: Op): boolean {
  const { lastFailedRollback: earlier, pointer, isDaemon } = step.state
  // The launcher has its own order of daemons to fall back to.
  if (isDaemon) return false
  const { release, reason } = op
  const hasLeft = op.from !== null && !isRestartOp(op) && pointer?.release !== release
  if (!(hasLeft && hasRun(step.state, op) && mayReturnTo(reason)) && !isBackOnRelease(step.state))
    return false
  const isRepeat = earlier?.release === release
  const dueMs = step.nowMs + (hasLeft ? 0 : provenMs)
  const counts = { switches: 0, exits: 0, hasFailed: false, isRequested: false }
  step.failure({
    kind: 'rollback-failed',
    release,
    sinceMs: step.nowMs,
    dueMs,
    isRepeat,
    ...counts
  })
  return true
}

/** Notes an event of the live slot. Returns true if nothing else may react to it. */
export function onStuckSlotEvent(step: StepBuilder, event: SlotEvent): boolean {
  const { state, nowMs } = step
  const { op, group } = state
  const failed = failedRollbackOf(state)
  if (op === null || failed === null || 'isPlanned' in event) return false
  if (op.next !== null) return true
  const isReplaceable = isOtherServing(state)
  const isUrgent = isReplaceable || (!isBackOnRelease(state) && whileServing.has(op.reason))
  const limitMs = nowMs + (isUrgent ? 0 : failingMs[group === null ? 'alone' : 'member'])
  if (event.tag === 'healthy') updateFailedRollback(step, { exits: 0, dueMs: nowMs + provenMs })
  if (event.tag === 'start-timeout' || event.tag === 'unhealthy') {
    const dueMs = group === null ? limitMs : Math.max(failed.dueMs, limitMs)
    updateFailedRollback(step, { hasFailed: true, dueMs })
    followReturn(step, op, judgeReturn(op.reason, null))
    return isReplaceable
  }
  if (event.tag !== 'exited' && event.tag !== 'start-failed') return false
  const row = judgeReturn(op.reason, { state, event, wasServing: isUrgent })
  followReturn(step, op, row)
  // An exit that waits for a dependency resets the count. Outside a cluster it resets to 1, since restarts
  // are up to a minute apart after an outage, and two further exits must be enough for a switch.
  const exits = row.action === 'keep' ? Number(group === null) : failed.exits + 1
  const dueMs = group === null ? Math.min(failed.dueMs, limitMs) : failed.dueMs
  updateFailedRollback(step, { hasFailed: true, exits, dueMs })
  const isDue = !isBackOnRelease(state) || nowMs >= dueMs
  if (exits < exitsMax || !isDue || !maySwitch(state, op)) return false
  switchVersion(step, op)
  return true
}

/**
 * Logs the deciding rule. After a data conversion the versions do not alternate, so that is the rule which
 * judges the release, not `row`.
 */
function followReturn(step: StepBuilder, op: Op, row: (typeof failedRollbackRows)[number]): void {
  const { state } = step
  const isForRelease =
    isConversion(state, op) && (isBackOnRelease(state) || row.action === 'switch')
  const seen = { tag: 'conversion-failed', op, isLasting: isBlamed(op) } as const
  step.follow(isForRelease ? blameFailure(state, seen) : row)
}

/** Notes an event of the version that is not installed. If it has exited, its traffic moves. */
export function onStuckOtherSlotEvent(step: StepBuilder, { slot, tag }: SlotEvent): void {
  const { op, routed, slots, live } = step.state
  if (op?.state !== 'stuck' || routed !== slot || (tag !== 'exited' && tag !== 'ended')) return
  step.end(slot, false)
  step.route(slots[live]?.status === 'bad' ? live : null)
}

/** The next action while the process keeps running, and its time: switch versions, or repeat the trial. */
export function nextStuckStep(
  state: CutoverState
): { readonly action: 'switch' | 'trial'; readonly atMs: number } | null {
  const { op, group } = state
  const failed = failedRollbackOf(state)
  if (op === null || failed === null || op.next !== null) return null
  const { status, isServing } = versionHealth(state)
  const atMs = failed.dueMs
  const isFinal = isBlamed(op) && op.reason !== 'baseline-bad' && op.reason !== 'replaced'
  if (status === 'working' && isBackOnRelease(state)) {
    if (failed.isRequested && state.scheduledRollback === null)
      return { action: 'trial', atMs: Math.min(atMs, state.healthPeriod?.sinceMs ?? atMs) }
    if (!isFinal && !failed.isRepeat) return { action: 'trial', atMs }
  }
  const isWanted = isServing
    ? // The rollback is repeated if that causes no downtime, or if it failed during an outage.
      group === null && isBackOnRelease(state) && (overlaps(state, op) || failed.hasFailed)
    : status === 'unready' && mayStopUnready(state)
  return isWanted && maySwitch(state, op) ? { action: 'switch', atMs } : null
}

function mayStopUnready(state: CutoverState): boolean {
  const verdict = state.group?.verdict ?? 'own'
  return verdict === 'own' || (verdict === 'lasting' && !isBackOnRelease(state))
}

/** Whether the first return is under way, or about to be. */
export function isSwitchingBack(state: CutoverState): boolean {
  const failed = failedRollbackOf(state)
  const { status } = versionHealth(state)
  if (failed === null || failed.switches > 1) return false
  if (isBackOnRelease(state)) return status === 'starting' || status === 'stopped'
  return failed.exits > 0 && failed.exits <= exitsMax && status === 'crashing'
}

/** Whether a pointer is being written, or the version that is not installed still serves. */
export function isSwitchingVersions(state: CutoverState): boolean {
  const { op, slots, live } = state
  return (
    failedRollbackOf(state) !== null && (op?.next !== null || isUp(slots[otherSlot(live)]?.status))
  )
}

/** Switches without waiting, unless that needs the verdict of a cluster. Returns whether it does. */
export function switchNow(step: StepBuilder): boolean {
  const { op, group } = step.state
  if (op?.next !== null || failedRollbackOf(step.state) === null) return false
  updateFailedRollback(step, { dueMs: step.nowMs })
  if (group !== null || !maySwitch(step.state, op)) return false
  switchVersion(step, op)
  return true
}

/** Writes the pointer file that installs the other version, if the rules of `core/grounds/` allow it. */
export function switchVersion(step: StepBuilder, op: Op): void {
  const { release, gen, from, back } = op
  const ground = groundToSwitch(step.state, op, isFailing(versionHealth(step.state).status))
  if (from === null || gen === null || ground === null) return
  const common = { v: 1, seq: nextSeq(step.state), op: op.op } as const
  const phase = op.starts > 0 ? 'trial' : 'committed'
  const next: Pointer = isBackOnRelease(step.state)
    ? { ...common, ...from, phase: 'committed', prev: null }
    : { ...common, release, gen, phase, prev: { ...from, back } }
  step.set({ restartAt: null })
  step.edge('rollbackFailed', { ...op, ground, tries: 1, next })
  step.flip(next)
}

/** The pointer is on disk, so its version takes the place of the live process. */
export function onVersionSwitched(step: StepBuilder, op: Op): void {
  const { slots, live, group } = step.state
  const { release, reason: why, next: pointer } = op
  const isReturn = pointer?.release === release
  const isFleet = isReturn && (why === 'halted' || why === 'aborted')
  const scheduledRollback = isFleet ? { release, atMs: null, why } : null
  step.set({ pointer, scheduledRollback, group: group && { ...group, verdict: 'open' } })
  // A conversion that has been blamed is not started again.
  const isFinal = !isReturn && isBlamed(op) && isConversion(step.state, op)
  step.edge('rollbackFailed', { ...op, next: null, ...(isFinal && { tries: 0 }) })
  if (isFinal) forgetFailedRollback(step)
  const other = otherSlot(live)
  const switches = (failedRollbackOf(step.state)?.switches ?? 0) + Number(isReturn)
  const isHealthy = slots[other]?.status === 'healthy'
  const longestMs = isHealthy || group !== null ? Infinity : failingMs.alone
  const stayMs = isReturn
    ? Math.min(longestMs, backoffMs(switches, switchBackoff))
    : Number(isUp(slots[other]?.status)) * failingMs.alone
  updateFailedRollback(step, { switches, dueMs: step.nowMs + stayMs, exits: 0, hasFailed: false })
  if (isReturn && (switches === 1 || longestMs === Infinity))
    step.command({ tag: 'alarm', what: 'returned', release })
  if (isUp(slots[other]?.status)) {
    restartLiveSlot(step)
    step.set({ live: other })
    step.command({ tag: 'keep', slot: other, restart: true })
  } else if (keepsServing(step.state, op, live) && overlaps(step.state, op))
    step.set({ live: other })
  else if (slots[live]?.release !== pointer?.release) {
    step.route(null)
    restartLiveSlot(step)
  }
  ensureServing(step)
}

/** The pointer could not be written, so the installed version goes on. */
export function onSwitchFailed(step: StepBuilder, op: Op): void {
  step.edge('updateOp', { ...op, next: null })
  updateFailedRollback(step, { exits: 0, dueMs: step.nowMs + MINUTE })
  ensureServing(step)
}

function maySwitch(state: CutoverState, op: Op): boolean {
  const other = state.slots[otherSlot(state.live)]
  if (op.gen === null || (other !== null && !isUp(other.status))) return false
  return groundToSwitch(state, op) !== null
}

function groundToSwitch(state: CutoverState, op: Op, isAppDown = false): Ground | null {
  const { suspended, noRollbackTo, forbiddenTargets } = state
  if (op.from === null) return null
  if (!isBackOnRelease(state)) {
    const isBarred = suspended.includes(op.release) || !mayReturnTo(op.reason)
    return findGround({ to: 'left', isBarred }).ground
  }
  // After a migration, the old version's data folder lacks what has been written since the return.
  const isBarred = op.gen !== op.from.gen || noRollbackTo.includes(op.from.release)
  const isForbidden = forbiddenTargets.includes(op.from.release)
  return findGround({ to: 'previous', isBarred, isForbidden, isAppDown }).ground
}

export function overlaps(state: CutoverState, op: Op): boolean {
  return (op.handover ?? state.handover) === 'overlap'
}

/** The node has settled on a version, so a later rollback begins anew. */
export function forgetFailedRollback(step: StepBuilder): void {
  if (failedRollbackOf(step.state) !== null) step.failure({ kind: 'cannot-return' })
  step.set({ lastFailedRollback: null })
}

export function updateFailedRollback(step: StepBuilder, changes: Partial<FailedRollback>): void {
  const failed = failedRollbackOf(step.state)
  if (failed !== null) step.failure({ ...failed, ...changes })
}
