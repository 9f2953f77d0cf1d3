/**
 * Applies the operator's changed settings. A running app is restarted by a handover to the same release,
 * which can be rolled back like an upgrade. An app or an upgrade that has failed is tried again.
 */
import type { Event } from '../events.ts'
import { pendingReason } from '../guard/member-failure.ts'
import { isCrashLoop } from '../restart-backoff.ts'
import { liftedByClear, localFailures, mayRequestRetry } from '../quarantine.ts'
import type { CutoverState } from '../state.ts'
import { otherSlot, type StepBuilder, rollbackDueMs } from '../step-builder.ts'
import { endWaitsFor } from './end-waits.ts'
import { beginHandover } from './handover.ts'
import { isBefore, isRestartOp, opDefaults } from './operation.ts'
import { restartLiveSlot } from './previous-version-test.ts'
import { isHealthyTrial, keepInstalled } from './rollback-requests.ts'

/**
 * Whether `applySettings` can act now. New settings must wait during an upgrade, from the node's
 * turn until the warm period ends and the old version can no longer take over at once.
 */
export function mayApplySettings(state: CutoverState, nowMs: number): boolean {
  const { op, pointer, pending, fault, slots, live, suspended } = state
  if (pointer === null || pending !== null || fault !== null) return false
  if (suspended.includes(pointer.release) || rollbackDueMs(state) !== null) return false
  // The settings may be what ends the outage.
  if (pendingReason(state) !== null) return state.group?.needsFix === true
  if (op !== null && isHealthyTrial(state)) {
    const isObserving = !op.warm && (op.deadline ?? nowMs) - nowMs <= op.observeMs
    return isObserving || op.from === null || isRestartOp(op)
  }
  if (op !== null && (op.turn !== 'no' || !isBefore(op.state, 'cutover'))) return false
  const slot = slots[live]
  if (slot === null || slots[otherSlot(live)] !== null) return false
  const isFailing = slot.status === 'bad' || (slot.status === 'starting' && slot.exits.length > 0)
  return slot.status === 'healthy' || isFailing
}

/**
 * Begins a handover to the installed release, whose trial is the warm period. A trial
 * in progress is committed instead, and the event must be repeated.
 */
export function applySettings(
  step: StepBuilder,
  { plan, mustStopFirst }: Extract<Event, { tag: 'apply-settings' }>
): boolean {
  const { pointer, level, live, lastOp } = step.state
  if (pointer === null || !mayApplySettings(step.state, step.nowMs)) return false
  if (step.state.op?.state === 'trial') return keepInstalled(step)
  // The files of a staged release stay on disk for later.
  step.drop('superseded', 'superseded')
  const from = { release: pointer.release, gen: pointer.gen }
  const own = { op: lastOp + 1, from, fromLevel: level, slot: otherSlot(live) }
  return beginHandover(step, { ...opDefaults, ...plan, ...from, ...own }, mustStopFirst)
}

/** Whether a first install has failed, or the installed release is in a crash loop. */
export function awaitsNewSettings(state: CutoverState): boolean {
  const { pointer, op, fault, slots, live } = state
  if (fault !== null) return false
  if (pointer === null) return localFailures(state).length > 0
  if (op !== null) return op.state === 'stuck' && op.from === null
  return slots[live]?.status !== 'healthy' && isCrashLoop(slots[live]?.exits ?? [])
}

/** False if there is nothing to retry. Only the operator's own change retries a failed upgrade. */
export function retryWithNewSettings(
  step: StepBuilder,
  { isByOperator = false }: Extract<Event, { tag: 'reconfigured' }>
): boolean {
  const isUpgradeRetried = isByOperator && retryUpgrades(step)
  const { pointer, op } = step.state
  if (!awaitsNewSettings(step.state)) return isUpgradeRetried
  if (pointer === null) {
    for (const { release, why } of localFailures(step.state)) {
      step.line({ tag: 'unquarantine', release, why, by: 'retry' })
    }
    return true
  }
  if (op !== null) step.set({ op: { ...op, isReconfigured: true } })
  // The launcher would go on restarting it with the old settings.
  restartLiveSlot(step)
  return true
}

function retryUpgrades(step: StepBuilder): boolean {
  const { pointer, fault } = step.state
  if (pointer === null || fault !== null) return false
  const failed = new Set(localFailures(step.state).map(({ release }) => release))
  const releases = [...failed].filter(
    (release) => release !== pointer.release && mayRequestRetry(step.state, release)
  )
  for (const release of releases) {
    step.lines(liftedByClear(step.state, release))
    endWaitsFor(step, release)
  }
  return releases.length > 0
}
