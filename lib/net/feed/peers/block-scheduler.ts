import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import type { Bytes } from '../../../core/base/bytes.ts'
import { fetchPeersMax } from '../../../core/base/limits.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { KIB, MIB } from '../../../core/base/units.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { RequestWindow } from './request-window.ts'
import { DownloadingPeers } from './downloading-peers.ts'
import { decideHedge } from './request-hedging.ts'
import { MissingBlocks } from './missing-blocks.ts'
import { ProofOverlap } from './proof-overlap.ts'
import { pickRarestBlock } from './rarest-first.ts'
import { ReplicatorAdapter } from './replicator-adapter.ts'
import { HaveBatcher } from './have-batcher.ts'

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
    core.on('append', () => this.#fillAll())
  }

  get missing(): ReadonlySet<number> {
    return this.#missing.all
  }

  /** Replaces the wanted blocks. `blocks` is ascending; `average` is the mean block size. */
  want(blocks: readonly number[], average: number): void {
    this.#missing.reset(blocks)
    this.#maxWindow = Math.max(
      2,
      Math.min(maxInflightRequests, Math.floor(maxInflightBytes / Math.max(1, average)))
    )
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
    for (const [index, request] of this.#pending)
      this.#hedge(index, request, { nowMs, isEnd: isEndgame })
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
      this.#windowFor(from).recordResponse(
        this.#deps.clock.steadyMs() - request.ms,
        request.inflight
      )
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

  #hedge(
    index: number,
    request: PendingRequest,
    context: { readonly nowMs: number; readonly isEnd: boolean }
  ) {
    const { peer: originalPeer, ms, tries } = request
    const first = {
      elapsedMs: context.nowMs - ms,
      answerMs: this.#windowFor(originalPeer).answerMs,
      tries
    }
    // At most two requests per block.
    if (this.#requests.count(index) > 1) return
    for (const peer of this.#core.peers) {
      if (peer === originalPeer || peer.inflight > 0 || !this.#canRequest(peer)) continue
      if (index >= peer.remoteContiguousLength && !peer.remoteBitfield.get(index)) continue
      const decision = decideHedge(first, this.#windowFor(peer), context.isEnd)
      if (decision === 'no') continue
      // The first request also fetches the core's length and can go to only one peer at a time.
      const isMoved = decision === 'move' || this.#core.length === 0
      if (!isMoved && !this.#requests.duplicate(index, peer)) continue
      if (isMoved && !this.#requests.move(index, peer)) this.#pending.delete(index)
      else if (isMoved) {
        this.#pending.set(index, {
          peer,
          ms: context.nowMs,
          inflight: peer.inflight,
          tries: tries + 1
        })
      } else this.#pending.set(index, { ...request, tries: tries + 1 })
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
    this.#requests.watch(peer, 0)
    return window
  }
}

function* filtered(blocks: Iterable<number>, isCandidate: (index: number) => boolean) {
  for (const block of blocks) if (isCandidate(block)) yield block
}
