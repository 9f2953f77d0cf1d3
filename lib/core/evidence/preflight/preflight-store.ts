import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { evidenceId } from '../../trust/ids.ts'
import { SECOND } from '../../base/units.ts'
import { duplicate, ignored, rejected } from '../offer-results.ts'
import type { OfferResult, SetView, SetRef } from '../gossip-interface.ts'
import { rolloutsOf, stageLag, type Rollout } from '../rollouts.ts'
import type { Evictable } from '../evidence-budget.ts'
import type { PoolMember } from '../membership/pool-member.ts'
import { armOf, populationOf } from '../stage-bands.ts'
import { drawPosition, verdictRank, type U64 } from '../draws.ts'
import {
  noShadows,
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

interface Signer {
  readonly hex: string
  readonly key: Bytes
}

export interface PreflightStoreDeps {
  readonly verify: (evidence: Evidence) => boolean
  readonly isMember: (signer: Signer) => boolean
}

/** Holds the shadow results and votes of every rollout. A resume starts with none. */
export class PreflightStore {
  readonly #deps: PreflightStoreDeps
  #byRelease = new Map<string, PreflightEvidence>()
  #bySubject = new Map<string, PreflightEvidence>()

  constructor(trustState: TrustState, deps: PreflightStoreDeps) {
    this.#deps = deps
    this.setTrustState(trustState)
  }

  setTrustState(trustState: TrustState): void {
    const byRelease = new Map<string, PreflightEvidence>()
    for (const [hex, rollout] of rolloutsOf(trustState)) {
      const existing = this.#byRelease.get(hex)
      const isSame = existing !== undefined && existing.rollout.resume === rollout.resume
      const preflight = isSame ? existing : new PreflightEvidence(rollout)
      preflight.setRollout(trustState, rollout)
      byRelease.set(hex, preflight)
    }
    for (const [hex, preflight] of this.#byRelease) {
      // Keep the evidence: the release's signatures under a new trust may arrive shortly.
      if (!byRelease.has(hex) && trustState.held.has(hex)) byRelease.set(hex, preflight)
    }
    this.#byRelease = byRelease
    this.#bySubject = new Map(
      [...byRelease.values()].map((preflight) => [preflight.rollout.subject, preflight])
    )
  }

  /** Removes the records of nodes whose slot is no longer valid. */
  dropNonMembers(): void {
    for (const preflight of this.#byRelease.values()) preflight.retain(this.#deps.isMember)
  }

  /** Adds a vote or a shadow result, verifying the signature last. */
  add(evidence: Evidence, member: PoolMember): OfferResult {
    const preflight = this.#bySubject.get(toHex(evidence.subject))
    if (preflight === undefined || preflight.rollout.resume !== evidence.interval) return ignored
    const candidate = preflight.read(evidence, member)
    if (candidate === null) return ignored
    const id = evidenceId(evidence)
    const { ref } = candidate
    if (candidate.has(toHex(id))) return { ...duplicate, id, ref }
    if (!this.#deps.verify(evidence)) return { ...rejected, id }
    return candidate.add(id)
      ? { answer: 'accepted', id, spread: 'eager', ref }
      : { answer: 'ignored', id, spread: 'none', ref }
  }

  shadows(hex: string): ShadowSummary {
    return this.#byRelease.get(hex)?.shadows() ?? noShadows
  }

  /** Whether a shadow run by the node at this position is still needed. */
  lacksShadow(hex: string, rank: bigint): boolean {
    return this.#byRelease.get(hex)?.lacksShadow(rank) ?? false
  }

  /** Returns null for an unknown release. */
  votes(hex: string): VoteTally | null {
    return this.#byRelease.get(hex)?.votes() ?? null
  }

  /** A release's records as an evictable unit, or null for an unknown release. */
  evictable(hex: string): Evictable | null {
    return this.#byRelease.get(hex)?.evictable() ?? null
  }

  views(): readonly SetView[] {
    return [...this.#byRelease.values()].flatMap((preflight) => preflight.views())
  }
}

/** An eligible record that can be added once its signature is verified. */
interface CandidateRecord {
  readonly ref: SetRef
  readonly has: (idHex: string) => boolean
  readonly add: (id: Bytes) => boolean
}

/** The evidence gathered on one release before any cutover: shadow results and operator votes. */
class PreflightEvidence {
  rollout: Rollout
  readonly #shadows = new RankedRecords<ShadowPayload>(shadowsMax)
  readonly #votes = new RankedRecords<VotePayload>(votersMax)
  readonly #refs: Readonly<Record<'shadow' | 'vote', SetRef>>
  #isEvicted = false
  #voteTerms = { of: 1, endMs: 0 }
  #votesCache: { readonly version: number; readonly votes: VoteTally } | null = null
  #shadowsCache: { readonly version: number; readonly shadows: ShadowSummary } | null = null

  constructor(rollout: Rollout) {
    this.rollout = rollout
    const place = { subject: rollout.id.slice(0, 8), a: rollout.resume, c: 0 }
    this.#refs = { shadow: { type: 32, ...place, b: 1 }, vote: { type: 49, ...place, b: 0 } }
  }

  /** Applies a new trust state. A second resume with the same number may extend the vote. */
  setRollout(trustState: TrustState, rollout: Rollout): void {
    this.rollout = rollout
    this.#voteTerms = { of: eligibleWeight(rollout), endMs: votesEndMs(trustState, rollout) }
    this.#votesCache = null
  }

  /** Returns null if the record is ineligible. Does not verify the signature. */
  read(evidence: Evidence, member: PoolMember): CandidateRecord | null {
    const { body } = evidence
    if (this.#isEvicted || this.rollout.excluded.has(toHex(evidence.signer))) return null
    if (body.tag === 'vote') return this.#readVote(evidence, member)
    return body.tag === 'outcome' ? this.#readShadow(evidence, member) : null
  }

  shadows(): ShadowSummary {
    const { version } = this.#shadows
    if (this.#shadowsCache?.version !== version) {
      const shadows = summariseShadows(this.#shadows.all, this.rollout.policy.approvals.minShadows)
      this.#shadowsCache = { version, shadows }
    }
    return this.#shadowsCache.shadows
  }

  lacksShadow(rank: U64): boolean {
    return lacksShadow(this.#shadows.all, { rank, first: this.rollout.policy.approvals.minShadows })
  }

  votes(): VoteTally {
    const { version } = this.#votes
    if (this.#votesCache?.version !== version) {
      this.#votesCache = { version, votes: countVotes(this.#votes.all, this.#voteTerms) }
    }
    return this.#votesCache.votes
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
  #readShadow(evidence: Evidence, member: PoolMember): CandidateRecord | null {
    const { body, signer } = evidence
    const { draw, bands } = this.rollout
    if (body.tag !== 'outcome') return null
    const { result, cause, stratum } = body.outcome
    const rank = drawPosition(draw.seed, signer)
    const place = {
      u: rank,
      population: populationOf(stratum),
      lag: stageLag(this.rollout, member)
    }
    if (armOf(bands, 1, place) !== 'canary') return null
    const payload = { result, cause, operator: member.operator }
    return toCandidate(this.#shadows, evidence, { ref: this.#refs.shadow, rank, payload })
  }

  /** A vote must be on time and come from a slot that may vote and predates the release. */
  #readVote(evidence: Evidence, member: PoolMember): CandidateRecord | null {
    const { body, signer, seq, tsS } = evidence
    const { draw, votersBeforeMs, policy } = this.rollout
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
): CandidateRecord | null {
  const hex = toHex(evidence.signer)
  const { ref, rank, payload } = details
  if (!records.canStore({ hex, rank, seq: evidence.seq })) return null
  return {
    ref,
    has: (idHex) => records.has(hex, idHex),
    add: (id) => records.add(evidence, { id, rank, payload })
  }
}
