/**
 * The formats of the files that signers pass on by hand, each as one line of z-base-32: a request to sign a
 * statement, its answer, a card (a signer's public keys) and an invite file (the secret with which a node
 * joins). A trust is the signed, versioned list of a network's keys.
 */

import { concat, fromText, type Bytes } from '../base/bytes.ts'
import { entryBytesMax, membershipBytesMax, statementBytesMax } from '../base/limits.ts'
import { signedInvite } from './authority/membership.ts'
import {
  decodeStatement,
  encodeStatement,
  entry as entryCodec,
  type Statement,
  type StatementParts
} from './authority/statement.ts'
import {
  decodeWhole,
  encodeWhole,
  struct,
  tagged,
  encodeAndDecode,
  type Codec,
  type Infer
} from './codec/codec.ts'
import { opt } from './codec/collections.ts'
import { fixed, id, key, text, u32, uint, within } from './codec/primitives.ts'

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

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. */
export function decodeRequest(bytes: Bytes): Statement {
  const bytesMax = statementBytesMax + REQUEST_TAG.length
  return decodeWhole(request, bytes, { what: 'request', bytesMax })
}

/** One signer's entry for the statement of that id. */
export type Answer = Infer<typeof answer>
const answer = tagged(ANSWER_TAG, struct({ statement: id, entry: entryCodec }))

export const [encodeAnswer, decodeAnswer] = encodeAndDecode('answer', answer, 64 + entryBytesMax)

/** A signer's public keys, as collected by the founder of a network. */
export interface Card extends Infer<typeof commonFields> {
  /** The X25519 key with which an external signer reads private releases. */
  readonly reader?: Bytes
  /** Made by `key` over `cardCanonical`. */
  readonly signature: Bytes
}

export type CardFields = Omit<Card, 'signature'>

const draw = opt(struct({ root: id, first: u32 }))
const commonFields = tagged(CARD_TAG, struct({ label: text(32), key, feed: key, draw }))
const signature = fixed(64)

/** A reader key is present if more than the signature remains. */
const card: Codec<Card> = {
  write(writer, value) {
    writer.raw(cardCanonical(value))
    signature.write(writer, value.signature)
  },
  read: (input) => ({
    ...commonFields.read(input),
    ...(input.remaining === 96 && { reader: key.read(input) }),
    signature: input.field('signature', () => signature.read(input))
  })
}

/** The signed bytes of a card: everything except the signature. */
export function cardCanonical(fields: CardFields): Bytes {
  const common = encodeWhole(commonFields, fields, 'card')
  return fields.reader ? concat([common, encodeWhole(key, fields.reader, 'card')]) : common
}

/** A card with the signature that `sign` makes over its canonical bytes. */
export function encodeCard(fields: CardFields, sign: (canonical: Bytes) => Bytes): Bytes {
  return encodeWhole(card, { ...fields, signature: sign(cardCanonical(fields)) }, 'card')
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. Does not verify the signature. */
export function decodeCard(bytes: Bytes): Card {
  return decodeWhole(card, bytes, { what: 'card', bytesMax: 256 })
}

/** The secret a new node joins with: an invite, its key seed and a trust checkpoint. */
export type InviteFile = Infer<typeof inviteFile>
const inviteFile = struct({
  invite: signedInvite,
  seed: fixed(32),
  /**
   * The version and id of the trust that the new node starts from. For version 1, the id is the network's.
   */
  join: struct({ version: within(uint, { min: 1 }), trustId: id })
})

export const [encodeInviteFile, decodeInviteFile] = encodeAndDecode(
  'invite file',
  inviteFile,
  membershipBytesMax + 128
)
