/** XOR fingerprints of evidence sets, which anti-entropy compares to find differences. */
import { alloc, fromHex, type Bytes } from '../../../core/base/bytes.ts'
import type { SetView } from '../../../core/evidence/gossip-interface.ts'
import type { SetRef } from '../../../core/records/frames/set-ref.ts'
import { bucketCount, type Sum } from '../../../core/records/frames/anti-entropy.ts'
import type { Peer } from '../peer.ts'

/** Short ids differ per connection, so fingerprints are computed per peer. */
type ShortIdSource = Pick<Peer, 'sids'>

/** Placeholder for a set that this node does not have. */
export function emptySet(set: SetRef): SetView {
  return { ref: set, count: 0, kthRank: alloc(8).fill(0xff), members: [] }
}

/** A compact summary that is equal on both sides if their sets are equal. */
export function summarizeSet(peer: ShortIdSource, view: SetView): Sum {
  const fingerprint = setFingerprint(peer, view)
  return { set: view.ref, count: view.count, kthRank: view.kthRank, fingerprint }
}

/** Most sets are unchanged between rounds, and the pool then reuses their member lists. */
const fingerprints = new WeakMap<SetView['members'], WeakMap<ShortIdSource, Fingerprint>>()

interface Fingerprint {
  readonly count: number
  readonly bytes: Bytes
}

function setFingerprint(peer: ShortIdSource, view: SetView): Bytes {
  const byPeer = fingerprints.get(view.members) ?? new WeakMap<ShortIdSource, Fingerprint>()
  fingerprints.set(view.members, byPeer)
  const cached = byPeer.get(peer)
  if (cached?.count === view.members.length) return cached.bytes
  const bytes = alloc(8)
  for (const sid of peer.sids(view).keys()) xorInto(bytes, fromHex(sid))
  byPeer.set(peer, { count: view.members.length, bytes })
  return bytes
}

/** One fingerprint per bucket, to narrow down where two sets differ. */
export function bucketFingerprints(peer: ShortIdSource, view: SetView): Bytes[] {
  const buckets = Array.from({ length: bucketCount }, () => alloc(8))
  for (const sid of peer.sids(view).keys()) {
    const bytes = fromHex(sid)
    const fingerprint = buckets[bucketIndex(bytes)]
    if (fingerprint !== undefined) xorInto(fingerprint, bytes)
  }
  return buckets
}

function xorInto(into: Bytes, bytes: Bytes): void {
  for (let index = 0; index < into.byteLength; index++) {
    into[index] = (into[index] ?? 0) ^ (bytes[index] ?? 0)
  }
}

export function bucketIndex(sid: Bytes): number {
  return (sid[0] ?? 0) >> 2
}

export function markBucket(mask: Bytes, bucket: number): void {
  mask[bucket >> 3] = (mask[bucket >> 3] ?? 0) | (1 << (bucket & 7))
}

export function isBucketMarked(mask: Bytes, bucket: number): boolean {
  return (((mask[bucket >> 3] ?? 0) >> (bucket & 7)) & 1) === 1
}
