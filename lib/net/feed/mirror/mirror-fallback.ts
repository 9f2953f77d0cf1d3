import type Hypercore from 'hypercore'
import type { Bytes } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import { translateStoreError } from '../store-errors.ts'
import type { PeerAlarm } from '../peers/peer-selector.ts'
import { maxRangeBytes, type MirrorClient } from './mirror-client.ts'
import type { MirrorSet } from './mirror-set.ts'
import type { CoreMerkleTree } from './merkle-tree.ts'

/** Idle time before falling back to a mirror, with and without peers that have the core. */
const delayWithPeersMs = 5 * SECOND
const delayWithoutPeersMs = SECOND
/** Gaps up to this size are downloaded and discarded to save a request. */
const maxGapBytes = 16 * 1024

interface MirrorFallbackEvents {
  readonly onAlarm: ((alarm: PeerAlarm) => void) | undefined
  /** A block was received and stored. */
  readonly onBlock: (index: number, block: Bytes) => void
  /** A valid block could not be stored. */
  readonly onStoreError: (error: unknown) => void
}

/**
 * Downloads ranges of a core's blocks from mirrors while no peer delivers any. Blocks enter
 * hypercore with a proof, like those from peers, so this node can serve them in turn.
 */
export class MirrorFallback {
  readonly #mirrors: MirrorSet
  readonly #ref: CoreRef
  readonly #core: Hypercore
  readonly #events: MirrorFallbackEvents
  #tree: CoreMerkleTree | null = null
  #isBusy = false
  #closed = false

  constructor(mirrors: MirrorSet, ref: CoreRef, core: Hypercore, events: MirrorFallbackEvents) {
    this.#mirrors = mirrors
    this.#ref = ref
    this.#core = core
    this.#events = events
  }

  /** Whether a mirror request is in progress. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Called periodically with the missing blocks and the time since a peer last delivered one. */
  poll(
    missing: ReadonlySet<number>,
    { idleMs, hasPeers }: { readonly idleMs: number; readonly hasPeers: boolean }
  ): void {
    const isEarly = idleMs < (hasPeers ? delayWithPeersMs : delayWithoutPeersMs)
    if (this.#isBusy || this.#closed || missing.size === 0 || isEarly) return
    const mirror = this.#mirrors.pick(this.#ref)
    if (mirror === null) return
    this.#isBusy = true
    this.#downloadRange(mirror, missing)
      .catch(inBackground)
      .finally(() => (this.#isBusy = false))
  }

  close(): void {
    this.#closed = true
  }

  async #downloadRange(mirror: MirrorClient, missing: ReadonlySet<number>): Promise<void> {
    const mirrors = this.#mirrors
    try {
      this.#tree ??= await mirror.tree(this.#ref)
      if (this.#tree === null) return mirrors.markMissing(mirror, this.#ref)
      if (this.#closed) return
      const [first, last] = nextRange(this.#tree, missing)
      let count = 0
      for await (const [index, block] of mirror.blocks(this.#tree, first, last)) {
        if (this.#closed) return
        count += 1
        if (!missing.has(index)) continue
        if (!(await this.#storeBlock(this.#tree, index, block))) return
      }
      if (count === 0) mirrors.markMissing(mirror, this.#ref)
    } catch (error) {
      if (!isOtaError(error)) throw error
      mirrors.drop(mirror, error)
      if (error.code === 'HASH_MISMATCH') {
        const problem = 'sent data that does not match the signed core; skipping it for now'
        const text = `mirror ${mirror.name} ${problem}`
        this.#events.onAlarm?.({ code: 'HASH_MISMATCH', peer: mirror.name, text })
      }
    }
  }

  /** Stores a block with its proof. Returns false on failure or if closed. */
  async #storeBlock(tree: CoreMerkleTree, index: number, block: Bytes): Promise<boolean> {
    try {
      if (this.#core.length < tree.core.blocks) await this.#core.core.verify(tree.upgrade())
      if (!(await this.#core.has(index))) await this.#core.core.verify(tree.proof(index, block))
      if (this.#closed) return false
      this.#events.onBlock(index, block)
      return true
    } catch (error) {
      // The hashes were already verified, so this is a local failure.
      if (!this.#closed) this.#events.onStoreError(translateStoreError(error, 'store a block'))
      return false
    }
  }
}

/** The next range to request: from the first missing block to the size limit or a large gap. */
function nextRange(tree: CoreMerkleTree, missing: ReadonlySet<number>): readonly [number, number] {
  const sorted = [...missing].toSorted((a, b) => a - b)
  const first = sorted[0] ?? 0
  let last = first
  for (const index of sorted) {
    const { start, size } = tree.blockRange(index)
    const end = tree.blockRange(last)
    const isNear = start - (end.start + end.size) <= maxGapBytes
    if (!isNear || start + size - tree.blockRange(first).start > maxRangeBytes) break
    last = index
  }
  return [first, last]
}
