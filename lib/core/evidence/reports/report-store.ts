import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { evidenceId } from '../../trust/ids.ts'
import { duplicate, ignored, rejected } from '../offer-results.ts'
import { verdictCutoff, verdictRank } from '../draws.ts'
import type { OfferResult, SetView } from '../gossip-interface.ts'
import { rolloutsOf, type Rollout } from '../rollouts.ts'
import { RolloutEvidence, type ReporterKey } from './rollout-evidence.ts'
import type { PoolMember } from '../membership/pool-member.ts'

export interface ReportStoreDeps {
  readonly verify: (evidence: Evidence) => boolean
  readonly memberOf: (node: ReporterKey) => PoolMember | null
}

/** Validates stage reports and verdicts, and stores them by rollout. */
export class ReportStore {
  readonly #deps: ReportStoreDeps
  #byRelease = new Map<string, RolloutEvidence>()
  #bySubject = new Map<string, RolloutEvidence>()

  constructor(trustState: TrustState, deps: ReportStoreDeps) {
    this.#deps = deps
    this.setTrustState(trustState)
  }

  /** Applies a new trust state. A resume discards a rollout's evidence and draws new reporters. */
  setTrustState(trustState: TrustState): void {
    const byRelease = new Map<string, RolloutEvidence>()
    for (const [hex, rollout] of rolloutsOf(trustState)) {
      const existing = this.#byRelease.get(hex)
      const same = existing !== undefined && existing.rollout.resume === rollout.resume
      if (same) existing.rollout = rollout
      byRelease.set(hex, same ? existing : new RolloutEvidence(rollout, this.#deps.memberOf))
    }
    for (const [hex, entry] of this.#byRelease) {
      // A new trust may arrive just before the release's signatures under it. Keep the evidence in
      // the meantime.
      if (!byRelease.has(hex) && trustState.held.has(hex)) byRelease.set(hex, entry)
    }
    this.#byRelease = byRelease
    this.#bySubject = new Map(
      [...byRelease.values()].map((entry) => [entry.rollout.subject, entry])
    )
  }

  /** Looks up a rollout by hex release id. */
  get(hex: string): RolloutEvidence | undefined {
    return this.#byRelease.get(hex)
  }

  get all(): readonly RolloutEvidence[] {
    return [...this.#byRelease.values()]
  }

  /** The rollout for an evidence subject, regardless of resume number. */
  findBySubject(subject: Bytes): Rollout | undefined {
    return this.#bySubject.get(toHex(subject))?.rollout
  }

  /** Removes reporters whose slot is no longer valid. */
  dropNonMembers(): void {
    for (const entry of this.#byRelease.values()) entry.dropNonMembers()
  }

  views(): readonly SetView[] {
    return this.all.flatMap((entry) => entry.views())
  }

  /** Adds an enrolment or outcome, verifying the signature last. `hex` is the signer's key. */
  addReport(evidence: Evidence, hex: string, member: PoolMember, nowMs: number): OfferResult {
    const entry = this.#entryFor(evidence)
    if (entry === null || entry.rollout.excluded.has(hex)) return ignored
    const { body } = evidence
    if (body.tag !== 'enrol' && body.tag !== 'outcome') return ignored
    // Recompute the arm, so that a node cannot report out of turn.
    const arm = entry.armOf(evidence, member)
    const claimedArm = body.tag === 'enrol' ? body.enrol.arm : body.outcome.arm
    if (arm === null || arm !== claimedArm) return ignored
    if (!entry.canStore(evidence, arm, hex)) return ignored
    const id = evidenceId(evidence)
    const ref = entry.refOf(evidence, arm)
    if (entry.holds(evidence, arm, hex, toHex(id))) return { ...duplicate, id, ref }
    if (!this.#deps.verify(evidence)) return { ...rejected, id }
    const isNew = entry.add({ evidence, hex, member, id, nowMs }, arm)
    return isNew
      ? { answer: 'accepted', id, spread: 'lazy', ref }
      : { answer: 'ignored', id, spread: 'none', ref }
  }

  /** Adds a drawn voter's verdict on the rollout. */
  addVerdict(evidence: Evidence, hex: string): OfferResult {
    const entry = this.#entryFor(evidence)
    if (entry === null || evidence.body.tag !== 'verdict') return ignored
    const { rollout, verdicts } = entry
    if (rollout.excluded.has(hex)) return ignored
    const { word } = evidence.body.verdict
    const rank = verdictRank(rollout.draw, evidence.signer)
    // The cutoff uses the signed fleet size, so nodes that join late compute the same one.
    if (rank >= verdictCutoff(rollout.bands.nodes) || !verdicts.canStore(word, rank, hex)) {
      return ignored
    }
    const id = evidenceId(evidence)
    const ref = entry.verdictRef(word)
    if (verdicts.holds(toHex(id), hex)) return { ...duplicate, id, ref }
    if (!this.#deps.verify(evidence)) return { ...rejected, id }
    const isNew = verdicts.add(evidence, id, rank)
    return { answer: isNew ? 'accepted' : 'ignored', id, spread: isNew ? 'eager' : 'none', ref }
  }

  #entryFor({ subject, interval }: Evidence): RolloutEvidence | null {
    const entry = this.#bySubject.get(toHex(subject))
    // Ignore evidence for an earlier resume number, or for a later one not known yet.
    return entry !== undefined && entry.rollout.resume === interval ? entry : null
  }
}
