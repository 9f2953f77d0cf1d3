/** Lets a member that could not judge a release leave the first place of a small plan to another. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { includesId } from '../state/input.ts'
import type { RolloutContext } from './context.ts'
import { hasTried } from './own-attempt.ts'
import { smallPlanProgress } from './small-plan-progress.ts'

/** Why the node does not go first, or null. It keeps its place if no other node can take it. */
export function firstPlaceBlock(context: RolloutContext): string | null {
  const { node, self, memory } = context.input
  const { id, hex, rollout } = context.facts
  const run = memory.runs[hex]
  if (node.outOfStepFor === undefined || !equal(node.outOfStepFor, id)) return null
  if (rollout.rules.hasStages || rollout.rules.isImmediate) return null
  if (run?.phase !== 'filling' || hasTried(context, run)) return null
  if (includesId(id, self.appliedNow) || node.blocksGroup === true) return null
  const { good, inFlight, required } = smallPlanProgress(context, run)
  const isOther = ({ key }: { readonly key: Bytes }): boolean => !equal(key, self.nodeKey)
  if (good.length > 0 || ![...inFlight, ...required].some(isOther)) return null
  return 'its progress is out of step with the other members, so one of them goes first'
}
