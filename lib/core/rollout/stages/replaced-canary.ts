/** Keeps an unproven release on one node of a small plan if its first canary goes away and returns. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { MINUTE } from '../../base/units.ts'
import { isInformed, type RolloutContext } from '../progress/context.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { includesId } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { isOpenWaitOver } from './small-plan.ts'

/** A canary that reaches no peer for this long after its boot goes on alone. */
const rejoinMs = MINUTE

/** Whether a canary must wait before its next attempt. It takes turns with one that has replaced it. */
export function awaitsOtherCanary(context: RolloutContext, run: Run): boolean {
  return hasOtherCanary(context, run) || mayHaveBeenReplaced(context)
}

function mayHaveBeenReplaced(context: RolloutContext): boolean {
  const { input, facts, wakeup } = context
  const { bootedMs } = input.node
  if (bootedMs === undefined || facts.rollout.rules.admitsEveryNode) return false
  return !wakeup.reached(bootedMs + rejoinMs) && !isInformed(context, bootedMs)
}

/** Whether another canary runs the release, which no node has passed. */
function hasOtherCanary(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  if (facts.rollout.rules.admitsEveryNode) return false
  const { good, inFlight, retrying } = smallPlanProgress(context, run)
  const ownKey = toHex(input.self.nodeKey)
  const runsIt = (hex: string): boolean =>
    facts.hex.startsWith(input.pool.presence.get(hex)?.running ?? '-')
  const isOther = ({ hex }: { readonly hex: string }): boolean => hex !== ownKey && runsIt(hex)
  if (good.length > 0 || !(inFlight.some(isOther) || retrying.some(isOther))) return false
  return !isOpenWaitOver(context, run)
}

/**
 * Whether this canary leaves the release to another one. It goes back if it has booted with the
 * release after it was replaced, and does not begin its handover if the first canary has returned.
 */
export function yieldsToOtherCanary(context: RolloutContext): boolean {
  const { input, facts } = context
  const { running, busy, busyWith, bootedMs, hasGroup, analysis } = input.node
  const isThis = (id: Bytes | null | undefined): boolean => !!id && equal(id, facts.id)
  const isJudged = isThis(analysis?.release) && analysis?.state !== 'measuring'
  const mayYield = isThis(running)
    ? bootedMs !== undefined && hasGroup !== true && !isJudged
    : isThis(busy) && busyWith === undefined
  const { turnBy, needsFirstSuccess } = facts.rollout.rules
  if (!mayYield || turnBy !== 'queue' || !needsFirstSuccess) return false
  const run = input.memory.runs[facts.hex]
  const isCounted = run?.enrolments.some(({ arm, isReporter }) => arm === 'canary' && isReporter)
  if (run?.phase !== 'filling' || isCounted !== true || input.node.blocksGroup === true)
    return false
  return !includesId(facts.id, input.self.appliedNow) && hasOtherCanary(context, run)
}
