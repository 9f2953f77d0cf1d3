/**
 * Decides when another installation of a self-updating program is offered a release, because an earlier one
 * has not used its offer. Each stage has a limited number of places, which installations claim. An offer
 * takes effect at the user's next restart, so each unused one may yet start a bad release. An online
 * installation gives up its place soon, since it would hear of a failure; a silent one keeps it far longer.
 */
import { equal } from '../../base/bytes.ts'
import { DAY, HOUR, SECOND } from '../../base/units.ts'
import type { RolloutContext } from './context.ts'

/** An installation that is online keeps its place this long without starting the release. */
const keptMs = { hotfix: 30 * SECOND, usual: HOUR }
/** The first silent offer of a hotfix passes on after this time. The next claim takes ten seconds more. */
const firstWaitMs = 45 * SECOND
/** The waits are 45 seconds, 9 minutes, 2 hours and 22 hours, so a day has four rounds of offers. */
const waitFactor = 12
/** An installation that has no result by then may never run again, and another takes its place. */
export const abandonedMs = 2 * DAY
/** This many rounds of a hotfix's offers may be given up. Further ones count as silent. */
export const idleRoundsMax = 8

/** Whether this installation has told its user of the release, so that its next start must run it. */
export function holdsOffer({ input, facts }: RolloutContext): boolean {
  const { offer } = input.self
  return offer !== undefined && equal(offer.release, facts.id)
}

/** Whether this installation should give up its place. It keeps the offer. */
export function hasLeftOfferUnused(context: RolloutContext): boolean {
  const { isIntermittent, isHotfix } = context.facts.rollout.rules
  if (!isIntermittent || !holdsOffer(context)) return false
  const sinceMs = context.input.self.offer?.sinceMs ?? Infinity
  return context.wakeup.reached(sinceMs + (isHotfix ? keptMs.hotfix : keptMs.usual))
}

export interface UnusedOffers {
  /** The dates of the silent claims that come first, oldest first. */
  readonly claimsMs: readonly number[]
  /** When a place was last given up, or -Infinity. */
  readonly freedMs: number
  /** The offers of one round. */
  readonly width: number
}

/** When the next installation may be offered a hotfix that has yet to pass. */
export function nextOfferMs({ claimsMs, freedMs, width }: UnusedOffers): number {
  if (claimsMs.length < width) return -Infinity
  // Each offer follows the one that had its place in the round before.
  const forerunners = claimsMs.filter((_, index) => (claimsMs.length - index) % width === 0)
  const dueMs = forerunners.reduce(
    (offerMs, claimMs, round) =>
      Math.max(offerMs, claimMs) + Math.min(abandonedMs, firstWaitMs * waitFactor ** round),
    -Infinity
  )
  // The first of the waiting claims has only just got the place that was given up.
  return Math.max(dueMs, freedMs + firstWaitMs)
}
