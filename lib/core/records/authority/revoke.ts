/**
 * The binary format of the statement that revokes an invite, or some of its slots. Each slot is the
 * membership of one node. One enrol key (a key that may issue invites) signs the statement.
 */

import { authorityBytesMax } from '../../base/limits.ts'
import { struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { ext, list } from '../codec/collections.ts'
import { key, u16 } from '../codec/primitives.ts'
import { head } from './common-fields.ts'

export type Revoke = Infer<typeof revoke>
const revoke = struct({
  head,
  invite: key,
  /** Empty: the whole invite. */
  slots: list(256, u16),
  ext
})

export const [encodeRevoke, decodeRevoke] = encodeAndDecode('revoke', revoke, authorityBytesMax)
