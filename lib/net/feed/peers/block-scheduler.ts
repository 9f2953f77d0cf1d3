import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import { backoffMs } from '../../../core/base/backoff.ts'
import type { Bytes } from '../../../core/base/bytes.ts'
import { fetchPeersMax } from '../../../core/base/limits.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { KIB, MIB, SECOND } from '../../../core/base/units.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { HaveBatcher, ReplicatorAdapter } from './replicator-adapter.ts'

/** Limits per peer. */
const maxInflightBytes = 2 * MIB
const maxInflightRequests = 64

interface PendingRequest {
  readonly peer: HypercorePeer
  readonly ms: number
  /** Requests in flight to the peer when this one was sent, including itself. */
  readonly inflight: number
  /** Number of times the request was hedged. */
  readonly tries: number
}

export interface BlockSchedulerDeps {
  readonly clock: Clock
  /** Whether this peer has moved to its data connection. */
  readonly isMigrated: (peer: HypercorePeer) => boolean
  /** A block from a peer was verified and stored. */
  readonly onBlock: (index: number, block: Bytes, from: HypercorePeer) => void
}

/**
 * Decides which block of a core to request from which peer. Each block is requested from one peer,
 * and from a second only if the first is late.
 */
export class BlockScheduler {
  readonly #deps: BlockSchedulerDeps
  readonly #core: Hypercore
  readonly #requests: ReplicatorAdapter
  readonly #downloaders: DownloadingPeers
  readonly #haveBatcher: HaveBatcher
  readonly #missing = new MissingBlocks()
  readonly #proofs = new ProofOverlap()
  /** Requested first, because these blocks (head or index) determine which others are needed. */
  readonly #priority = new Set<number>()
  readonly #pending = new Map<number, PendingRequest>()
  readonly #readyPeers = new Set<HypercorePeer>()
  readonly #windows = new WeakMap<HypercorePeer, RequestWindow>()
  #maxWindow = maxInflightBytes / (64 * KIB)

