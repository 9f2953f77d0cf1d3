import { array, assert, property, uint8Array } from 'fast-check'
import test from 'brittle'
import { hash, hash128 } from '../../../../lib/core/trust/hash.ts'
import { BatchHasher } from '../../../../lib/core/trust/batch-hasher.ts'

const bytes = (view: DataView, size: number) =>
  new Uint8Array(view.buffer, view.byteOffset, size).slice()
const key32 = uint8Array({ minLength: 32, maxLength: 32 })
const before = uint8Array({ maxLength: 96 })

test('interleaved batch hashers match libsodium', async (t) => {
  await assert(
    property(before, key32, array(key32, { maxLength: 4 }), (head, salt, keys) => {
      const plain = new BatchHasher(head, { size: 32 })
      const keyed = new BatchHasher(head, { size: 16, key: salt })
      for (const key of keys) {
        t.alike(bytes(plain.digest(key), 32), hash([head, key]))
        t.alike(bytes(keyed.digest(key), 16), hash128([head, key], salt))
      }
    }),
    { numRuns: 100 }
  )
})
