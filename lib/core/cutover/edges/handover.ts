/**
 * The handover from the old version to the new one, up to the flip: the write of the pointer file that makes
 * the new version the installed one. Each process has a slot, `a` or `b`. An `overlap` handover runs both at
 * once. An `exclusive` one stops the old version first, which causes downtime (the service gap).
 */
import { assert } from '../../base/assert.ts'
import type { Pointer } from '../../records/current-pointer.ts'
import type { Event, SlotEvent } from '../events.ts'
import type { Reason } from '../failure-reasons.ts'
import type { CutoverState, Op, SlotName } from '../state.ts'
import { failureReason } from './failure-reason.ts'
import { isRestartOp, isSettingsHandover } from './operation.ts'
import { nextSeq, otherSlot, type StepBuilder, slotRunning } from '../step-builder.ts'
import { isProcessFailure, mayHaveBrokenOld } from '../failure-blame.ts'
import { testOldVersion } from './suspected-failure.ts'

/** How long to wait for the new process to load before the old one releases its lock. */
const loadTimeoutMs = 10_000

/** The slot for the release that `op` installs. */
export function newSlot(step: StepBuilder, op: Op): SlotName {
  const { live } = step.state
  const slot = op.slot ?? slotRunning(step.state, op.release)
  if (slot !== null) return slot
  // During a trial the new release owns the live slot, even while its process is down.
  return op.from === null || op.state === 'trial' ? live : otherSlot(live)
}

/**
 * Starts the new version alongside the old one, or after the old one releases its lock.
 * With `mustStopFirst` (both need the same memory or port), the old process always exits first.
 */
export function beginHandover(step: StepBuilder, requested: Op, mustStopFirst: boolean): boolean {
  const { slots, live, held } = step.state
  if (requested.gen === null || (held && !isSettingsHandover(requested))) return false
  if (canUpdateInPlace(step, requested)) {
    // No process needs starting, so the pointer is written immediately.
    const reset = { reason: null, starts: 0, deadline: null, isQuiesced: false }
    step.edge('beginHandover', { ...requested, ...reset, state: 'cutover' })
    proposePointer(step)
    return true
  }
  const op: Op =
    mustStopFirst && requested.from !== null ? { ...requested, handover: 'exclusive' } : requested
  const status = op.from === null ? null : (slots[live]?.status ?? 'down')
  const baselineBad =
    (status === 'bad' || status === 'down') && !mayHaveBrokenOld(step.state, op.release)
  const reason = baselineBad ? 'baseline-bad' : null
  const fresh = { restarts: true, starts: 0, deadline: null, isQuiesced: false }
  const slot = isRestartOp(op) ? otherSlot(live) : null
  const started: Op = { ...op, ...fresh, state: 'cutover', reason, slot }
  step.edge('beginHandover', started)
  if (op.from === null || op.handover === 'overlap') {
    const mode = op.from !== null && op.level === 2 ? 'wait' : 'live'
    step.exec(newSlot(step, started), started, mode)
  } else if (slots[live] === null || slots[live].status === 'down') {
    step.route(null)
    step.slot(live, null)
    onOldQuiesced(step)
  } else if (mustStopFirst || !bothUseControlStream(op)) {
    beginServiceGap(step)
    step.end(live, true)
  } else if (op.transition) releaseOldProcess(step)
  else {
    // Load the new process while the old one still serves, to shorten the pause.
    step.exec(newSlot(step, started), started, 'wait')
    const { op: current } = step.state
    if (current !== null) step.set({ op: { ...current, deadline: step.nowMs + loadTimeoutMs } })
  }
  return true
}

/** Whether parameters can be updated in place. An unhealthy process is restarted instead. */
function canUpdateInPlace({ state }: StepBuilder, { restarts, from }: Op): boolean {
  const slot = state.slots[state.live]
  return !restarts && slot?.status === 'healthy' && slot.release === from?.release
}

/** Exclusive handover: the old process stops accepting and closes its store, but keeps running. */
export function releaseOldProcess(step: StepBuilder): void {
  const { op, live } = step.state
  assert(op?.state === 'cutover', 'expected a handover in progress')
  step.set({ op: { ...op, deadline: null } })
  beginServiceGap(step)
  step.release(live)
}

/** Begins the service gap, which lasts until the new version is healthy or the old one resumes. */
function beginServiceGap(step: StepBuilder): void {
  const maxPauseMs = step.state.op?.maxPauseMs ?? null
  step.route(null)
  step.set({ gap: { endMs: maxPauseMs === null ? null : step.nowMs + maxPauseMs } })
}

/**
 * Whether the old version may finish its long requests before the downtime begins. Not for a hotfix or the
 * rollback of a bad release, which are urgent, nor in a cluster, whose permission to stop would expire.
 */
