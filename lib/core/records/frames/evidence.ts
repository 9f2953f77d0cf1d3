/** Gossip frames that broadcast evidence: PUSH, IHAVE and IWANT. */
import { evidenceBytesMax, frameBytesMax, frameStatementsMax } from '../../base/limits.ts'
import { readWhole, struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { blob } from '../codec/primitives.ts'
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
