import { alloc, equal, fromHex, toHex, type Bytes } from '../../base/bytes.ts'
import { verifyPerPeerPerSecondMax } from '../../base/limits.ts'
import { SECOND } from '../../base/units.ts'
import type { SetView } from '../../crowd/ports.ts'
import { FRAME } from '../../records/frames/index.ts'
import { setKey, type SetRef } from '../../records/frames/set-ref.ts'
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
} from '../../records/frames/walk.ts'
import { Bucket } from '../bucket.ts'
import { Later } from '../later.ts'
import type { Peer } from '../peer.ts'
import { pick, pickPeers } from '../pick.ts'
import type { Hub } from '../ports.ts'
import type { Spread } from '../spread.ts'
import { bucketOf, emptySet, fingerprints, isMarked, mark, summary } from './sums.ts'

const sumEveryMs = 30 * SECOND
const sumSpreadMs = 20 * SECOND
/** SUM frames sent on connect; more sets come with later rounds. */
const firstFrames = 8
/** After the last frame of a walk its pushes are on their way. */
const pushesMs = 5 * SECOND
const roundsKept = 64
/** Short ids in one IDS, and the time in which a peer checks as many signatures. */
const listedMax = 1_024
const listEveryMs = (listedMax / verifyPerPeerPerSecondMax) * SECOND

interface State {
  readonly sums: Bucket
  readonly steps: Bucket
  /** It has had its first walk. */
  hasBegun: boolean
  /** Where the next SUM begins when there are more sets than fit. */
  offset: number
  /** Our SUM that the peer has not finished answering. */
  startedMs: number | null
  differs: boolean
}

/** One SUM that was answered to the end. */
export interface Round {
  readonly peer: string
  readonly startedMs: number
  /** When what it brought had time to arrive. */
  readonly doneMs: number
  readonly counted: boolean
}

/**
 * Anti-entropy: SUM, BUCKETS, IDS, then what either side lacks. Repairs both directions; equal sets
 * cost one frame and one HEADS, which ends every answer.
 */
export class Walk {
  readonly #hub: Hub
  readonly #spread: Spread
  readonly #states = new Map<Peer, State>()
  readonly #later: Later
  readonly #rounds: Round[] = []

  constructor(hub: Hub, spread: Spread) {
    this.#hub = hub
    this.#spread = spread
    this.#later = new Later(hub.clock)
    this.#schedule()
  }

  close(): void {
    this.#later.close()
    this.#states.clear()
  }

  /** Rounds answered to the end, oldest first. */
  get rounds(): readonly Round[] {
    return this.#rounds
  }

