/**
 * How evidence (small signed records, such as nodes' reports) spreads by gossip: to how many peers an item is
 * pushed or announced, and how a node requests announced items that its pool (store) lacks.
 */

import { fromHex, type Bytes } from '../../../core/base/bytes.ts'
import { evictOldest } from '../../../core/base/collections.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { encodeWant, haveMax } from '../../../core/records/frames/evidence.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { isSameSet, setKey, type SetRef } from '../../../core/records/frames/set-ref.ts'
import type { GossipContext } from '../context.ts'
import type { Peer } from '../peer.ts'
import { TimerGroup } from '../timer-group.ts'

/**
 * Broadcast parameters. In simulations of 10,000 to a million nodes (`npm run bench -- scale`), five
 * pushes and six announcements reach all but a few nodes in ten thousand. Anti-entropy covers the
 * rest.
 */
export const FANOUT = {
  /** Eager items are pushed to `eagerPush` peers and announced to `eagerHave` more. */
  eagerPush: 5,
  eagerHave: 6,
  /** Lazy items are only announced. */
  lazyHave: 8,
  /** Number of peers to which the author pushes an item. */
  ownPush: 8,
  /** Batching delay for announcements. */
  flushMs: SECOND,
  /** Batching delay for pushes. */
  gatherMs: 5,
  /** Delay between a reply and the request to the next peer. */
  askEveryMs: 25,
  /** How long an unanswered request delays the next one. */
  replyMs: SECOND / 2
} as const

const { askEveryMs, replyMs } = FANOUT
/** Delay before an unanswered request is retried. */
const retryMs = 5 * SECOND
/** An announced id that is not delivered within this time is assumed false or obsolete. */
const wantTtlMs = 2 * MINUTE
const maxWants = 4_096
/** Peers serve each id at most twice. */
const triesMax = 2
const maxIgnored = 4_096

interface Want {
  readonly set: string
  readonly listedMs: number
  askedMs: number
  tries: number
}

interface State {
  /** Short ids that the peer announced and this node lacks. */
  readonly wants: Map<string, Want>
  /** When the pool ignored each of these short ids. */
  readonly ignored: Map<string, number>
  readonly requestLimit: TokenBucket
}

/**
 * Tracks evidence that peers announced and this node lacks, and requests it round-robin. Short ids
 * differ per connection, so only a reply shows which other peers announced the same items. The next
 * request therefore waits for it; otherwise a slow link or a busy node gets each item many times.
 */
export class WantList {
  readonly #context: GossipContext
  readonly #onRequest: (peer: Peer, count: number) => void
  readonly #states = new Map<Peer, State>()
  readonly #timers: TimerGroup
  #cursor = 0
  /** The peer whose reply the next request waits for. */
  #awaited: Peer | null = null

  /** `onRequest` is called with the number of items requested from a peer. */
  constructor(context: GossipContext, onRequest: (peer: Peer, count: number) => void) {
    this.#context = context
    this.#onRequest = onRequest
    this.#timers = new TimerGroup(context.clock)
  }

  close(): void {
    this.#timers.close()
    this.#states.clear()
  }

