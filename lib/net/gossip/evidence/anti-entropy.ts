import { alloc, equal, fromHex, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { verifyPerPeerPerSecondMax } from '../../../core/base/limits.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { SetView } from '../../../core/evidence/gossip-interface.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { isSameSet, setKey, type SetRef } from '../../../core/records/frames/set-ref.ts'
import {
  bucketCount,
  encodeBuckets,
  encodeIds,
  encodeSums,
  idsMax,
  sumMax,
  type Buckets,
  type Ids,
  type Sum
} from '../../../core/records/frames/evidence.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { TimerGroup } from '../timer-group.ts'
import { storesEvidence, type Peer } from '../peer.ts'
import { evictOldest, sampleItems, samplePeers } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import type { Broadcast } from './broadcast.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'

const roundIntervalMs = 30 * SECOND
const roundJitterMs = 20 * SECOND
/** Under a short plan, the interval grows by this factor with every round until there is activity. */
const backoffFactor = 1.5
const maxSlowdown = 100
/**
 * The multiple of the shortest interval that new evidence asks for. Pushes deliver most of it, and a
 * round repeats what is still in transit.
 */
const activeSlowdown = 10
/**
 * A TCP peer is told of every new item, and may be on a metered link. Once nothing has happened for
 * `quietAfterMs`, rounds with it are this far apart.
 */
const quietTcpIntervalMs = 10 * MINUTE
const quietAfterMs = 90 * SECOND
/** SUM frames sent on connect; more sets come with later rounds. */
const firstFrames = 8
/** Time allowed for pushes to arrive after the last frame of a round. */
const pushGraceMs = 5 * SECOND
const maxRounds = 64
/** Summaries that are kept for each peer. */
const differingMax = 64
/** Short ids per IDS frame. Frames are paced to the peer's signature verification rate. */
const maxIdsPerFrame = 1_024
const listEveryMs = (maxIdsPerFrame / verifyPerPeerPerSecondMax) * SECOND

interface State {
  readonly sums: TokenBucket
  readonly steps: TokenBucket
  readonly joinedMs: number
  /** Whether the initial round has started. */
  hasBegun: boolean
  /** Index of the first set in the next SUM, when the sets exceed one frame. */
  offset: number
  /** When the pending SUM was sent, or null if none is pending. */
  startedMs: number | null
  differs: boolean
  /** When the last SUM was sent. */
  sentMs: number
  /** The peer's latest summaries of the sets that differed, or null before its first SUM. */
  received: Map<string, Sum> | null
  /** The sets that the peer has summarized while this node did not know their release. */
  readonly premature: Map<string, SetRef>
}

/** A completed SUM exchange. */
export interface SyncRound {
  readonly peer: string
  readonly startedMs: number
  /** The time by which the round's pushes should have arrived. */
  readonly doneMs: number
  readonly counted: boolean
}

/**
 * Reconciles evidence sets with peers in both directions: SUM, BUCKETS, IDS, then the missing
 * items. Equal sets cost only a SUM and the HEADS that ends every reply.
 */
export class AntiEntropy {
  readonly #context: GossipContext
  readonly #broadcast: Broadcast
  readonly #scalesRounds: boolean
  readonly #states = new Map<Peer, State>()
  readonly #timers: TimerGroup
  readonly #rounds: SyncRound[] = []
  /** The multiple of the plan's shortest interval at which rounds run. */
  #slowdown = 1
  #nextRoundMs = 0
  #activeMs = 0

  constructor(context: GossipContext, broadcast: Broadcast, scalesRounds = true) {
    this.#context = context
    this.#scalesRounds = scalesRounds
    this.#broadcast = broadcast
    this.#timers = new TimerGroup(context.clock)
    this.#schedule()
  }

  close(): void {
    this.#timers.close()
    // Later activity then schedules nothing.
    this.#nextRoundMs = 0
    this.#states.clear()
  }

  /** Completed rounds, oldest first. */
  get rounds(): readonly SyncRound[] {
    return this.#rounds
  }

  /** A decision waits for rounds, so they run at the shortest interval again. */
  hurry(): void {
    this.#limitSlowdown(1)
  }

  /** Evidence is changing, so a lost push must be repaired soon. */
  noteActivity(): void {
    this.#limitSlowdown(activeSlowdown)
  }

  joined(peer: Peer): void {
    this.noteActivity()
    const { clock } = this.#context
    const perSecond = (): number => SECOND / this.#context.scaled(10 * SECOND)
    const sums = new TokenBucket(clock, 2 * firstFrames, perSecond)
    const steps = new TokenBucket(clock, 4 * firstFrames * sumMax, () => sumMax * perSecond())
    const initial = { hasBegun: false, offset: 0, startedMs: null, differs: false, sentMs: 0 }
    const known = { received: null, premature: new Map<string, SetRef>() }
    this.#states.set(peer, { sums, steps, joinedMs: clock.steadyMs(), ...known, ...initial })
  }

  left(peer: Peer): void {
    this.#states.delete(peer)
  }

  /** Starts a round with every peer, so that an imminent verdict uses all available evidence. */
  startAll(): void {
    for (const peer of this.#states.keys()) this.start(peer)
  }

  /** Starts a round with `count` random peers. */
  startSome(count: number): void {
    for (const peer of sampleItems(this.#context.random, [...this.#states.keys()], count))
      this.start(peer)
  }

  /** Starts the initial round with a peer, which covers more sets than later ones. Idempotent. */
  startInitial(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.hasBegun || !peer.ready) return
    state.hasBegun = true
    this.start(peer, firstFrames)
  }

  /** Sends summaries of as many live sets as fit. Later rounds cover the rest. */
  start(peer: Peer, frames = 1): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    const held = this.#setsFor(peer)
    const views = [...held, ...this.#missingSets(state, held)]
      .filter(({ ref }) => storesEvidence(peer, ref.type))
      .toSorted(byPriority)
    state.startedMs = state.sentMs = this.#context.clock.steadyMs()
    state.differs = false
    for (let frame = 0; frame < frames; frame++) {
      if (state.offset >= views.length) state.offset = 0
      const part = views.slice(state.offset, state.offset + sumMax)
      state.offset += sumMax
      peer.send(FRAME.sums, encodeSums(part.map((view) => summarizeSet(peer, view))))
      if (state.offset >= views.length) return
    }
  }

  /** Reconciles one set that is known to differ, skipping the SUM step. */
  syncSet(peer: Peer, set: SetRef, view = this.#view(peer, set)): void {
    peer.send(FRAME.buckets, encodeBuckets({ set, fingerprints: bucketFingerprints(peer, view) }))
  }

  /** Handles SUM. Returns false if the frame was dropped by the rate limit. */
  handleSums(peer: Peer, sums: readonly Sum[]): boolean {
    const state = this.#states.get(peer)
    if (state?.sums.take() !== true) return false
    const differing = this.#differing(peer, sums)
    state.received ??= new Map()
    for (const { set } of sums) {
      state.received.delete(setKey(set))
      if (this.#context.pool.wantsSet?.(set) === false) state.premature.set(setKey(set), set)
    }
    evictOldest(state.premature, firstFrames * sumMax)
    for (const { remote, view } of differing) {
      state.received.set(setKey(remote.set), remote)
      this.syncSet(peer, remote.set, view)
    }
    evictOldest(state.received, differingMax)
    return true
  }

  /** Whether the peer has summarized its sets, and each of them equals the local one by now. */
  hasEvidenceOf(peer: Peer): boolean {
    const received = this.#states.get(peer)?.received ?? null
    if (received === null || received.size >= differingMax) return false
    return this.#differing(peer, [...received.values()]).length === 0
  }

  #differing(peer: Peer, sums: readonly Sum[]): readonly { remote: Sum; view: SetView }[] {
    const views = new Map(this.#setsFor(peer).map((view) => [setKey(view.ref), view]))
    return sums.flatMap((remote) => {
      if (this.#context.pool.wantsSet?.(remote.set) === false) return []
      const view = views.get(setKey(remote.set)) ?? emptySet(remote.set)
      const { count, fingerprint } = summarizeSet(peer, view)
      return count === remote.count && equal(fingerprint, remote.fingerprint)
        ? []
        : { remote, view }
    })
  }

  /** Handles HEADS, which completes the pending round, if any. */
  completeRound(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.startedMs === null) return
    const nowMs = this.#context.clock.steadyMs()
    const doneMs = state.differs ? nowMs + this.#context.scaled(pushGraceMs) : nowMs
    const { startedMs } = state
    state.startedMs = null
    this.#rounds.push({ peer: toHex(peer.key), startedMs, doneMs, counted: peer.counted })
    if (this.#rounds.length > maxRounds) this.#rounds.shift()
  }

  /** Handles BUCKETS by sending our short ids for the buckets that differ. */
  handleBuckets(peer: Peer, { set, fingerprints: remote }: Buckets): void {
    const state = this.#states.get(peer)
    if (state?.steps.take() !== true) return
    const local = bucketFingerprints(peer, this.#view(peer, set))
    const differing = remote.flatMap((fingerprint, bucket) =>
      equal(fingerprint, local[bucket] ?? alloc(8)) ? [] : [bucket]
    )
    if (differing.length === 0) return
    state.differs = true
    this.noteActivity()
    this.#sendIds(peer, set, differing)
  }

  /**
   * Sends the short ids in these buckets, in paced batches of whole buckets. Pacing matters because
   * a new node can lack thousands of memberships.
   */
  #sendIds(peer: Peer, set: SetRef, buckets: readonly number[]): void {
    const byBucket = new Map<number, (readonly [Bytes, string, Bytes])[]>()
    for (const [sid, id] of peer.sids(this.#view(peer, set))) {
      const bytes = fromHex(sid)
      const bucket = bucketIndex(bytes)
      byBucket.set(bucket, [...(byBucket.get(bucket) ?? []), [bytes, sid, id]])
    }
    const mask = alloc(bucketCount / 8)
    const sids: Bytes[] = []
    let taken = 0
    for (const bucket of buckets) {
      const members = byBucket.get(bucket) ?? []
      if (taken > 0 && sids.length + members.length > maxIdsPerFrame) break
      taken += 1
      markBucket(mask, bucket)
      for (const [bytes, sid, id] of members.slice(0, maxIdsPerFrame)) {
        this.#broadcast.advertise(peer, sid, id)
        sids.push(bytes)
      }
    }
    this.#broadcast.grantCredit(peer, idsMax)
    peer.send(FRAME.ids, encodeIds({ set, mask, sids }))
    const remaining = buckets.slice(taken)
    if (remaining.length === 0) return
    this.#timers.once(`list ${peer.label} ${setKey(set)}`, listEveryMs, () => {
      if (this.#states.has(peer)) this.#sendIds(peer, set, remaining)
    })
  }

  /** Handles IDS: requests the items we lack and sends those the peer lacks. */
  handleIds(peer: Peer, { set, mask, sids }: Ids): void {
    const state = this.#states.get(peer)
    if (state?.steps.take() !== true) return
    const remote = new Set(sids.map(toHex))
    this.#broadcast.wantList.addAnnounced(peer, set, [...remote])
    for (const [sid, id] of peer.sids(this.#view(peer, set))) {
      if (remote.has(sid) || !isBucketMarked(mask, bucketIndex(fromHex(sid)))) continue
      this.#broadcast.supply(peer, sid, id)
    }
  }

  /**
   * A round compares only the sets that it names, and a peer's first summaries can arrive before the
   * releases that they concern. A new node would then count as synced without any verdict or report.
   */
  #missingSets({ joinedMs, premature }: State, held: readonly SetView[]): readonly SetView[] {
    const { pool, clock } = this.#context
    if (clock.steadyMs() >= joinedMs + quietAfterMs) return []
    const offered = [...premature.values()].filter((set) => pool.wantsSet?.(set))
    const sets = new Map(
      [...(pool.missingSets?.() ?? []), ...offered].map((set) => [setKey(set), set])
    )
    for (const { ref } of held) sets.delete(setKey(ref))
    return Array.from(sets.values(), emptySet)
  }

  /** The memberships of departed nodes are compared only with a peer that expects them. */
  #setsFor(peer: Peer): readonly SetView[] {
    const { pool, clock, statusKeys } = this.#context
    const active = statusKeys && pool.activeMemberships?.(clock.wallMs(), statusKeys)
    if (active === undefined || !peer.hasFeature(HELLO_FEATURE.recent)) return pool.sets()
    return pool.sets().map((view) => (isSameSet(view.ref, active.ref) ? active : view))
  }

  /** Unknown sets are treated as empty. */
  #view(peer: Peer, set: SetRef): SetView {
    const view = this.#setsFor(peer).find(({ ref }) => isSameSet(ref, set))
    return view ?? emptySet(set)
  }

  #limitSlowdown(max: number): void {
    this.#activeMs = this.#context.clock.steadyMs()
    this.#slowdown = Math.min(this.#slowdown, max)
    const latestMs =
      this.#context.clock.steadyMs() + this.#delayMs(roundIntervalMs + roundJitterMs / 2)
    if (this.#nextRoundMs <= latestMs) return
    this.#timers.cancel('sum')
    this.#schedule()
  }

  #delayMs(everyMs: number): number {
    if (!this.#scalesRounds) return everyMs
    return Math.min(everyMs, this.#slowdown * this.#context.scaled(everyMs))
  }

  /** The peers with which a periodic round may start. */
  #duePeers(): readonly Peer[] {
    const nowMs = this.#context.clock.steadyMs()
    const isQuiet = nowMs - this.#activeMs >= quietAfterMs
    return [...this.#states]
      .filter(
        ([{ isTcp }, { sentMs }]) => !(isTcp && isQuiet) || nowMs - sentMs >= quietTcpIntervalMs
      )
      .map(([peer]) => peer)
  }

  #schedule(): void {
    const { clock, random } = this.#context
    const delayMs = this.#delayMs(roundIntervalMs + (random.next() - 0.5) * roundJitterMs)
    this.#nextRoundMs = clock.steadyMs() + delayMs
    this.#timers.once('sum', delayMs, () => {
      this.#slowdown = Math.min(maxSlowdown, this.#slowdown * backoffFactor)
      const due = this.#duePeers()
      const counted = due.filter((peer) => peer.counted)
      // Half of the rounds go to peers that count towards settling, preferring members.
      const preferred = random.next() < 0.5 ? samplePeers(random, counted, 1) : []
      const [peer] = preferred.length > 0 ? preferred : sampleItems(random, due, 1)
      if (peer !== undefined) this.start(peer)
      this.#schedule()
    })
  }
}

/** Memberships first (other evidence needs them), then rollout controls, then the newest sets. */
function byPriority(x: SetView, y: SetView): number {
  return priority(x.ref) - priority(y.ref) || y.ref.a - x.ref.a || y.ref.b - x.ref.b
}

function priority({ type }: SetRef): number {
  if (type === 0) return 0
  // Verdicts, presence and the records of roles are few and small, and can block a rollout step.
  if (type >= 35) return 1
  return type === 32 ? 2 : 3
}

/** Short ids differ per connection, so fingerprints are computed per peer. */
type ShortIdSource = Pick<Peer, 'sids'>

/** Placeholder for a set that this node does not have. */
function emptySet(set: SetRef): SetView {
  return { ref: set, count: 0, kthRank: alloc(8).fill(0xff), members: [] }
}

/** A compact summary that is equal on both sides if their sets are equal. */
export function summarizeSet(peer: ShortIdSource, view: SetView): Sum {
  const fingerprint = setFingerprint(peer, view)
  return { set: view.ref, count: view.count, kthRank: view.kthRank, fingerprint }
}

/** Most sets are unchanged between rounds, and the pool then reuses their member lists. */
const fingerprints = new WeakMap<SetView['members'], WeakMap<ShortIdSource, Fingerprint>>()

interface Fingerprint {
  readonly count: number
  readonly bytes: Bytes
}

function setFingerprint(peer: ShortIdSource, view: SetView): Bytes {
  const byPeer = fingerprints.get(view.members) ?? new WeakMap<ShortIdSource, Fingerprint>()
  fingerprints.set(view.members, byPeer)
  const cached = byPeer.get(peer)
  if (cached?.count === view.members.length) return cached.bytes
  const bytes = alloc(8)
  for (const sid of peer.sids(view).keys()) xorInto(bytes, fromHex(sid))
  byPeer.set(peer, { count: view.members.length, bytes })
  return bytes
}

/** One fingerprint per bucket, to narrow down where two sets differ. */
function bucketFingerprints(peer: ShortIdSource, view: SetView): Bytes[] {
  const buckets = Array.from({ length: bucketCount }, () => alloc(8))
  for (const sid of peer.sids(view).keys()) {
    const bytes = fromHex(sid)
    const fingerprint = buckets[bucketIndex(bytes)]
    if (fingerprint !== undefined) xorInto(fingerprint, bytes)
  }
  return buckets
}

function xorInto(into: Bytes, bytes: Bytes): void {
  for (let index = 0; index < into.byteLength; index++) {
    into[index] = (into[index] ?? 0) ^ (bytes[index] ?? 0)
  }
}

function bucketIndex(sid: Bytes): number {
  return (sid[0] ?? 0) >> 2
}

function markBucket(mask: Bytes, bucket: number): void {
  mask[bucket >> 3] = (mask[bucket >> 3] ?? 0) | (1 << (bucket & 7))
}

function isBucketMarked(mask: Bytes, bucket: number): boolean {
  return (((mask[bucket >> 3] ?? 0) >> (bucket & 7)) & 1) === 1
}
