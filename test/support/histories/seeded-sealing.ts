/** Sealed boxes draw a random key, with which no history could be replayed. */
import { createHash } from 'node:crypto'
import sodium from 'sodium-native'
import { alloc, concat } from '../../../lib/core/base/bytes.ts'
import { box, boxPairFromSeed } from '../../../lib/core/trust/private/box.ts'

/** Runs `work` with one-time keys that depend only on `seed`. libsodium still opens the boxes. */
export async function withSeededSealing<T>(seed: number, work: () => Promise<T>): Promise<T> {
  const original = sodium.crypto_box_seal.bind(sodium)
  let count = 0
  sodium.crypto_box_seal = (out, message, to) => {
    const from = boxPairFromSeed(createHash('sha256').update(`${seed} ${count++}`).digest())
    const nonce = alloc(24)
    sodium.crypto_generichash(nonce, concat([from.key, to]))
    out.set(concat([from.key, box(message, nonce, from, to)]))
  }
  try {
    return await work()
  } finally {
    sodium.crypto_box_seal = original
  }
}
