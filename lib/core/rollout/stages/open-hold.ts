/** How long reports may hold a rollout in an open network, where anyone can forge them. */
import { toShortZ32 } from '../../trust/z32.ts'
import type { RolloutContext } from '../progress/context.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { fromHex } from '../../base/bytes.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { acceptanceMs, failedCanaries, unacceptedFailures } from '../state/accepted-failures.ts'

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

/** The commands with which the signers end a hold of `stage`. */
export function holdRemedy(context: RolloutContext, stage: number): string {
  const { id, rollout } = context.facts
  const last = rollout.stagePlan.list.length
  const target = last < 2 ? ' --all' : ` --to ${Math.min(last, Math.max(2, stage + 1))}`
  const name = toShortZ32(id)
  return [
    `to stop it, run: ota-publish abort ${name}`,
    context.facts.paused
      ? `to end the pause, run: ota-publish resume ${name}`
      : `to go on, run: ota-publish widen ${name}${rollout.rules.hasStages ? target : ''}`,
    ...(rulesOf(context).knowsMembers
      ? []
      : [`if a report is false, run: ota-publish resume ${name} ${excludeFlags(context)}`])
  ].join('; ')
}

/** A resume replaces the exclusions of the previous one, so they are repeated. */
function excludeFlags({ input, facts }: RolloutContext): string {
  const failed = unacceptedFailures(input, facts).map(({ key }) => toShortZ32(key))
  const earlier = [...facts.rollout.excluded].map((hex) => toShortZ32(fromHex(hex)))
  return [...earlier, ...(failed.length === 1 ? failed : ['KEY'])]
    .map((key) => `--exclude ${key}`)
    .join(' ')
}
