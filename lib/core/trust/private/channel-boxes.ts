/**
 * The keys that keep one channel's environment variables from the nodes of other channels. One seed yields
 * every channel's key. The key record (the statement that distributes decryption keys) encrypts them to the
 * root of each invite's key tree. A node then keeps only its own channel's keys, and erases that root.
 */

import { concat, equal, fromText, toHex, type Bytes } from '../../base/bytes.ts'
import {
  channelKeysOf,
  type ChannelKeys,
  type KeyRecord
} from '../../records/authority/key-record.ts'
import { hash } from '../hash.ts'
import type { TrustState } from '../state/trust-state.ts'
import { box, boxPairFromSeed, openBox, type BoxPair } from './box.ts'
import { heldRecords } from './held-records.ts'
import {
  channelSecretsMax,
  nodeSeed,
  rootNode,
  type ChannelSlotKeys,
  type SlotKeys
} from './key-tree.ts'
import { needsRoot, NONCE, split, type InviteSecret, type ReaderSecret } from './record-boxes.ts'

const channelTag = fromText('upswell/channel-key/1')

interface ChannelKeysContent {
  readonly seeds: readonly Bytes[]
  readonly signers: readonly Bytes[]
  readonly invites: readonly InviteSecret[]
  readonly channelsOf: (invite: Bytes) => readonly string[]
}

export function channelPair(seed: Bytes, channel: string): BoxPair {
  return boxPairFromSeed(channelSecret(seed, channel))
}

function channelSecret(seed: Bytes, channel: string): Bytes {
  return hash([channelTag, fromText(channel)], seed)
}

/** `sender` is that of the record. */
export function sealChannelKeys(content: ChannelKeysContent, sender: BoxPair): ChannelKeys {
  const { seeds, channelsOf } = content
  const boxFor = (key: Bytes, secrets: readonly Bytes[]): Bytes =>
    box(concat(secrets), NONCE.channelKeys, sender, key)
  return {
    signers: content.signers.map((reader) => ({ reader, box: boxFor(reader, seeds) })),
    invites: content.invites.map(({ invite, treeSeed }) => {
      const channels = channelsOf(invite)
      const own = channels.flatMap((channel) => seeds.map((seed) => channelSecret(seed, channel)))
      const root = boxPairFromSeed(nodeSeed(treeSeed, rootNode)).key
      return { channels, box: boxFor(root, channels.length === 0 ? seeds : own) }
    })
  }
}

interface Opened {
  readonly secrets: readonly Bytes[]
  /** Whether they are seeds, and not the secrets of single channels. */
  readonly areSeeds: boolean
}

/** What the record gives this reader. */
export function openChannelKeys(record: KeyRecord, reader: ReaderSecret): Opened {
  if ('channel' in reader) return { secrets: reader.channelSecrets, areSeeds: false }
  const keys = channelKeysOf(record)
  const open = (bytes: Bytes | undefined, pair: BoxPair): readonly Bytes[] =>
    bytes === undefined ? [] : split(openBox(bytes, NONCE.channelKeys, record.sender, pair))
  if (!('seeds' in reader)) {
    const entry = keys?.signers.find((one) => equal(one.reader, reader.key))
    return { secrets: open(entry?.box, reader), areSeeds: true }
  }
  const entry =
    keys?.invites[record.invites.findIndex(({ invite }) => equal(invite, reader.invite))]
  const [root] = reader.seeds
  const secrets = root === undefined ? [] : open(entry?.box, boxPairFromSeed(root))
  return { secrets, areSeeds: entry?.channels.length === 0 }
}

/** A secret is checked against its public key, so any record may supply it. */
export function findChannelPair(
  trustState: TrustState,
  { channel, channelKey }: { readonly channel: string; readonly channelKey: Bytes },
  reader: ReaderSecret
): BoxPair | null {
  for (const record of heldRecords(trustState).flatMap(({ read }) => read() ?? [])) {
    const { secrets, areSeeds } = openChannelKeys(record, reader)
    const found = secrets
      .map((secret) => (areSeeds ? channelPair(secret, channel) : boxPairFromSeed(secret)))
      .find(({ key }) => equal(key, channelKey))
    if (found !== undefined) return found
  }
  return null
}

/**
 * Exchanges the root's key for the secrets of one channel. Null if that is done or gains nothing,
 * or if the records do not yet give the node all that it needs without the root.
 */
export function limitToChannel(
  trustState: TrustState,
  keys: SlotKeys,
  channel: string
): ChannelSlotKeys | null {
  if ('channel' in keys) return null
  const held = heldRecords(trustState)
  const newest = held.find(({ isInForce }) => isInForce)?.read()
  const entry = newest?.invites.find(({ invite }) => equal(invite, keys.invite))
  if (!newest || entry === undefined || needsRoot(entry)) return null
  const records = held.flatMap(({ read }) => read() ?? [])
  if (limitedInvites([newest]).get(toHex(keys.invite))?.length === 1) return null
  const secrets = records.flatMap((record) => secretsOfChannel(record, keys, channel))
  const distinct = [...new Map(secrets.map((secret) => [toHex(secret), secret])).values()]
  if (distinct.length === 0) return null
  const channelSecrets = distinct.slice(0, channelSecretsMax)
  return { ...keys, seeds: keys.seeds.slice(1), channel, channelSecrets }
}

function secretsOfChannel(record: KeyRecord, keys: SlotKeys, channel: string): readonly Bytes[] {
  const { secrets, areSeeds } = openChannelKeys(record, keys)
  if (areSeeds) return secrets.map((seed) => channelSecret(seed, channel))
  const channels = limitedInvites([record]).get(toHex(keys.invite)) ?? []
  const perChannel = secrets.length / channels.length
  return secrets.filter((_, index) => channels[Math.floor(index / perChannel)] === channel)
}

/** By hex key, the invites that the records limit to some channels. */
export function limitedInvites(records: readonly KeyRecord[]): Map<string, readonly string[]> {
  return new Map(
    records.flatMap((record) => {
      const entries = channelKeysOf(record)?.invites ?? []
      return record.invites
        .map(({ invite }, index) => [toHex(invite), entries[index]?.channels ?? []] as const)
        .filter(([, channels]) => channels.length > 0)
    })
  )
}
