/** The key record of a private network, and the statements that carry it in parts. */
import { alloc, concat, isZero } from '../../base/bytes.ts'
import { authorityBytesMax } from '../../base/limits.ts'
import { encodeWhole, refine, struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { inOrder, list } from '../codec/collections.ts'
import { blob, fixed, id, key, u16, u32, u8, within } from '../codec/primitives.ts'
import { head } from './common-fields.ts'

/** Not critical, so older nodes ignore it. */
export const keyPartType = 128
export const keyPartBytes = 12_000
export const keyPartsMax = 32
export const earlierGroupsMax = 128
const invitesMax = 2_048
const enrollersMax = 64
export const enrollerBoxBytesMax = 16 + 32 * invitesMax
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
    /** The group secret, once for each tree node that covers the other slots. */
    boxes: inOrder(32_768, secretBox)
  }),
  ({ slots, revoked }, fail) => {
    if (revoked.some((slot) => slot >= slots)) fail('NOT_CANONICAL', 'slot outside the invite')
  }
)

export type ReaderBox = KeyRecord['signers'][number]

/** Gives the secret of a group key to everyone who may read releases. */
export type KeyRecord = Infer<typeof record>
const record = struct({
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
  record,
  recordBytesMax
)
