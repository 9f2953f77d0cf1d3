/** The random values of `node:crypto`, from the libsodium that is loaded anyway. */
import sodium from 'sodium-native'
import { alloc, toHex, type Bytes } from '../../core/base/bytes.ts'

export function randomFillSync(bytes: Bytes): Bytes {
  sodium.randombytes_buf(bytes)
  return bytes
}

/** Has the form of a UUID, without its version bits. */
export function randomUUID(): string {
  return toHex(randomFillSync(alloc(16))).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
