/** BLAKE2b hashing. */
import sodium from 'sodium-native'
import { alloc, type Bytes } from '../base/bytes.ts'

/** Passing a new array to native code makes V8 move it out of its heap, which costs more than a copy. */
const scratch = new Uint8Array(new ArrayBuffer(32))

/** BLAKE2b-256 of the concatenated parts, keyed if `key` (16 to 64 bytes) is given. */
export function hash(parts: readonly Bytes[], key?: Bytes, out = alloc(32)): Bytes {
  const [only] = parts
  const into = key === undefined && out.length === scratch.length ? scratch : out
  if (parts.length === 1 && only !== undefined) sodium.crypto_generichash(into, only, key)
  else sodium.crypto_generichash_batch(into, parts as Bytes[], key)
  if (into !== out) out.set(into)
  return out
}

/** BLAKE2b-128, for tickets and short ids. */
export function hash128(parts: readonly Bytes[], key: Bytes): Bytes {
  const out = alloc(16)
  sodium.crypto_generichash_batch(out, parts as Bytes[], key)
  return out
}

/** Streaming BLAKE2b-256, for files that do not fit in memory. */
export class Hasher {
  readonly #state = alloc(sodium.crypto_generichash_STATEBYTES)

  constructor() {
    sodium.crypto_generichash_init(this.#state, undefined, 32)
  }

  update(bytes: Bytes): this {
    sodium.crypto_generichash_update(this.#state, bytes)
    return this
  }

  final(): Bytes {
    const out = alloc(32)
    sodium.crypto_generichash_final(this.#state, out)
    return out
  }
}
