import { alloc, fromHex, type Bytes } from '../../base/bytes.ts'
import type { SetView } from '../../crowd/ports.ts'
import type { SetRef } from '../../records/frames/set-ref.ts'
import { bucketCount, type Sum } from '../../records/frames/walk.ts'
import type { Peer } from '../peer.ts'

/** Short ids differ per connection, so a set is summed up for one peer at a time. */
type Reader = Pick<Peer, 'sids'>

/** What stands for a set that is not held here. */
export function emptySet(set: SetRef): SetView {
  return { ref: set, count: 0, kthRank: alloc(8).fill(0xff), members: [] }
}

/** A whole set in a few bytes: equal for two peers that hold the same. */
export function summary(peer: Reader, view: SetView): Sum {
  const fingerprint = alloc(8)
  for (const sid of peer.sids(view).keys()) fold(fingerprint, fromHex(sid))
  return { set: view.ref, count: view.count, kthRank: view.kthRank, fingerprint }
}

/** The same in parts, so that the one that differs can be told. */
export function fingerprints(peer: Reader, view: SetView): Bytes[] {
  const all = Array.from({ length: bucketCount }, () => alloc(8))
  for (const sid of peer.sids(view).keys()) {
    const bytes = fromHex(sid)
    const fingerprint = all[bucketOf(bytes)]
    if (fingerprint !== undefined) fold(fingerprint, bytes)
  }
  return all
}

function fold(into: Bytes, bytes: Bytes): void {
  for (let index = 0; index < into.byteLength; index++) {
    into[index] = (into[index] ?? 0) ^ (bytes[index] ?? 0)
  }
}

/** The part of a set that a short id lies in. */
export function bucketOf(sid: Bytes): number {
  return (sid[0] ?? 0) >> 2
}

export function mark(mask: Bytes, bucket: number): void {
  mask[bucket >> 3] = (mask[bucket >> 3] ?? 0) | (1 << (bucket & 7))
}

export function isMarked(mask: Bytes, bucket: number): boolean {
  return (((mask[bucket >> 3] ?? 0) >> (bucket & 7)) & 1) === 1
}
