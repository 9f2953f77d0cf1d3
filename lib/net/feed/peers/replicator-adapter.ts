/**
 * Lets Upswell's own scheduler choose which peer to ask for each block of a hypercore, and batches the
 * announcements ("have" messages) of the blocks that arrive.
 */

import type { HypercorePeer, Replicator } from 'hypercore'
import type { Bytes } from '../../../core/base/bytes.ts'
import type { Clock } from '../../../core/base/ports.ts'

/**
 * Hypercore announces each block separately to each peer. With eight downloaders that takes more
 * messages than the blocks themselves.
 */
const flushIntervalMs = 100

/** Consecutive blocks. */
export interface BlockRun {
  readonly start: number
  readonly length: number
}

/** Batches the announcements of newly stored blocks. */
export class HaveBatcher {
  readonly #clock: Clock
  readonly #announce: (runs: readonly BlockRun[]) => void
  #blocks: number[] = []
  #cancel: (() => void) | null = null

  constructor(clock: Clock, announce: (runs: readonly BlockRun[]) => void) {
    this.#clock = clock
    this.#announce = announce
  }

  add({ start, length }: BlockRun): void {
    for (let i = 0; i < length; i += 1) this.#blocks.push(start + i)
    this.#cancel ??= this.#clock.after(flushIntervalMs, () => this.flush())
  }

  /** Announces pending blocks immediately. */
  flush(): void {
    this.#cancel?.()
    this.#cancel = null
    const runs = toBlockRuns(this.#blocks)
    this.#blocks = []
    if (runs.length > 0) this.#announce(runs)
  }
}

/** Merges distinct block indices, in any order, into runs. */
export function toBlockRuns(blocks: readonly number[]): readonly BlockRun[] {
  const runs: { start: number; length: number }[] = []
  for (const block of blocks.toSorted((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && last.start + last.length === block) last.length += 1
    else runs.push({ start: block, length: 1 })
  }
  return runs
}

export interface RequestEvents {
  /** The peer may have new blocks or capacity for a request. */
  onPeerReady(peer: HypercorePeer): void
  /** A block from a peer was verified and stored. */
  onBlock(index: number, block: Bytes, from: HypercorePeer): void
  /** Blocks were stored. Peers are not told until `announce` is called. */
  onStored(run: BlockRun): void
}

interface Hooks {
  /** Downloads of different trees can share a patch core. */
  readonly listeners: Set<RequestEvents>
  readonly show: (run: BlockRun) => void
}

const hooksByReplicator = new WeakMap<Replicator, Hooks>()

/** Disables hotswapping, with which hypercore requests a block from up to three idle peers. */
const noHotswaps: Replicator['hotswaps'] = { eager: [], add() {}, remove() {}, pick: () => [] }
/** A no-op want handle. The scheduler reads peer bitfields directly. */
const wantHandle = { addWant() {}, removeWant() {} }
/** One subscription to a peer's availability covers this many blocks. */
const blocksPerWant = 4_096

/**
 * Requests single blocks through hypercore's private replicator API, which contract tests cover.
 * Hypercore's own scheduler stays idle because no session requests a range.
 */
export class ReplicatorAdapter {
  readonly #replicator: Replicator
  readonly #hooks: Hooks
  readonly #listener: RequestEvents

  constructor(replicator: Replicator, listener: RequestEvents) {
    this.#replicator = replicator
    this.#hooks = hooksByReplicator.get(replicator) ?? installHooks(replicator)
    this.#listener = listener
    this.#hooks.listeners.add(listener)
  }

  close(): void {
    this.#hooks.listeners.delete(this.#listener)
  }

  /** Tells all peers that these blocks are available. */
  announce(runs: readonly BlockRun[]): void {
    this.#replicator.cork()
    for (const run of runs) this.#hooks.show(run)
    this.#replicator.uncork()
  }

  /* oxlint-disable no-underscore-dangle -- hypercore's own names */
  /** Returns false if the request cannot be sent now or the block is already requested. */
  request(peer: HypercorePeer, index: number, length: number): boolean {
    return peer._requestRangeBlock(index, length)
  }

  isStored(index: number): boolean {
    return this.#replicator.core.bitfield.get(index)
  }

  /** Number of requests in flight for a block. */
  count(index: number): number {
    return this.#replicator._blocks.get(index)?.inflight.length ?? 0
  }

  /** Requests a pending block from a second peer. The first response cancels the other request. */
  duplicate(index: number, to: HypercorePeer): boolean {
    const block = this.#replicator._blocks.get(index)
    return block !== null && block.inflight.length > 0 && to._requestBlock(block)
  }

  /** Moves a pending request to another peer. Returns false if no request is left in flight. */
  move(index: number, to: HypercorePeer): boolean {
    const block = this.#replicator._blocks.get(index)
    const pending = block?.inflight.splice(0) ?? []
    if (block === null || pending.length === 0) return false
    for (const request of pending) request.peer._cancelRequest(request)
    return to._requestBlock(block)
  }

  /** Subscribes to the peer's availability updates for a core of this length, which is 0 while unknown. */
  watch(peer: HypercorePeer, length: number): void {
    const last = Math.max(0, length - 1)
    // Hypercore ignores a block that the peer is known to have, so ask for the last one of each batch.
    for (let start = 0; start <= last; start += blocksPerWant)
      peer._maybeWant(Math.min(start + blocksPerWant - 1, last), wantHandle)
  }
}

function installHooks(replicator: Replicator): Hooks {
  const have = replicator.onhave.bind(replicator)
  const listeners = new Set<RequestEvents>()
  const hooks: Hooks = { listeners, show: ({ start, length }) => have(start, length) }
  hooksByReplicator.set(replicator, hooks)
  replicator.onhave = (start, length, isGone = false) => {
    const [first] = listeners
    if (isGone || first === undefined) have(start, length, isGone)
    else first.onStored({ start, length })
  }
  replicator.hotswaps = noHotswaps
  const update = replicator.updatePeer.bind(replicator)
  replicator.updatePeer = (peer) => {
    // Schedule first, so that the initial request fetches a block along with the core's length.
    for (const listener of listeners) listener.onPeerReady(peer)
    update(peer)
  }
  const onData = replicator._ondata.bind(replicator)
  replicator._ondata = (peer, request, data) => {
    const { block } = data
    if (block !== null) for (const one of listeners) one.onBlock(block.index, block.value, peer)
    onData(peer, request, data)
  }
  return hooks
}
/* oxlint-enable no-underscore-dangle */
