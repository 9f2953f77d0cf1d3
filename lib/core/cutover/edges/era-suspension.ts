/**
 * Keeps the app stopped while its release lacks an active era: a change of the app's protocol that all nodes
 * make at an agreed point, like a hard fork.
 */

import type { ReleaseName } from '../../records/current-pointer.ts'
import { cancelRestart } from './baseline-restart.ts'
import { ensureServing } from './handover.ts'
import { commit, endWarmPeriod } from './trial.ts'
import { isUp, type StepBuilder } from '../step-builder.ts'
import { stopTest } from './previous-version-test.ts'

/**
 * Sets the releases that an active era forbids. If the installed release is among them, its app is
 * drained and stays stopped until it is allowed again. Returns false while a handover must finish
 * first. A healthy trial of such a release is committed, since it has nothing to roll back to.
 */
export function suspend(step: StepBuilder, releases: readonly ReleaseName[]): boolean {
  const before = step.state.op
  if (before !== null && releases.includes(before.release)) cancelRestart(step)
  const { op, pointer, live, slots, suspended } = step.state
  if (op?.state === 'cutover' || op?.state === 'back' || op?.state === 'committed') return false
  const isForbidden = pointer !== null && releases.includes(pointer.release)
  if (isForbidden && op?.state === 'trial') {
    if (slots[live]?.status !== 'healthy' || op.next !== null) return false
    if (op.warm) endWarmPeriod(step)
    commit(step)
    return true
  }
  const status = slots[live]?.status
  const isSame = releases.join() === suspended.join()
  if (isSame && !(isForbidden && isUp(status))) return op !== before
  stopTest(step)
  step.set({ suspended: releases })
  if (!isForbidden) {
    const wasSuspended = pointer !== null && suspended.includes(pointer.release)
    if (wasSuspended && op?.state !== 'trial') ensureServing(step)
  } else if (isUp(status)) {
    step.command({ tag: 'keep', slot: live, restart: false })
    step.end(live, true)
  } else step.slot(live, null)
  step.set({ restartAt: isForbidden ? null : step.state.restartAt })
  return true
}
