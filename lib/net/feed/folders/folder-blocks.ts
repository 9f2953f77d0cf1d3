/** The form in which the blocks of a plain tree travel: deflated, and encrypted if private. */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { alloc, concat, fromText, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { chunkBytesMax } from '../../../core/base/limits.ts'
import type { Random } from '../../../core/base/ports.ts'
import { encodeAndDecode } from '../../../core/records/codec/codec.ts'
import { uint } from '../../../core/records/codec/primitives.ts'
import { hash } from '../../../core/trust/hash.ts'
import { streamXor } from '../../../core/trust/private/box.ts'
import type { CoreCipher } from '../../../core/trust/private/core-cipher.ts'

const keyTag = fromText('upswell/folder-key/1')
const saltBytes = 16

export const [encodeBlockCount, decodeBlockCount] = encodeAndDecode('block count', uint, 9)

/** Peers deflate one block to different bytes, so each answer gets a key of its own. */
export function sealBlock(block: Bytes, cipher: CoreCipher | null, random: Random): Bytes {
  const packed = deflateRawSync(block)
  if (cipher === null) return packed
  const salt = random.fill(alloc(saltBytes))
  return concat([salt, crypt(packed, salt, cipher)])
}

/** Throws `HASH_MISMATCH`. The result is unverified until its file has been hashed. */
export function openBlock(body: Bytes, cipher: CoreCipher | null): Bytes {
  try {
    const [salt, rest] = [body.subarray(0, saltBytes), body.subarray(saltBytes)]
    const packed = cipher === null ? body : crypt(rest, salt, cipher)
    return inflateRawSync(packed, { maxOutputLength: chunkBytesMax })
  } catch (cause) {
    throw new OtaError('HASH_MISMATCH', 'a peer sent a block that cannot be read', { cause })
  }
}

function crypt(bytes: Bytes, salt: Bytes, cipher: CoreCipher): Bytes {
  return streamXor(bytes, 0, hash([keyTag, salt], cipher.key))
}
