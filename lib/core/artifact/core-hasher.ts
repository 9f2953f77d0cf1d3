import { assert } from '../base/assert.ts'
import { alloc, fromHex, type Bytes } from '../base/bytes.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { hash } from '../trust/hash.ts'

/** Hypercore's domain tag for manifests (the fourth entry of its `hypercore` namespace). */
const manifestTag = fromHex('e64b7108eacce47cfc61ac850568f55f8b15b82ec5ed78c4ec597b036e2a1498')

/** Hypercore's default namespace for a signer. */
const signerNamespace = fromHex('4144eea531e483d54e0c14f4ca68e0644f355343ff6fcb0f005200e12cd747cb')

/** A node of hypercore's flat tree. Leaf i has index 2i; parents have the odd indices. */
export interface MerkleNode {
  readonly index: number
  readonly size: number
  readonly hash: Bytes
}

/**
 * Computes the key of a static core from its blocks without storing them, by reproducing
 * hypercore's Merkle tree and manifest hash. A contract test compares the result with hypercore's.
 */
export class CoreHasher {
  readonly #roots: MerkleNode[] = []
  #blocks = 0
  #bytes = 0

  push(block: Bytes): this {
    return this.pushLeaf(leafHash(block), block.byteLength)
  }

  /** Adds a block by its leaf hash and size. */
  pushLeaf(leaf: Bytes, size: number): this {
    let node: MerkleNode = { index: 2 * this.#blocks, size, hash: leaf }
    this.#blocks += 1
    this.#bytes += size
    for (let k = this.#blocks; k % 2 === 0; k /= 2) {
      const left = this.#roots.pop()
      assert(left !== undefined, 'an even count has a left neighbour')
      node = merkleParent(left, node)
    }
    this.#roots.push(node)
    return this
  }

  /** Equivalent to hypercore's `treeHash()` at the current length. */
  treeHash(): Bytes {
    const parts: Bytes[] = [Uint8Array.of(2)]
    for (const root of this.#roots) parts.push(root.hash, u64(root.index), u64(root.size))
    return hash(parts)
  }

  core(): CoreRef {
    const key = staticCoreKey(this.treeHash(), this.#blocks)
    return { key, blocks: this.#blocks, bytes: this.#bytes }
  }
}

/** Computes the parent of two sibling nodes. */
export function merkleParent(left: MerkleNode, right: MerkleNode): MerkleNode {
  const size = left.size + right.size
  const index = (left.index + right.index) / 2
  return { index, size, hash: hash([Uint8Array.of(1), u64(size), left.hash, right.hash]) }
}

/** Hypercore's hash of one block. */
export function leafHash(block: Bytes): Bytes {
  return hash([Uint8Array.of(0), u64(block.byteLength), block])
}

function u64(value: number): Bytes {
  const bytes = alloc(8)
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8)
  view.setUint32(0, value % 2 ** 32, true)
  view.setUint32(4, Math.floor(value / 2 ** 32), true)
  return bytes
}

/** Hashes the manifest: version 1, prologue flag, BLAKE2b, quorum 0, no signers. The core cannot grow or fork. */
export function staticCoreKey(treeHash: Bytes, blocks: number): Bytes {
  return hash([manifestTag, Uint8Array.of(1, 2, 0, 0, 0), treeHash, hypercoreUint(blocks)])
}

/**
 * The key of the feed written by the signer with this public key. Its manifest has version 1, no
 * flags, BLAKE2b, quorum 1 and one Ed25519 signer.
 */
export function feedKey(publicKey: Bytes): Bytes {
  return hash([manifestTag, Uint8Array.of(1, 0, 0, 1, 1, 0), signerNamespace, publicKey])
}

/** Encodes an integer as in hypercore's manifest. */
function hypercoreUint(value: number): Bytes {
  assert(value > 0 && value < 2 ** 32, 'a core has between 1 and 2^32 - 1 blocks')
  if (value <= 0xfc) return Uint8Array.of(value)
  const bytes = alloc(value <= 0xffff ? 3 : 5)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (value <= 0xffff) {
    view.setUint8(0, 0xfd)
    view.setUint16(1, value, true)
  } else {
    view.setUint8(0, 0xfe)
    view.setUint32(1, value, true)
  }
  return bytes
}
