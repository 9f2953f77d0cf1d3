/** Wiping of secret material from memory. */
import test from 'brittle'
import sodium from 'sodium-native'
import { concat, equal, isZero, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { buildAnchor, proofAt } from '../../../../lib/core/trust/draw.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { keyPairFromSeed, sign, verify } from '../../../../lib/core/trust/keys.ts'
import { openSecret, sealSecret, wipe } from '../../../../lib/core/trust/secretbox.ts'
import { keyOf } from '../../../support/core/statements.ts'

const cost = { ops: 1, memory: 8_192 }
const options = {
  salt: hash([Uint8Array.of(1)]).subarray(0, 16),
  nonce: hash([Uint8Array.of(2)]).subarray(0, 24),
  cost,
  associatedData: Uint8Array.of(7)
}
const secret = hash([Uint8Array.of(3)])
const passphrase = Uint8Array.of(104, 101, 108, 108, 111)

/** Returns the prior contents of each buffer wiped during `work`. */
async function wipedBy(work: () => unknown): Promise<readonly Bytes[]> {
  const seen: Bytes[] = []
  const writable: { sodium_memzero: (bytes: Uint8Array) => void } = sodium
  const real = writable.sodium_memzero
  writable.sodium_memzero = (bytes) => {
    seen.push(bytes.slice())
    real(bytes)
  }
  try {
    await work()
  } finally {
    writable.sodium_memzero = real
  }
  return seen
}

function contains(whole: Bytes, part: Bytes): boolean {
  return toHex(whole).includes(toHex(part))
}

test('a wiped buffer is zeros', (t) => {
  const pair = keyPairFromSeed(secret)
  const signature = sign(Uint8Array.of(1), pair)
  wipe(pair.secret)
  t.ok(isZero(pair.secret))
  t.ok(verify(Uint8Array.of(1), signature, pair.key), 'earlier signatures remain valid')
})

test('the derived key is wiped after sealing, opening or failing', async (t) => {
  let box: Bytes = new Uint8Array(0)
  const sealing = await wipedBy(async () => {
    box = await sealSecret(secret, passphrase, options)
  })
  t.is(sealing.length, 1)
  t.is(sealing[0]!.byteLength, 32)
  const opening = await wipedBy(async () => {
    t.alike(await openSecret(box, passphrase, options), secret)
  })
  t.alike(opening, sealing, 'the same key, wiped again')
  const refused = await wipedBy(async () => {
    t.is(await openSecret(box, Uint8Array.of(1), options), null)
  })
  t.is(refused.length, 2, 'the key and the buffer allocated for the secret')
  const failed = await wipedBy(async () => {
    const broken = { ...options, nonce: Uint8Array.of(1) }
    const tried = await Promise.allSettled([sealSecret(secret, passphrase, broken)])
    t.is(tried[0].status, 'rejected')
  })
  t.is(failed.length, 1, 'a failed seal also wipes the key')
})

test('building an anchor wipes copies of its secret and unrevealed values', async (t) => {
  const own = secret.slice()
  let anchor = buildAnchor(keyOf(1), own)
  const { root } = anchor
  const seen = await wipedBy(() => {
    anchor = buildAnchor(keyOf(1), own)
  })
  t.alike(anchor.root, root)
  const value = proofAt(anchor, 7).subarray(0, 32)
  t.is(seen.filter((bytes) => contains(bytes, secret)).length, 4_096, 'every buffer that held it')
  t.is(seen.filter((bytes) => equal(bytes, value)).length, 1, 'the value itself')
  t.is(seen.filter((bytes) => contains(bytes, value)).length, 2, 'the hash input buffer')
  const proving = await wipedBy(() => proofAt(anchor, 9))
  t.ok(proving.some((bytes) => contains(bytes, secret)))
  wipe(own)
  t.ok(isZero(anchor.secret), 'the anchor holds no copy')
  t.absent(contains(concat(anchor.levels.flat()), secret))
})
