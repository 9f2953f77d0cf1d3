/**
 * Optional parts of a trust, the signed list of a network's keys. One says which signer owns each feed (a log
 * of statements). The others list changes of variables, invites and revocations that stay in force although
 * the key that signed them has been removed. An enrol key is one that issues and revokes invites.
 */

import { alloc, concat, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { memoize } from '../../base/memoize.ts'
import { decodeWhole, encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { joinExtension, list, partBytes, splitExtension, type Ext } from '../codec/collections.ts'
import { blob, bool, key, u16 } from '../codec/primitives.ts'
import { slotClaim } from './revoked-claims.ts'
import type { Trust } from './trust.ts'
import { changeRefBytes } from './variables.ts'

/** Not critical. Only publishers read it. */
export const feedOwnersTag = 164
/** The most extensions, of all kinds, in one trust. */
const extensionsMax = 16
const keyBytes = 32

export interface FeedOwner {
  readonly feed: Bytes
  /** The signing key. */
  readonly key: Bytes
}

export function feedOwnersOf({ ext }: Pick<Trust, 'ext'>): readonly FeedOwner[] {
  const bytes = ext.find(({ tag }) => tag === feedOwnersTag)?.bytes ?? new Uint8Array()
  const keyAt = (index: number): Bytes => bytes.subarray(index * keyBytes, (index + 1) * keyBytes)
  const length = Math.floor(bytes.byteLength / (2 * keyBytes))
  return Array.from({ length }, (_, at) => ({ feed: keyAt(2 * at), key: keyAt(2 * at + 1) }))
}

/** Records the owners of the listed feeds, unless there is only one feed, or no room. */
export function withFeedOwners(trust: Trust, added: readonly FeedOwner[]): Trust {
  const known = [...feedOwnersOf(trust), ...added]
  const owners = trust.feeds.flatMap((feed) => known.find((one) => equal(one.feed, feed)) ?? [])
  const ext = trust.ext.filter(({ tag }) => tag !== feedOwnersTag)
  if (trust.feeds.length < 2 || owners.length === 0 || ext.length >= extensionsMax)
    return { ...trust, ext }
  const bytes = concat(owners.flatMap((owner) => [owner.feed, owner.key]))
  return { ...trust, ext: [...ext, { tag: feedOwnersTag, bytes }] }
}

/** Not critical, so older nodes still follow the trust. */
export const keptChangesTags = Array.from({ length: 8 }, (_, index) => 156 + index)
const refsPerTag = 1_024 / changeRefBytes

/** The id prefixes, in hex, of the changes of variables that stay in force. */
export function keptChangesOf({ ext }: Pick<Trust, 'ext'>): ReadonlySet<string> {
  return decodeChanges(ext)
}

/** Null if they do not fit. */
export function withKeptChanges(trust: Trust, ids: readonly Bytes[]): Trust | null {
  if (ids.length > refsPerTag * keptChangesTags.length) return null
  const refs = ids.map((id) => id.subarray(0, changeRefBytes))
  const parts = keptChangesTags
    .map((tag, i) => ({ tag, bytes: concat(refs.slice(i * refsPerTag, (i + 1) * refsPerTag)) }))
    .filter(({ bytes }) => bytes.byteLength > 0)
  return {
    ...trust,
    ext: [...trust.ext.filter(({ tag }) => !keptChangesTags.includes(tag)), ...parts]
  }
}

const decodeChanges = memoize((ext: readonly Ext[]): ReadonlySet<string> => {
  const parts = ext.filter(({ tag }) => keptChangesTags.includes(tag))
  return new Set(parts.flatMap(({ bytes }) => toHex(bytes).match(/.{32}/g) ?? []))
})

/** One value, cut into extensions. They are not critical, so older nodes still follow the trust. */
export const keptInvitesTags = Array.from({ length: 12 }, (_, index) => 144 + index)
const invitesBytesMax = partBytes * keptInvitesTags.length

/**
 * An invite that stays valid. Its revocations are copied here, since they lapse with the key that signed
 * them.
 */
export type KeptInvite = Infer<typeof keptInvite>
const keptInvite = struct({
  invite: key,
  revoked: list(65_535, u16),
  claims: list(4_096, slotClaim)
})

export type RotatedKey = Infer<typeof rotatedKey>
const rotatedKey = struct({
  enrol: key,
  /** The root signers state that nobody else has the key. */
  isPlanned: bool,
  invites: list(65_535, keptInvite)
})
const rotatedKeys = list(4_096, rotatedKey)

/** Empty if the extension is missing or malformed. */
export function rotatedKeysOf({ ext }: Pick<Trust, 'ext'>): readonly RotatedKey[] {
  return decodeInvites(ext)
}

/** Null if they do not fit. */
export function withRotatedKeys(trust: Trust, keys: readonly RotatedKey[]): Trust | null {
  const others = trust.ext.filter(({ tag }) => !keptInvitesTags.includes(tag))
  if (keys.length === 0) return { ...trust, ext: others }
  const whole = encodeWhole(rotatedKeys, keys, 'kept invites')
  if (whole.byteLength > invitesBytesMax) return null
  return { ...trust, ext: [...others, ...splitExtension(keptInvitesTags, whole)] }
}

const decodeInvites = memoize((ext: readonly Ext[]): readonly RotatedKey[] => {
  const whole = joinExtension(keptInvitesTags, ext)
  if (whole.byteLength === 0) return []
  return (
    orNull(() =>
      decodeWhole(rotatedKeys, whole, { what: 'kept invites', bytesMax: invitesBytesMax })
    ) ?? []
  )
})

/** Not critical, so older nodes still follow the trust. */
export const keptRevocationsTags = Array.from({ length: 8 }, (_, index) => 165 + index)
const revocationsBytesMax = partBytes * keptRevocationsTags.length

/** Marks a revoke that a command signed automatically, to repeat the revocations of a removed key. */
export const repeatTag = 131

export type KeptRevocations = Infer<typeof keptRevocations>
const keptRevocations = struct({
  /** The enrol keys that this trust removes together with their revocations. */
  dropped: list(256, key),
  /** The revoked invites and slots (one slot per node), encoded as in a merged revoke. */
  entries: blob(revocationsBytesMax),
  claims: list(4_096, slotClaim)
})

const none: KeptRevocations = { dropped: [], entries: alloc(0), claims: [] }

/** Empty if the extension is missing or malformed. */
export function keptRevocationsOf({ ext }: Pick<Trust, 'ext'>): KeptRevocations {
  return decodeRevocations(ext)
}

/** Null if they do not fit beside the trust's other extensions. */
export function withKeptRevocations(trust: Trust, kept: KeptRevocations): Trust | null {
  const others = trust.ext.filter(({ tag }) => !keptRevocationsTags.includes(tag))
  const { dropped, entries, claims } = kept
  if (dropped.length + entries.byteLength + claims.length === 0) return { ...trust, ext: others }
  const whole = orNull(() => encodeWhole(keptRevocations, kept, 'kept revocations'))
  const roomBytes = Math.min(revocationsBytesMax, partBytes * (extensionsMax - others.length))
  if (whole === null || whole.byteLength > roomBytes) return null
  return { ...trust, ext: [...others, ...splitExtension(keptRevocationsTags, whole)] }
}

const decodeRevocations = memoize((ext: readonly Ext[]): KeptRevocations => {
  const whole = joinExtension(keptRevocationsTags, ext)
  if (whole.byteLength === 0) return none
  return (
    orNull(() =>
      decodeWhole(keptRevocations, whole, {
        what: 'kept revocations',
        bytesMax: revocationsBytesMax
      })
    ) ?? none
  )
})
