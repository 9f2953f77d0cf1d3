/**
 * Resumes an interrupted upgrade when the daemon starts, from the journal and the processes that still run.
 * The op is the upgrade attempt, and a slot (`a` or `b`) holds one app process. The pointer is the file that
 * names the installed release, and the flip is its atomic replacement during the handover.
 */

import { SECOND } from '../base/units.ts'
import type { JournalDraft } from '../records/journal-line.ts'
import type { Pointer } from '../records/current-pointer.ts'
import { stopForDownMigration } from './edges/rollback.ts'
import { journalPointers } from './choose-pointer.ts'
import { applyLine, compactLines, emptyState } from './journal-replay.ts'
import { bothUseControlStream, ensureServing } from './edges/handover.ts'
import {
  isBackOnRelease,
  isOtherServing,
  overlaps,
  trackFailedRollback
} from './edges/failed-rollback.ts'
import { isRestartOp, isBefore, interruptedChecksMax } from './edges/operation.ts'
import { resendParams, beginParamsTrial } from './edges/params-update.ts'
import { restartLiveSlot } from './edges/previous-version-test.ts'
import { finishCommit, onExitInTrial, staysWarm, startOnTrial } from './edges/trial.ts'
import type { Op, SlotName, CutoverState } from './state.ts'
import { isUp, otherSlot, StepBuilder, type Step, slotRunning } from './step-builder.ts'
import { failedRollbackOf } from './failure-state.ts'
import { recoverStops, testAfterChecks, type LastStop } from './edges/unclean-stops.ts'
import type { RunRecord } from './run-record.ts'
import { isCompleted } from './failure-blame.ts'
import { followTrialClock } from './trial-clock.ts'

/** How long a release that may take the machine down stays stopped, if the node makes no decision. */
const machineTestWaitMs = 30 * SECOND

/** The stored state and running processes found at daemon startup. */
export interface RecoveryInput {
  readonly lines: readonly JournalDraft[]
  readonly fault: CutoverState['fault']
  /** The result of `choosePointer`; null if nothing is installed. */
  readonly pointer: Pointer | null
  /** The highest op that created a generation on disk. */
  readonly lastStateOp?: number
  /** The launcher's current slots; both null after a host or launcher restart. */
  readonly slots: CutoverState['slots']
  readonly routed: SlotName | null
  /** The launcher kept running while the daemon was down. */
  readonly alive: boolean
  /** Releases that an active era forbids. Default: none. */
  readonly suspended?: readonly string[]
  /** The app is the daemon itself. */
  readonly isDaemon?: boolean
  /** The last daemon's run record. Daemons before 0.33.0 keep none. */
  readonly lastRun?: { readonly record: RunRecord; readonly isSameBoot: boolean } | undefined
}

/**
 * Rebuilds the state after a crash at any point, and returns the commands needed to continue. The
 * pointer on disk decides which release is installed: if the pointer names the new release, the
 * upgrade goes on from there, and otherwise the old release stays. The installed app starts without
 * a signature check.
 */
export function recover(input: RecoveryInput, nowMs: number): Step {
  const { suspended = [], isDaemon = false, fault, pointer, routed } = input
  const step = new StepBuilder(input.lines.reduce(applyLine, emptyState), nowMs)
  if (fault === null) resetStaleJournal(step, input)
  const restarted = restartSlot(step.state.op, pointer)
  const slots = restarted === null ? withoutEarlierExit(input.slots) : input.slots
  const live = restarted ?? liveSlot({ ...input, slots }, pointer)
  step.set({ fault, suspended, isDaemon, slots, routed, pointer, live })
  if (fault !== null) step.set({ op: null, scheduledRollback: null })
  const { op } = step.state
  if (input.lastRun !== undefined && fault === null && !isDaemon)
    recoverStops(step, input.lastRun.record, lastStop(input))
  if (op !== null) recoverOp(step, op, input)
  keepRunning(step)
  followTrialClock(step)
  step.set({ recoveredMs: nowMs, isRebooted: lastStop(input) !== 'none' })
  return step.result(false)
}

/** Without a record, the node knows only whether its launcher is new. */
function lastStop({ alive, lastRun }: RecoveryInput): LastStop {
  if (alive && lastRun?.isSameBoot !== false) return 'none'
  if (lastRun?.record.isOrderly === true) return 'orderly'
  return lastRun?.isSameBoot === true ? 'killed' : 'unclean'
}

/**
 * A lost or outdated journal must not resume an op that is over, run its clean-up timer, or reuse
 * an op number: generations are discarded by that number.
 */
