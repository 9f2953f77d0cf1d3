/** Gossip frames for node status. Sent only to peers with `HELLO_FEATURE.status`. */
import type { Bytes } from '../../base/bytes.ts'
import { frameBytesMax } from '../../base/limits.ts'
import { decodeWhole, encodeWhole, struct, tagged, type Codec } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { blob, fixed, id, key, uint } from '../codec/primitives.ts'

export const statusBodyBytesMax = 896
/** Records that a peer stores, and entries in one offer or request. */
export const statusRecordsMax = 1_024
/** Records in one STATUS frame. */
export const statusBatchMax = 48

/** A signed report. Relays do not decode `body`, so its format can grow. */
export interface StatusRecord {
  readonly key: Bytes
  /** The record with the highest number is a node's current one. */
  readonly seq: number
  readonly body: Bytes
  readonly signature: Bytes
  /** Time since signing. Unsigned: each relay adds the time for which it held the record. */
  readonly ageMs: number
}

export interface StatusOffer {
  /** Eight bytes of the hash of network and node key. */
  readonly id: Bytes
  readonly seq: number
}

type Signed = Pick<StatusRecord, 'key' | 'seq' | 'body'>

const shortId = fixed(8)
const fields = { key, seq: uint, body: blob(statusBodyBytesMax) }
const signed = tagged(
  'upswell/status/1',
  struct<Signed & { readonly network: Bytes }>({ network: id, ...fields })
)

export function statusSigningInput(network: Bytes, record: Signed): Bytes {
  return encodeWhole(signed, { ...record, network }, 'status')
}

/** `decode` throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function frameCodec<T>(what: string, codec: Codec<T>) {
  return {
    encode: (value: T): Bytes => encodeWhole(codec, value, what),
    decode: (bytes: Bytes): T => decodeWhole(codec, bytes, { what, bytesMax: frameBytesMax })
  }
}

export const statusFrame = frameCodec(
  'status',
  inOrder(statusBatchMax, struct<StatusRecord>({ ...fields, signature: fixed(64), ageMs: uint }))
)
export const statusHaveFrame = frameCodec(
  'status offer',
  inOrder(statusRecordsMax, struct<StatusOffer>({ id: shortId, seq: uint }))
)
export const statusWantFrame = frameCodec('status request', inOrder(statusRecordsMax, shortId))
/** A random id, by which peers recognise a poll that they have already relayed. */
export const statusPollFrame = frameCodec('status poll', shortId)
