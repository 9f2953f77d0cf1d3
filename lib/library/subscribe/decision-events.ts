/**
 * Turns changes of a subscription's state into its public events, each emitted once. `turn` means that the
 * app may install a release. A brake is one signer's temporary block of a rollout, an attestation is a
 * builder's result, and freshness says how recent the node's view of the network is.
 */

import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { voteResult, voteThresholds } from '../../core/rollout/approval/votes.ts'
import { artifactIndex } from '../../core/records/authority/platforms.ts'
import type { PeerView } from '../../net/gossip/options.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { EventStream } from './event-stream.ts'
import { toReleaseInfo } from './release-info.ts'
import { findIncompatibility, type Host } from './notices.ts'
import type { Freshness, Notices, PeerInfo } from './subscribe-types.ts'

interface DecisionContext {
  readonly nowMs: number
  /** The z32 id of the previous release. */
  readonly previous: string | null
  readonly host: Host
  readonly notices: () => Notices
}

/** Emits `release`, `turn` and `halted` events from rollout decisions, without duplicates. */
export class DecisionEvents {
  readonly #events: EventStream
  readonly #platform: string
  readonly #emitted = new Set<string>()
  readonly #turns = new Set<string>()
  /** The z32 ids of the releases whose `turn` the app has yet to use. */
  readonly unusedTurns = new Set<string>()

  constructor(events: EventStream, platform: string) {
    this.#events = events
    this.#platform = platform
  }

  /** `admitted` holds the channel's releases, newest first. Events are emitted oldest first. */
  update(
    { halted, act }: Decision,
    admitted: readonly KnownRelease[],
    context: DecisionContext
  ): void {
    for (const known of admitted.toReversed()) {
      const hex = toHex(known.id)
      const release = toReleaseInfo(known, this.#platform)
      if (this.#isNew(`release ${hex}`)) {
        const incompatible = findIncompatibility(known, context.host)
        this.#events.emit({ tag: 'release', release, ...(incompatible && { incompatible }) })
      }
      const isHalted = halted.some((id) => equal(id, known.id))
      if (isHalted && this.#isNew(`halted ${hex}`)) {
        this.#events.emit({ tag: 'halted', release, undo: false, back: null })
      }
    }
    if (act.tag !== 'rollback' && act.tag !== 'upgrade') return
    const known = admitted.find(({ id }) => equal(id, act.release))
    if (known === undefined) return
    const hex = toHex(known.id)
    const release = toReleaseInfo(known, this.#platform)
    if (act.tag === 'upgrade' && !this.#turns.has(hex)) {
      this.#turns.add(hex)
      this.unusedTurns.add(release.id)
      const { first, ground } = act
      const { required } = context.notices()
      this.#events.emit({ tag: 'turn', release, first, ground, ...(required && { required }) })
    }
    // Rollbacks are staggered so that the fleet does not restart all at once.
    if (act.tag === 'rollback' && act.atMs <= context.nowMs && this.#isNew(`rollback ${hex}`))
      this.#events.emit({ tag: 'halted', release, undo: true, back: context.previous })
  }

  /** Allows `turn` to be emitted again for one release, or for all if `id` is null. */
  resetTurn(id: Bytes | null): void {
    if (id === null) this.#turns.clear()
    else this.#turns.delete(toHex(id))
  }

  #isNew(key: string): boolean {
    if (this.#emitted.has(key)) return false
    this.#emitted.add(key)
    return true
  }
}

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
    const release = toReleaseInfo(known, this.#platform)
    this.#events.emit({ tag: 'brake', release, untilMs: until })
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

/** Emits a `peer` event whenever a peer's verdict changes. */
export class PeerEvents {
  readonly #events: Pick<EventStream, 'emit'>
  #verdicts = new Map<string, PeerInfo['verdict']>()

  constructor(events: Pick<EventStream, 'emit'>) {
    this.#events = events
  }

  update(peers: readonly PeerView[]): void {
    const verdicts = new Map<string, PeerInfo['verdict']>()
    for (const peer of peers) {
      const info = peerInfo(peer)
      verdicts.set(info.key, info.verdict)
      // A new peer that reports no release causes no event.
      if ((this.#verdicts.get(info.key) ?? 'none') === info.verdict) continue
      this.#events.emit({ tag: 'peer', peer: info })
    }
    this.#verdicts = verdicts
  }
}

/** Converts a peer to its public form. */
export function peerInfo({ key, running, verdict, ready }: PeerView): PeerInfo {
  return { key: toZ32(key), running, verdict: ready ? verdict : 'none' }
}
