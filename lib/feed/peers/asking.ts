import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import type { Bytes } from '../../base/bytes.ts'
import { fetchPeersMax } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { KIB, MIB } from '../../base/units.ts'
import { inBackground } from '../../base/life.ts'
import { Ahead } from './ahead.ts'
import { Fellows } from './fellows.ts'
import { hedged } from './hedge.ts'
import { Missing } from './missing.ts'
import { Proofs } from './proofs.ts'
import { rarest } from './rarest.ts'
import { Requests } from './requests.ts'
import { Showing } from './showing.ts'

/** Bytes on their way from one peer, at most. */
const aheadBytesMax = 2 * MIB
/** Requests on their way to one peer, at most. */
const aheadMax = 64

interface Asked {
  readonly peer: HypercorePeer
  readonly ms: number
  /** Requests on their way to this peer then, this one among them. */
  readonly among: number
  /** How often somebody else was asked as well. */
  readonly tries: number
}

export interface AskingPorts {
  readonly clock: Clock
  /** The same peer is asked on another connection. */
  readonly isLeft: (peer: HypercorePeer) => boolean
  /** A block came from a peer, is proved, and stored. */
  readonly came: (index: number, block: Bytes, from: HypercorePeer) => void
}

/**
 * Which block of one core is asked of which peer, and when. Each block is asked of one peer, and of
 * another only when that one is late.
 */
export class Asking {
  readonly #ports: AskingPorts
  readonly #core: Hypercore
  readonly #requests: Requests
  readonly #fellows: Fellows
  readonly #showing: Showing
  readonly #missing = new Missing()
  readonly #proofs = new Proofs()
  /** Asked for before all others: what is needed of the core shows only with these. */
  readonly #first = new Set<number>()
  readonly #asked = new Map<number, Asked>()
  readonly #freed = new Set<HypercorePeer>()
  readonly #ahead = new WeakMap<HypercorePeer, Ahead>()
  #aheadMax = aheadBytesMax / (64 * KIB)

