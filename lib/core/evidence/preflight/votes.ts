/**
 * Counts the weighted votes of node operators on whether a release may be installed. Each invite slot (one
 * node's membership) has one vote. A rank is a node's place in a random order that all nodes agree on.
 */

import { ballotOf } from '../../records/authority/approval-extensions.ts'
import type { Vote } from '../../records/evidence/types.ts'
import { equal } from '../../base/bytes.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { Rollout } from '../rollouts.ts'
import { soleRecord, type SignerRecords } from './ranked-records.ts'

/** A vote with the weight and operator of its slot. */
export interface VotePayload extends Vote {
  readonly weight: number
  readonly operator: string
}

/** The weighted tally of the votes on a release. */
export interface VoteTally {
  readonly yes: number
  readonly no: number
  readonly abstain: number
  /** Total eligible weight, as signed in the policy. */
  readonly of: number
  readonly voters: number
  /** The reasons given by the three lowest-ranked no votes. */
  readonly reasons: readonly string[]
  /** Votes dated after this time (unix ms) are ignored. */
  readonly endMs: number
}

/** Maximum voters stored per release. The lowest ranks are kept. */
export const votersMax = 4_096
/** Limits how often a slot may vote on one release, since each vote is sent to every node. */
export const votesPerSlotMax = 16
/** With at least this many operators, each is capped at a fifth of the total weight. */
const operatorsMin = 5
const reasonsMax = 3

/** Total eligible weight: as signed, or one per node of the plan by default. */
export function eligibleWeight({ policy }: Pick<Rollout, 'policy'>): number {
  const ballot = ballotOf(policy.ext)
  const { nodes, members } = policy.plan
  return typeof ballot === 'string' ? Math.max(nodes, members) : ballot.weight
}

/** The voting deadline. It uses only signed dates, so all nodes agree on it. */
export function votesEndMs(
  { controls }: TrustState,
  { id, known, resume, policy }: Rollout
): number {
  const resumes = controls.filter(
    ({ body }) => body.action === 'resume' && body.resume === resume && equal(body.release, id)
  )
  const dates = [known.body.head.issuedMs, ...resumes.map(({ body }) => body.head.issuedMs)]
  return Math.max(...dates) + policy.approvals.votesWithinMs
}

/** Counts each slot once. An operator's votes count in order of rank, until they reach the cap. */
export function countVotes(
  signers: readonly SignerRecords<VotePayload>[],
  { of, endMs }: { readonly of: number; readonly endMs: number }
): VoteTally {
  const votes = signers.flatMap((signer) => soleRecord(signer)?.payload ?? [])
  const operators = new Set(votes.map(({ operator }) => operator)).size
  const cap = operators < operatorsMin ? Infinity : Math.max(1, Math.floor(of / operatorsMin))
  const spent = new Map<string, number>()
  const weights = { '-1': 0, '0': 0, '1': 0 }
  for (const { choice, operator, weight } of votes) {
    const used = spent.get(operator) ?? 0
    const counted = Math.min(weight, cap - used)
    spent.set(operator, used + counted)
    weights[`${choice}`] += counted
  }
  const reasons = votes.filter(({ choice, reason }) => choice === -1 && reason !== '')
  return {
    yes: weights['1'],
    no: weights['-1'],
    abstain: weights['0'],
    of,
    voters: votes.length,
    reasons: reasons.slice(0, reasonsMax).map(({ reason }) => reason),
    endMs
  }
}
