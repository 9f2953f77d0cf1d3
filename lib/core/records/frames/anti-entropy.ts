/** Gossip frames that reconcile evidence sets: SUM, BUCKETS and IDS. */
import { frameBytesMax } from '../../base/limits.ts'
import { readWhole, struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { inOrder, times } from '../codec/collections.ts'
import { fixed, uint } from '../codec/primitives.ts'
import { setRef, sid } from './set-ref.ts'

/** Sets in one SUM. */
export const sumMax = 24
/** Buckets of a set; a short id lies in bucket `sid[0] >> 2`. */
export const bucketCount = 64
/** Short ids in one IDS frame: four times a full census. */
export const idsMax = 4_096

/** The summary of a set. Equal counts and fingerprints mean equal sets. */
export type Sum = Infer<typeof sum>
const sum = struct({
  set: setRef,
  count: uint,
  /** Rank of the last member, all ones while the set is not full. */
  kthRank: fixed(8),
  /** XOR of the short ids. */
  fingerprint: fixed(8)
})
const sums = inOrder(sumMax, sum)

export type Buckets = Infer<typeof buckets>
const buckets = struct({
  set: setRef,
  /** 64 fingerprints, one per bucket. */
  fingerprints: times(bucketCount, fixed(8))
})

export type Ids = Infer<typeof ids>
const ids = struct({
  set: setRef,
  /** Bit b of byte b >> 3: bucket b is listed. */
  mask: fixed(8),
  sids: inOrder(idsMax, sid)
})

export const [encodeSums, decodeSums] = encodeAndDecode('sum', sums, 4_096, readWhole)
export const [encodeBuckets, decodeBuckets] = encodeAndDecode('buckets', buckets, 1_024, readWhole)
export const [encodeIds, decodeIds] = encodeAndDecode('ids', ids, frameBytesMax, readWhole)
