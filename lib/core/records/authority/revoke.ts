import type { Bytes } from '../../base/bytes.ts'
import { authorityBytesMax } from '../../base/limits.ts'
import { decodeWhole, encodeWhole, struct, type Codec } from '../codec/codec.ts'
import { ext, list, type Ext } from '../codec/collections.ts'
import { key, u16 } from '../codec/primitives.ts'
import { head, type Head } from './common-fields.ts'

/** Revokes an invite or some of its slots. Signed by one enrol key. */
export interface Revoke {
  readonly head: Head
  readonly invite: Bytes
  /** Empty: the whole invite. */
  readonly slots: readonly number[]
  readonly ext: readonly Ext[]
}

const revoke: Codec<Revoke> = struct({ head, invite: key, slots: list(256, u16), ext })

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` for a value without a canonical form. */
export function encodeRevoke(value: Revoke): Bytes {
  return encodeWhole(revoke, value, 'revoke')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeRevoke(body: Bytes): Revoke {
  return decodeWhole(revoke, body, { what: 'revoke', bytesMax: authorityBytesMax })
}