  constructor(deps: BlockSchedulerDeps, core: Hypercore) {
    this.#deps = deps
    this.#core = core
    this.#downloaders = new DownloadingPeers(deps.clock, core)
    this.#requests = new ReplicatorAdapter(core.core.replicator, {
      onPeerReady: (peer) => this.#onPeerReady(peer),
      onBlock: (index, block, from) => this.#onBlock(index, block, from),
      onStored: (run) => this.#haveBatcher.add(run)
    })
    this.#haveBatcher = new HaveBatcher(deps.clock, (runs) => this.#requests.announce(runs))
    // Other peers can be used only once the first response has revealed the core's length.
    core.on('append', () => {
      for (const peer of core.peers) this.#requests.watch(peer, core.length)
      this.#fillAll()
    })
  }

  get missing(): ReadonlySet<number> {
    return this.#missing.all
  }

  /** Replaces the wanted blocks. `blocks` is ascending; `average` is the mean block size. */
  want(blocks: readonly number[], average: number): void {
    this.#missing.reset(blocks)
    const fitting = Math.floor(maxInflightBytes / Math.max(1, average))
    this.#maxWindow = Math.max(minWindow, Math.min(maxInflightRequests, fitting))
    this.#fillAll()
  }

  /** Adds a block with top priority. */
  wantFirst(index: number): void {
    if (this.#missing.all.has(index) || this.#priority.has(index)) return
    this.#priority.add(index)
    this.#fillAll()
  }

  /** Records that a block is stored, from any source. */
  markStored(index: number): void {
    this.#proofs.add(index)
    this.#missing.delete(index)
    this.#priority.delete(index)
  }

  /** Called periodically to reissue lost or late requests. */
  poll(): void {
    for (const index of this.#pending.keys()) {
      if (this.#requests.count(index) === 0) this.#pending.delete(index)
    }
    this.#fillAll()
    const nowMs = this.#deps.clock.steadyMs()
    const isEndgame = this.#pending.size >= this.#missing.all.size + this.#priority.size
    for (const [index, request] of this.#pending) this.#hedge(index, request, nowMs, isEndgame)
  }

  close(): void {
    this.#haveBatcher.flush()
    this.#requests.close()
    this.#missing.reset([])
    this.#priority.clear()
  }

  #onBlock(index: number, block: Bytes, from: HypercorePeer): void {
    const request = this.#pending.get(index)
    this.#pending.delete(index)
    this.markStored(index)
    if (request?.peer === from) {
      const elapsedMs = this.#deps.clock.steadyMs() - request.ms
      this.#windowFor(from).recordResponse(elapsedMs, request.inflight)
    }
    this.#deps.onBlock(index, block, from)
  }

  /** Coalesces a burst of peer updates into one scheduling pass. */
  #onPeerReady(peer: HypercorePeer): void {
    if (this.#core.length === 0) return this.#fill(peer)
    if (this.#readyPeers.size === 0) {
      Promise.resolve()
        .then(() => {
          const ready = [...this.#readyPeers]
          this.#readyPeers.clear()
          for (const readyPeer of ready) this.#fill(readyPeer)
        })
        .catch(inBackground)
    }
    this.#readyPeers.add(peer)
  }

  #fillAll(): void {
    for (const peer of this.#core.peers) this.#fill(peer)
  }

  /** Fills the peer's request window. */
  #fill(peer: HypercorePeer): void {
    if (this.#missing.all.size + this.#priority.size === 0 || !this.#canRequest(peer)) return
    while (peer.inflight < this.#windowSize(peer)) {
      const inflight = [...this.#pending.keys()]
      const index = this.#nextBlock(peer, inflight)
      if (index === null || this.#canWait(peer, index, inflight)) return
      if (this.#requests.isStored(index)) {
        // The block arrived while the missing list was being computed.
        this.markStored(index)
        continue
      }
      if (!this.#requests.request(peer, index, this.#core.length)) return
      const ms = this.#deps.clock.steadyMs()
      this.#pending.set(index, { peer, ms, inflight: peer.inflight, tries: 0 })
    }
  }

  /** Whether the peer can take a request, given its window and the limit on active peers. */
  #canRequest(peer: HypercorePeer): boolean {
    if (peer.paused || peer.removed || !peer.remoteUploading) return false
    if (this.#deps.isMigrated(peer)) return false
    if (peer.inflight >= this.#windowSize(peer)) return false
    if (peer.inflight > 0) return true
    return this.#core.peers.filter(({ inflight }) => inflight > 0).length < fetchPeersMax
  }

  /** Defers a block if the peer is saturated and a pending response will shorten its proof. */
  #canWait(peer: HypercorePeer, index: number, inflight: readonly number[]): boolean {
    if (peer.inflight < this.#windowFor(peer).saturation || this.#priority.has(index)) return false
    return this.#proofs.repeated(index, inflight) > 0
  }

  #nextBlock(peer: HypercorePeer, inflight: readonly number[]): number | null {
    const contiguous = peer.remoteContiguousLength
    const has = (index: number): boolean => index < contiguous || peer.remoteBitfield.get(index)
    const isCandidate = (index: number): boolean => !this.#pending.has(index) && has(index)
    for (const index of this.#priority) if (isCandidate(index)) return index
    return pickRarestBlock(
      filtered(this.#missing.candidates(), isCandidate),
      this.#downloaders.rarity(peer),
      {
        isWhole: contiguous >= this.#core.length,
        repeated: (index) => this.#proofs.repeated(index, inflight)
      }
    )
  }

  #hedge(index: number, request: PendingRequest, nowMs: number, isEndgame: boolean): void {
    const { peer: originalPeer, ms, tries } = request
    const first = { elapsedMs: nowMs - ms, answerMs: this.#windowFor(originalPeer).answerMs, tries }
    // At most two requests per block.
    if (this.#requests.count(index) > 1) return
    for (const peer of this.#core.peers) {
      if (peer === originalPeer || peer.inflight > 0 || !this.#canRequest(peer)) continue
      if (index >= peer.remoteContiguousLength && !peer.remoteBitfield.get(index)) continue
      const decision = decideHedge(first, this.#windowFor(peer), isEndgame)
      if (decision === 'no') continue
      // The first request also fetches the core's length and can go to only one peer at a time.
      const isMoved = decision === 'move' || this.#core.length === 0
      if (!isMoved && !this.#requests.duplicate(index, peer)) continue
      const sent = isMoved ? { peer, ms: nowMs } : request
      if (isMoved && !this.#requests.move(index, peer)) this.#pending.delete(index)
      else this.#pending.set(index, { inflight: peer.inflight, ...sent, tries: tries + 1 })
      return
    }
  }

  #windowSize(peer: HypercorePeer): number {
    return Math.min(this.#maxWindow, this.#windowFor(peer).window)
  }

  #windowFor(peer: HypercorePeer): RequestWindow {
    const existing = this.#windows.get(peer)
    if (existing !== undefined) return existing
    const window = new RequestWindow(maxInflightRequests)
    this.#windows.set(peer, window)
    this.#requests.watch(peer, this.#core.length)
    return window
  }
}

function* filtered(blocks: Iterable<number>, isCandidate: (index: number) => boolean) {
  for (const block of blocks) if (isCandidate(block)) yield block
}

const refreshIntervalMs = 100

/** Tracks the peers that are downloading the same core, for rarest-first block selection. */
class DownloadingPeers {
  readonly #clock: Clock
  readonly #core: Hypercore
  #downloaders: readonly Downloader[] = []
  #refreshedMs = -Infinity

  constructor(clock: Clock, core: Hypercore) {
    this.#clock = clock
    this.#core = core
  }

  /** Returns the other downloaders, and this node's id as seen by `peer`. */
  rarity(peer: HypercorePeer): Rarity {
    const nowMs = this.#clock.steadyMs()
    if (nowMs - this.#refreshedMs >= refreshIntervalMs) {
      this.#refreshedMs = nowMs
      const { peers, length } = this.#core
      this.#downloaders = peers
        .filter((other) => other.remoteDownloading && other.remoteContiguousLength < length)
        .map(toDownloader)
    }
    return { id: idFromKey(peer.stream.publicKey), downloaders: this.#downloaders }
  }
}

function toDownloader(peer: HypercorePeer): Downloader {
  const contiguous = peer.remoteContiguousLength
  const { remoteBitfield } = peer
  return {
    id: idFromKey(peer.remotePublicKey),
    has: (block) => block < contiguous || remoteBitfield.get(block)
  }
}

function idFromKey([a = 0, b = 0, c = 0, d = 0]: Uint8Array): number {
  return (a << 24) | (b << 16) | (c << 8) | d
}

/** Number of blocks in each range scanned for a request. */
const scanLength = 512

/** The wanted blocks of a core that are not stored yet, in ascending order. */
export class MissingBlocks {
  #order: readonly number[] = []
  #remaining = new Set<number>()
  #firstMissing = 0
  /** Start of the next rotating range. */
  #cursor = 0

  /** `blocks` in ascending order. */
  reset(blocks: readonly number[]): void {
    this.#order = blocks
    this.#remaining = new Set(blocks)
    this.#firstMissing = this.#cursor = 0
  }

  get all(): ReadonlySet<number> {
    return this.#remaining
  }

  /** False if it was not missing. */
  delete(block: number): boolean {
    return this.#remaining.delete(block)
  }

  /**
   * Yields a bounded number of candidates: the lowest missing blocks, which are needed first, then
   * a range that rotates on each call, for peers that have none of the lowest.
   */
  *candidates(): Generator<number> {
    while (
      this.#firstMissing < this.#order.length &&
      !this.#remaining.has(this.#order[this.#firstMissing] ?? -1)
    ) {
      this.#firstMissing += 1
    }
    const headEnd = this.#firstMissing + scanLength
    yield* this.#scan(this.#firstMissing, headEnd)
    if (headEnd >= this.#order.length) return
    const start =
      this.#cursor < headEnd || this.#cursor >= this.#order.length ? headEnd : this.#cursor
    this.#cursor = start + scanLength
    yield* this.#scan(start, this.#cursor)
  }

  *#scan(from: number, to: number): Generator<number> {
    const end = Math.min(to, this.#order.length)
    for (let i = from; i < end; i += 1) {
      const block = this.#order[i]
      if (block !== undefined && this.#remaining.has(block)) yield block
    }
  }
}

/** A core has fewer than 2^32 blocks. */
const maxLevels = 32

/**
 * Estimates the redundancy between the Merkle proofs of concurrent requests. A proof holds the
 * sibling hashes up to the first locally known node, so two requests that share an unknown path
 * both carry its hashes, at 40 bytes per level. With twenty sequential requests in flight each
 * block carries six to eight hashes; with scattered ones, one or two.
 */
export class ProofOverlap {
  /** Ancestors of stored blocks. Their children are verified. */
  readonly #known = new Set<number>()

  /** Records a stored block. */
  add(block: number): void {
    for (let level = 1; level < maxLevels; level += 1) {
      const node = ancestorId(block, level)
      if (this.#known.has(node)) return
      this.#known.add(node)
    }
  }

  /** Number of hashes in the proof of `block` that an in-flight block will also bring. */
  repeated(block: number, inflight: readonly number[]): number {
    let shared = maxLevels
    for (const other of inflight) shared = Math.min(shared, maxLevels - Math.clz32(block ^ other))
    let level = shared
    while (level < maxLevels && !this.#known.has(ancestorId(block, level))) level += 1
    return level - shared
  }
}

/** A unique id for the ancestor of a block at the given level. */
function ancestorId(block: number, level: number): number {
  return (block >>> level) * maxLevels + level
}

/** Minimum time before a request counts as late. */
const hedgeBackoff = { leastMs: 2 * SECOND, mostMs: Infinity }
/** A request is late after this multiple of the peer's usual response time. */
const lateFactor = 3
/** Moving a request may transfer the block twice, so it must save at least this much. */
const minSavingMs = SECOND

interface PeerLatency {
  /** Usual response time, or null before the first response. */
  readonly answerMs: number | null
}

/**
 * Decides whether a pending request should also go to an idle peer.
 * - `duplicate`: it is overdue, so race both peers. Keeping the original loses nothing when all peers
 * are slow. The delay doubles with each try.
 * - `move`: all blocks are requested and the idle peer is clearly faster, so move it.
 */
export function decideHedge(
  pending: PeerLatency & { readonly elapsedMs: number; readonly tries: number },
  idlePeer: PeerLatency,
  isEndgame: boolean
): 'duplicate' | 'move' | 'no' {
  const usualMs = pending.answerMs ?? 0
  const lateMs = Math.max(backoffMs(pending.tries + 1, hedgeBackoff), lateFactor * usualMs)
  if (pending.elapsedMs >= lateMs) return 'duplicate'
  const isClearlyFaster =
    idlePeer.answerMs !== null && idlePeer.answerMs + minSavingMs < usualMs - pending.elapsedMs
  return isEndgame && isClearlyFaster ? 'move' : 'no'
}

/** Two requests keep even a slow peer busy. */
const minWindow = 2
/** Target time that a request spends queued at the peer. */
const targetQueueMs = 300
/** Weight of the newest sample in the moving averages. */
const smoothing = 0.25
/** Each unqueued response raises the minimum latency by this factor, so old minima expire. */
const minLatencyGrowth = 1.1

/**
 * Adapts the number of requests in flight to one peer to slightly above its bandwidth-delay
 * product. The peer never idles, and a slow peer does not tie up blocks that others could send.
 */
export class RequestWindow {
  readonly #maxWindow: number
  #window = minWindow
  #latencyMs: number | null = null
  #minLatencyMs = Infinity

  /** `maxWindow` caps the requests in flight. Values below 2 are raised to 2. */
  constructor(maxWindow: number) {
    this.#maxWindow = Math.max(minWindow, maxWindow)
  }

  get window(): number {
    return Math.round(this.#window)
  }

  /** Number of requests that saturates the peer. Further ones only queue. */
  get saturation(): number {
    const share = Number.isFinite(this.#minLatencyMs)
      ? this.#minLatencyMs / (this.#minLatencyMs + targetQueueMs)
      : 1
    return 2 * Math.max(minWindow, Math.ceil(this.#window * share))
  }

  /** Smoothed response time, or null before the first response. */
  get answerMs(): number | null {
    return this.#latencyMs
  }

  /** Records a response time. `inflight` counts the pending requests when this one was sent. */
  recordResponse(elapsedMs: number, inflight: number): void {
    const ms = Math.max(1, elapsedMs)
    const previous = this.#latencyMs ?? ms
    this.#latencyMs = previous + smoothing * (ms - previous)
    this.#minLatencyMs = Math.min(
      ms,
      this.#minLatencyMs * (inflight <= minWindow ? minLatencyGrowth : 1)
    )
    const target = (inflight * (this.#minLatencyMs + targetQueueMs)) / ms + 1
    const next = this.#window + smoothing * (target - this.#window)
    this.#window = Math.min(this.#maxWindow, Math.max(minWindow, next))
  }
}

/** A peer that is downloading the same core. */
export interface Downloader {
  /** An id derived from the peer's public key, so all nodes agree on it. */
  readonly id: number
  has(block: number): boolean
}

interface Rarity {
  /** This node's id. */
  readonly id: number
  readonly downloaders: readonly Downloader[]
}

interface SelectionCriteria {
  /** The peer has the whole core. */
  readonly isWhole: boolean
  /** Number of the block's proof hashes that are already in flight. */
  readonly repeated: (block: number) => number
}

/** Limits how many ties are compared by proof cost, so early blocks are not left until last. */
const maxTies = 128

/**
 * Picks the next block to request from a peer's candidates, or null if there are none.
 *
 * A seeder is the bottleneck when many nodes download at once, so it should send each block only
 * once. Blocks that no other downloader has come first, starting with those that rendezvous hashing
 * assigns to this node. Downloaders then exchange blocks. Ties go to the cheapest proof, then to
 * the lowest index.
 */
export function pickRarestBlock(
  blocks: Iterable<number>,
  { id, downloaders }: Rarity,
  { isWhole, repeated }: SelectionCriteria
): number | null {
  let best: number | null = null
  let bestCost = Infinity
  let bestOverlap = Infinity
  let ties = 0
  for (const block of blocks) {
    const copies = downloaders.reduce((sum, peer) => sum + (peer.has(block) ? 1 : 0), 0)
    let cost = isWhole ? 2 * copies : copies - 1
    // Another downloader is probably fetching this block. Rank it later, in a per-node order.
    if (isWhole && copies === 0 && !isAssigned(block, id, downloaders))
      cost = 1 + mix(~id, block) / 2 ** 33
    if (cost > bestCost) continue
    const overlap = repeated(block)
    if (cost < bestCost || overlap < bestOverlap)
      [best, bestCost, bestOverlap] = [block, cost, overlap]
    if (cost > 0) continue
    ties += 1
    if (bestOverlap === 0 || ties >= maxTies) break
  }
  return best
}

/** Rendezvous hashing: a block is assigned to the downloader with the highest hash. */
function isAssigned(block: number, id: number, downloaders: readonly Downloader[]): boolean {
  const own = mix(id, block)
  return downloaders.every((peer) => mix(peer.id, block) < own || peer.id === id)
}

/** The MurmurHash3 finaliser over both inputs. */
function mix(id: number, block: number): number {
  let x = id ^ Math.imul(block + 1, 0x9e3779b1)
  x = Math.imul(x ^ (x >>> 16), 0x85ebca6b)
  x = Math.imul(x ^ (x >>> 13), 0xc2b2ae35)
  return (x ^ (x >>> 16)) >>> 0
}
