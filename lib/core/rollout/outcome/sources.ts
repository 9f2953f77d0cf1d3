/**
 * The sources from which a machine can learn whether a rollout completed or halted. Each returns an outcome,
 * or null if it cannot tell, and `outcome.ts` says who believes it. Most count verdicts, the nodes' signed
 * statements of the outcome. In an open network anyone can sign one, so there they only choose the release of
 * a node that has no app, and tell publishers which release that is.
 */
import { equal } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import { noRelease } from '../../evidence/census/census-set.ts'
import { verdictCutoff, verdictRank } from '../../evidence/draws.ts'
import { networkRules } from '../../evidence/modes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import type { Voter } from '../../evidence/reports/verdict-set.ts'
import { findStoredRelease } from '../../trust/state/derive-state.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { isVotedDown } from '../approval/votes.ts'
import { expectedDuration } from '../plan/duration.ts'
import { failedCanaries, unacceptedFailures } from '../state/failures.ts'
import type { DecideInput } from '../state/input.ts'
import {
  channelMembers,
  followersOf,
  hasMembers,
  missedPresenceMax,
  presenceIntervalMs,
  type MembersInput
} from '../state/members.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import { intermittentProgress } from './intermittent-progress.ts'
import { finalVerdictsOf, isMember, majorityVerdictOf, namedIn } from './verdicts.ts'

