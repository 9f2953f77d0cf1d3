/** Dates the completion of a rollout for a machine that did not see it. */
import { median } from '../../base/collections.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import type { FleetKnowledge } from './outcome.ts'
import { finalVerdictsOf, isMember } from './verdicts.ts'

/** The median date of the members' verdicts, which a few false dates cannot move. Null without any. */
export function completionDateMs(input: FleetKnowledge, facts: ReleaseFacts): number | null {
  const dates = finalVerdictsOf(input, facts)
    .completed.filter((voter) => isMember(input.pool, voter))
    .map(({ signedMs }) => signedMs)
  const dateMs = median(dates)
  return dateMs === undefined ? null : Math.max(dateMs, facts.known.body.head.issuedMs)
}
