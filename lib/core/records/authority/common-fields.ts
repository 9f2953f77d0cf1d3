/**
 * Binary codecs of fields that several signed statements share. A trust is the signed list of a network's
 * keys.
 */

import { unreachable } from '../../base/assert.ts'
import type { Bytes } from '../../base/bytes.ts'
import { struct, type Codec, type Infer } from '../codec/codec.ts'
import { id, ms, uint, within } from '../codec/primitives.ts'

/**
 * The oldest release that nodes may install or return to. A release or an abort can set it. `self` is the
 * release that the statement is about, and `none` sets no floor.
 */
export type Floor =
  | { readonly tag: 'none' }
  | { readonly tag: 'self' }
  | { readonly tag: 'release'; readonly id: Bytes }

/** The start of every body except a trust: the trust it was signed under and its issue time. */
export type Head = Infer<typeof head>
export const head = struct({
  trustVersion: within(uint, { min: 1 }),
  /** For trust version 1, this is the network id. */
  trustId: id,
  issuedMs: ms
})

/** A tag byte, followed by a release id if the tag is 2. */
export const floor: Codec<Floor> = {
  write(writer, value) {
    switch (value.tag) {
      case 'none':
        return writer.u8(0)
      case 'self':
        return writer.u8(1)
      case 'release':
        writer.u8(2)
        return id.write(writer, value.id)
      default:
        return unreachable(value)
    }
  },
  read(reader) {
    const tag = reader.u8()
    if (tag === 0) return { tag: 'none' }
    if (tag === 1) return { tag: 'self' }
    if (tag === 2) return { tag: 'release', id: id.read(reader) }
    return reader.fail('UNSUPPORTED', `unknown floor ${tag}`)
  }
}
