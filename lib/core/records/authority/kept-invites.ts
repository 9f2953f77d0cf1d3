/** The extension in which a trust keeps the invites of enrol keys that were rotated. */
import { orNull } from '../../base/errors.ts'
import { memoize } from '../../base/memoize.ts'
import { decodeWhole, encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { joinExtension, list, partBytes, splitExtension, type Ext } from '../codec/collections.ts'
import { bool, key, u16 } from '../codec/primitives.ts'
import { slotClaim } from './revoked-claims.ts'
import type { Trust } from './trust.ts'

/** One value, cut into extensions. They are not critical, so older nodes still follow the trust. */
export const keptInvitesTags = Array.from({ length: 12 }, (_, index) => 144 + index)
const bytesMax = partBytes * keptInvitesTags.length

/** An invite with its revocations, whose statements end with the key that signed them. */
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
  return decode(ext)
}

/** Null if they do not fit. */
export function withRotatedKeys(trust: Trust, keys: readonly RotatedKey[]): Trust | null {
  const others = trust.ext.filter(({ tag }) => !keptInvitesTags.includes(tag))
  if (keys.length === 0) return { ...trust, ext: others }
  const whole = encodeWhole(rotatedKeys, keys, 'kept invites')
  if (whole.byteLength > bytesMax) return null
  return { ...trust, ext: [...others, ...splitExtension(keptInvitesTags, whole)] }
}

const decode = memoize((ext: readonly Ext[]): readonly RotatedKey[] => {
  const whole = joinExtension(keptInvitesTags, ext)
  if (whole.byteLength === 0) return []
  return orNull(() => decodeWhole(rotatedKeys, whole, { what: 'kept invites', bytesMax })) ?? []
})