  constructor(ports: AskingPorts, core: Hypercore) {
    this.#ports = ports
    this.#core = core
    this.#fellows = new Fellows(ports.clock, core)
    this.#requests = new Requests(core.core.replicator, {
      free: (peer) => this.#free(peer),
      came: (index, block, from) => this.#came(index, block, from),
      stored: (run) => this.#showing.add(run)
    })
    this.#showing = new Showing(ports.clock, (runs) => this.#requests.show(runs))
    // The first answer tells the length of the core; only then can others be asked.
    core.on('append', () => this.#fillAll())
  }

  /** What is wanted and not here. */
  get missing(): ReadonlySet<number> {
    return this.#missing.all
  }

  /** From now on exactly these are wanted, `average` stored bytes each; in ascending order. */
  want(blocks: readonly number[], average: number): void {
    this.#missing.reset(blocks)
    this.#aheadMax = Math.max(
      2,
      Math.min(aheadMax, Math.floor(aheadBytesMax / Math.max(1, average)))
    )
    this.#fillAll()
  }

  /** This one too, and before the others. */
  wantFirst(index: number): void {
    if (this.#missing.all.has(index) || this.#first.has(index)) return
    this.#first.add(index)
    this.#fillAll()
  }

  /** It is here, whichever way it came. */
  forget(index: number): void {
    this.#proofs.add(index)
    this.#missing.delete(index)
    this.#first.delete(index)
  }

  /** Called now and then: asks anew for what was lost or is late. */
  look(): void {
    for (const index of this.#asked.keys()) {
      if (this.#requests.count(index) === 0) this.#asked.delete(index)
    }
    this.#fillAll()
    const nowMs = this.#ports.clock.steadyMs()
    const isEnd = this.#asked.size >= this.#missing.all.size + this.#first.size
    for (const [index, asked] of this.#asked) this.#hedge(index, asked, { nowMs, isEnd })
  }

  close(): void {
    this.#showing.now()
    this.#requests.close()
    this.#missing.reset([])
    this.#first.clear()
  }

  #came(index: number, block: Bytes, from: HypercorePeer): void {
    const asked = this.#asked.get(index)
    this.#asked.delete(index)
    this.forget(index)
    if (asked?.peer === from) {
      this.#aheadOf(from).answered(this.#ports.clock.steadyMs() - asked.ms, asked.among)
    }
    this.#ports.came(index, block, from)
  }

  /** Many words of a peer come at once, and are answered once. */
  #free(peer: HypercorePeer): void {
    if (this.#core.length === 0) return this.#fill(peer)
    if (this.#freed.size === 0) {
      Promise.resolve()
        .then(() => {
          const freed = [...this.#freed]
          this.#freed.clear()
          for (const one of freed) this.#fill(one)
        })
        .catch(inBackground)
    }
    this.#freed.add(peer)
  }

  #fillAll(): void {
    for (const peer of this.#core.peers) this.#fill(peer)
  }

  /** Asks a peer for as much as it may have on its way. */
  #fill(peer: HypercorePeer): void {
    if (this.#missing.all.size + this.#first.size === 0 || !this.#isFree(peer)) return
    while (peer.inflight < this.#windowOf(peer)) {
      const underWay = [...this.#asked.keys()]
      const index = this.#next(peer, underWay)
      if (index === null || this.#canWait(peer, index, underWay)) return
      if (this.#requests.isHeld(index)) {
        // It came while it was looked up what is missing.
        this.forget(index)
        continue
      }
      if (!this.#requests.ask(peer, index, this.#core.length)) return
      const ms = this.#ports.clock.steadyMs()
      this.#asked.set(index, { peer, ms, among: peer.inflight, tries: 0 })
    }
  }

  /** It gives blocks, and is one of the few who are asked at one time. */
  #isFree(peer: HypercorePeer): boolean {
    if (peer.paused || peer.removed || !peer.remoteUploading) return false
    if (this.#ports.isLeft(peer)) return false
    if (peer.inflight >= this.#windowOf(peer)) return false
    if (peer.inflight > 0) return true
    return this.#core.peers.filter(({ inflight }) => inflight > 0).length < fetchPeersMax
  }

  /** What it has to do will bring a part of this proof; asked for later, the block costs less. */
  #canWait(peer: HypercorePeer, index: number, underWay: readonly number[]): boolean {
    if (peer.inflight < this.#aheadOf(peer).busy || this.#first.has(index)) return false
    return this.#proofs.repeated(index, underWay) > 0
  }

  #next(peer: HypercorePeer, underWay: readonly number[]): number | null {
    const whole = peer.remoteContiguousLength
    const has = (index: number): boolean => index < whole || peer.remoteBitfield.get(index)
    const isOpen = (index: number): boolean => !this.#asked.has(index) && has(index)
    for (const index of this.#first) if (isOpen(index)) return index
    return rarest(filtered(this.#missing.near(), isOpen), this.#fellows.rarity(peer), {
      isWhole: whole >= this.#core.length,
      repeated: (index) => this.#proofs.repeated(index, underWay)
    })
  }

  #hedge(index: number, asked: Asked, at: { readonly nowMs: number; readonly isEnd: boolean }) {
    const { peer: before, ms, tries } = asked
    const first = { elapsedMs: at.nowMs - ms, answerMs: this.#aheadOf(before).answerMs, tries }
    // Twice at most.
    if (this.#requests.count(index) > 1) return
    for (const peer of this.#core.peers) {
      if (peer === before || peer.inflight > 0 || !this.#isFree(peer)) continue
      if (index >= peer.remoteContiguousLength && !peer.remoteBitfield.get(index)) continue
      const how = hedged(first, this.#aheadOf(peer), at.isEnd)
      if (how === 'no') continue
      // Only one peer at a time can be asked for the length of the core, with its first block.
      const isMoved = how === 'instead' || this.#core.length === 0
      if (!isMoved && !this.#requests.askToo(index, peer)) continue
      if (isMoved && !this.#requests.move(index, peer)) this.#asked.delete(index)
      else if (isMoved) {
        this.#asked.set(index, { peer, ms: at.nowMs, among: peer.inflight, tries: tries + 1 })
      } else this.#asked.set(index, { ...asked, tries: tries + 1 })
      return
    }
  }

  #windowOf(peer: HypercorePeer): number {
    return Math.min(this.#aheadMax, this.#aheadOf(peer).window)
  }

  #aheadOf(peer: HypercorePeer): Ahead {
    const found = this.#ahead.get(peer)
    if (found !== undefined) return found
    const ahead = new Ahead(aheadMax)
    this.#ahead.set(peer, ahead)
    this.#requests.watch(peer, 0)
    return ahead
  }
}

function* filtered(blocks: Iterable<number>, isOpen: (index: number) => boolean) {
  for (const block of blocks) if (isOpen(block)) yield block
}
