import { fromHex, toChars, toHex, type Bytes } from '../../../core/base/bytes.ts'
import {
  evidenceBytesMax,
  frameBytesMax,
  frameStatementsMax,
  verifyPerPeerPerSecondMax,
  verifyPerSecondMax
} from '../../../core/base/limits.ts'
import { SECOND, MINUTE } from '../../../core/base/units.ts'
import type { OfferResult } from '../../../core/evidence/gossip-interface.ts'
import {
  encodeHave,
  encodePush,
  haveMax,
  type Have
} from '../../../core/records/frames/evidence.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { fromSetKey, setKey } from '../../../core/records/frames/set-ref.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { TimerGroup } from '../timer-group.ts'
import { storesEvidence, type Peer } from '../peer.ts'
import { samplePeers, evictOldest } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import { hidesLabels, membershipPrefix } from '../membership-proof.ts'
import { FANOUT, WantList } from './want-list.ts'

const { eagerPush, eagerHave, lazyHave, ownPush, flushMs, gatherMs } = FANOUT
/** Each id is served at most twice per connection. */
const maxSendsPerId = 2
const advertisedMax = 2_048
/** A peer that seems to lack an item this soon after it was sent has yet to receive it. */
const transitMs = SECOND
/** Copies of an item arrive within seconds, and are recognised without decoding them. */
const recentMs = 10 * SECOND
const recentMax = 512
const inboxMax = 1_024
/** How many ignored items are kept for a retry, and for how long. */
const ignoredMax = 64
const ignoredMs = MINUTE
/** Items a peer may push beyond its rate limit in reply to one IDS frame. */
const idsCredit = 1_024
/** Limit on the memberships remembered as sent to a peer. */
const maxSentMemberships = 4_096
/** Number of maximum-size items that fit in one frame. */
const perFrame = Math.min(frameStatementsMax, Math.floor(frameBytesMax / (evidenceBytesMax + 3)))

interface State {
  /** Ids announced to the peer, by short id, with the number of times each was served. */
  readonly advertised: Map<string, { readonly id: Bytes; sendCount: number }>
  /** Ids waiting to be announced, by set and short id. */
  readonly haves: Map<string, Map<string, Bytes>>
  readonly out: Bytes[]
  /** Short ids of the items that were just supplied. Rounds that overlap ask for the same ones. */
  readonly inTransit: Set<string>
  /** Memberships already sent along with their nodes' evidence. */
  readonly sentMemberships: Set<Bytes>
  readonly inbox: Bytes[]
  /** Number of requested items, which are exempt from the rate limit. */
  credit: number
  readonly statements: TokenBucket
  readonly listed: TokenBucket
  readonly served: TokenBucket
  readonly verified: TokenBucket
}

/** Broadcasts evidence by eager push (PUSH) and lazy announcement (IHAVE, IWANT). */
export class Broadcast {
  readonly wantList: WantList
  readonly #context: GossipContext
  readonly #penalize: (peer: Peer, reason: string) => void
  readonly #states = new Map<Peer, State>()
  readonly #verifyLimit: TokenBucket
  /** Items that the pool ignored. They may precede the trust, release or membership they need. */
  readonly #ignored: { readonly item: Bytes; readonly atMs: number }[] = []
  readonly #timers: TimerGroup
  /** The ids of items that the pool holds, by their bytes. */
  readonly #recent = new Map<string, Bytes>()
  /** The peers to which this batch's lazy items are announced, so that they share frames. */
  #batchPeers: readonly Peer[] | null = null

  /** Peers forward only items they accepted, so `penalize` is called for each invalid one. */
  constructor(context: GossipContext, penalize: (peer: Peer, reason: string) => void) {
    this.#context = context
    this.#penalize = penalize
    this.#verifyLimit = new TokenBucket(context.clock, verifyPerSecondMax, verifyPerSecondMax)
    this.#timers = new TimerGroup(context.clock)
    this.wantList = new WantList(context, (peer, count) => this.grantCredit(peer, count))
  }

  close(): void {
    this.#timers.close()
    this.wantList.close()
    this.#states.clear()
  }

