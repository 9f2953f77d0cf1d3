/** How long reports may hold a rollout in an open network, where anyone can forge them. */
import { toShortZ32 } from '../../trust/z32.ts'
import type { RolloutContext } from '../progress/context.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { fromHex } from '../../base/bytes.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import type { SmallPlanProgress } from '../progress/small-plan-progress.ts'
import { acceptanceMs, failedCanaries, unacceptedFailures } from '../state/accepted-failures.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'

/**
 * Whether failures hold the rollout until the signers act, or did so until they acted. In a plan that
 * lacks the extension for this, such as one signed before 0.17.0, the hold has a time limit.
 */
export function isHeldForSigners(context: RolloutContext): boolean {
  const { input, facts } = context
  const { holdsExpire, holdsForSigners } = rulesOf(context)
  if (!holdsExpire || !holdsForSigners) return false
  return failedCanaries(input, facts).length + input.pool.shadows(facts.hex).failed > 0
}

/** Whether there are such failures, and no `widen` has accepted them yet. */
export function awaitsSigners(context: RolloutContext): boolean {
  const { input, facts, wakeup } = context
  if (!isHeldForSigners(context)) return false
  wakeup.reached(acceptanceMs(facts))
  return facts.widenTo === 0 || unacceptedFailures(input, facts).length > 0
}

/** The failures since a `widen` accepted others. They confirm those, so one is enough to hold. */
export function renewedFailures(context: RolloutContext): readonly Reporter[] {
  const { input, facts } = context
  if (facts.widenTo === 0 || !awaitsSigners(context)) return []
  const renewed = unacceptedFailures(input, facts)
  const all = failedCanaries(input, facts).length + input.pool.shadows(facts.hex).failed
  return renewed.length < all ? renewed : []
}

/** Whether a hold that began at `sinceMs` is over. */
export function hasOpenHoldEnded(context: RolloutContext, sinceMs: number): boolean {
  if (isHeldForSigners(context)) return !awaitsSigners(context)
  return context.wakeup.reached(sinceMs + context.facts.rollout.policy.gate.openHoldMs)
}

/** The commands with which the signers end a hold of `stage`. Only a small plan has a `queue`. */
export function holdRemedy(
  context: RolloutContext,
  stage: number,
  queue: SmallPlanProgress | null = null
): string {
  const { input, facts } = context
  const failed = unacceptedFailures(input, facts).map(({ key }) => toShortZ32(key))
  const exclude = resumeCommand(facts, failed.length === 1 ? failed : ['KEY'])
  return [
    `to stop it, run: ota-publish abort ${toShortZ32(facts.id)}`,
    ...continuation(context, stage, queue),
    ...(rulesOf(context).knowsMembers ? [] : [`if a report is false, run: ${exclude}`])
  ].join('; ')
}

/** A `widen` starts no node that has failed or withdrawn, and none that its operator holds back. */
function continuation(
  { input, facts }: RolloutContext,
  stage: number,
  queue: SmallPlanProgress | null
): readonly string[] {
  const name = toShortZ32(facts.id)
  if (facts.paused) return [`to end the pause, run: ota-publish resume ${name}`]
  if (queue === null || canAdvance(queue)) {
    const { stagePlan, rules } = facts.rollout
    const last = stagePlan.list.length
    const target = last < 2 ? ' --all' : ` --to ${Math.min(last, Math.max(2, stage + 1))}`
    return [`to go on, run: ota-publish widen ${name}${rules.hasStages ? target : ''}`]
  }
  const members = input.pool.members(input.nowMs)
  const isHeldBack = ({ hex }: Reporter): boolean =>
    members.some((member) => member.hex === hex && member.heldBack)
  return [...queue.failed, ...queue.retrying, ...queue.gone].every(isHeldBack)
    ? []
    : [`to try it again, run: ${resumeCommand(facts)}`]
}

/** Whether another node could start, or the rollout could complete without the nodes that failed. */
function canAdvance({ required, good, inFlight }: SmallPlanProgress): boolean {
  return required.length + good.length + inFlight.length > 0
}

/** A resume replaces the exclusions of the previous one, so they are repeated. */
function resumeCommand(facts: ReleaseFacts, excluded: readonly string[] = []): string {
  const earlier = [...facts.rollout.excluded].map((hex) => toShortZ32(fromHex(hex)))
  const flags = [...earlier, ...excluded].map((key) => ` --exclude ${key}`).join('')
  return `ota-publish resume ${toShortZ32(facts.id)}${flags}`
}
