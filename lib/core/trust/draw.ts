/**
 * The verifiable random draw that orders a rollout. If a release's author could predict the order,
 * the author could vary the release until chosen nodes come first. A commit-and-reveal scheme
 * prevents that: each draw signer commits to one-time values with a Merkle root (the anchor), and
 * reveals one value when signing each release.
 */
import { assert } from '../base/assert.ts'
import { alloc, concat, equal, fromText, u32le, type Bytes } from '../base/bytes.ts'
import { hash } from './hash.ts'
import { BatchHasher } from './batch-hasher.ts'
import { wipe } from './secretbox.ts'

/** Levels of an anchor's Merkle tree. */
const depth = 12
/** One-time values per anchor: eleven years of daily releases, with 416-byte proofs. */
export const drawValues = 2 ** depth
/** A one-time value and its twelve siblings. */
const drawProofBytes = 32 + 32 * depth

/**
 * H(tag, fields): BLAKE2b-256 with every part length-prefixed, so that no two lists of fields have
 * the same bytes. Numbers are u32.
 */
export function drawHash(tag: string, fields: readonly (Bytes | number)[]): Bytes {
  return hash([encodeFields(tag, fields)])
}

/** `drawHash` for secret fields: wipes the encoded input afterwards. */
function secretHash(tag: string, fields: readonly (Bytes | number)[]): Bytes {
  const encoded = encodeFields(tag, fields)
  const digest = hash([encoded])
  wipe(encoded)
  return digest
}

function encodeFields(tag: string, fields: readonly (Bytes | number)[], into?: Bytes): Bytes {
  const name = tagBytes(tag)
  let size = name.byteLength
  for (const field of fields) size += 4 + (typeof field === 'number' ? 4 : field.byteLength)
  // Use one buffer for all parts, since a simulation makes millions of draws.
  const fits = into !== undefined && size <= into.byteLength
  const encoded = fits ? into.subarray(0, size) : alloc(size)
  const view = fits ? scratchView : new DataView(encoded.buffer, encoded.byteOffset, size)
  encoded.set(name)
  let offset = name.byteLength
  for (const field of fields) {
    if (typeof field === 'number') {
      view.setUint32(offset, 4, true)
      view.setUint32(offset + 4, field, true)
      offset += 8
      continue
    }
    view.setUint32(offset, field.byteLength, true)
    encoded.set(field, offset + 4)
    offset += 4 + field.byteLength
  }
  return encoded
}

/** The first eight bytes of `drawHash`, big-endian. Used for positions, ranks and delays. */
export function draw64(tag: string, fields: readonly (Bytes | number)[]): bigint {
  inputParts[0] = encodeFields(tag, fields, scratch)
  hash(inputParts, undefined, output)
  return outputView.getBigUint64(0, false)
}

/** A faster `draw64` for many inputs that differ only in a final 32-byte key. */
export function batchDraw64(
  tag: string,
  fields: readonly (Bytes | number)[]
): (key: Bytes) => bigint {
  const encoded = encodeFields(tag, [...fields, alloc(32)])
  const hashes = new BatchHasher(encoded.subarray(0, -32), { size: 32 })
  return (key) => hashes.digest(key).getBigUint64(0, false)
}

/** Buffers reused by `draw64` to avoid allocation. They never hold secrets. */
const scratch = alloc(256)
const scratchView = new DataView(scratch.buffer, scratch.byteOffset, scratch.byteLength)
const output = alloc(32)
const outputView = new DataView(output.buffer, output.byteOffset, 32)
const inputParts: Bytes[] = []

/** The length-prefixed domain tag. Tags are constants, so the cache is bounded. */
function tagBytes(tag: string): Bytes {
  const cached = tagCache.get(tag)
  if (cached !== undefined) return cached
  const text = fromText(`upswell/1/crowd/${tag}`)
  const bytes = concat([u32le(text.byteLength), text])
  tagCache.set(tag, bytes)
  return bytes
}

