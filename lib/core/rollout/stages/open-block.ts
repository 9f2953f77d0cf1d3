/**
 * How long reports may block a rollout in an open network, where anyone can forge them. Failures block it
 * until the signers accept them with `widen`, or under older plans for a fixed time.
 */
import { fromHex } from '../../base/bytes.ts'
import { rulesOf } from '../../evidence/modes.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { RolloutContext } from '../progress/context.ts'
import type { SmallPlanProgress } from '../progress/small-plan-progress.ts'
import { acceptanceMs, failedCanaries, unacceptedFailures } from '../state/failures.ts'
import type { WaysOut } from '../state/wait.ts'

/**
 * Whether failures block the rollout until the signers act, or did so until they acted. In a plan that
 * lacks the extension for this, such as one signed before 0.17.0, the block has a time limit.
 */
export function isBlockedForSigners(context: RolloutContext): boolean {
  const { input, facts } = context
  const { trustsReports, blocksForSigners } = rulesOf(context)
  if (trustsReports || !blocksForSigners) return false
  return failedCanaries(input, facts).length + input.pool.shadows(facts.hex).failed > 0
}

/** Whether there are such failures, and no `widen` has accepted them yet. */
export function awaitsSigners(context: RolloutContext): boolean {
  const { input, facts, wakeup } = context
  if (!isBlockedForSigners(context)) return false
  wakeup.reached(acceptanceMs(facts))
  return facts.widenTo === 0 || unacceptedFailures(input, facts).length > 0
}

/** The failures since a `widen` accepted others. They confirm those, so one is enough to block. */
export function renewedFailures(context: RolloutContext): readonly Reporter[] {
  const { input, facts } = context
  if (facts.widenTo === 0 || !awaitsSigners(context)) return []
  const renewed = unacceptedFailures(input, facts)
  const all = failedCanaries(input, facts).length + input.pool.shadows(facts.hex).failed
  return renewed.length < all ? renewed : []
}

/** Whether a block that began at `sinceMs` is over. */
export function hasOpenBlockEnded(context: RolloutContext, sinceMs: number): boolean {
  if (isBlockedForSigners(context)) return !awaitsSigners(context)
  return context.wakeup.reached(sinceMs + context.facts.rollout.policy.gate.openBlockMs)
}

/** Only a small plan has a `queue`. */
export function waysOutOfBlock(context: RolloutContext, queue: SmallPlanProgress | null): WaysOut {
  const { input, facts } = context
  const [only, ...others] = unacceptedFailures(input, facts)
  const suspect = only !== undefined && others.length === 0 ? toShortZ32(only.key) : 'KEY'
  return {
    next: continuation(context, queue),
    // A resume replaces the exclusions of the previous one, so they are repeated.
    excluded: [...facts.rollout.excluded].map((hex) => toShortZ32(fromHex(hex))),
    suspect: rulesOf(context).knowsMembers ? null : suspect
  }
}

/** A `widen` starts no node that has failed or withdrawn, and none that its operator holds back. */
function continuation(
  { input, facts }: RolloutContext,
  queue: SmallPlanProgress | null
): WaysOut['next'] {
  if (facts.paused) return 'unpause'
  if (queue === null || canAdvance(queue)) return 'widen'
  const members = input.pool.members(input.nowMs)
  const isHeldBack = ({ hex }: Reporter): boolean =>
    members.some((member) => member.hex === hex && member.heldBack)
  return [...queue.failed, ...queue.retrying, ...queue.gone].every(isHeldBack) ? null : 'retry'
}

/** Whether another node could start, or the rollout could complete without the nodes that failed. */
function canAdvance({ required, good, inFlight }: SmallPlanProgress): boolean {
  return required.length + good.length + inFlight.length > 0
}
