/** Gossip frames for failure reports. Sent only to peers with `HELLO_FEATURE.privacy`. */
import type { Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'
import { encodeWhole, struct, tagged, type Infer } from '../codec/codec.ts'
import { opt } from '../codec/collections.ts'
import { blob, fixed, id, key } from '../codec/primitives.ts'
import { frameCodec } from './status.ts'

/** A report of 16 KiB, and 80 bytes for each of up to 255 signers. */
const sealedBytesMax = 40 * KIB

export type FailureRequest = Infer<typeof request>
const requestFields = {
  /** Random, so that an earlier answer cannot be replayed. */
  id: fixed(16),
  node: key
}
const request = struct(requestFields)

export type FailureAnswer = Infer<typeof answer>
const fields = {
  ...requestFields,
  /** A `FailureReport` encrypted for the signers; null if the node refuses. */
  sealed: opt(blob(sealedBytesMax))
}
const answer = struct({ ...fields, signature: fixed(64) })
const signed = tagged('upswell/failures/1', struct({ network: id, ...fields }))

export function failureSigningInput(
  network: Bytes,
  value: Omit<FailureAnswer, 'signature'>
): Bytes {
  return encodeWhole(signed, { ...value, network }, 'failures')
}

export const failureRequestFrame = frameCodec('failure request', request)
export const failureAnswerFrame = frameCodec('failures', answer)