  joined(peer: Peer): void {
    const requestLimit = new TokenBucket(this.#context.clock, haveMax, haveMax)
    this.#states.set(peer, { wants: new Map(), ignored: new Map(), requestLimit })
  }

  left(peer: Peer): void {
    this.#states.delete(peer)
    this.onReply(peer)
  }

  /** Call it after the items that a peer pushed have been offered to the pool. */
  onReply(peer: Peer): void {
    if (peer !== this.#awaited) return
    this.#awaited = null
    this.#timers.cancel('ask')
    this.#scheduleNext()
  }

  /** Records the ids a peer announced and schedules requests for the missing ones. */
  addAnnounced(peer: Peer, set: SetRef, sids: readonly string[]): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    const nowMs = this.#context.clock.steadyMs()
    const name = setKey(set)
    const view = this.#context.pool.sets().find(({ ref }) => isSameSet(ref, set))
    const local = view === undefined ? null : peer.sids(view)
    for (const sid of sids) {
      if (local?.has(sid) === true || this.#isIgnored(state, sid, nowMs)) continue
      const old = state.wants.get(sid)
      state.wants.delete(sid)
      state.wants.set(sid, { askedMs: 0, tries: 0, ...old, set: name, listedMs: nowMs })
      evictOldest(state.wants, maxWants)
    }
    if (state.wants.size > 0) this.#timers.once('ask', askEveryMs, () => this.#requestNext())
  }

  /** Removes `id` from the wants of all peers. Returns those that had announced it. */
  markReceived(id: Bytes): readonly Peer[] {
    const holders: Peer[] = []
    for (const [peer, { wants }] of this.#states) {
      if (wants.size > 0 && wants.delete(peer.sid(id))) holders.push(peer)
    }
    return holders
  }

  /** Records that the pool ignored this item, so it is not requested again every round. */
  markIgnored(peer: Peer, id: Bytes): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    const sid = peer.sid(id)
    state.wants.delete(sid)
    state.ignored.set(sid, this.#context.clock.steadyMs())
    evictOldest(state.ignored, maxIgnored)
  }

  /** Allows ignored items to be requested again. */
  clearIgnored(): void {
    for (const { ignored } of this.#states.values()) ignored.clear()
  }

  /** Number of items in a set that the peer announced but has not delivered. */
  unanswered(peer: Peer, set: string): number {
    const nowMs = this.#context.clock.steadyMs()
    let count = 0
    for (const want of this.#states.get(peer)?.wants.values() ?? []) {
      if (want.set === set && !this.#isExpired(want, nowMs)) count++
    }
    return count
  }

  /** Sends a request to at most one peer per call. */
  #requestNext(): void {
    const nowMs = this.#context.clock.steadyMs()
    const states = [...this.#states]
    this.#awaited = null
    for (let step = 0; step < states.length; step++) {
      const [peer, state] = states[this.#cursor++ % states.length] ?? []
      if (peer !== undefined && state !== undefined && this.#requestFrom(peer, state, nowMs)) break
    }
    this.#scheduleNext()
  }

  #scheduleNext(): void {
    if (this.#awaited !== null) return this.#timers.once('ask', replyMs, () => this.#requestNext())
    const pending = [...this.#states.values()].flatMap(({ wants }) => [...wants.values()])
    if (pending.some(({ tries }) => tries === 0)) {
      this.#timers.once('ask', askEveryMs, () => this.#requestNext())
    } else if (pending.some(({ tries }) => tries < triesMax)) {
      this.#timers.once('retry', retryMs, () =>
        this.#timers.once('ask', 0, () => this.#requestNext())
      )
    }
  }

  #requestFrom(peer: Peer, state: State, nowMs: number): boolean {
    if (state.wants.size === 0) return false
    const due: string[] = []
    for (const [sid, want] of state.wants) {
      if (this.#isExpired(want, nowMs)) state.wants.delete(sid)
      else if (want.tries === 0) due.push(sid)
      else if (want.tries < triesMax && nowMs >= want.askedMs + retryMs) due.push(sid)
    }
    const sids = due.slice(0, state.requestLimit.takeSome(Math.min(due.length, haveMax)))
    if (sids.length === 0) return false
    for (const sid of sids) {
      const want = state.wants.get(sid)
      if (want !== undefined) Object.assign(want, { askedMs: nowMs, tries: want.tries + 1 })
    }
    // Anyone can dial in, announce false ids and stay silent.
    if (peer.counted) this.#awaited = peer
    this.#onRequest(peer, sids.length)
    peer.send(FRAME.want, encodeWant(sids.map(fromHex)))
    return true
  }

  #isExpired(want: Want, nowMs: number): boolean {
    return nowMs >= want.listedMs + this.#context.scaled(wantTtlMs)
  }

  #isIgnored(state: State, sid: string, nowMs: number): boolean {
    const atMs = state.ignored.get(sid)
    return atMs !== undefined && nowMs < atMs + this.#context.scaled(MINUTE)
  }
}
