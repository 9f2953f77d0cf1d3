import type { HypercorePeer, Replicator } from 'hypercore'
import type { Bytes } from '../../base/bytes.ts'
import type { Run } from './showing.ts'

/** What a core tells whoever fetches it. */
export interface RequestEvents {
  /** The peer may have something, or room for a request. */
  free(peer: HypercorePeer): void
  /** A block came from a peer, was proved and is stored. */
  came(index: number, block: Bytes, from: HypercorePeer): void
  /** Blocks are stored, and not shown to any peer before `show`. */
  stored(run: Run): void
}

interface Told {
  now: RequestEvents | null
  readonly show: (run: Run) => void
}

const events = new WeakMap<Replicator, Told>()

/** Hypercore asks up to three peers for one block as soon as they have nothing else to do. */
const noHotswaps: Replicator['hotswaps'] = { add() {}, remove() {}, pick: () => [] }
/** A session would be told what a peer shows; we look for ourselves. */
const wanter = { addWant() {}, removeWant() {} }

/**
 * Requests for single blocks, beside hypercore's own scheduler, which has nothing to do where no
 * session asks for a range. It is the one place that knows the names hypercore uses for itself;
 * `test/contract` holds them.
 */
export class Requests {
  readonly #replicator: Replicator
  readonly #told: Told

  constructor(replicator: Replicator, told: RequestEvents) {
    this.#replicator = replicator
    this.#told = events.get(replicator) ?? listen(replicator)
    this.#told.now = told
  }

  close(): void {
    this.#told.now = null
  }

  /** Tells all peers that these blocks can be had here. */
  show(runs: readonly Run[]): void {
    this.#replicator.cork()
    for (const run of runs) this.#told.show(run)
    this.#replicator.uncork()
  }

  /* oxlint-disable no-underscore-dangle -- hypercore's own names */
  /** Asks a peer for a block; false if that cannot be done now, or somebody is asked for it. */
  ask(peer: HypercorePeer, index: number, length: number): boolean {
    return peer._requestRangeBlock(index, length)
  }

  isHeld(index: number): boolean {
    return this.#replicator.core.bitfield.get(index)
  }

  /** How many peers a block is on its way from. */
  count(index: number): number {
    return this.#replicator._blocks.get(index)?.inflight.length ?? 0
  }

  /** Asks one more peer for a block that is on its way; the first answer ends the other request. */
  askToo(index: number, to: HypercorePeer): boolean {
    const block = this.#replicator._blocks.get(index)
    return block !== null && block.inflight.length > 0 && to._requestBlock(block)
  }

  /**
   * Asks another peer for a block that is on its way, and the first one no more. False: nobody is
   * asked for it now.
   */
  move(index: number, to: HypercorePeer): boolean {
    const block = this.#replicator._blocks.get(index)
    const before = block?.inflight.splice(0) ?? []
    if (block === null || before.length === 0) return false
    for (const request of before) request.peer._cancelRequest(request)
    return to._requestBlock(block)
  }

  /** Has a peer say what it holds around this block, now and whenever it gets more. */
  watch(peer: HypercorePeer, index: number): void {
    peer._maybeWant(index, wanter)
  }
}

function listen(replicator: Replicator): Told {
  const have = replicator.onhave.bind(replicator)
  const told: Told = { now: null, show: ({ start, length }) => have(start, length) }
  events.set(replicator, told)
  replicator.onhave = (start, length, isGone = false) => {
    if (isGone || told.now === null) have(start, length, isGone)
    else told.now.stored({ start, length })
  }
  replicator.hotswaps = noHotswaps
  const update = replicator.updatePeer.bind(replicator)
  replicator.updatePeer = (peer) => {
    // Ours first: the first request then brings a block beside the length of the core.
    told.now?.free(peer)
    update(peer)
  }
  const take = replicator._ondata.bind(replicator)
  replicator._ondata = (peer, request, data) => {
    if (data.block !== null) told.now?.came(data.block.index, data.block.value, peer)
    take(peer, request, data)
  }
  return told
}
/* oxlint-enable no-underscore-dangle */