function resetStaleJournal(
  step: StepBuilder,
  { lines, pointer, lastStateOp = 0 }: RecoveryInput
): void {
  const { state } = step
  const { confirmed, proposed } = journalPointers(lines)
  const lastOp = Math.max(state.lastOp, pointer?.op ?? 0, lastStateOp)
  const lastSeq = (proposed ?? confirmed)?.seq ?? 0
  const isBehind =
    pointer === null ? confirmed !== null : pointer.op === state.op?.op && pointer.seq > lastSeq
  if (!isBehind && lastOp === state.lastOp) return
  step.lines(
    compactLines({ ...state, pointer, lastOp, op: null, scheduledRollback: null, gcAt: null })
  )
}

/** The active slot during a baseline restart, when both hold the same release; otherwise null. */
function restartSlot(op: Op | null, pointer: Pointer | null): SlotName | null {
  if (op === null || op.slot === null || pointer === null) return null
  const isFlipped = op.state !== 'back' && pointer.op === op.op
  return isFlipped ? op.slot : otherSlot(op.slot)
}

/** The launcher remembers an exit until the slot is used again, even if the release now runs in the other. */
function withoutEarlierExit({ a, b }: CutoverState['slots']): CutoverState['slots'] {
  if (a === null || a.release !== b?.release || isUp(a.status) === isUp(b.status)) return { a, b }
  return { a: a.status === 'down' ? null : a, b: b.status === 'down' ? null : b }
}

function liveSlot({ slots, routed }: RecoveryInput, pointer: Pointer | null): SlotName {
  const holder = pointer && slotRunning({ slots }, pointer.release)
  return holder ?? routed ?? (slots.a === null ? 'a' : slots.b === null ? 'b' : 'a')
}

function recoverOp(step: StepBuilder, op: Op, input: RecoveryInput): void {
  const { release } = op
  const isEarly = isBefore(op.state, 'trial') && step.state.pointer?.op !== op.op
  if (isRestartOp(op) && isEarly) {
    // An interrupted baseline restart is abandoned, and the old process kept.
    markIfReleased(step, op)
    step.drop('recover', 'host-lost')
    return
  }
  switch (op.state) {
    case 'admitted':
      step.set({ op: { ...op, deadline: null } })
      step.command({ tag: 'preflight', op: op.op, release })
      break
    case 'fetched':
      step.command({ tag: 'verify', op: op.op, release })
      break
    case 'verified':
      step.command({ tag: 'place', op: op.op, release })
      break
    case 'unpacked':
    case 'built':
      step.command({ tag: 'prepare', op: op.op, release, from: op.from })
      break
    case 'waiting':
      if (op.turn !== 'no') backToWaiting(step, op, input)
      // Clear any block: the missing check may be available after this restart.
      else step.set({ op: { ...op, deadline: null, reason: null } })
      break
    case 'snapshot':
    case 'migrated':
    case 'shadow':
    case 'checked':
      backToWaiting(step, op, input)
      break
    case 'cutover':
      if (step.state.pointer?.op === op.op) enterTrial(step, op)
      else backToWaiting(step, op, input)
      break
    case 'trial':
      if (op.starts > 0) step.set({ lastServed: release })
      resumeTrial(step, withServedTime(step, op, input))
      break
    case 'committed':
      recoverCommit(step, op)
      break
    case 'back':
      recoverRollback(step, op)
      break
    case 'stuck':
      recoverStuck(step, op)
      break
  }
}

/** The pointer on disk decides whether an interrupted switch of versions has happened. */
function recoverStuck(step: StepBuilder, op: Op): void {
  const { pointer } = step.state
  if (op.next !== null)
    step.edge(pointer?.seq === op.next.seq ? 'rollbackFailed' : 'updateOp', { ...op, next: null })
  if (!trackFailedRollback(step, op)) {
    const isOnRelease = pointer?.release === op.release && !isBackOnRelease(step.state)
    return step.failure({ kind: isOnRelease ? 'cannot-roll-back' : 'cannot-return' })
  }
  // The installed version starts in the other version's slot, once that process has ended.
  const other = slotRunning(
    step.state,
    isBackOnRelease(step.state) ? (op.from?.release ?? '') : op.release
  )
  if (other === null || slotRunning(step.state, pointer?.release ?? '') !== null) return
  if (
    other === step.state.routed &&
    overlaps(step.state, op) &&
    isUp(step.state.slots[other]?.status)
  )
    return step.set({ live: otherSlot(other) })
  step.set({ live: other })
  restartLiveSlot(step)
}

