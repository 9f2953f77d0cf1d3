/** Tests the encoding and strict decoding of gossip frames. */
import { assert, nat, property, uint8Array } from 'fast-check'
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { decodeAuthIds, decodeAuthWant } from '../../../../lib/core/records/frames/authority.ts'
import { decodePush, decodeSums, decodeWant } from '../../../../lib/core/records/frames/evidence.ts'
import { decodeExchange } from '../../../../lib/core/records/frames/connection.ts'
import { fromSetKey, setKey } from '../../../../lib/core/records/frames/set-ref.ts'

import { samples, set } from '../../../support/net/frame-vectors.ts'

test('every frame matches its test vector and round-trips', (t) => {
  for (const { name, bytes, roundTrip, golden } of samples) {
    t.is(toHex(bytes), golden, `${name} encodes`)
    t.is(toHex(roundTrip(bytes)), golden, `${name} round-trips`)
  }
})

test('truncated frames and trailing bytes are rejected', (t) => {
  for (const { name, bytes, roundTrip } of samples) {
    let refused = 0
    for (let size = 0; size < bytes.byteLength; size++) {
      if (refuses(() => roundTrip(bytes.subarray(0, size)))) refused++
    }
    t.is(refused, bytes.byteLength, `${name}: every prefix refused`)
    t.ok(
      refuses(() => roundTrip(new Uint8Array([...bytes, 0]))),
      `${name}: one byte more refused`
    )
  }
})

test('a flipped bit yields another valid frame or an OtaError', (t) => {
  for (const { name, bytes, roundTrip } of samples) {
    let checked = 0
    for (let bit = 0; bit < bytes.byteLength * 8; bit++) {
      const flipped = bytes.slice()
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7))
      if (!refuses(() => roundTrip(flipped)) && toHex(roundTrip(flipped)) !== toHex(flipped))
        t.fail(name)
      checked++
    }
    t.is(checked, bytes.byteLength * 8, `${name}: every bit flipped`)
  }
})

test('arbitrary bytes yield a canonical frame or an OtaError', async (t) => {
  await assert(
    property(uint8Array({ maxLength: 300 }), nat(samples.length - 1), (bytes, index) => {
      const { roundTrip } = samples[index]!
      return refuses(() => roundTrip(bytes)) || toHex(roundTrip(bytes)) === toHex(bytes)
    }),
    { numRuns: 500 }
  )
  t.pass('500 runs')
})

test('a count above its limit is refused before anything is read', (t) => {
  const over = (decode: (bytes: Bytes) => unknown, ...bytes: number[]): void =>
    t.ok(
      refuses(() => decode(Uint8Array.from(bytes)), 'OVER_LIMIT'),
      decode.name
    )
  over(decodePush, 65)
  over(decodeWant, 0xfd, 1, 1)
  over(decodeSums, 25)
  over(decodeExchange, 17)
  over(decodeAuthWant, 17)
  over(decodeAuthIds, 0xfd, 1, 1)
})

test('set keys round-trip', (t) => {
  t.alike(fromSetKey(setKey(set)), set)
})

/** Whether `read` throws an OtaError (with `code`, if given). Other errors propagate. */
function refuses(read: () => unknown, code?: 'OVER_LIMIT'): boolean {
  try {
    read()
    return false
  } catch (error) {
    if (isOtaError(error, code)) return true
    throw error
  }
}
