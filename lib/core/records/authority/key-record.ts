/**
 * The format of the key record, which distributes the secret of the group key to which a private network's
 * releases are encrypted. It holds that secret in encrypted boxes for each signer and for each invite's
 * unrevoked slots (one slot per node). An enroller, whose key issues invites, publishes it in parts.
 */

import { alloc, concat, isZero } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { authorityBytesMax } from '../../base/limits.ts'
import {
  decodeWhole,
  encodeAndDecode,
  encodeWhole,
  refine,
  struct,
  type Infer
} from '../codec/codec.ts'
import { inOrder, list, type Ext } from '../codec/collections.ts'
import { blob, fixed, id, key, name, u16, u32, u8, within } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import { head } from './common-fields.ts'

/** The statement type of a part. Older nodes ignore types from 128. */
export const keyPartType = 128
export const keyPartBytes = 12_000
export const keyPartsMax = 32
export const earlierGroupsMax = 128
const invitesMax = 2_048
const enrollersMax = 64
const enrollerBoxBytesMax = 16 + 32 * invitesMax
export const recordBytesMax = keyPartBytes * keyPartsMax

/** A slice of an encoded record, signed by `author`, who holds an enrol key. */
export type KeyPart = Infer<typeof part>
const part = refine(
  struct({
    head,
    author: key,
    generation: within(u32, { min: 1 }),
    /** The hash of the whole record. */
    digest: id,
    index: u8,
    count: within(u8, { min: 1, max: keyPartsMax }),
    bytes: blob(keyPartBytes)
  }),
  ({ index, count }, fail) => {
    if (index >= count) fail('NOT_CANONICAL', `part ${index} of ${count}`)
  }
)

const secretBox = fixed(48)

export type InviteEntry = Infer<typeof inviteEntry>
const inviteEntry = refine(
  struct({
    invite: key,
    enrol: key,
    slots: within(u16, { min: 1 }),
    revoked: list(65_535, u16),
    /**
     * The group secret, boxed to each node of the invite's key tree that is needed to cover the unrevoked
     * slots.
     */
    boxes: inOrder(32_768, secretBox)
  }),
  ({ slots, revoked }, fail) => {
    if (revoked.some((slot) => slot >= slots)) fail('NOT_CANONICAL', 'slot outside the invite')
  }
)

export type ReaderBox = KeyRecord['signers'][number]

/** Gives the secret of a group key to everyone who may read releases. */
export type KeyRecord = Infer<typeof keyRecord>
const keyRecord = struct({
  group: key,
  /** The one-time key from which all boxes are sent. */
  sender: key,
  /** The secrets of earlier groups, boxed to `group`. */
  earlier: blob(16 + 32 * earlierGroupsMax),
  /** The group secret, for each signer. */
  signers: list(256, struct({ reader: key, box: secretBox })),
  invites: inOrder(invitesMax, inviteEntry),
  /** The seeds of the invites' key trees, in their order, for each enrol key. */
  enrollers: list(enrollersMax, struct({ reader: key, box: blob(enrollerBoxBytesMax) }))
})

/**
 * Adds the trust version under which each invite was issued, or 0 if unknown. It takes the place of
 * an enroller with an invalid key, which older versions pass over.
 */
export function withIssueVersions(value: KeyRecord, versions: readonly number[]): KeyRecord {
  if (value.enrollers.length >= enrollersMax) return value
  const box = concat(versions.map((version) => encodeWhole(u32, version, 'version')))
  return { ...value, enrollers: [{ reader: alloc(32), box }, ...value.enrollers] }
}

/** In the order of the invites; empty if the record has none. */
export function issueVersionsOf({ invites, enrollers }: KeyRecord): readonly number[] {
  const box = enrollers.find(({ reader }) => isZero(reader))?.box
  if (box?.byteLength !== 4 * invites.length) return []
  const view = new DataView(box.buffer, box.byteOffset, box.byteLength)
  return invites.map((_, index) => view.getUint32(4 * index, true))
}

export const [encodeKeyPart, decodeKeyPart] = encodeAndDecode(
  'key record part',
  part,
  authorityBytesMax
)
export const [encodeKeyRecord, decodeKeyRecord] = encodeAndDecode(
  'key record',
  keyRecord,
  recordBytesMax
)

/** The most secrets per channel. Several exist only if two enrollers created one at the same time. */
export const channelSeedsMax = 4
/** An invite's extension, not critical. */
const inviteChannelsTag = 130

const channels = list(8, name)
const secrets = blob(16 + 32 * 8 * channelSeedsMax)

export type ChannelKeys = Infer<typeof channelKeys>
const channelKeys = struct({
  signers: list(256, struct({ reader: key, box: secrets })),
  /** In the order of the record's invites. One without channels may read every channel. */
  invites: inOrder(2_048, struct({ channels, box: secrets }))
})

/**
 * Adds the keys for each channel's variables, as `enrollers` entries with invalid keys, which older versions
 * skip.
 */
export function withChannelKeys(record: KeyRecord, value: ChannelKeys): KeyRecord {
  const whole = encodeWhole(channelKeys, value, 'channel keys')
  const parts = Array.from(
    { length: Math.ceil(whole.byteLength / enrollerBoxBytesMax) },
    (_, i) => ({
      reader: alloc(32).fill(i + 1, 31),
      box: whole.slice(i * enrollerBoxBytesMax, (i + 1) * enrollerBoxBytesMax)
    })
  )
  return { ...record, enrollers: [...parts, ...record.enrollers] }
}

/** Null if a version before 0.15.0 wrote the record. */
export function channelKeysOf({ enrollers, invites }: KeyRecord): ChannelKeys | null {
  const parts = enrollers.filter(({ reader }) => isZero(reader.subarray(0, 31)) && !isZero(reader))
  const options = { what: 'channel keys', bytesMax: recordBytesMax }
  const value = orNull(() => decodeWhole(channelKeys, concat(parts.map(({ box }) => box)), options))
  return value?.invites.length === invites.length ? value : null
}

export function inviteChannelsExtension(names: readonly string[]): readonly Ext[] {
  if (names.length === 0) return []
  return [{ tag: inviteChannelsTag, bytes: encodeWhole(channels, names, 'channels') }]
}

/** The channels to whose variables an invite is limited. Empty if it is not. */
export function inviteChannelsOf({ ext }: { readonly ext: readonly Ext[] }): readonly string[] {
  const found = readPolicyExtension(ext, inviteChannelsTag, channels)
  return typeof found === 'string' ? [] : found
}