/** The pointer was not flipped: keeps the old version and waits for another turn. */
function backToWaiting(step: StepBuilder, op: Op, input: RecoveryInput): void {
  for (const name of ['a', 'b'] as const) {
    const slot = step.state.slots[name]
    if (slot?.release === op.release) step.end(name, false)
  }
  markIfReleased(step, op)
  // A daemon crash or a shutdown is not the release's fault, but a host crash may be.
  const hasGoneDown = ['killed', 'unclean'].includes(lastStop(input))
  const checkAttempts = hasGoneDown ? op.checkAttempts : Math.max(0, op.checkAttempts - 1)
  const gen = op.transition ? (op.from?.gen ?? op.gen) : op.gen
  const cleared = { next: null, reason: null, deadline: null }
  step.edge('recover', { ...op, ...cleared, state: 'waiting', turn: 'no', checkAttempts, gen })
  step.command({ tag: 'end-shadow', op: op.op })
  // Discard the unreferenced generation.
  if (op.state === 'cutover') step.command({ tag: 'discard', op: op.op })
  if (checkAttempts < interruptedChecksMax) return
  if (op.from === null || step.state.isDaemon) step.drop('checksInterrupted', 'rehearsal-loop')
  else testAfterChecks(step, op, input.lastRun?.record ?? null)
}

/** In an interrupted exclusive handover, the old process may have released its lock. */
function markIfReleased(step: StepBuilder, op: Op): void {
  const { live, slots } = step.state
  const isExclusive = op.state === 'cutover' && op.handover === 'exclusive'
  if (isExclusive && bothUseControlStream(op) && isUp(slots[live]?.status)) markReleased(step, live)
}

/** Marks a process that may have released its lock, so that it is resumed explicitly. */
function markReleased(step: StepBuilder, name: SlotName): void {
  const slot = step.state.slots[name]
  if (slot !== null) step.slot(name, { ...slot, status: 'released' })
}

/** The pointer was flipped before the crash, so the trial begins. */
function enterTrial(step: StepBuilder, op: Op): void {
  if (!op.restarts) {
    beginParamsTrial(step)
    return
  }
  const { live } = step.state
  const old = step.state.slots[otherSlot(live)]
  if (op.handover === 'exclusive' && bothUseControlStream(op) && isUp(old?.status))
    markReleased(step, otherSlot(live))
  const status = step.state.slots[otherSlot(live)]?.status
  const warm = old?.release === op.from?.release && staysWarm(op, status)
  const durationMs = warm ? op.warmMs : op.warmMs + op.observeMs
  const trial: Op = { ...op, state: 'trial', next: null, warm, deadline: step.nowMs + durationMs }
  if (!isRestartOp(op)) step.set({ scheduledRollback: null, gcAt: null })
  step.edge('beginTrial', trial)
  resumeTrial(step, trial)
}

/** Sets the deadline by the time that the release has served. Without a record, that is none. */
function withServedTime(step: StepBuilder, op: Op, input: RecoveryInput): Op {
  // A standby that still runs has seen no boot, and its trial goes on as it is.
  if (isWarm(step, op)) return op
  const { nowMs, state } = step
  const [stop, record] = [lastStop(input), input.lastRun?.record]
  const trial = record?.trial?.op === op.op ? { ...record.trial, atMs: record.atMs } : null
  if (stop === 'none') {
    if (trial === null || op.warm) return op
    const endMs = Math.ceil((trial.isPaused ? nowMs : trial.atMs) + trial.leftMs)
    const moved = { ...op, deadline: Math.max(op.deadline ?? 0, endMs) }
    step.set({ op: moved })
    return moved
  }
  // Runs that end with the machine must not add up to a passed trial.
  const leastMs = state.uncleanStops?.longestMs ?? 0
  const wholeMs = op.warmMs + op.observeMs
  const leftMs = Math.min(wholeMs, Math.max(trial?.leftMs ?? wholeMs, leastMs))
  const cold = { ...op, restarts: true, warm: false, deadline: Math.ceil(nowMs + leftMs) }
  if (op.warm || !op.restarts) step.edge('endWarmPeriod', cold)
  const isCountedElsewhere = stop === 'orderly' || !(isRestartOp(op) || state.isDaemon)
  step.set({
    op: cold,
    trialGapMs: Math.max(0, nowMs - (trial?.atMs ?? nowMs)),
    isStartAfterBoot: trial !== null && op.starts > 0 && isCountedElsewhere
  })
  return cold
}

