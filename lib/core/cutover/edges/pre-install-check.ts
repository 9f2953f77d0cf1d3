/**
 * The checks before a handover: the node copies the app's data (snapshot), migrates the copy, and starts the
 * release on it without traffic (shadow run). They begin at the node's turn, when the rollout lets it
 * upgrade. The `confirm` command asks the daemon whether the upgrade is still allowed ("the guards").
 */
import { HOUR, MINUTE } from '../../base/units.ts'
import type { ReleaseName } from '../../records/current-pointer.ts'
import type { Event } from '../events.ts'
import { isRepairable, type Reason } from '../failure-reasons.ts'
import type { Op, OpState, Verdicts } from '../state.ts'
import { bothUseControlStream, beginHandover } from './handover.ts'
import { isRestartOp, needsPreInstallCheck } from './operation.ts'
import { yieldToUpgrade } from './previous-version-test.ts'
import { versionHealth } from '../version-health.ts'
import { otherSlot, type StepBuilder } from '../step-builder.ts'

/** Delay before a blocked release is retried. */
const blockedMs = HOUR

/** Delays for a hook that asks to be retried. After the last, the host is blamed. */
const hookRetriesMs = [MINUTE, 5 * MINUTE, 15 * MINUTE]

/** Begins the upgrade, or only a shadow run. If the plan requires enrolment, the caller must enrol first. */
export function beginTurn(
  step: StepBuilder,
  event: Extract<Event, { tag: 'upgrade' | 'shadow' }>
): boolean {
  const { release, tag: kind } = event
  const { op, held, fault, slots, live, pointer } = step.state
  if (op === null || op.release !== release || op.state !== 'waiting') return false
  if (op.turn !== 'no' || held || fault !== null || op.deadline !== null) return false
  // As in tableflip, never start an upgrade while an old process is still draining.
  const free = pointer === null ? slots[live] === null : slots[otherSlot(live)] === null
  if (!free && kind === 'upgrade') return yieldToUpgrade(step)
  const checkAttempts = op.checkAttempts + 1
  // A migration is always tested on fresh state, and a check that blocked is tried again.
  const isChecked =
    event.tag === 'upgrade' && event.isShadowed === true && !op.transition && op.reason === null
  const verdicts = isChecked && !lacksRequiredCheck(op, op.verdicts) ? op.verdicts : null
  const ground = event.tag === 'upgrade' ? (event.ground ?? undefined) : undefined
  step.edge('beginTurn', { ...op, turn: kind, ground, checkAttempts, reason: null, verdicts })
  step.command({ tag: 'confirm', op: op.op, release })
  return true
}

/** The guards passed: starts the pre-install check, or the handover if none remains to be done. */
export function onConfirmed(
  step: StepBuilder,
  event: Extract<Event, { tag: 'confirmed' }>
): boolean {
  const { op: opNumber, mayPause = false, skipsChecks = false } = event
  const found = matchingOp(step, opNumber, ['waiting', 'checked'])
  if (found === null || found.turn === 'no' || step.state.held) return false
  const allowed = mayPause ? { ...found, maxPauseMs: null } : found
  const op =
    skipsChecks && found.state === 'waiting' ? withoutPreferredChecks(step, allowed) : allowed
  if (op.state === 'checked') {
    if (op.turn !== 'upgrade') return false
    if (!exceedsMaxPause(op)) return proceedToHandover(step, op, event)
    block(step, op, 'pause')
    return true
  }
  if (op.verdicts !== null && needsPreInstallCheck(found)) {
    finishPreInstallCheck(step, op.verdicts)
    return true
  }
  if (needsPreInstallCheck(op)) {
    step.command({ tag: 'snapshot', op: op.op, release: op.release, from: op.from })
    return true
  }
  if (op.turn === 'upgrade') return proceedToHandover(step, op, event)
  finishPreInstallCheck(step, { shadow: 'off', egress: 'off' })
  return true
}

const relax = (check: Op['shadow']): Op['shadow'] => (check === 'prefer' ? 'off' : check)

function withoutPreferredChecks(step: StepBuilder, op: Op): Op {
  const checks = { shadow: relax(op.shadow), egress: relax(op.egress) }
  if (step.state.op !== null) step.set({ op: { ...step.state.op, ...checks } })
  return { ...op, ...checks }
}

/** The release command comes first, unless no new code starts. */
function proceedToHandover(
  step: StepBuilder,
  op: Op,
  { mustStopFirst = false, needsReleaseCommand = false }: Extract<Event, { tag: 'confirmed' }>
): boolean {
  const { release, gen, restarts } = op
  const { migration, failedAttempt } = step.state
  const { isServing } = versionHealth(step.state)
  const known = migration?.release === release ? migration : null
  // In a retry during an outage, the command would only fail.
  const isDone = known?.isDone === true && failedAttempt?.release === release && !isServing
  if (!needsReleaseCommand || isDone || !restarts || gen === null || isRestartOp(op)) {
    return beginHandover(step, op, mustStopFirst)
  }
  if (isServing) step.set({ migration: known ?? { release, isDone: false } })
  step.command({ tag: 'release-command', op: op.op, release, gen })
  return true
}

