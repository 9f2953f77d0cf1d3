import { toHex } from '../base/bytes.ts'
import type { PoolView } from '../crowd/pool-view.ts'
import { resultOf, sharesOf } from '../rollout/assent/votes.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import type { Events } from './events.ts'
import { describe, indexFor } from './info.ts'
import type { Freshness } from './subscription.ts'

type EvidenceView = Pick<PoolView, 'freshness' | 'claim' | 'brakes' | 'attestations' | 'votes'>

/**
 * Emits an event for each change in freshness, brakes, attestations or votes. These events are
 * informational and never authorize a release.
 */
export class Outlook {
  readonly #events: Events
  readonly #platform: string
  readonly #lastEmitted = new Map<string, string>()

  constructor(events: Events, platform: string) {
    this.#events = events
    this.#platform = platform
  }

  /** `admitted` holds the channel's releases, newest first. */
  look(pool: EvidenceView, admitted: readonly KnownRelease[], nowMs: number): void {
    const freshness = freshnessOf(pool, nowMs)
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
    this.#events.emit({ tag: 'brake', release: describe(known, this.#platform), untilMs: until })
  }

  #checkAttestations(pool: EvidenceView, known: KnownRelease, nowMs: number): void {
    const index = indexFor(known, this.#platform)
    if (index < 0) return
    const hex = toHex(known.id)
    const { organisations, conflicts } = pool.attestations(hex, index, nowMs)
    const disputed = conflicts.length > 0
    if (!this.#hasChanged(`attested ${hex}`, `${disputed} ${organisations.join()}`, 'false ')) return
    const release = describe(known, this.#platform)
    this.#events.emit({ tag: 'attested', release, organisations, disputed })
  }

  #checkVotes(pool: EvidenceView, known: KnownRelease, nowMs: number): void {
    const { policy } = known.body
    const hex = toHex(known.id)
    const votes = policy.others.votesNeedPpm === 0 ? null : pool.votes(hex)
    if (votes === null) return
    const { yes, no, of, endMs: untilMs } = votes
    const result = resultOf(votes, sharesOf(policy), nowMs)
    if (!this.#hasChanged(`votes ${hex}`, `${yes} ${no} ${of} ${result}`, '')) return
    const release = describe(known, this.#platform)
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
export function freshnessOf(pool: Pick<EvidenceView, 'freshness' | 'claim'>, nowMs: number): Freshness {
  const fresh = pool.freshness(nowMs)
  const withheld = pool.claim(nowMs)?.majority === true
  return { state: fresh.state, ageMs: fresh.state === 'none' ? null : fresh.ageMs, withheld }
}
