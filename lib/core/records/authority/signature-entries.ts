/**
 * Encodes, decodes and normalises the signature entries of a statement. An entry is a public key and its
 * signature. That of a draw signer, who contributes a random value to the rollout order, also has that value
 * and its Merkle proof.
 */

import { compare, concat } from '../../base/bytes.ts'
import { encodeAndDecode } from '../codec/codec.ts'
import { entry as entryCodec, type Entry, type Signature } from './statement.ts'

/** The only algorithm in version 1. */
const ALG_ED25519 = 1
const KEY_BYTES = 32
const SIGNED_BYTES = 96
/** A one-time value and twelve siblings of 32 bytes. */
const PROOF_BYTES = 416

/**
 * Returns null for an unknown algorithm or length. Such entries are ignored, not errors.
 */
export function decodeEntry(entry: Entry): Signature | null {
  if (!isSupported(entry)) return null
  const { bytes } = entry
  return {
    key: bytes.subarray(0, KEY_BYTES),
    signature: bytes.subarray(KEY_BYTES, SIGNED_BYTES),
    proof: bytes.byteLength === SIGNED_BYTES ? null : bytes.subarray(SIGNED_BYTES)
  }
}

export function encodeEntry({ key, signature, proof }: Signature): Entry {
  return { alg: ALG_ED25519, bytes: concat(proof ? [key, signature, proof] : [key, signature]) }
}

/** A standalone entry, as exchanged between signers. */
export const [entryBytes, parseEntry] = encodeAndDecode('signature entry', entryCodec, 604)

/**
 * Returns the supported entries sorted by their encoding, one per key. For duplicates, the one with
 * a proof wins, then the smaller. The caller must have verified the signatures.
 */
export function normaliseEntries(entries: readonly Entry[]): readonly Entry[] {
  if (isNormal(entries)) return entries
  const unique: Entry[] = []
  let last: Entry | null = null
  for (const entry of sortEntries(entries.filter(isSupported), byKey)) {
    if (last === null || compareKeys(last, entry) !== 0) unique.push(entry)
    last = entry
  }
  return sortEntries(unique, byEncoding)
}

/** Uses in-place insertion sort for short lists, where it beats the built-in sort. */
function sortEntries(list: Entry[], order: (a: Entry, b: Entry) => number): readonly Entry[] {
  if (list.length > 16) return list.toSorted(order)
  for (let index = 1; index < list.length; index++) {
    for (let to = index; to > 0; to--) {
      const before = list[to - 1]
      const entry = list[to]
      if (before === undefined || entry === undefined || order(before, entry) <= 0) break
      list[to - 1] = entry
      list[to] = before
    }
  }
  return list
}

/** Fast path: most lists are already normalised. */
function isNormal(entries: readonly Entry[]): boolean {
  let last: Entry | null = null
  for (const entry of entries) {
    if (entry.alg !== ALG_ED25519 || entry.bytes.byteLength !== SIGNED_BYTES) return false
    if (last !== null && compareKeys(last, entry) >= 0) return false
    last = entry
  }
  return true
}

function isSupported({ alg, bytes: { byteLength } }: Entry): boolean {
  if (alg !== ALG_ED25519) return false
  return byteLength === SIGNED_BYTES || byteLength === SIGNED_BYTES + PROOF_BYTES
}

/** Orders by key, with the preferred duplicate first. */
function byKey(a: Entry, b: Entry): number {
  const order = compareKeys(a, b)
  return order || b.bytes.byteLength - a.bytes.byteLength || compare(a.bytes, b.bytes)
}

function compareKeys({ bytes: a }: Entry, { bytes: b }: Entry): number {
  for (let index = 0; index < KEY_BYTES; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}

/** Equivalent to comparing `entryBytes`, given one algorithm and only two possible lengths. */
function byEncoding(a: Entry, b: Entry): number {
  return a.bytes.byteLength - b.bytes.byteLength || compare(a.bytes, b.bytes)
}
