/** Gossip frames for node status. Sent only to peers with `HELLO_FEATURE.status`. */
import type { Bytes } from '../../base/bytes.ts'
import { frameBytesMax } from '../../base/limits.ts'
import {
  encodeWhole,
  struct,
  tagged,
  encodeAndDecode,
  type Codec,
  type Infer
} from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { blob, fixed, id, key, uint } from '../codec/primitives.ts'

export const statusBodyBytesMax = 896
/** Records that a peer stores, and entries in one offer or request. */
export const statusRecordsMax = 1_024
/** Records in one STATUS frame. */
export const statusBatchMax = 48

type Signed = Pick<StatusRecord, 'key' | 'seq' | 'body'>

const shortId = fixed(8)
const fields = {
  key,
  /** The record with the highest number is a node's current one. */
  seq: uint,
  body: blob(statusBodyBytesMax)
}
const signed = tagged('upswell/status/1', struct({ network: id, ...fields }))

/** A signed report. Relays do not decode `body`, so its format can grow. */
export type StatusRecord = Infer<typeof statusRecord>
const statusRecord = struct({
  ...fields,
  signature: fixed(64),
  /** Time since signing. Unsigned: each relay adds the time for which it held the record. */
  ageMs: uint
})

export type StatusOffer = Infer<typeof offer>
const offer = struct({
  /** Eight bytes of the hash of network and node key. */
  id: shortId,
  seq: uint
})

export function statusSigningInput(network: Bytes, record: Signed): Bytes {
  return encodeWhole(signed, { ...record, network }, 'status')
}

/** `decode` throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function frameCodec<T>(what: string, codec: Codec<T>) {
  const [encode, decode] = encodeAndDecode(what, codec, frameBytesMax)
  return { encode, decode }
}

export const statusFrame = frameCodec('status', inOrder(statusBatchMax, statusRecord))
export const statusHaveFrame = frameCodec('status offer', inOrder(statusRecordsMax, offer))
export const statusWantFrame = frameCodec('status request', inOrder(statusRecordsMax, shortId))
/** A random id, by which peers recognise a poll that they have already relayed. */
export const statusPollFrame = frameCodec('status poll', shortId)
