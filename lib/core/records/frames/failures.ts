/** Gossip frames for failure reports. Sent only to peers with `HELLO_FEATURE.privacy`. */
import type { Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'
import { encodeWhole, struct, tagged } from '../codec/codec.ts'
import { opt } from '../codec/collections.ts'
import { blob, fixed, id, key } from '../codec/primitives.ts'
import { frameCodec } from './status.ts'

/** A report of 16 KiB, and 80 bytes for each of up to 255 signers. */
const sealedBytesMax = 40 * KIB

export interface FailureRequest {
  /** Random, so that an earlier answer cannot be replayed. */
  readonly id: Bytes
  readonly node: Bytes
}

export interface FailureAnswer extends FailureRequest {
  /** A `FailureReport` encrypted for the signers; null if the node refuses. */
  readonly sealed: Bytes | null
  readonly signature: Bytes
}

type Signed = Omit<FailureAnswer, 'signature'>

const request = { id: fixed(16), node: key }
const fields = { ...request, sealed: opt(blob(sealedBytesMax)) }
const signed = tagged(
  'upswell/failures/1',
  struct<Signed & { readonly network: Bytes }>({ network: id, ...fields })
)

export function failureSigningInput(network: Bytes, answer: Signed): Bytes {
  return encodeWhole(signed, { ...answer, network }, 'failures')
}

export const failureRequestFrame = frameCodec('failure request', struct<FailureRequest>(request))
export const failureAnswerFrame = frameCodec(
  'failures',
  struct<FailureAnswer>({ ...fields, signature: fixed(64) })
)
