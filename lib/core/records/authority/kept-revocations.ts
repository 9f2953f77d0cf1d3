/** The extension in which a trust keeps the revocations that former enrol keys have signed. */
import { alloc } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { memoize } from '../../base/memoize.ts'
import { decodeWhole, encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { joinExtension, list, partBytes, splitExtension, type Ext } from '../codec/collections.ts'
import { blob, key } from '../codec/primitives.ts'
import { slotClaim } from './revoked-claims.ts'
import type { Trust } from './trust.ts'

/** Not critical, so older nodes still follow the trust. */
export const keptRevocationsTags = Array.from({ length: 8 }, (_, index) => 165 + index)
const bytesMax = partBytes * keptRevocationsTags.length
/** Of all kinds, in one trust. */
const extensionsMax = 16

/** This empty extension marks a revoke that a command has signed by itself, to keep a former key's. */
export const repeatTag = 131

export type KeptRevocations = Infer<typeof codec>
const codec = struct({
  /** The enrol keys that this trust removes together with their revocations. */
  dropped: list(256, key),
  /** Invites and slots, as in a merged revoke. */
  entries: blob(bytesMax),
  claims: list(4_096, slotClaim)
})

const none: KeptRevocations = { dropped: [], entries: alloc(0), claims: [] }

/** Empty if the extension is missing or malformed. */
export function keptRevocationsOf({ ext }: Pick<Trust, 'ext'>): KeptRevocations {
  return decode(ext)
}

/** Null if they do not fit beside the trust's other extensions. */
export function withKeptRevocations(trust: Trust, kept: KeptRevocations): Trust | null {
  const others = trust.ext.filter(({ tag }) => !keptRevocationsTags.includes(tag))
  const { dropped, entries, claims } = kept
  if (dropped.length + entries.byteLength + claims.length === 0) return { ...trust, ext: others }
  const whole = orNull(() => encodeWhole(codec, kept, 'kept revocations'))
  const roomBytes = Math.min(bytesMax, partBytes * (extensionsMax - others.length))
  if (whole === null || whole.byteLength > roomBytes) return null
  return { ...trust, ext: [...others, ...splitExtension(keptRevocationsTags, whole)] }
}

const decode = memoize((ext: readonly Ext[]): KeptRevocations => {
  const whole = joinExtension(keptRevocationsTags, ext)
  if (whole.byteLength === 0) return none
  return orNull(() => decodeWhole(codec, whole, { what: 'kept revocations', bytesMax })) ?? none
})
