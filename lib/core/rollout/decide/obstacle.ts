/** Finds, as data, what keeps a rollout from advancing. Only views read it. */
import { isTrustExpired } from '../../trust/state/derive-state.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { canariesOf, stageAt, suspensionCause, type RolloutContext } from '../progress/context.ts'
import { membersAtLimit } from '../progress/exposure.ts'
import { resourceHolders } from '../progress/resource-hold.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { lostCanaries } from '../stages/lost-canaries.ts'
import { waysOutOfHold } from '../stages/open-hold.ts'
import type { Obstacle } from '../state/decision.ts'
import { isUnderWay, type Run } from '../state/memory.ts'
import { namedNodes } from '../state/node-names.ts'

/** `isBlocked` says that failures hold the rollout of an open network. */
export function findObstacle(
  context: RolloutContext,
  run: Run,
  isBlocked: boolean
): Obstacle | null {
  const { input } = context
  if (run.phase === 'halted' || run.phase === 'pending-halt') {
    const hasFailed = canariesOf(context).some(({ live }) => live.tries > 0)
    const lost = hasFailed ? [] : lostCanaries(context, run)
    return lost.length === 0 ? null : { kind: 'lost', nodes: namedNodes(input, lost) }
  }
  if (!isUnderWay(run)) return null
  const queue = rulesOf(context).progress === 'by-node' ? smallPlanProgress(context, run) : null
  const isLastStep =
    queue !== null &&
    queue.required.length + queue.retrying.length === 0 &&
    queue.good.length + queue.inFlight.length > 0
  const holders = resourceHolders(context)
  if (context.facts.paused) return { kind: 'pause', isLastStep: isLastStep && holders.length === 0 }
  const suspension = isLastStep ? null : findSuspension(context)
  if (suspension !== null) return suspension
  // A second attempt that passes ends the hold of a queue.
  if (isBlocked && (queue === null || run.phase !== 'filling'))
    return { kind: 'failures', ...waysOutOfHold(context, queue) }
  if (holders.length > 0) return { kind: 'finding', nodes: namedNodes(input, holders) }
  const exposed = membersAtLimit(context, run)
  if (exposed.length > 0) return { kind: 'unpassed', nodes: namedNodes(input, exposed) }
  return awaitsWiden(context, run) ? { kind: 'widen' } : null
}

function findSuspension(context: RolloutContext): Obstacle | null {
  const { input } = context
  const cause = suspensionCause(context)
  if (cause === null) return null
  if (isTrustExpired(input.trustState, input.nowMs)) return { kind: 'trust' }
  return { kind: 'condition', text: cause.text }
}

function awaitsWiden(context: RolloutContext, { phase, stage }: Run): boolean {
  const endsIn = rulesOf(context).progress === 'by-reports' ? 'baking' : 'hold'
  if (phase !== 'waiting' && phase !== endsIn && phase !== 'stalled') return false
  return stageAt(context, stage + 1)?.approve === 1 && context.facts.widenTo <= stage
}
