/** Tells from a node's status whether its rollout waits for a planned switch. */
import type { NodeStatus } from './node-status.ts'

/** The rollout looks stalled while every member waits for its hook. */
export function awaitsPlannedSwitch(view: Omit<NodeStatus, 'slot'>): boolean {
  const { rollout, faults, isSwitchPlanned, worst } = view
  if (rollout === null || rollout.aborted || rollout.failed > 0 || worst === 'PAUSED') return false
  const planned = faults?.plannedSwitch
  const own = planned?.release === rollout.release ? planned.state : null
  if (rollout.phase === 'stalled') return own !== null || isSwitchPlanned === true
  return rollout.phase === 'filling' && (own === 'held' || own === 'due')
}
