/** The outlook of a rollout, from what an observer knows. */
import type { ChannelFacts } from '../../core/problems/facts.ts'
import { outlookOf, planFacts } from '../../core/problems/outlook.ts'
import type { Outlook } from '../../core/problems/problem.ts'
import {
  awaitedMembers,
  haltEvidence,
  isPlanned,
  lacksMembers,
  type ObservedRollout,
  type RolloutState
} from './rollout-state.ts'

export function observedOutlook(
  rollout: ObservedRollout,
  state: RolloutState,
  channel: ChannelFacts
): Outlook | null {
  const { release, label, view, nodes, problems = [], rivals = [], outcome, peers } = rollout
  // The observer itself may be cut off, so it cannot tell.
  if (peers === 0) return null
  return outlookOf({
    ...planFacts(channel, release),
    label,
    state,
    view,
    nodes: nodes.filter((node) => node.state !== 'offline' && node.state !== 'unknown'),
    problems,
    isPlanned: isPlanned(rollout, state),
    lacksMembers: lacksMembers(rollout),
    ...(state === 'halted' && { haltEvidence: haltEvidence(view, rollout.shadows) }),
    hasRival: rivals.length > 0 && outcome === null && state === 'stalled',
    awaitedMembers: awaitedMembers(rollout)
  })
}