function resumeTrial(step: StepBuilder, op: Op): void {
  if (awaitsMachineTest(step)) return
  if (!op.restarts) {
    resendParams(step, op)
    return
  }
  const { live, slots } = step.state
  const current = slots[live]
  const warm = isWarm(step, op)
  const deadline = Math.max(op.deadline ?? 0, step.nowMs) + op.observeMs
  if (op.warm && !warm) step.edge('endWarmPeriod', { ...op, warm: false, deadline })
  if (current === null || current.release !== op.release || current.status === 'down') {
    const isOver = current !== null && current.release === op.release
    // The start was journaled but never happened, so the release has not failed.
    const isFirst = op.handover === 'exclusive' && !isOver
    if (warm && !isFirst) onExitInTrial(step)
    else startOnTrial(step)
    return
  }
  // The crash may have preceded the takeover request; repeating it is harmless.
  if (op.from !== null && op.level === 2 && current.status === 'starting') step.takeOver(live)
  else step.route(live)
  if (!warm) {
    step.end(otherSlot(live), true)
    return
  }
  step.command({ tag: 'keep', slot: otherSlot(live), restart: false })
  if (op.gen === op.from?.gen) step.command({ tag: 'arm', on: live, to: otherSlot(live) })
}

/**
 * Delays the start of a release that is suspected of crashing the machine, until the node knows which
 * versions it may roll back to.
 */
function awaitsMachineTest(step: StepBuilder): boolean {
  const { isMachineTestDue, op, slots, live } = step.state
  if (!isMachineTestDue || op?.state === 'stuck' || slots[live] !== null) return false
  step.set({ restartAt: step.nowMs + machineTestWaitMs })
  return true
}

function recoverCommit(step: StepBuilder, op: Op): void {
  const { pointer } = step.state
  if (op.next === null || pointer === null) return
  if (pointer.phase === 'committed' && pointer.seq >= op.next.seq) {
    step.set({ op: { ...op, next: pointer } })
    finishCommit(step)
  } else step.flip(op.next)
}

/** Restarts an interrupted rollback from the pointer write. */
function recoverRollback(step: StepBuilder, op: Op): void {
  const { from, next } = op
  if (from === null) return
  if (next === null) {
    stopForDownMigration(step)
    return
  }
  if (!op.restarts) {
    const { live, slots } = step.state
    const current = slots[live]
    // The process may have restored the old parameters without that being journaled.
    const isNamed = slotRunning(step.state, op.release) !== null
    if (current !== null && !isNamed) step.slot(live, { ...current, release: op.release })
    step.flip(next)
    return
  }
  const target = targetSlot(step, op, from.release)
  const canResume = target !== null && op.fromLevel === 2 && isUp(step.state.slots[target]?.status)
  if (target !== null && canResume) markReleased(step, target)
  if (target !== null && step.state.slots[target]?.status === 'healthy') {
    step.set({ live: target })
    step.route(target)
  }
  step.flip(next)
}

/** Starts the installed release if it should be running. */
function keepRunning(step: StepBuilder): void {
  const { op, pointer, live, slots, fault } = step.state
  stopStrayProcesses(step)
  if (pointer === null || op?.state === 'trial' || op?.state === 'back') return
  const slot = slots[live]
  // An interrupted test of the previous version ends first, since the two may not overlap.
  const other = slots[otherSlot(live)]
  const isInTest = slot === null && other !== null && other.release === pointer.prev?.release
  if (isInTest && isCompleted(step.state) && step.state.slots[otherSlot(live)] !== null) return
  if (!awaitsMachineTest(step)) ensureServing(step)
  if (slot !== null && slot.status !== 'down') {
    if (fault === null) step.command({ tag: 'keep', slot: live, restart: true })
  }
}

/** Stops processes that belong to neither the pointer nor a handover. */
function stopStrayProcesses(step: StepBuilder): void {
  const { op, pointer, slots } = step.state
  // An interrupted recovery may have left the new version running while its op waits.
  const isHandingOver = op !== null && !isBefore(op.state, 'cutover')
  const expected = [pointer?.release, op?.from?.release, isHandingOver ? op.release : undefined]
  for (const name of ['a', 'b'] as const) {
    const slot = slots[name]
    if (slot !== null && !expected.includes(slot.release)) step.end(name, true)
  }
  // No later edge stops the second process, and the last daemon's command may not have arrived.
  const isOver = op === null || op.state === 'committed' || op.state === 'stuck'
  // After a failed rollback, the other version may be the only one that answers requests.
  const isNeeded = failedRollbackOf(step.state) !== null && isOtherServing(step.state)
  if (isOver && !isNeeded) step.end(otherSlot(step.state.live), true)
}

function isWarm(step: StepBuilder, op: Op): boolean {
  const old = step.state.slots[otherSlot(step.state.live)]
  return op.warm && isUp(old?.status) && old?.release === op.from?.release
}

function targetSlot(step: StepBuilder, { slot }: Op, release: string): SlotName | null {
  if (slot === null) return slotRunning(step.state, release)
  return step.state.slots[otherSlot(slot)] === null ? null : otherSlot(slot)
}
