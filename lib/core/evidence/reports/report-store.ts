/**
 * Keeps one `RolloutEvidence` (the nodes' reports, verdicts and votes) for each accepted release, and finds
 * the one to which a record belongs. A record names its release by a subject, the start of the id, and by a
 * resume number, which counts how often the signers have resumed the rollout.
 */

import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { rolloutsOf, type Rollout } from '../rollouts.ts'
import { RolloutEvidence, type MemberLookup } from './rollout-evidence.ts'
import { historicReleases } from '../../trust/intake/eviction.ts'

export class ReportStore {
  readonly #memberOf: MemberLookup
  #byRelease = new Map<string, RolloutEvidence>()
  #bySubject = new Map<string, RolloutEvidence>()
  #current: readonly RolloutEvidence[] = []

  constructor(trustState: TrustState, memberOf: MemberLookup) {
    this.#memberOf = memberOf
    this.setTrustState(trustState)
  }

  /** Applies a new trust state. A resume discards a rollout's evidence and draws new reporters. */
  setTrustState(trustState: TrustState): void {
    const byRelease = new Map<string, RolloutEvidence>()
    for (const [hex, rollout] of rolloutsOf(trustState)) {
      const existing = this.#byRelease.get(hex)
      const same = existing !== undefined && existing.rollout.resume === rollout.resume
      const entry = same ? existing : new RolloutEvidence(rollout, this.#memberOf)
      entry.setRollout(trustState, rollout)
      byRelease.set(hex, entry)
    }
    for (const [hex, entry] of this.#byRelease) {
      // A new trust may arrive just before the release's signatures under it. Keep the evidence in
      // the meantime.
      if (!byRelease.has(hex) && trustState.held.has(hex)) byRelease.set(hex, entry)
    }
    this.#byRelease = byRelease
    const historic = historicReleases(trustState)
    for (const hex of historic) byRelease.get(hex)?.forgetReports()
    this.#current = [...byRelease.values()].filter(({ rollout }) => !historic.has(rollout.hex))
    this.#bySubject = new Map(
      [...byRelease.values()].map((entry) => [entry.rollout.subject, entry])
    )
  }

  /** Looks up a rollout by hex release id. */
  get(hex: string): RolloutEvidence | undefined {
    return this.#byRelease.get(hex)
  }

  /** All but those of releases that are only history, whose evidence is no longer exchanged. */
  get current(): readonly RolloutEvidence[] {
    return this.#current
  }

  get all(): readonly RolloutEvidence[] {
    return [...this.#byRelease.values()]
  }

  /** The rollout for an evidence subject, regardless of resume number. */
  findBySubject(subject: Bytes): Rollout | undefined {
    return this.#bySubject.get(toHex(subject))?.rollout
  }

  /** The rollout that a record counts towards, or null. `hex` is its signer's key. */
  entryFor({ subject, interval }: Evidence, hex: string): RolloutEvidence | null {
    const entry = this.#bySubject.get(toHex(subject))
    // Ignore evidence for an earlier resume number, or for a later one not known yet.
    return entry?.rollout.resume === interval && !entry.rollout.excluded.has(hex) ? entry : null
  }
}
