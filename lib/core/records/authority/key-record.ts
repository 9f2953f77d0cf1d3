/** The key record of a private network, and the statements that carry it in parts. */
import { alloc, concat, isZero, type Bytes } from '../../base/bytes.ts'
import { authorityBytesMax } from '../../base/limits.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec } from '../codec/codec.ts'
import { inOrder, list } from '../codec/collections.ts'
import { blob, fixed, id, key, u16, u32, u8, within } from '../codec/primitives.ts'
import { head, type Head } from './common-fields.ts'

/** Not critical, so older nodes ignore it. */
export const keyPartType = 128
export const keyPartBytes = 12_000
export const keyPartsMax = 32
export const earlierGroupsMax = 128
const invitesMax = 2_048
const enrollersMax = 64
export const recordBytesMax = keyPartBytes * keyPartsMax

/** A slice of an encoded record, signed by `author`, who holds an enrol key. */
export interface KeyPart {
  readonly head: Head
  readonly author: Bytes
  readonly generation: number
  /** The hash of the whole record. */
  readonly digest: Bytes
  readonly index: number
  readonly count: number
  readonly bytes: Bytes
}

export interface ReaderBox {
  readonly reader: Bytes
  readonly box: Bytes
}

export interface InviteEntry {
  readonly invite: Bytes
  readonly enrol: Bytes
  readonly slots: number
  readonly revoked: readonly number[]
  /** The group secret, once for each tree node that covers the other slots. */
  readonly boxes: readonly Bytes[]
}

/** Gives the secret of a group key to everyone who may read releases. */
export interface KeyRecord {
  readonly group: Bytes
  /** The one-time key from which all boxes are sent. */
  readonly sender: Bytes
  /** The secrets of earlier groups, boxed to `group`. */
  readonly earlier: Bytes
  /** The group secret, for each signer. */
  readonly signers: readonly ReaderBox[]
  readonly invites: readonly InviteEntry[]
  /** The seeds of the invites' key trees, in their order, for each enrol key. */
  readonly enrollers: readonly ReaderBox[]
}

const part: Codec<KeyPart> = refine(
  struct({
    head,
    author: key,
    generation: within(u32, { min: 1 }),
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

const inviteEntry: Codec<InviteEntry> = refine(
  struct({
    invite: key,
    enrol: key,
    slots: within(u16, { min: 1 }),
    revoked: list(65_535, u16),
    boxes: inOrder(32_768, secretBox)
  }),
  ({ slots, revoked }, fail) => {
    if (revoked.some((slot) => slot >= slots)) fail('NOT_CANONICAL', 'slot outside the invite')
  }
)

const record = struct<KeyRecord>({
  group: key,
  sender: key,
  earlier: blob(16 + 32 * earlierGroupsMax),
  signers: list(256, struct<ReaderBox>({ reader: key, box: secretBox })),
  invites: inOrder(invitesMax, inviteEntry),
  enrollers: list(enrollersMax, struct<ReaderBox>({ reader: key, box: blob(16 + 32 * invitesMax) }))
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

export function encodeKeyPart(value: KeyPart): Bytes {
  return encodeWhole(part, value, 'key record part')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeKeyPart(body: Bytes): KeyPart {
  return decodeWhole(part, body, { what: 'key record part', bytesMax: authorityBytesMax })
}

export function encodeKeyRecord(value: KeyRecord): Bytes {
  return encodeWhole(record, value, 'key record')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeKeyRecord(bytes: Bytes): KeyRecord {
  return decodeWhole(record, bytes, { what: 'key record', bytesMax: recordBytesMax })
}
