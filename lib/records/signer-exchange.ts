import { concat, fromText, type Bytes } from '../base/bytes.ts'
import { entryBytesMax, membershipBytesMax, statementBytesMax } from '../base/limits.ts'
import { signedInvite, type Invite } from './authority/membership.ts'
import {
  decodeStatement,
  encodeStatement,
  entry as entryCodec,
  type Entry,
  type Statement,
  type StatementParts
} from './authority/statement.ts'
import { decodeWhole, encodeWhole, struct, tagged, type Codec } from './codec/codec.ts'
import { inOrder, opt } from './codec/collections.ts'
import { fixed, id, key, text, u32, uint, within } from './codec/primitives.ts'

/**
 * Records that signers exchange by hand, each as one line of z-base-32: signature requests, their
 * answers, signer cards and invite files.
 */
const REQUEST_TAG = 'upswell/request/1'
const ANSWER_TAG = 'upswell/answer/1'
const CARD_TAG = 'upswell/card/1'

const request: Codec<Statement> = tagged(REQUEST_TAG, {
  write: (writer, value) => writer.raw(encodeStatement(value)),
  read: (reader) => decodeStatement(reader.rest())
})

/** Encodes a signature request, including the signatures so far. Throws `OVER_LIMIT`. */
export function encodeRequest(statement: StatementParts): Bytes {
  return concat([fromText(REQUEST_TAG), encodeStatement(statement)])
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` (S9). */
export function decodeRequest(bytes: Bytes): Statement {
  const bytesMax = statementBytesMax + REQUEST_TAG.length
  return decodeWhole(request, bytes, { what: 'request', bytesMax })
}

/** One signer's entry for the statement of that id. */
export interface Answer {
  readonly statement: Bytes
  readonly entry: Entry
}

const answer: Codec<Answer> = tagged(ANSWER_TAG, struct({ statement: id, entry: entryCodec }))

/** Throws `OVER_LIMIT` for an oversized entry. */
export function encodeAnswer(value: Answer): Bytes {
  return encodeWhole(answer, value, 'answer')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` (S9). */
export function decodeAnswer(bytes: Bytes): Answer {
  return decodeWhole(answer, bytes, { what: 'answer', bytesMax: 64 + entryBytesMax })
}

/** A signer's public keys, as collected by the founder of a network. */
export interface Card {
  readonly label: string
  readonly key: Bytes
  readonly feed: Bytes
  readonly draw: { readonly root: Bytes; readonly first: number } | null
  /** Made by `key` over `cardCanonical`. */
  readonly signature: Bytes
}

export type CardFields = Omit<Card, 'signature'>

const cardFields = {
  label: text(32),
  key,
  feed: key,
  draw: opt(struct<NonNullable<Card['draw']>>({ root: id, first: u32 }))
}
const unsignedCard: Codec<CardFields> = tagged(CARD_TAG, struct<CardFields>(cardFields))
const card: Codec<Card> = tagged(CARD_TAG, struct<Card>({ ...cardFields, signature: fixed(64) }))

/** The signed bytes of a card: everything except the signature. */
export function cardCanonical(fields: CardFields): Bytes {
  return encodeWhole(unsignedCard, fields, 'card')
}

/** A card with the signature that `sign` makes over its canonical bytes. */
export function encodeCard(fields: CardFields, sign: (canonical: Bytes) => Bytes): Bytes {
  return encodeWhole(card, { ...fields, signature: sign(cardCanonical(fields)) }, 'card')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` (S9). Does not verify the signature. */
export function decodeCard(bytes: Bytes): Card {
  return decodeWhole(card, bytes, { what: 'card', bytesMax: 256 })
}

/** How a new node reaches the network. It is not signed: peers are never trusted. */
export interface InviteAddresses {
  /** `HOST:PORT#KEY` each. */
  readonly peers: readonly string[]
  /** `HOST:PORT` of DHT nodes. Empty disables the DHT, and null selects the public one. */
  readonly bootstrap: readonly string[] | null
}

/** The secret a new node joins with: an invite, its key seed and a trust checkpoint. */
export interface InviteFile {
  readonly invite: Invite
  readonly seed: Bytes
  /** The checkpoint of the join string. For version 1, `trustId` is the network id. */
  readonly join: { readonly version: number; readonly trustId: Bytes }
  readonly addresses?: InviteAddresses | undefined
}

const inviteFields: Codec<Omit<InviteFile, 'addresses'>> = struct({
  invite: signedInvite,
  seed: fixed(32),
  join: struct<InviteFile['join']>({ version: within(uint, { min: 1 }), trustId: id })
})

const addressesMax = 16
const addressBytesMax = 330
const addressList = inOrder(addressesMax, text(addressBytesMax))
const inviteAddresses = tagged(
  'upswell/addresses/1',
  struct<InviteAddresses>({ peers: addressList, bootstrap: opt(addressList) })
)

/** Addresses are an optional suffix, so that version 0.2.0 can read a file without them. */
const inviteFile: Codec<InviteFile> = {
  write(writer, value) {
    inviteFields.write(writer, value)
    if (value.addresses !== undefined) inviteAddresses.write(writer, value.addresses)
  },
  read(reader) {
    const fields = inviteFields.read(reader)
    return reader.remaining === 0 ? fields : { ...fields, addresses: inviteAddresses.read(reader) }
  }
}

export function encodeInviteFile(value: InviteFile): Bytes {
  return encodeWhole(inviteFile, value, 'invite file')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` (S9). */
export function decodeInviteFile(bytes: Bytes): InviteFile {
  const bytesMax = membershipBytesMax + 256 + 2 * addressesMax * addressBytesMax
  return decodeWhole(inviteFile, bytes, { what: 'invite file', bytesMax })
}
