/** Gossip frames that broadcast evidence: PUSH, IHAVE and IWANT. */
import type { Bytes } from '../../base/bytes.ts'
import { evidenceBytesMax, frameBytesMax, frameStatementsMax } from '../../base/limits.ts'
import { encodeWhole, readWhole, struct } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { blob } from '../codec/primitives.ts'
import { setRef, sid, type SetRef } from './set-ref.ts'

/** Short ids in one IHAVE or IWANT. */
export const haveMax = 256

/** Announces members of an evidence set by short id. */
export interface Have {
  readonly set: SetRef
  readonly sids: readonly Bytes[]
}

const push = inOrder(frameStatementsMax, blob(evidenceBytesMax))
const want = inOrder(haveMax, sid)
const have = struct<Have>({ set: setRef, sids: want })

/** Encodes up to 64 evidence or membership records of up to 1,024 bytes each. */
export function encodePush(items: readonly Bytes[]): Bytes {
  return encodeWhole(push, items, 'push')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. Does not validate the items. */
export function decodePush(bytes: Bytes): readonly Bytes[] {
  return readWhole(push, bytes, { what: 'push', bytesMax: frameBytesMax })
}

export function encodeHave(value: Have): Bytes {
  return encodeWhole(have, value, 'ihave')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeHave(bytes: Bytes): Have {
  return readWhole(have, bytes, { what: 'ihave', bytesMax: 4_096 })
}

export function encodeWant(sids: readonly Bytes[]): Bytes {
  return encodeWhole(want, sids, 'iwant')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeWant(bytes: Bytes): readonly Bytes[] {
  return readWhole(want, bytes, { what: 'iwant', bytesMax: 4_096 })
}
