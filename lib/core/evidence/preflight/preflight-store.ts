import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { evidenceId } from '../../trust/ids.ts'
import { duplicate, ignored, rejected } from '../offer-results.ts'
import type { OfferResult, SetView } from '../gossip-interface.ts'
import { rolloutsOf } from '../rollouts.ts'
import type { Evictable } from '../evidence-budget.ts'
import type { PoolSeat } from '../membership/pool-seat.ts'
import { PreflightEvidence } from './preflight-evidence.ts'
import { noShadows, type ShadowSummary } from './shadow-results.ts'
import type { VoteTally } from './votes.ts'

interface Signer {
  readonly hex: string
  readonly key: Bytes
}

export interface PreflightStoreDeps {
  readonly verify: (evidence: Evidence) => boolean
  readonly isSeated: (signer: Signer) => boolean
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
  dropUnseated(): void {
    for (const preflight of this.#byRelease.values()) preflight.retain(this.#deps.isSeated)
  }

  /** Adds a vote or a shadow result, verifying the signature last. */
  add(evidence: Evidence, seat: PoolSeat): OfferResult {
    const preflight = this.#bySubject.get(toHex(evidence.subject))
    if (preflight === undefined || preflight.rollout.resume !== evidence.interval) return ignored
    const candidate = preflight.read(evidence, seat)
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
