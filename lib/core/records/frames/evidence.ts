/**
 * Gossip frames that spread evidence. PUSH, IHAVE and IWANT broadcast new records; SUM, BUCKETS and IDS
 * let two peers find the records that one of them lacks.
 */
import { evidenceBytesMax, frameBytesMax, frameStatementsMax } from '../../base/limits.ts'
import { encodeAndDecode, readWhole, struct, type Infer } from '../codec/codec.ts'
import { inOrder, times } from '../codec/collections.ts'
import { blob, fixed, uint } from '../codec/primitives.ts'
import { setRef, sid } from './set-ref.ts'

/** Short ids in one IHAVE or IWANT. */
export const haveMax = 256

const push = inOrder(frameStatementsMax, blob(evidenceBytesMax))
const want = inOrder(haveMax, sid)

/** Announces members of an evidence set by short id. */
export type Have = Infer<typeof have>
const have = struct({ set: setRef, sids: want })

/** Up to 64 evidence or membership records of up to 1,024 bytes each, which are not validated. */
export const [encodePush, decodePush] = encodeAndDecode('push', push, frameBytesMax, readWhole)
export const [encodeHave, decodeHave] = encodeAndDecode('ihave', have, 4_096, readWhole)
export const [encodeWant, decodeWant] = encodeAndDecode('iwant', want, 4_096, readWhole)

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