/** Whether more nodes say that the rollout has completed than contradict that. */
function isCompletedByMajority(input: MembersInput, facts: ReleaseFacts): boolean {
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
function isCompletedUnanimously(input: MembersInput, facts: ReleaseFacts): boolean {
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

export type Outcome = 'completed' | 'halted'

/** `new`: this node has not begun it. `ended`: it was aborted, replaced or voted down. */
export type RolloutStatus = Outcome | 'new' | 'open' | 'resumed' | 'ended'

/** What any machine can know, even one that runs no app. */
export interface FleetKnowledge {
  readonly trustState: TrustState
  readonly pool: PoolView
  readonly nowMs: number
}

export type Knowledge = FleetKnowledge &
  Partial<Pick<DecideInput, 'memory' | 'node' | 'self' | 'network'>>
export type Source = (input: Knowledge, facts: ReleaseFacts) => RolloutStatus | null

export function abortOrSuccessor(
  _: Knowledge,
  { aborted, superseded }: ReleaseFacts
): 'ended' | null {
  return aborted || superseded ? 'ended' : null
}

/** The node's own evaluation of the reports, or the outcome that it has adopted. */
export function ownRun(input: Knowledge, { hex, rollout }: ReleaseFacts): RolloutStatus | null {
  const run = input.memory?.runs[hex]
  if (run === undefined) return null
  const { phase } = run
  if (rollout.resume > run.resume && phase !== 'completed') return 'resumed'
  if (phase === 'completed' || phase === 'halted' || phase === 'ended') return phase
  // A lost vote ends the rollout before it starts. Votes that arrive late may reopen it.
  return phase === 'waiting' && isVotedDown(input, hex, rollout.policy) ? 'ended' : 'open'
}

/**
 * The first release has no baseline to compare with, so it has no rollout. A follower that comes from
 * another channel would wait for ever if this one has no members, and takes it as a new node does.
 */
export function firstRelease(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  if (!facts.first) return null
  const running = input.node?.running ?? null
  if (running === null || equal(running, facts.id)) return 'completed'
  if (!hasMovedAlone(input, facts)) return null
  const stops = [intermittentReports, haltByOneMember, majority, remainingMembers, laterReleases]
  return stops.some((source) => source(input, facts) === 'halted') ? null : 'completed'
}

/** Whether this node is a follower from another channel, and this one has no members. */
export function hasMovedAlone(input: Knowledge, { known, rollout }: ReleaseFacts): boolean {
  const { channel } = known.body
  const running = input.node?.running && findStoredRelease(input.trustState, input.node.running)
  const hasMoved = (running?.body.channel ?? channel) !== channel
  return hasMoved && input.self?.member === false && !hasMembers(input, rollout)
}

/** The reports on an intermittent plan give the same answer whenever a machine reads them. */
export function intermittentReports(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  if (!facts.rollout.rules.isIntermittent || facts.invalid !== null) return null
  const { phase } = intermittentProgress(input, facts)
  return phase === 'completed' || phase === 'halted' ? phase : null
}

/** One member of a queue can halt it anyway, even in the hours after its completion. */
export function haltByOneMember(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  const { isWatched, hasStages } = facts.rollout.rules
  if (!isWatched || hasStages || hasNoRollout(input, facts)) return null
  const { halted } = finalVerdictsOf(input, facts)
  return halted.some((voter) => isMember(input.pool, voter)) ? 'halted' : null
}

/** A channel's first release has a rollout only where it replaces another, and nodes then report on it. */
export function hasNoRollout({ pool }: FleetKnowledge, { first, hex }: ReleaseFacts): boolean {
  return first && pool.aggregate(hex).n === 0
}

/** Most of at least 16 voters, or most of a smaller fleet. */
export function majority(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  const { tag } = majorityVerdictOf(input, facts)
  return tag === 'completed' || tag === 'halted' ? tag : null
}

/**
 * The fleet may have shrunk or been replaced, so the verdicts need only match the nodes that still
 * follow the rollout. A stolen invite can create new members, so they cannot outvote older ones.
 */
export function remainingMembers(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  const { pool } = input
  return countVerdicts(input, facts, (voter, hasOlderFollower) =>
    hasOlderFollower ? isOlderMember(pool, facts, voter) : isMember(pool, voter)
  )
}

/** The verdicts of revoked or unknown signers count only if no member has signed one. */
export function formerMembers(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  const { completed, halted } = finalVerdictsOf(input, facts)
  if ([...completed, ...halted].some((voter) => isMember(input.pool, voter))) return null
  return countVerdicts(input, facts, (_, hasOlderFollower) => !hasOlderFollower)
}

export function laterReleasesAndRevocations(
  { trustState }: Knowledge,
  facts: ReleaseFacts
): Outcome | null {
  return namedOutcome(facts, [trustState.releases, trustState.revokes])
}

/** A revocation needs only an enrol key, which must not be able to widen a rollout. */
export function laterReleases({ trustState }: Knowledge, facts: ReleaseFacts): Outcome | null {
  return namedOutcome(facts, [trustState.releases])
}

export function openMajority(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  if (networkRules(input.pool).trustsReports) return null
  return isCompletedByMajority(input, facts) ? 'completed' : null
}

export function openUnanimity(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  return isCompletedUnanimously(input, facts) ? 'completed' : null
}

/** Most members run the release, it has worked, and nobody follows its rollout any more. */
export function census(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  const { pool } = input
  const running = channelMembers(input, facts.rollout)
    .filter(({ hex }) => pool.presence.get(hex)?.state !== 'left')
    .map((member) => pool.presence.get(member.hex)?.running ?? member.running)
    .filter((prefix) => prefix !== noRelease)
  const users = running.filter((prefix) => facts.hex.startsWith(prefix))
  if (2 * users.length <= running.length) return null
  const { n, done, failed, held } = pool.aggregate(facts.hex)
  const isClean = failed === 0 && (held === 0 || facts.widenTo > 0)
  // Members can apply a release that still waits for an earlier rollout.
  const isQueued = (): boolean =>
    channelReleases(input.trustState, facts.known.body.channel).some(
      (other) =>
        compareOrder(other.known.body, facts.known.body) < 0 && followersOf(input, other).length > 0
    )
  const hasWorked = n === 0 ? facts.first || !(facts.superseded || isQueued()) : done > 0 && isClean
  return hasWorked && followersOf(input, facts).length === 0 ? 'completed' : null
}

/**
 * No verdict binds a node of an open network: assume completion a week after the earliest end, unless the
 * only known results are failures, or the plan lets any failure block it.
 */
export function age(input: Knowledge, facts: ReleaseFacts): Outcome | null {
  const { pool, nowMs } = input
  const { hex, known, widenTo, rollout } = facts
  const { body } = known
  if (networkRules(pool).trustsReports) return null
  const endMs = body.head.issuedMs + expectedDuration(body.policy).withoutTrafficMs
  if (nowMs < endMs + 7 * DAY) return null
  const { done, failed, held } = pool.aggregate(hex)
  const hasDoubts = held > 0 || pool.reporters(hex).some(({ result }) => result.failures > 0)
  const isWaived =
    widenTo >= body.policy.plan.stages.length && unacceptedFailures(input, facts).length === 0
  const { isIntermittent, blocksForSigners } = rollout.rules
  if ((isIntermittent || blocksForSigners) && hasDoubts && !isWaived) return null
  return failed === 0 || done > failed ? 'completed' : null
}

/** The outcome with more verdicts, if those match the nodes that follow without having voted. */
function countVerdicts(
  input: Knowledge,
  facts: ReleaseFacts,
  counts: (voter: Voter, hasOlderFollower: boolean) => boolean
): Outcome | null {
  if (!networkRules(input.pool).trustsReports) return null
  const finals = finalVerdictsOf(input, facts)
  if (finals.completed.length + finals.halted.length === 0) return null
  const voted = new Set([...finals.completed, ...finals.halted].map(({ hex }) => hex))
  const followers = followersOf(input, facts).filter(({ hex }) => !voted.has(hex))
  const hasOlderFollower = followers.some((node) => isOlderMember(input.pool, facts, node))
  const count = (voters: readonly Voter[]): number =>
    voters.filter((voter) => counts(voter, hasOlderFollower)).length
  const [completed, halted] = [count(finals.completed), count(finals.halted)]
  const outcome = halted >= completed ? 'halted' : 'completed'
  const isOneEnough = outcome === 'halted' && !facts.rollout.rules.hasStages
  const needed = isOneEnough ? 1 : Math.max(1, followers.length)
  return Math.max(completed, halted) >= needed ? outcome : null
}

function isOlderMember(pool: PoolView, { rollout }: ReleaseFacts, { key }: Voter): boolean {
  return (pool.memberOf(key)?.issuedMs ?? Infinity) < rollout.votersBeforeMs
}

/** The outcome that these statements name. A halt can follow a completion, and a resume a halt. */
function namedOutcome(
  { hex, rollout }: ReleaseFacts,
  lists: readonly Parameters<typeof namedIn>[0][]
): Outcome | null {
  const isNamed = (outcome: Outcome): boolean =>
    lists.some((statements) => namedIn(statements)[outcome].has(hex))
  if (rollout.resume === 0 && isNamed('halted')) return 'halted'
  return isNamed('completed') ? 'completed' : null
}
