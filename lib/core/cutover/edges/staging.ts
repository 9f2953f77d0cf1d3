/**
 * Stages a release: checks the disk space, then downloads, verifies, unpacks and prepares it. Also abandons
 * the op (the upgrade attempt) if a command fails or the rollout halts before the release is installed.
 */
import { backoffMs } from '../../base/backoff.ts'
import { HOUR, MINUTE } from '../../base/units.ts'
import type { ReleaseName } from '../../records/current-pointer.ts'
import { isQuarantined } from '../quarantine.ts'
import { quarantineKind, type Reason } from '../failure-reasons.ts'
import type { HandoverPlan } from '../state.ts'
import { onRestartPrepared } from './baseline-restart.ts'
import { opDefaults, isRestartOp, isBefore } from './operation.ts'
import { onDownMigrated, onDownMigrationFailed } from './rollback.ts'
import { reportOpenConversion } from './failed-conversion.ts'
import { isOtherServing, isSwitchingVersions, switchNow } from './failed-rollback.ts'
import { abortHandover, proposePointer } from './handover.ts'
import { onCheckFailed, isPreparingHandover } from './pre-install-check.ts'
import { versionsInUse, type StepBuilder } from '../step-builder.ts'

const KINDS: readonly string[] = ['params', 'code', 'stateful']
const fetchBackoff = { leastMs: MINUTE, mostMs: 6 * HOUR }
/** Files that are still damaged after this many attempts point to a faulty disk or memory. */
const downloadsMax = 4

/** Begins an op, which replaces a stuck op. The caller checks signatures and release order. */
export function beginUpgrade(step: StepBuilder, release: ReleaseName, kind: string): boolean {
  const { op, pointer, lastOp, fault } = step.state
  if (fault !== null || !KINDS.includes(kind)) return false
  if (op !== null && op.state !== 'stuck') return false
  if (pointer?.release === release || isQuarantined(step.state, release)) return false
  // The node settles on the version that answers requests, and the caller repeats the event.
  if (isSwitchingVersions(step.state))
    return op?.release !== release && isOtherServing(step.state) && switchNow(step)
  if (op !== null) {
    reportOpenConversion(step, op)
    step.edge('resolveStuck', null)
  }
  // If the next release fails, the node must not fall back to the release that its operator rejected.
  if (op?.reason === 'operator' && op.release !== release && op.release !== pointer?.release)
    step.quarantine(op.release, 'operator')
  const from = pointer === null ? null : { release: pointer.release, gen: pointer.gen }
  step.edge('admit', { ...opDefaults, op: lastOp + 1, release, from, fromLevel: step.state.level })
  // Failed and superseded releases must not take the space that this one needs.
  if (lastOp > 0) step.command({ tag: 'gc', keep: versionsInUse(step.state) })
  step.command({ tag: 'preflight', op: lastOp + 1, release })
  return true
}

/** Records a finished staging step, and issues the command for the next step. */
export function advanceStaging(
  step: StepBuilder,
  opNumber: number,
  eventTag: string,
  plan?: HandoverPlan
): boolean {
  const { op } = step.state
  if (op === null || op.op !== opNumber) return false
  const { release } = op
  switch (`${op.state} ${eventTag}`) {
    case 'admitted preflighted':
      step.command({ tag: 'fetch', op: opNumber, release })
      return true
    case 'admitted fetched':
      step.edge('fetched', { ...op, state: 'fetched', deadline: null })
      step.command({ tag: 'verify', op: opNumber, release })
      return true
    case 'fetched verified':
      step.edge('verified', { ...op, state: 'verified', tries: 0 })
      step.command({ tag: 'place', op: opNumber, release })
      return true
    case 'verified placed':
      step.edge('unpacked', { ...op, state: 'unpacked' })
      step.command({ tag: 'prepare', op: opNumber, release, from: op.from })
      return true
    case 'unpacked prepared':
    case 'built prepared':
      if (plan === undefined) return false
      if (isRestartOp(op)) {
        onRestartPrepared(step, op, plan)
        return true
      }
      step.edge('prepared', { ...op, ...plan, state: 'waiting', turn: 'no' })
      return true
    default:
      return false
  }
}

/** Without a source or after a hash mismatch, retries with backoff. */
export function retryFetch(step: StepBuilder, opNumber: number, hashDiffers: boolean): boolean {
  const { op } = step.state
  if (op === null || op.op !== opNumber) return false
  if (op.state !== (hashDiffers ? 'fetched' : 'admitted')) return false
  const tries = op.tries + 1
  if (hashDiffers && tries >= downloadsMax) {
    step.drop('hashMismatch', 'corrupt')
    return true
  }
  const deadline = step.nowMs + backoffMs(tries, fetchBackoff)
  step.edge(hashDiffers ? 'hashMismatch' : 'localFailure', {
    ...op,
    state: 'admitted',
    tries,
    deadline
  })
  return true
}

/** Handles a failed command, in any state of the op. */
export function onCommandFailed(step: StepBuilder, opNumber: number, reason: Reason): boolean {
  const { op } = step.state
  if (op === null || op.op !== opNumber) return false
  if (isPreparingHandover(op)) return onCheckFailed(step, op, reason)
  if (op.state === 'back') return onDownMigrationFailed(step, op)
  if (op.state === 'cutover' && op.next === null) {
    abortHandover(step, reason)
    return true
  }
  if (!isBefore(op.state, 'cutover')) return false
  step.drop(quarantineKind(reason) === 'host' ? 'localFailure' : 'invalidTree', reason)
  return true
}

/** Handles a completed state generation, from either an up or a down migration. */
export function onSealed(step: StepBuilder, opNumber: number, gen: string): boolean {
  const { op } = step.state
  if (op === null || op.op !== opNumber || op.next !== null) return false
  if (op.state === 'back') return onDownMigrated(step, op, gen)
  if (op.state !== 'cutover' || !op.transition) return false
  step.set({ op: { ...op, gen } })
  proposePointer(step)
  return true
}

/** Drops an op whose handover has not begun. */
export function dropBeforeHandover(
  step: StepBuilder,
  release: ReleaseName,
  reason: Reason
): boolean {
  const { op } = step.state
  if (op === null || op.release !== release || !isBefore(op.state, 'cutover')) return false
  // Rollout events about the running release do not affect a baseline restart.
  if (isRestartOp(op)) return false
  step.drop(reason === 'superseded' ? 'superseded' : 'halted', reason)
  return true
}

/** A halt ends an op before the flip. Otherwise only quarantines the release. */
export function onHalted(
  step: StepBuilder,
  release: ReleaseName,
  reason: 'halted' | 'aborted'
): boolean {
  const { op, pointer } = step.state
  if (op?.release === release && !isRestartOp(op)) {
    if (isBefore(op.state, 'cutover')) return dropBeforeHandover(step, release, reason)
    if (op.state !== 'cutover' || op.next !== null) return false
    abortHandover(step, reason)
    return true
  }
  // A node that runs the release receives `fleet-rollback` instead.
  return pointer?.release !== release && step.quarantine(release, reason)
}
