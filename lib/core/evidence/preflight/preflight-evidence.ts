/**
 * Checks and stores the signed records on one release that come before any node upgrades: results of shadow
 * runs (test starts without traffic) and operators' votes. A slot is one node's membership. The resume number
 * counts how often the signers have resumed the rollout.
 */

import { toHex } from '../../base/bytes.ts'
import { VersionCache } from '../../base/memoize.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { SECOND } from '../../base/units.ts'
import type { Candidate, SetRef, SetView } from '../gossip-interface.ts'
import { positionOf, type Rollout } from '../rollouts.ts'
import type { Evictable } from '../evidence-budget.ts'
import type { PoolMember } from '../membership/pool-member.ts'
import { armOf } from '../stage-plan.ts'
import { verdictRank, type U64 } from '../draws.ts'
import {
  lacksShadow,
  summariseShadows,
  shadowsMax,
  type ShadowSummary,
  type ShadowPayload
} from './shadow-results.ts'
import {
  countVotes,
  votersMax,
  votesEndMs,
  votesPerSlotMax,
  eligibleWeight,
  type VoteTally,
  type VotePayload
} from './votes.ts'
import { RankedRecords, type SignerRecords } from './ranked-records.ts'

export class PreflightEvidence {
  #rollout: Rollout
  readonly #shadows = new RankedRecords<ShadowPayload>(shadowsMax)
  readonly #votes = new RankedRecords<VotePayload>(votersMax)
  readonly #refs: Readonly<Record<'shadow' | 'vote', SetRef>>
  #isEvicted = false
  #voteTerms = { of: 1, endMs: 0 }
  readonly #tally = new VersionCache<VoteTally>()
  readonly #summary = new VersionCache<ShadowSummary>()

  constructor(rollout: Rollout) {
    this.#rollout = rollout
    const place = { subject: rollout.id.slice(0, 8), a: rollout.resume, c: 0 }
    this.#refs = { shadow: { type: 32, ...place, b: 1 }, vote: { type: 49, ...place, b: 0 } }
  }

  /** Applies a new trust state. A second resume with the same number may extend the vote. */
  setRollout(trustState: TrustState, rollout: Rollout): void {
    this.#rollout = rollout
    this.#voteTerms = { of: eligibleWeight(rollout), endMs: votesEndMs(trustState, rollout) }
    this.#tally.clear()
  }

  /** Returns null if the record is ineligible. Does not verify the signature. */
  read(evidence: Evidence, member: PoolMember): Candidate | null {
    const { body } = evidence
    if (this.#isEvicted) return null
    if (body.tag === 'vote') return this.#readVote(evidence, member)
    return body.tag === 'outcome' ? this.#readShadow(evidence, member) : null
  }

  shadows(): ShadowSummary {
    const { version, all } = this.#shadows
    const { minShadows } = this.#rollout.policy.approvals
    return this.#summary.get(version, () => summariseShadows(all, minShadows))
  }

  lacksShadow(rank: U64): boolean {
    return lacksShadow(this.#shadows.all, {
      rank,
      first: this.#rollout.policy.approvals.minShadows
    })
  }

  votes(): VoteTally {
    return this.#tally.get(this.#votes.version, () => countVotes(this.#votes.all, this.#voteTerms))
  }

  /** All records as one evictable unit. After eviction no more are accepted. */
  evictable(): Evictable {
    const drop = (): void => {
      this.#isEvicted = true
      this.#shadows.clear()
      this.#votes.clear()
    }
    return { bytes: this.#shadows.bytes + this.#votes.bytes, drop }
  }

  retain(isMember: (signer: Pick<SignerRecords<unknown>, 'hex' | 'key'>) => boolean): void {
    this.#shadows.retain(isMember)
    this.#votes.retain(isMember)
  }

  views(): readonly SetView[] {
    return [this.#shadows.view(this.#refs.shadow), this.#votes.view(this.#refs.vote)]
  }

  /** Only shadow results from nodes drawn for the first stage count. */
  #readShadow(evidence: Evidence, member: PoolMember): Candidate | null {
    const { body, signer } = evidence
    if (body.tag !== 'outcome') return null
    const { result, cause, stratum } = body.outcome
    const place = positionOf(this.#rollout, signer, member, stratum)
    if (armOf(this.#rollout.stagePlan, 1, place) !== 'canary') return null
    const payload = { result, cause, operator: member.operator }
    return toCandidate(this.#shadows, evidence, { ref: this.#refs.shadow, rank: place.u, payload })
  }

  /** A vote must be on time and come from a slot that may vote and predates the release. */
  #readVote(evidence: Evidence, member: PoolMember): Candidate | null {
    const { body, signer, seq, tsS } = evidence
    const { draw, votersBeforeMs, policy } = this.#rollout
    if (body.tag !== 'vote' || policy.approvals.votesNeedPpm === 0) return null
    if (member.mayVote !== true || member.issuedMs >= votersBeforeMs) return null
    if (seq < 1 || seq > votesPerSlotMax || tsS * SECOND > this.#voteTerms.endMs) return null
    const { weight = 1, operator } = member
    const { choice, reason } = body.vote
    const rank = verdictRank(draw, signer)
    const payload = { choice, reason, weight, operator }
    return toCandidate(this.#votes, evidence, { ref: this.#refs.vote, rank, payload })
  }
}

function toCandidate<T>(
  records: RankedRecords<T>,
  evidence: Evidence,
  details: { readonly ref: SetRef; readonly rank: U64; readonly payload: T }
): Candidate | null {
  const hex = toHex(evidence.signer)
  const { ref, rank, payload } = details
  if (!records.canStore({ hex, rank, seq: evidence.seq })) return null
  return {
    ref,
    spread: 'eager',
    has: (idHex) => records.has(hex, idHex),
    add: (id) => records.add(evidence, { id, rank, payload })
  }
}
