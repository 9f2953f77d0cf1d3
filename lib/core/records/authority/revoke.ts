import { authorityBytesMax } from '../../base/limits.ts'
import { struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { ext, list } from '../codec/collections.ts'
import { key, u16 } from '../codec/primitives.ts'
import { head } from './common-fields.ts'

/** Revokes an invite or some of its slots. Signed by one enrol key. */
export type Revoke = Infer<typeof revoke>
const revoke = struct({
  head,
  invite: key,
  /** Empty: the whole invite. */
  slots: list(256, u16),
  ext
})

export const [encodeRevoke, decodeRevoke] = encodeAndDecode('revoke', revoke, authorityBytesMax)
