import { toHex } from '../../core/base/bytes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { voteResult, voteThresholds } from '../../core/rollout/approval/vote-result.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { EventStream } from './event-stream.ts'
import { toReleaseInfo } from './release-info.ts'
import type { Freshness } from './subscribe-types.ts'
import { artifactIndex } from '../../core/records/authority/platforms.ts'

type EvidenceView = Pick<PoolView, 'freshness' | 'claim' | 'brakes' | 'attestations' | 'votes'>

/**
 * Emits an event for each change in freshness, brakes, attestations or votes. These events are
 * informational and never authorize a release.
 */
export class EvidenceEvents {
  readonly #events: EventStream
  readonly #platform: string
  readonly #lastEmitted = new Map<string, string>()

  constructor(events: EventStream, platform: string) {
    this.#events = events
    this.#platform = platform
  }

  /** `admitted` holds the channel's releases, newest first. */
  update(pool: EvidenceView, admitted: readonly KnownRelease[], nowMs: number): void {
    const freshness = currentFreshness(pool, nowMs)
    const { state, withheld } = freshness
    if (this.#hasChanged('freshness', `${state} ${withheld}`, 'none false')) {
      this.#events.emit({ tag: 'freshness', freshness })
    }
    for (const known of admitted.toReversed()) {
      this.#checkBrakes(pool, known, nowMs)
      this.#checkAttestations(pool, known, nowMs)
      this.#checkVotes(pool, known, nowMs)
    }
  }

  #checkBrakes(pool: EvidenceView, known: KnownRelease, nowMs: number): void {
    const hex = toHex(known.id)
    const { acts, untilMs } = pool.brakes(hex, nowMs)
    const until = acts ? untilMs : null
    if (!this.#hasChanged(`brake ${hex}`, String(until), 'null')) return
    this.#events.emit({
      tag: 'brake',
      release: toReleaseInfo(known, this.#platform),
      untilMs: until
    })
  }

  #checkAttestations(pool: EvidenceView, known: KnownRelease, nowMs: number): void {
    const index = artifactIndex(known.body.artifacts, this.#platform)
    if (index < 0) return
    const hex = toHex(known.id)
    const { organisations, conflicts } = pool.attestations(hex, index, nowMs)
    const disputed = conflicts.length > 0
    if (!this.#hasChanged(`attested ${hex}`, `${disputed} ${organisations.join()}`, 'false '))
      return
    const release = toReleaseInfo(known, this.#platform)
    this.#events.emit({ tag: 'attested', release, organisations, disputed })
  }

  #checkVotes(pool: EvidenceView, known: KnownRelease, nowMs: number): void {
    const { policy } = known.body
    const hex = toHex(known.id)
    const votes = policy.approvals.votesNeedPpm === 0 ? null : pool.votes(hex)
    if (votes === null) return
    const { yes, no, of, endMs: untilMs } = votes
    const result = voteResult(votes, voteThresholds(policy), nowMs)
    if (!this.#hasChanged(`votes ${hex}`, `${yes} ${no} ${of} ${result}`, '')) return
    const release = toReleaseInfo(known, this.#platform)
    this.#events.emit({ tag: 'votes', release, yes, no, of, untilMs, result })
  }

  /** Records `value` and returns whether it changed. `initial` is assumed for a new key. */
  #hasChanged(key: string, value: string, initial: string): boolean {
    if ((this.#lastEmitted.get(key) ?? initial) === value) return false
    this.#lastEmitted.set(key, value)
    return true
  }
}

/** Converts the pool's freshness to its public form. */
export function currentFreshness(
  pool: Pick<EvidenceView, 'freshness' | 'claim'>,
  nowMs: number
): Freshness {
  const fresh = pool.freshness(nowMs)
  const withheld = pool.claim(nowMs)?.majority === true
  return { state: fresh.state, ageMs: fresh.state === 'none' ? null : fresh.ageMs, withheld }
}
