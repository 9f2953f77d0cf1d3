/** Dates the completion of a rollout for a machine that did not see it. */
import type { ReleaseFacts } from '../state/release-facts.ts'
import type { FleetKnowledge } from './outcome.ts'
import { finalVerdictsOf, isMember } from './verdicts.ts'

/** The median date of the members' verdicts, which a few false dates cannot move. Null without any. */
export function completionDateMs(input: FleetKnowledge, facts: ReleaseFacts): number | null {
  const sorted = finalVerdictsOf(input, facts)
    .completed.filter((voter) => isMember(input.pool, voter))
    .map(({ signedMs }) => signedMs)
    .toSorted((a, b) => a - b)
  const median = sorted[Math.floor(sorted.length / 2)]
  return median === undefined ? null : Math.max(median, facts.known.body.head.issuedMs)
}
