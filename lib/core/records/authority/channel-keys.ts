/** The part of a key record that gives each reader the keys of the channels that it may read. */
import { alloc, concat, isZero } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { decodeWhole, encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { inOrder, list, type Ext } from '../codec/collections.ts'
import { blob, key, name } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import { enrollerBoxBytesMax, recordBytesMax, type KeyRecord } from './key-record.ts'

/** Several exist only if two enrollers each created one before they heard of the other. */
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

/** They take the place of enrollers with invalid keys, which older versions pass over. */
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