/** The command may have taken minutes, so the guards are checked again. */
export function onReleaseCommandDone(step: StepBuilder, opNumber: number): boolean {
  const op = matchingOp(step, opNumber, ['waiting', 'checked'])
  if (op?.turn !== 'upgrade') return false
  const { release } = op
  if (step.state.migration?.release === release) step.set({ migration: { release, isDone: true } })
  step.command({ tag: 'confirm', op: op.op, release: op.release })
  return true
}

/** The snapshot is ready to be migrated. */
export function onSnapshotTaken(step: StepBuilder, opNumber: number): boolean {
  const op = matchingOp(step, opNumber, ['waiting'])
  if (op === null || op.turn === 'no') return false
  step.edge('snapshotTaken', { ...op, state: 'snapshot' })
  step.command({ tag: 'rehearse', op: op.op, release: op.release, from: op.from })
  return true
}

export function onTestMigrated(step: StepBuilder, opNumber: number, tookMs = 0): boolean {
  const op = matchingOp(step, opNumber, ['snapshot'])
  if (op === null) return false
  const pauseMs = op.transition ? tookMs : 0
  step.edge('testMigrated', { ...op, state: 'migrated', deadline: null, pauseMs })
  const { release, from, shadow, egress } = op
  if (shadow === 'off' && egress === 'off') finishPreInstallCheck(step, { shadow, egress })
  else step.command({ tag: 'shadow', op: op.op, release, from, shadow, egress })
  return true
}

/**
 * A check could not run. Blocks the upgrade if it is required; otherwise records that and continues.
 */
export function onUnavailable(
  step: StepBuilder,
  opNumber: number,
  kind: 'snapshot' | 'rehearse'
): boolean {
  const op = matchingOp(step, opNumber, [kind === 'snapshot' ? 'waiting' : 'snapshot'])
  if (op === null || op.turn === 'no') return false
  const verdicts = {
    shadow: op.shadow === 'off' ? 'off' : 'unavailable',
    egress: op.egress === 'off' ? 'off' : 'unavailable'
  } as const
  const isRequired = op.shadow === 'require' || op.egress === 'require'
  // Never migrate live state without a successful test on a copy.
  if (isRequired || (kind === 'rehearse' && op.transition)) {
    block(step, { ...op, verdicts }, 'unavailable')
  } else if (kind === 'rehearse') onTestMigrated(step, opNumber)
  else finishPreInstallCheck(step, verdicts)
  return true
}

/** Schedules the retry that a hook requested, at most three times. */
export function retryLater(step: StepBuilder, opNumber: number): boolean {
  const op = matchingOp(step, opNumber, ['snapshot'])
  if (op === null) return false
  const delayMs = hookRetriesMs[op.tries]
  if (delayMs === undefined) return onCheckFailed(step, op, 'hook-retries')
  step.edge('snapshotTaken', { ...op, tries: op.tries + 1, deadline: step.nowMs + delayMs })
  return true
}

/** The shadow has started. */
export function onShadowReady(step: StepBuilder, opNumber: number): boolean {
  const op = matchingOp(step, opNumber, ['migrated'])
  if (op === null) return false
  step.edge('shadowReady', { ...op, state: 'shadow' })
  return true
}

/** Ends the pre-install check, or blocks the upgrade if a required check did not pass. */
export function onShadowed(
  step: StepBuilder,
  { op: opNumber, readyMs = 0, shadow, egress }: Extract<Event, { tag: 'shadowed' }>
): boolean {
  const op = matchingOp(step, opNumber, ['migrated', 'shadow'])
  if (op === null) return false
  const verdicts: Verdicts = { shadow, egress }
  // Loading while the old version still serves adds no downtime.
  const isLoaded = bothUseControlStream(op) && !op.transition
  step.set({ op: { ...op, pauseMs: op.pauseMs + (isLoaded ? 0 : readyMs) } })
  if (lacksRequiredCheck(op, verdicts)) block(step, { ...op, verdicts }, 'unavailable')
  else finishPreInstallCheck(step, verdicts)
  return true
}

function lacksRequiredCheck(op: Op, verdicts: Verdicts | null): boolean {
  return (['shadow', 'egress'] as const).some(
    (check) => op[check] === 'require' && verdicts?.[check] !== 'pass'
  )
}

/** Whether the staged release has a shadow run ahead of it that could be done before its turn. */
export function canShadowEarly({
  state,
  turn,
  deadline,
  verdicts,
  transition,
  shadow
}: Op): boolean {
  const isIdle = state === 'waiting' && turn === 'no' && deadline === null
  return isIdle && verdicts === null && !transition && shadow !== 'off'
}

