import { alloc, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import type { Clock, Random } from '../../../lib/core/base/ports.ts'
import type {
  EvidencePool,
  OfferResult,
  SetRef,
  SetView
} from '../../../lib/core/evidence/gossip-interface.ts'
import { dispatchFrame, type FrameHandlers } from '../../../lib/net/gossip/frame-dispatch.ts'
import type { Peer } from '../../../lib/net/gossip/peer.ts'
import type { GossipContext } from '../../../lib/net/gossip/context.ts'
import { Broadcast } from '../../../lib/net/gossip/evidence/broadcast.ts'
import { AntiEntropy } from '../../../lib/net/gossip/evidence/anti-entropy.ts'
import { FRAME, type FrameNumber } from '../../../lib/core/records/frames/frame-numbers.ts'
import { hash128 } from '../../../lib/core/trust/hash.ts'
import { EventQueue } from './event-queue.ts'
import type { Graph } from './graph.ts'
import { hopMs, type Outcome } from './outcome.ts'

const ref: SetRef = { type: 50, subject: alloc(8), a: 0, b: 0, c: 0 }
const kthRank = alloc(8).fill(0xff)
/** Stub: authority statements are not simulated. */
const statements = { sendHeads: () => undefined }

/** A pool that holds at most one statement. */
class OnePool implements EvidencePool {
  held: Bytes | null = null
  offers = 0
  readonly #onAccept: () => void
  readonly #spread: 'eager' | 'lazy'

  constructor(spread: 'eager' | 'lazy', onAccept: () => void) {
    this.#spread = spread
    this.#onAccept = onAccept
  }

  offer(wire: Bytes): OfferResult {
    this.offers += 1
    const id = idOf(wire)
    if (this.held !== null) return { answer: 'duplicate', id, ref, spread: 'none' }
    this.held = wire
    this.#onAccept()
    return { answer: 'accepted', id, ref, spread: this.#spread }
  }

  sets(): readonly SetView[] {
    const { held } = this
    const members = held === null ? [] : [{ id: idOf(held), wire: held }]
    return [{ ref, count: members.length, kthRank, members }]
  }

  get(): Bytes | null {
    return this.held
  }

  has(): boolean {
    return this.held !== null
  }
}

export interface GossipRunOptions {
  /** The statement the first node publishes; null for an idle network. */
  readonly item: Bytes | null
  readonly spread: 'eager' | 'lazy'
  readonly forMs: number
  /** Whether a node proves membership. Default: none does. */
  readonly isMember?: (node: number) => boolean
  /** Whether to drop a frame. Default: no loss. */
  readonly loses?: (from: number, to: number, nowMs: number) => boolean
}

/**
 * Propagates one statement through the real `Broadcast` and `AntiEntropy`, in memory and in
 * simulated time. Every frame is encoded, counted and decoded.
 */
export function runRealGossip(graph: Graph, random: Random, options: GossipRunOptions): Outcome {
  const queue = new EventQueue<() => void>()
  const clock = clockOf(queue)
  const arrivedMs = new Float64Array(graph.nodes).fill(Infinity)
  const hops = new Int32Array(graph.nodes)
  let bytes = 0
  let sender = -1
  const nodes = Array.from({ length: graph.nodes }, (_, node) => {
    const pool = new OnePool(options.spread, () => {
      arrivedMs[node] = queue.nowMs
      hops[node] = sender < 0 ? 0 : (hops[sender] ?? 0) + 1
    })
    const hub = hubOf(clock, random, pool)
    const spread = new Broadcast(hub, (_peer, reason) => {
      throw new Error(reason)
    })
    const antiEntropy = new AntiEntropy(hub, spread)
    const handlers = { broadcast: spread, antiEntropy, statements }
    // Cast: evidence frames use only these handlers.
    return { pool, spread, antiEntropy, parts: handlers as unknown as FrameHandlers }
  })
  const ends = Array.from({ length: graph.nodes }, () => new Map<number, Peer>())
  const deliver = (from: number, to: number, frame: Frame): void => {
    bytes += frame.bytes.byteLength
    if (options.loses?.(from, to, queue.nowMs) === true) return
    queue.at(queue.nowMs + hopMs(random.next()), () => {
      sender = from
      const peer = ends[to]?.get(from)
      const parts = nodes[to]?.parts
      if (peer !== undefined && parts !== undefined) dispatchFrame(parts, peer, frame)
    })
  }
  for (let node = 0; node < graph.nodes; node++) {
    for (let at = graph.starts[node] ?? 0; at < (graph.starts[node + 1] ?? 0); at++) {
      const other = graph.links[at] ?? 0
      const send = (number: FrameNumber, frame: Bytes): void =>
        deliver(node, other, { number, bytes: frame })
      const peer = peerOf([node, other], options.isMember?.(other) === true, send)
      ends[node]?.set(other, peer)
      nodes[node]?.spread.joined(peer)
      nodes[node]?.antiEntropy.joined(peer)
    }
  }
  if (options.item !== null) nodes[0]?.spread.publish(options.item)
  queue.play(options.forMs, (callback) => callback())
  const copies = nodes.reduce((sum, { pool }) => sum + pool.offers, 0)
  for (const { spread, antiEntropy } of nodes) {
    spread.close()
    antiEntropy.close()
  }
  return {
    nodes: graph.nodes,
    arrivedMs,
    hops: hops.reduce((a, b) => Math.max(a, b), 0),
    bytes,
    copies
  }
}

interface Frame {
  readonly number: FrameNumber
  readonly bytes: Bytes
}

/** A clock driven by an event queue. */
export function clockOf(queue: EventQueue<() => void>): Clock {
  return {
    wallMs: () => 1_760_000_000_000 + queue.nowMs,
    steadyMs: () => queue.nowMs,
    after: (delayMs, fn) => {
      let cancelled = false
      queue.at(queue.nowMs + delayMs, () => {
        if (!cancelled) fn()
      })
      return () => (cancelled = true)
    }
  }
}

/** A minimal gossip context for evidence. */
export function hubOf(clock: Clock, random: Random, pool: EvidencePool): GossipContext {
  const hub = {
    clock,
    random,
    pool,
    log: () => undefined,
    scaled: (ms: number) => ms,
    accepted: () => undefined,
    authority: { heads: () => ({ trustVersion: 1, digest: alloc(32) }) }
  }
  // Cast: the other members serve only authority statements.
  return hub as unknown as GossipContext
}

/** A fake connection from `node` to `other` that passes frames to `send`. */
export function peerOf(
  [node, other]: readonly [number, number],
  isMember: boolean,
  send: (number: FrameNumber, bytes: Bytes) => void
): Peer {
  // Both ends of a connection derive the same key.
  const [low, high] = [Math.min(node, other), Math.max(node, other)]
  const linkKey = alloc(32)
  new DataView(linkKey.buffer, linkKey.byteOffset).setUint32(0, low)
  new DataView(linkKey.buffer, linkKey.byteOffset).setUint32(4, high)
  const sid = (id: Bytes): string => toHex(hash128([id], linkKey).subarray(0, 8))
  const facts = {
    key: alloc(32).fill(other & 255),
    outbound: node > other,
    ready: true,
    counted: true,
    acceptsEvidence: true,
    member: isMember ? linkKey : null,
    label: String(other),
    sid,
    sids: (view: SetView) => new Map(view.members.map(({ id }) => [sid(id), id])),
    channel: { batch: (write: () => void) => write() },
    send: (number: FrameNumber, bytes: Bytes) => {
      if (number !== FRAME.heads) send(number, bytes)
    }
  }
  // Cast: `Broadcast` and `AntiEntropy` use only these members.
  return facts as unknown as Peer
}

function idOf(wire: Bytes): Bytes {
  return wire.subarray(0, 32)
}