  joined(peer: Peer): void {
    const shrunk = (burst: number, perTenSeconds: number): Bucket =>
      new Bucket(this.#hub.clock, {
        burst,
        perSecond: () => (perTenSeconds * SECOND) / this.#hub.scaled(10 * SECOND)
      })
    const sums = shrunk(2 * firstFrames, 1)
    const steps = shrunk(4 * firstFrames * sumMax, sumMax)
    const now = { hasBegun: false, offset: 0, startedMs: null, differs: false }
    this.#states.set(peer, { sums, steps, ...now })
  }

  left(peer: Peer): void {
    this.#states.delete(peer)
  }

  /** Begins a walk with every peer: a verdict is near and must rest on all there is. */
  startAll(): void {
    for (const peer of this.#states.keys()) this.start(peer)
  }

  /** Begins a walk with `count` peers drawn at random. */
  startSome(count: number): void {
    for (const peer of pick(this.#hub.dice, [...this.#states.keys()], count)) this.start(peer)
  }

  /** Begins the first walk with a peer, which tells of more sets than a later one; once. */
  first(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.hasBegun || !peer.ready) return
    state.hasBegun = true
    this.start(peer, firstFrames)
  }

  /** Sends SUM of all live sets that fit; the rest in the next rounds. */
  start(peer: Peer, frames = 1): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    const views = [...this.#hub.pool.sets()].toSorted(firstFirst)
    state.startedMs = this.#hub.clock.steadyMs()
    state.differs = false
    for (let frame = 0; frame < frames; frame++) {
      if (state.offset >= views.length) state.offset = 0
      const part = views.slice(state.offset, state.offset + sumMax)
      state.offset += sumMax
      peer.send(FRAME.sums, encodeSums(part.map((view) => summary(peer, view))))
      if (state.offset >= views.length) return
    }
  }

  /** Asks for one set, from its second step on: the peer is known to hold more of it. */
  ask(peer: Peer, set: SetRef): void {
    const fingerprintsNow = fingerprints(peer, this.#view(set))
    peer.send(FRAME.buckets, encodeBuckets({ set, fingerprints: fingerprintsNow }))
  }

  /** SUM of a peer; false if it came too often and gets no answer. */
  sums(peer: Peer, sums: readonly Sum[]): boolean {
    const state = this.#states.get(peer)
    if (state?.sums.take() !== true) return false
    const views = new Map(this.#hub.pool.sets().map((view) => [setKey(view.ref), view]))
    for (const theirs of sums) {
      const view = views.get(setKey(theirs.set)) ?? emptySet(theirs.set)
      const mine = summary(peer, view)
      if (mine.count === theirs.count && equal(mine.fingerprint, theirs.fingerprint)) continue
      peer.send(
        FRAME.buckets,
        encodeBuckets({ set: theirs.set, fingerprints: fingerprints(peer, view) })
      )
    }
    return true
  }

  /** HEADS of a peer: the end of its answer, if we asked. */
  answered(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.startedMs === null) return
    const nowMs = this.#hub.clock.steadyMs()
    const doneMs = state.differs ? nowMs + this.#hub.scaled(pushesMs) : nowMs
    const { startedMs } = state
    state.startedMs = null
    this.#rounds.push({ peer: toHex(peer.key), startedMs, doneMs, counted: peer.counted })
    if (this.#rounds.length > roundsKept) this.#rounds.shift()
  }

  /** BUCKETS of a peer: it gets our short ids of those that differ. */
  buckets(peer: Peer, { set, fingerprints: theirs }: Buckets): void {
    const state = this.#states.get(peer)
    if (state?.steps.take() !== true) return
    const mine = fingerprints(peer, this.#view(set))
    const open = theirs.flatMap((fingerprint, bucket) =>
      equal(fingerprint, mine[bucket] ?? alloc(8)) ? [] : [bucket]
    )
    if (open.length === 0) return
    state.differs = true
    this.#list(peer, set, open)
  }

  /**
   * Tells the short ids in these buckets, as many whole ones as a peer takes in at a time; the rest
   * follows when it has. A node that joins lacks thousands of memberships at once.
   */
  #list(peer: Peer, set: SetRef, buckets: readonly number[]): void {
    const held = new Map<number, (readonly [Bytes, string, Bytes])[]>()
    for (const [sid, id] of peer.sids(this.#view(set))) {
      const bytes = fromHex(sid)
      const bucket = bucketOf(bytes)
      held.set(bucket, [...(held.get(bucket) ?? []), [bytes, sid, id]])
    }
    const mask = alloc(bucketCount / 8)
    const sids: Bytes[] = []
    let taken = 0
    for (const bucket of buckets) {
      const members = held.get(bucket) ?? []
      if (taken > 0 && sids.length + members.length > listedMax) break
      taken += 1
      mark(mask, bucket)
      for (const [bytes, sid, id] of members.slice(0, listedMax)) {
        this.#spread.advertise(peer, sid, id)
        sids.push(bytes)
      }
    }
    this.#spread.expect(peer, idsMax)
    peer.send(FRAME.ids, encodeIds({ set, mask, sids }))
    const left = buckets.slice(taken)
    if (left.length === 0) return
    this.#later.once(`list ${peer.label} ${setKey(set)}`, listEveryMs, () => {
      if (this.#states.has(peer)) this.#list(peer, set, left)
    })
  }

  /** IDS of a peer: we ask for what we lack and give what it lacks. */
  ids(peer: Peer, { set, mask, sids }: Ids): void {
    const state = this.#states.get(peer)
    if (state?.steps.take() !== true) return
    const theirs = new Set(sids.map(toHex))
    this.#spread.wishes.list(peer, set, [...theirs])
    for (const [sid, id] of peer.sids(this.#view(set))) {
      if (theirs.has(sid) || !isMarked(mask, bucketOf(fromHex(sid)))) continue
      const item = this.#hub.pool.get(id)
      if (item !== null) this.#spread.give(peer, item)
    }
  }

  /** A set we do not hold is an empty one. */
  #view(set: SetRef): SetView {
    const name = setKey(set)
    const held = this.#hub.pool.sets().find(({ ref }) => setKey(ref) === name)
    return held ?? emptySet(set)
  }

  #schedule(): void {
    const everyMs = sumEveryMs - sumSpreadMs / 2 + this.#hub.dice.next() * sumSpreadMs
    this.#later.once('sum', this.#hub.scaled(everyMs), () => {
      const counted = [...this.#states.keys()].filter((peer) => peer.counted)
      // Half of the rounds go to those whose word settles anything, members first.
      const [peer] = this.#hub.dice.next() < 0.5 ? pickPeers(this.#hub.dice, counted, 1) : []
      if (peer === undefined) this.startSome(1)
      else this.start(peer)
      this.#schedule()
    })
  }
}

/** Slots make the rest readable, acts and verdicts stop or spare it; then the newest. */
function firstFirst(x: SetView, y: SetView): number {
  return urgency(x.ref) - urgency(y.ref) || y.ref.a - x.ref.a || y.ref.b - x.ref.b
}

function urgency({ type }: SetRef): number {
  if (type === 0) return 0
  // Attestations, brakes, beacons and verdicts: few, small, and a step may hang on each.
  if (type === 35 || type >= 48) return 1
  return type === 32 ? 2 : 3
}
