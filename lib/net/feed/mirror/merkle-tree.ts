import { assert } from '../../../core/base/assert.ts'
import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import {
  CoreHasher,
  leafHash,
  merkleParent,
  type MerkleNode
} from '../../../core/artifact/core-hasher.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import { coreTableBytes, decodeCoreTable } from '../../../core/records/mirror.ts'

/**
 * The Merkle tree of a core, built from the hash table at the start of its mirror file and checked
 * against the core key. Verifies single blocks and produces hypercore proofs for them.
 */
export class CoreMerkleTree {
  readonly core: CoreRef
  readonly #nodes = new Map<number, MerkleNode>()
  readonly #roots: readonly MerkleNode[]
  readonly #starts: readonly number[]
  readonly #treeHash: Bytes

  /** Throws `LENGTH_EXCEEDED` or `HASH_MISMATCH` if the table does not match the core. */
  constructor(core: CoreRef, table: Bytes) {
    this.core = core
    const entries = decodeCoreTable(table, core)
    const hasher = new CoreHasher()
    for (const { leaf, size } of entries) hasher.pushLeaf(leaf, size)
    if (!equal(hasher.core().key, core.key)) {
      throw new OtaError('HASH_MISMATCH', 'the hash table of a core does not match its key', {
        facts: { core: toHex(core.key) }
      })
    }
    this.#treeHash = hasher.treeHash()
    let offset = coreTableBytes(core.blocks)
    this.#starts = entries.map(({ size }) => {
      offset += size
      return offset - size
    })
    this.#roots = this.#buildNodes(entries.map(({ leaf, size }) => ({ size, hash: leaf })))
  }

  /** Offset and size of a block in the core file. */
  blockRange(index: number): { readonly start: number; readonly size: number } {
    return { start: this.#starts[index] ?? 0, size: this.#leaf(index).size }
  }

  verifyBlock(index: number, block: Bytes): boolean {
    const { size, hash } = this.#leaf(index)
    return block.byteLength === size && equal(leafHash(block), hash)
  }

  /** The hypercore upgrade proof that gives an empty core its length and roots. */
  upgrade(): object {
    const prologue = { hash: this.#treeHash, length: this.core.blocks }
    return {
      fork: 0,
      block: null,
      hash: null,
      seek: null,
      upgrade: {
        start: 0,
        length: this.core.blocks,
        nodes: this.#roots,
        additionalNodes: [],
        signature: new Uint8Array(0)
      },
      manifest: { version: 1, hash: 'blake2b', allowPatch: false, quorum: 0, signers: [], prologue }
    }
  }

  /** The hypercore proof of a block: its sibling hashes up to a root. */
  proof(index: number, value: Bytes): object {
    const nodes: MerkleNode[] = []
    let offset = index
    for (let half = 1; ; half *= 2) {
      const parent = this.#nodes.get((offset - (offset % 2)) * half * 2 + 2 * half - 1)
      const sibling = this.#nodes.get((offset ^ 1) * half * 2 + half - 1)
      if (parent === undefined || sibling === undefined) break
      nodes.push(sibling)
      offset = Math.floor(offset / 2)
    }
    const block = { index, value, nodes }
    return { fork: 0, block, hash: null, seek: null, upgrade: null, manifest: null }
  }

  #leaf(index: number): MerkleNode {
    const leaf = this.#nodes.get(2 * index)
    assert(leaf !== undefined, 'the block index is within the core')
    return leaf
  }

  /** Builds all nodes above the leaves and returns the roots. */
  #buildNodes(
    leaves: readonly { readonly size: number; readonly hash: Bytes }[]
  ): readonly MerkleNode[] {
    const roots: MerkleNode[] = []
    for (const [n, leaf] of leaves.entries()) {
      let node: MerkleNode = { index: 2 * n, ...leaf }
      this.#nodes.set(node.index, node)
      for (let k = n + 1; k % 2 === 0; k /= 2) {
        const left = roots.pop()
        assert(left !== undefined, 'an even count has a left neighbour')
        node = merkleParent(left, node)
        this.#nodes.set(node.index, node)
      }
      roots.push(node)
    }
    return roots
  }
}
