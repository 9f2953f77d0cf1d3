/** Recognises a rollout that the nodes' hooks hold on purpose, as for a switch at a block height. */
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import type { NodeRow } from './types.ts'

interface Rollout {
  readonly release: string
  readonly outcome: string | null
  readonly view: RolloutView
  readonly nodes: readonly NodeRow[]
  readonly rivals?: readonly string[]
  readonly isSuspended?: boolean
}

/** Whether nothing else happens in the rollout, and nothing else is wrong with it. */
export function awaitsPlannedSwitch(rollout: Rollout): boolean {
  const { release, outcome, view, rivals = [], isSuspended = false } = rollout
  const hasFailed = view.failures > 0 || view.phase === 'hold' || view.phase === 'pending-halt'
  if (outcome !== null || isSuspended || hasFailed || rivals.length > 0) return false
  const online = rollout.nodes.filter(({ state }) => state !== 'offline')
  const others = online.filter((node) => node.release !== release)
  const all = plannedNodes(rollout)
  const planned = all.filter(({ faults }) => faults?.plannedSwitch?.state !== 'started').length
  const seemsStalled =
    view.phase === 'stalled' || all.some((node) => node.rollout?.phase === 'stalled')
  if (planned < all.length && seemsStalled) return true
  if (others.length === online.length) return planned > 0
  return planned > 0 && planned === others.length && view.canaries <= view.good
}

function plannedNodes({ nodes, release }: Rollout): readonly NodeRow[] {
  return nodes.filter(({ faults }) => faults?.plannedSwitch?.release === release)
}