export function mayAwaitRequests({ op, group }: CutoverState, isHotfix: boolean): boolean {
  if (op === null || group !== null) return false
  if (op.state === 'back') return op.reason === 'operator'
  return op.state === 'cutover' && op.reason === null && (isRestartOp(op) || !isHotfix)
}

/** The app still serves while it finishes long requests, so `maxPause` counts from the end of that wait. */
export function onPause(
  step: StepBuilder,
  { hasBegun }: Extract<Event, { tag: 'pause' }>
): boolean {
  const { op, gap } = step.state
  if (op?.state !== 'cutover' || op.maxPauseMs === null || gap === null) return false
  step.set({ gap: { endMs: hasBegun ? step.nowMs + op.maxPauseMs : null } })
  return true
}

/** Continues once the old process has stopped writing the state. */
function onOldQuiesced(step: StepBuilder): void {
  const { op } = step.state
  assert(op?.state === 'cutover' && op.from !== null, 'expected a handover from a previous version')
  const { release, from } = op
  if (op.isQuiesced) return
  step.set({ op: { ...op, isQuiesced: true } })
  if (op.transition) step.command({ tag: 'migrate', op: op.op, release, from })
  else proposePointer(step)
}

/** Writes the pointer that names the new version. */
export function proposePointer(step: StepBuilder): void {
  const { op } = step.state
  assert(op?.state === 'cutover' && op.gen !== null, 'expected a handover with a generation')
  const { release, gen, from } = op
  const prev = from === null ? null : { ...from, back: op.back }
  const seq = nextSeq(step.state)
  const trial: Pointer = { v: 1, seq, op: op.op, release, gen, phase: 'trial', prev }
  const next = isRestartOp(op) ? restartPointer(step, op) : trial
  step.edge('writePointer', { ...op, next, deadline: null, isQuiesced: false })
  step.flip(next)
}

/** The current pointer with a new `seq` and `op`, so that recovery can see a restart's progress. */
export function restartPointer({ state }: StepBuilder, { op }: Op): Pointer {
  assert(state.pointer !== null, 'a restart requires an installed release')
  return { ...state.pointer, seq: nextSeq(state), op }
}

/** Handles an event of the new process before the flip. */
export function onNewSlotInHandover(step: StepBuilder, op: Op, event: SlotEvent): void {
  const failure = failureReason(event)
  if (op.next !== null) return
  if (failure !== null) abortHandover(step, failure)
  else if (op.from !== null && op.handover === 'exclusive') {
    if (op.deadline !== null && (event.tag === 'loaded' || event.tag === 'healthy'))
      releaseOldProcess(step)
  } else if (event.tag === 'healthy') proposePointer(step)
}

/** Handles an event of the old process before the flip. */
export function onOldSlotInHandover(step: StepBuilder, op: Op, event: SlotEvent): void {
  if (op.handover !== 'exclusive' || op.next !== null) return
  const { live } = step.state
  const isGone = event.tag === 'ended' || event.tag === 'exited'
  if (event.tag === 'release-timeout') abortHandover(step, 'baseline-bad')
  else if (event.tag === 'released') onOldQuiesced(step)
  else if (isGone) {
    step.slot(live, null)
    onOldQuiesced(step)
  }
}

/** Aborts before the flip, leaving the old version installed. */
export function abortHandover(step: StepBuilder, reason: Reason): void {
  const { op, pointer } = step.state
  assert(op?.state === 'cutover', 'expected a handover in progress')
  const slot = newSlot(step, op)
  step.set({ gap: null })
  const cause = op.reason === 'baseline-bad' && reason !== 'held' ? 'baseline-bad' : reason
  // Before the flip, a long pause comes from the migration, and not from a failed probe.
  const isTestable = isProcessFailure(reason) && reason !== 'pause'
  step.drop('abortHandover', isTestable ? testOldVersion(step, op, cause) : cause)
  if (step.state.slots[slot]?.release === op.release) step.end(slot, false)
  if (pointer !== null) ensureServing(step)
}

/** Starts, resumes or routes to the installed release, as needed. */
export function ensureServing(step: StepBuilder): void {
  const { pointer, live, slots } = step.state
  if (pointer === null) return
  const old = slots[live]
  if (old === null || old.status === 'down') step.start(live, pointer, { restart: true })
  else if (old.status === 'healthy') step.route(live)
  // The other process must exit before this one reacquires the lock.
  else if (old.status === 'released' && slots[otherSlot(live)] === null) step.resume(live)
}

/** Whether both versions support the control stream's `release` and `takeover`. */
export function bothUseControlStream({ level, fromLevel }: Op): boolean {
  return level === 2 && fromLevel === 2
}