  joined(peer: Peer): void {
    this.wantList.joined(peer)
    this.#batchPeers = null
    const { clock } = this.#context
    this.#states.set(peer, {
      advertised: new Map(),
      haves: new Map(),
      out: [],
      inTransit: new Set(),
      sentMemberships: new Set(),
      inbox: [],
      credit: 0,
      statements: new TokenBucket(clock, 200, 40),
      listed: new TokenBucket(clock, 2_048, () => 2_048_000 / this.#context.scaled(10 * SECOND)),
      served: new TokenBucket(clock, 2 * haveMax, haveMax),
      verified: new TokenBucket(clock, 2 * verifyPerPeerPerSecondMax, verifyPerPeerPerSecondMax)
    })
  }

  left(peer: Peer): void {
    this.wantList.left(peer)
    this.#batchPeers = null
    this.#states.delete(peer)
  }

  /** Adds this node's own evidence to the pool and pushes it to eight peers. */
  publish(item: Bytes): OfferResult {
    const offered = this.#context.pool.offer(item, this.#context.clock.wallMs())
    if (offered.answer !== 'accepted') return offered
    if (offered.id !== null) this.wantList.markReceived(offered.id)
    const pushed = samplePeers(this.#context.random, this.#peers(), ownPush)
    for (const peer of pushed) this.send(peer, item)
    this.#announce(
      this.#peers().filter((peer) => peer.isTcp && !pushed.includes(peer)),
      offered
    )
    if (offered.isRoutine !== true) this.#context.accepted(item, offered.ref)
    return offered
  }

  handlePush(peer: Peer, items: readonly Bytes[]): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    // Each item may be accompanied by one membership at no extra cost.
    const memberships = items.filter((item) => item[0] === membershipPrefix).length
    const count = Math.max(memberships, items.length - memberships)
    const credited = Math.min(state.credit, count)
    // Frames over the rate limit are dropped without a penalty.
    if (!state.statements.take(count - credited)) return
    state.credit -= credited
    state.inbox.push(...items.slice(0, inboxMax - state.inbox.length))
    this.#drain()
    this.wantList.onReply(peer)
  }

  handleHave(peer: Peer, { set, sids }: Have): void {
    const state = this.#states.get(peer)
    if (state?.listed.take(sids.length) !== true) return
    const announced = sids.map(toHex)
    const waiting = state.haves.get(setKey(set))
    for (const sid of announced) waiting?.delete(sid)
    this.wantList.addAnnounced(peer, set, announced)
  }

  /** Serves only ids that were announced to this peer. */
  handleWant(peer: Peer, sids: readonly Bytes[]): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    for (const sid of sids.slice(0, state.served.takeSome(sids.length))) {
      const hex = toHex(sid)
      const entry = state.advertised.get(hex)
      if (entry === undefined || entry.sendCount >= maxSendsPerId) continue
      entry.sendCount += 1
      // A repeated request suggests that the accompanying membership was lost too.
      if (entry.sendCount > 1) state.sentMemberships.clear()
      this.supply(peer, hex, entry.id)
    }
  }

  /** Sends a stored item that the peer lacks, unless a copy is in transit. */
  supply(peer: Peer, sid: string, id: Bytes): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.inTransit.has(sid) || state.out.length >= inboxMax) return
    const item = this.#context.pool.get(id)
    if (item === null) return
    if (state.inTransit.size === 0) this.#timers.after(transitMs, () => state.inTransit.clear())
    state.inTransit.add(sid)
    this.send(peer, item)
  }

  /** Queues an item for a batched push, preceded by its author's membership if needed. */
  send(peer: Peer, item: Bytes): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.out.length >= inboxMax || !storesEvidence(peer, item[1]))
      return
    const membership = this.#context.pool.membershipFor?.(item) ?? null
    if (hidesLabels(this.#context, peer, membership ?? item)) return
    if (membership !== null && !state.sentMemberships.has(membership)) {
      state.sentMemberships.add(membership)
      evictOldest(state.sentMemberships, maxSentMemberships)
      state.out.push(membership)
    }
    state.out.push(item)
    this.#timers.once('push', gatherMs, () => this.#flushPushes())
  }

  /** Records that `id` was announced to a peer, which allows the peer to request it. */
  advertise(peer: Peer, sid: string, id: Bytes): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.advertised.has(sid)) return
    state.advertised.set(sid, { id, sendCount: 0 })
    evictOldest(state.advertised, advertisedMax)
  }

  /** Allows the peer `count` items beyond its rate limit. */
  grantCredit(peer: Peer, count: number): void {
    const state = this.#states.get(peer)
    if (state !== undefined) state.credit = Math.min(idsCredit, state.credit + count)
  }

  /** Ingests an item that did not arrive by PUSH, such as the membership from a peer's proof. */
  ingest(item: Bytes): void {
    this.#offer(null, item)
  }

  /** Retries ignored items after the trust, releases or memberships change. */
  retryIgnored(): void {
    this.wantList.clearIgnored()
    this.#recent.clear()
    this.#timers.once('deferred', 50, () => {
      const nowMs = this.#context.clock.steadyMs()
      for (const { item, atMs } of this.#ignored.splice(0))
        if (nowMs < atMs + ignoredMs) this.#offer(null, item)
    })
  }

  #peers(): Peer[] {
    return [...this.#states.keys()]
  }

  /** Processes inboxes round-robin, so that one flooding peer cannot starve the others. */
  #drain(): void {
    let busy = true
    while (busy) {
      busy = false
      for (const [peer, state] of this.#states) {
        if (state.inbox.length === 0) continue
        // A signature check takes 45 µs, so checks are limited both per peer and overall.
        if (!state.verified.take() || !this.#verifyLimit.take()) {
          this.#timers.once('drain', 50, () => this.#drain())
          continue
        }
        const item = state.inbox.shift()
        if (item !== undefined) this.#offer(peer, item)
        busy = true
      }
    }
  }

  #offer(peer: Peer | null, item: Bytes): void {
    const chars = toChars(item)
    const knownId = this.#recent.get(chars)
    if (knownId !== undefined) return void this.wantList.markReceived(knownId)
    const offered = this.#context.pool.offer(item, this.#context.clock.wallMs())
    const { answer, id, ref, code } = offered
    if (answer === 'accepted' && id !== null) this.#remember(chars, id)
    // Only logged: the author of a future-dated item may be several hops away.
    if (code !== undefined) this.#context.log('gossip-evidence', { code, id: id && toHex(id) })
    switch (answer) {
      case 'accepted':
        this.#forward(peer, item, offered)
        // A new membership can validate evidence that was ignored earlier.
        if (ref?.type === 0) this.retryIgnored()
        if (offered.isRoutine !== true) this.#context.accepted(item, ref)
        break
      case 'duplicate':
        if (id !== null) this.wantList.markReceived(id)
        break
      case 'ignored':
        if (peer === null) break
        this.#ignored.push({ item, atMs: this.#context.clock.steadyMs() })
        if (this.#ignored.length > ignoredMax) this.#ignored.shift()
        if (id !== null) this.wantList.markIgnored(peer, id)
        break
      case 'rejected':
        if (peer !== null) this.#penalize(peer, 'evidence: invalid encoding or signature')
        break
    }
  }

  #remember(chars: string, id: Bytes): void {
    this.#recent.set(chars, id)
    evictOldest(this.#recent, recentMax)
    this.#timers.once('recent', recentMs, () => this.#recent.clear())
  }

  #forward(source: Peer | null, item: Bytes, result: OfferResult): void {
    const { id, ref, spread } = result
    // Peers that have announced the item keep their chance to be drawn, but are sent nothing.
    const holders = id === null ? [] : this.wantList.markReceived(id)
    if (spread === 'none') return
    const { random } = this.#context
    const others = this.#peers().filter((peer) => peer !== source)
    const pushed = spread === 'eager' ? samplePeers(random, others, eagerPush) : []
    for (const peer of pushed) if (!holders.includes(peer)) this.send(peer, item)
    if (id === null || ref === null) return
    const remaining = others.filter((peer) => !pushed.includes(peer))
    const offered =
      spread === 'eager' ? samplePeers(random, remaining, eagerHave) : this.#lazyPeers(source)
    // A TCP peer may have no other peer from which to hear of it.
    const told = [...offered, ...remaining.filter(({ isTcp }) => isTcp)]
    this.#announce(
      told.filter((peer) => !holders.includes(peer)),
      result
    )
  }

  #announce(peers: readonly Peer[], { id, ref }: OfferResult): void {
    if (id === null || ref === null || peers.length === 0) return
    const name = setKey(ref)
    for (const peer of peers) {
      const state = this.#states.get(peer)
      if (state === undefined || !storesEvidence(peer, ref.type)) continue
      const waiting = state.haves.get(name) ?? new Map<string, Bytes>()
      state.haves.set(name, waiting.set(peer.sid(id), id))
    }
    this.#timers.once('have', flushMs, () => this.#flushHaves())
  }

  /** One more is drawn than needed, since an item's source may be among them. */
  #lazyPeers(source: Peer | null): readonly Peer[] {
    this.#batchPeers ??= samplePeers(this.#context.random, this.#peers(), lazyHave + 1)
    return this.#batchPeers.filter((peer) => peer !== source).slice(0, lazyHave)
  }

  #flushPushes(): void {
    for (const [peer, { out }] of this.#states) {
      while (out.length > 0) peer.send(FRAME.push, encodePush(out.splice(0, perFrame)))
    }
  }

  #flushHaves(): void {
    this.#batchPeers = null
    for (const [peer, { haves }] of this.#states) {
      if (haves.size === 0) continue
      peer.channel.batch(() => {
        for (const [name, waiting] of haves) {
          const ids = [...waiting]
          while (ids.length > 0) this.#sendHave(peer, name, ids.splice(0, haveMax))
        }
      })
      haves.clear()
    }
  }

  #sendHave(peer: Peer, name: string, ids: readonly (readonly [string, Bytes])[]): void {
    const sids = ids.map(([sid, id]) => {
      this.advertise(peer, sid, id)
      return fromHex(sid)
    })
    peer.send(FRAME.have, encodeHave({ set: fromSetKey(name), sids }))
  }
}
