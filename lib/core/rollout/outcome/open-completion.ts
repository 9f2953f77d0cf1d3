/**
 * Weighs the claims that a rollout has completed in an open network. Anyone can sign one, so they
 * only choose the release of a node that has no app, and tell publishers which release that is.
 */
import { noRelease } from '../../evidence/census/census-set.ts'
import { verdictCutoff, verdictRank } from '../../evidence/draws.ts'
import type { Voter } from '../../evidence/reports/verdict-set.ts'
import { failedCanaries, unacceptedFailures } from '../state/accepted-failures.ts'
import { channelMembers, type MembersInput } from '../state/channel-members.ts'
import { followersOf, missedPresenceMax, presenceIntervalMs } from '../state/liveness.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'

/** Whether more nodes say that the rollout has completed than contradict that. */
export function isCompletedByMajority(input: MembersInput, facts: ReleaseFacts): boolean {
  const { completed } = input.pool.finalVerdicts(facts.hex)
  if (!hasWitness(input, facts)) return false
  // A large fleet has verdicts only from the drawn nodes, so only those are compared.
  const { draw, stagePlan } = facts.rollout
  const isDrawn = ({ key }: Voter): boolean =>
    verdictRank(draw, key) < verdictCutoff(stagePlan.nodes)
  return completed.length > dissenters(input, facts).filter(isDrawn).length
}

/**
 * Whether no node contradicts the verdicts. Forged verdicts cannot meet this while one honest node is
 * heard. Stored evidence has only the verdicts, so the census must be at hand.
 */
export function isCompletedUnanimously(input: MembersInput, facts: ReleaseFacts): boolean {
  return (
    hasWitness(input, facts) &&
    channelMembers(input, facts.rollout).length > 0 &&
    dissenters(input, facts).length === 0
  )
}

/** A node on which the release has failed completes it on the reports of others, which may be forged. */
function hasWitness(input: MembersInput, facts: ReleaseFacts): boolean {
  const failed = new Set(failedCanaries(input, facts).map(({ hex }) => hex))
  return input.pool.finalVerdicts(facts.hex).completed.some(({ hex }) => !failed.has(hex))
}

/** The nodes that have no verdict, and still follow the rollout, failed, or run another release. */
function dissenters(input: MembersInput, facts: ReleaseFacts): readonly Voter[] {
  const { pool } = input
  const hasApp = ({ hex }: Voter): boolean => pool.presence.get(hex)?.running !== noRelease
  const all = [
    ...followersOf(input, facts).filter(hasApp),
    ...unacceptedFailures(input, facts),
    ...nodesOnOtherReleases(input, facts)
  ]
  const byKey = new Map(all.map((node) => [node.hex, node]))
  for (const { hex } of pool.finalVerdicts(facts.hex).completed) byKey.delete(hex)
  for (const hex of facts.rollout.excluded) byKey.delete(hex)
  return [...byKey.values()]
}

/** The online nodes that run another release of the channel, as they do if this one was skipped. */
function nodesOnOtherReleases(input: MembersInput, facts: ReleaseFacts): readonly Voter[] {
  const { pool, trustState, nowMs } = input
  const { channel, head } = facts.known.body
  const others = channelReleases(trustState, channel).filter(({ hex }) => hex !== facts.hex)
  const prefixes = new Set(others.map(({ hex }) => hex.slice(0, noRelease.length)))
  return [...pool.presence.values()].filter(({ state, running, signedMs, heardMs, everyMs }) => {
    if (state === 'left' || !prefixes.has(running)) return false
    // An idle node does not repeat its record, but it would have announced this rollout.
    if (everyMs === 0)
      return (
        signedMs > head.issuedMs || nowMs < head.issuedMs + missedPresenceMax * presenceIntervalMs
      )
    return nowMs < heardMs + missedPresenceMax * everyMs
  })
}