const tagCache = new Map<string, Bytes>()

/** The commitment of a draw signer to 4 096 one-time values; `levels[0]` are the leaves. */
export interface DrawAnchor {
  readonly key: Bytes
  readonly secret: Bytes
  readonly root: Bytes
  readonly levels: readonly (readonly Bytes[])[]
}

/**
 * Builds a draw signer's anchor from 32 fresh secret bytes, in about 50 ms. An anchor must be
 * replaced when its key changes hands. Derived values are wiped; the caller wipes `secret`.
 */
export function buildAnchor(key: Bytes, secret: Bytes): DrawAnchor {
  assert(secret.byteLength === 32, 'the secret of an anchor has 32 bytes')
  let level: readonly Bytes[] = Array.from({ length: drawValues }, (_, index) => {
    const value = valueAt(secret, index)
    const leaf = secretHash('draw-leaf', [key, index, value])
    wipe(value)
    return leaf
  })
  const levels = [level]
  while (level.length > 1) {
    level = parentLevel(level)
    levels.push(level)
  }
  const [root] = level
  assert(root !== undefined, 'a tree has a root')
  return { key, secret, root, levels }
}

/** The proof for a draw signer's signature entry: the value at `index` (0 to 4095) and its path. */
export function proofAt(anchor: DrawAnchor, index: number): Bytes {
  assert(index >= 0 && index < drawValues, 'the draw index is within the anchor')
  const parts = [valueAt(anchor.secret, index)]
  for (let bit = 0; bit < depth; bit++) {
    const sibling = anchor.levels[bit]?.[(index >> bit) ^ 1]
    assert(sibling !== undefined, 'every node below the root has a sibling')
    parts.push(sibling)
  }
  return concat(parts)
}

/** The siblings in a proof, lowest first. */
export function proofPath(proof: Bytes): readonly Bytes[] {
  return Array.from({ length: depth }, (_, bit) => proof.slice(32 + bit * 32, 64 + bit * 32))
}

/** The draw signer's commitment in the referenced trust, and the draw number to prove. */
export interface DrawClaim {
  readonly key: Bytes
  readonly root: Bytes
  readonly first: number
  readonly drawNumber: number
}

/** The one-time value in `proof`, or null if its path does not lead to the root. */
export function checkProof(proof: Bytes, claim: DrawClaim): Bytes | null {
  const index = claim.drawNumber - claim.first
  if (proof.byteLength !== drawProofBytes || index < 0 || index >= drawValues) return null
  const value = proof.slice(0, 32)
  let node = hashLeaf(claim.key, index, value)
  for (let bit = 0; bit < depth; bit++) {
    const sibling = proof.subarray(32 + bit * 32, 64 + bit * 32)
    node = (index >> bit) & 1 ? hashNode(sibling, node) : hashNode(node, sibling)
  }
  return equal(node, claim.root) ? value : null
}

/**
 * The rollout seed: a hash of the release id and its draw signers' values in key order. With no
 * draw signers it depends on the id alone, which the release's author can influence.
 */
export function deriveSeed(releaseId: Bytes, values: readonly Bytes[]): Bytes {
  return drawHash('seed', [releaseId, ...values])
}

function valueAt(secret: Bytes, index: number): Bytes {
  return secretHash('draw-value', [secret, index])
}

function hashLeaf(key: Bytes, index: number, value: Bytes): Bytes {
  return drawHash('draw-leaf', [key, index, value])
}

function hashNode(left: Bytes, right: Bytes): Bytes {
  return drawHash('draw-node', [left, right])
}

function parentLevel(level: readonly Bytes[]): readonly Bytes[] {
  const parents: Bytes[] = []
  for (let index = 0; index + 1 < level.length; index += 2) {
    const left = level[index]
    const right = level[index + 1]
    assert(left !== undefined && right !== undefined, 'a level has an even number of nodes')
    parents.push(hashNode(left, right))
  }
  return parents
}
