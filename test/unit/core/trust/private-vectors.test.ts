/** Checks the code against the vectors of spec/private-releases.md. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { fromHex, toHex } from '../../../../lib/core/base/bytes.ts'
import {
  decodeKeyPart,
  decodeKeyRecord,
  encodeKeyRecord
} from '../../../../lib/core/records/authority/key-record.ts'
import { envelopeOf } from '../../../../lib/core/records/authority/privacy.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { keyPairFromSeed, sign } from '../../../../lib/core/trust/keys.ts'
import {
  boxKeyOf,
  boxPairFromSeed,
  boxPairOf,
  unseal
} from '../../../../lib/core/trust/private/box.ts'
import { coreCipher, cryptBlock } from '../../../../lib/core/trust/private/core-cipher.ts'
import {
  cover,
  decodeSlotKeys,
  deriveSlotKeys,
  encodeSlotKeys,
  treeSeedOf
} from '../../../../lib/core/trust/private/key-tree.ts'
import { deriveReaderPair, openSealed } from '../../../../lib/core/trust/private/readers.ts'
import { openGroupSecrets, sealRecord } from '../../../../lib/core/trust/private/record-boxes.ts'
import { inviteFile } from '../../../support/core/private-network.ts'
import type { CoreRef } from '../../../../lib/core/records/authority/release.ts'

type Hex<K extends string> = Readonly<Record<K, string>>

const { signer, invite, record, release, message } = JSON.parse(
  readFileSync('fixtures/records/private.json', 'utf8')
) as {
  signer: Hex<'seed' | 'key' | 'convertedReader' | 'derivedReader'>
  invite: Hex<'seed' | 'key' | 'treeSeed' | 'slotKeys' | 'channelSlotKeys'> &
    Record<'slots' | 'slot', number> &
    Record<'revoked' | 'cover', number[]>
  record: Hex<'secret' | 'earlierSecret' | 'senderSeed' | 'bytes' | 'part' | 'withoutRevocations'>
  release: Hex<'releaseKey' | 'plainCore' | 'coreKey' | 'encryptedCore' | 'envelope'> &
    Record<'plainBlocks' | 'encryptedBlocks', string[]>
  message: Hex<'plaintext' | 'sealed'>
}

const pair = keyPairFromSeed(fromHex(signer.seed))
const seed = fromHex(invite.seed)
const sample = inviteFile(1)
const file = { ...sample, seed, invite: { ...sample.invite, invite: keyPairFromSeed(seed).key } }

function coreOf(blocks: readonly string[]): CoreRef {
  return blocks.reduce((hasher, block) => hasher.push(fromHex(block)), new CoreHasher()).core()
}

test('reader keys and messages', async (t) => {
  t.is(toHex(boxKeyOf(fromHex(signer.key))), signer.convertedReader)
  const derived = await deriveReaderPair(pair.key, async (bytes) => sign(bytes, pair))
  t.is(toHex(derived.key), signer.derivedReader)
  t.is(toHex(openSealed(fromHex(message.sealed), boxPairOf(pair))!), message.plaintext)
})

test('slot keys and the cover', (t) => {
  t.is(toHex(treeSeedOf(seed)), invite.treeSeed)
  t.is(toHex(encodeSlotKeys(deriveSlotKeys(file, invite.slot))), invite.slotKeys)
  t.alike(cover(invite.slots, invite.revoked), invite.cover)
})

test('a key record', (t) => {
  const readers = [fromHex(signer.convertedReader)]
  const { slots, revoked } = invite
  const entry = { invite: fromHex(invite.key), enrol: pair.key, slots, revoked }
  const content = {
    secret: fromHex(record.secret),
    earlier: [fromHex(record.earlierSecret)],
    signers: readers,
    enrollers: readers,
    invites: [{ ...entry, treeSeed: treeSeedOf(seed) }]
  }
  t.is(toHex(encodeKeyRecord(sealRecord(content, fromHex(record.senderSeed)))), record.bytes)
  const part = decodeKeyPart(fromHex(record.part))
  t.alike([toHex(part.bytes), toHex(part.digest)], [record.bytes, toHex(hash([part.bytes]))])
  const open = (slot: number): string[] =>
    openGroupSecrets(decodeKeyRecord(part.bytes), deriveSlotKeys(file, slot)).map(toHex)
  t.alike(open(invite.slot), [record.secret, record.earlierSecret])
  t.alike(revoked.flatMap(open), [])

  const whole = { ...content, invites: content.invites.map((one) => ({ ...one, revoked: [] })) }
  const unrevoked = sealRecord(whole, fromHex(record.senderSeed))
  t.is(toHex(encodeKeyRecord(unrevoked)), record.withoutRevocations)
  const keys = deriveSlotKeys(file, invite.slot)
  const limited = {
    ...keys,
    seeds: keys.seeds.slice(1),
    channel: 'staging',
    channelSecrets: [seed]
  }
  t.is(toHex(encodeSlotKeys(limited)), invite.channelSlotKeys)
  const stored = decodeSlotKeys(fromHex(invite.channelSlotKeys))!
  t.alike(openGroupSecrets(unrevoked, stored).map(toHex), [record.secret, record.earlierSecret])
})

test('an encrypted core and its envelope', (t) => {
  const cipher = coreCipher(fromHex(release.releaseKey), coreOf(release.plainBlocks))
  t.alike([cipher.plain.key, cipher.key].map(toHex), [release.plainCore, release.coreKey])
  const encrypted = release.plainBlocks.map((block, i) =>
    toHex(cryptBlock(cipher, i, fromHex(block)))
  )
  t.alike(encrypted, release.encryptedBlocks)
  t.is(toHex(coreOf(encrypted).key), release.encryptedCore)
  const { group, sealed } = envelopeOf({ ext: [{ tag: 128, bytes: fromHex(release.envelope) }] })!
  const groupPair = boxPairFromSeed(fromHex(record.secret))
  t.is(toHex(group), toHex(groupPair.key))
  t.is(toHex(unseal(sealed, groupPair)!), release.releaseKey + release.plainCore)
})
