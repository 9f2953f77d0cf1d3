/**
 * Handles what the node learns from the other members of its cluster (its group): it stores their verdict,
 * rolls back a trial whose failure was pending, brings a rollback forward, or sends traffic to an unready
 * app.
 */
import { unreachable } from '../../base/assert.ts'
import type { GroupEvent } from '../events.ts'
import { otherSlot, rollbackDueMs, type StepBuilder } from '../step-builder.ts'
import { resetStartCount, rollBackPendingTrial } from './pending-failure.ts'

export function onGroupEvent(step: StepBuilder, event: GroupEvent): boolean {
  switch (event.tag) {
    case 'group':
      step.set({ group: event.group })
      if (event.group === null) rollBackPendingTrial(step)
      else resetStartCount(step)
      return true
    case 'roll-back-trial':
      return rollBackPendingTrial(step)
    case 'hasten-rollback':
      return hastenRollback(step)
    case 'route-unready':
      return routeUnready(step)
    default:
      return unreachable(event)
  }
}

function hastenRollback(step: StepBuilder): boolean {
  const { scheduledRollback } = step.state
  if (scheduledRollback === null || rollbackDueMs(step.state) === null) return false
  step.set({ scheduledRollback: { ...scheduledRollback, atMs: step.nowMs } })
  return true
}

function routeUnready(step: StepBuilder): boolean {
  const { slots, live, op } = step.state
  const status = slots[live]?.status
  const isAlone = slots[otherSlot(live)] === null && op?.state !== 'cutover' && op?.state !== 'back'
  if (!isAlone || (status !== 'starting' && status !== 'bad')) return false
  step.set({ routed: live })
  step.command({ tag: 'route', slot: live, isUnready: true })
  return true
}