/** A pre-install check failed. */
export function onCheckFailed(step: StepBuilder, op: Op, reason: Reason): boolean {
  const inShadow = op.state === 'migrated' || op.state === 'shadow'
  const isEgress = reason === 'phone-home'
  const failed = isRepairable(reason) ? 'unavailable' : 'fail'
  const verdicts = inShadow
    ? ({ shadow: isEgress ? 'pass' : failed, egress: isEgress ? 'fail' : 'unavailable' } as const)
    : null
  if (op.state !== 'checked') step.set({ op: { ...op, verdicts } })
  step.drop('checkFailed', reason)
  return true
}

/** Returns to waiting. The enrolment stays; the pre-install check is repeated on fresh state. */
export function withhold(step: StepBuilder, release: ReleaseName | null): boolean {
  const { op } = step.state
  if (op === null || (release !== null && op.release !== release)) return false
  if (!isPreparingHandover(op)) return false
  if (isRestartOp(op)) {
    step.drop('withheld', 'held')
    return true
  }
  step.edge('withheld', resetToWaiting(op))
  endShadow(step, op)
  return true
}

/** Whether the op's turn has begun but its handover has not. */
export function isPreparingHandover({ state, turn: rolloutTurn }: Op): boolean {
  const states: readonly OpState[] = ['waiting', 'snapshot', 'migrated', 'shadow', 'checked']
  return rolloutTurn !== 'no' && states.includes(state)
}

/** Handles the deadline of a hook retry or of a block. */
export function onCheckDeadline(step: StepBuilder, op: Op): void {
  step.set({ op: { ...op, deadline: null } })
  if (op.state !== 'snapshot') return
  step.command({ tag: 'rehearse', op: op.op, release: op.release, from: op.from })
}

/** Resets the op to wait for another turn. A clean stop does not count towards `interruptedChecksMax`. */
function resetToWaiting(op: Op): Op {
  const checkAttempts = Math.max(0, op.checkAttempts - 1)
  return { ...op, state: 'waiting', turn: 'no', checkAttempts, deadline: null }
}

/** Takes the remaining edges up to `checked`, then continues to the handover or back to waiting. */
function finishPreInstallCheck(step: StepBuilder, verdicts: Verdicts): void {
  const edges = {
    waiting: 'snapshotTaken',
    snapshot: 'testMigrated',
    migrated: 'shadowReady',
    shadow: 'checked'
  } as const
  const nextStates = {
    waiting: 'snapshot',
    snapshot: 'migrated',
    migrated: 'shadow',
    shadow: 'checked'
  } as const
  for (let { op } = step.state; op !== null && op.state !== 'checked'; op = step.state.op) {
    const { state } = op
    if (state !== 'waiting' && state !== 'snapshot' && state !== 'migrated' && state !== 'shadow') {
      return
    }
    const edge = edges[state]
    step.edge(edge, {
      ...op,
      state: nextStates[state],
      verdicts: edge === 'checked' ? verdicts : null
    })
  }
  const { op } = step.state
  if (op === null) return
  endShadow(step, op)
  if (op.turn === 'upgrade') {
    step.command({ tag: 'confirm', op: op.op, release: op.release })
    return
  }
  // The turn was for a shadow run only.
  step.edge('endShadowTurn', resetToWaiting(op))
  step.report(op, 'shadowed', null)
}

/** Whether the measured downtime, plus a 50% margin, exceeds the release's limit. */
function exceedsMaxPause({ from, handover, maxPauseMs, pauseMs }: Op): boolean {
  const isPause = from !== null && handover === 'exclusive'
  return isPause && maxPauseMs !== null && pauseMs * 1.5 > maxPauseMs
}

/** Lifts a downtime block immediately, because the operator accepted the pause. */
export function unblock(step: StepBuilder, release: ReleaseName): boolean {
  const { op } = step.state
  if (op?.release !== release || op.state !== 'waiting' || op.reason !== 'pause') return false
  step.set({ op: { ...op, deadline: null, reason: null } })
  return true
}

/** Retries in an hour or at the next start. Does not count against the release. */
function block(step: StepBuilder, op: Op, reason: 'unavailable' | 'pause'): void {
  if (isRestartOp(op)) {
    step.drop('blocked', 'unavailable')
    return
  }
  const deadline = step.nowMs + blockedMs
  const blocked: Op = { ...resetToWaiting(op), deadline, reason }
  step.edge('blocked', blocked)
  endShadow(step, op)
  step.report(blocked, 'blocked', null)
}

function endShadow(step: StepBuilder, op: Op): void {
  if (needsPreInstallCheck(op)) step.command({ tag: 'end-shadow', op: op.op })
}

function matchingOp(step: StepBuilder, opNumber: number, states: readonly OpState[]): Op | null {
  const { op } = step.state
  return op !== null && op.op === opNumber && states.includes(op.state) ? op : null
}
