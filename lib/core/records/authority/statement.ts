/**
 * The binary envelope of a statement (a record that a network's signers issue, such as a release): network,
 * type, body and signatures. This file neither decodes the body nor verifies signatures.
 */

import { copy, type Bytes } from '../../base/bytes.ts'
import {
  authorityBytesMax,
  entryBytesMax,
  releaseBytesMax,
  statementBytesMax,
  statementEntriesMax,
  trustBytesMax,
  trustEntriesMax
} from '../../base/limits.ts'
import {
  checkSize,
  encodeWhole,
  readWhole,
  struct,
  type Codec,
  type Infer
} from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import type { Reader } from '../codec/reader.ts'
import { blob, fixed, u8 } from '../codec/primitives.ts'
import { Writer } from '../codec/writer.ts'
import type { Control } from './control.ts'
import type { Era } from './era.ts'
import type { Release } from './release.ts'
import type { Revoke } from './revoke.ts'
import type { Trust } from './trust.ts'
import type { VariableChange } from './variables.ts'

/** Domain tag of authority statements; 19 bytes, no terminator. */
const STATEMENT_TAG = 'upswell/statement/1'

/** Wire numbers of authority statements. 128 to 255 must be ignored when unknown. */
export const STATEMENT = {
  trust: 1,
  release: 2,
  control: 3,
  era: 4,
  revoke: 5,
  variables: 129
} as const

/**
 * An Ed25519 signature. `proof` (416 bytes) is set if the signer adds a random value to the rollout order.
 */
export interface Signature {
  readonly key: Bytes
  readonly signature: Bytes
  readonly proof: Bytes | null
}

/**
 * `canonical` holds the bytes that are signed and hashed. The statement id does not cover the
 * signature entries.
 */
export interface Statement {
  readonly network: Bytes
  readonly type: number
  readonly body: Bytes
  readonly canonical: Bytes
  readonly entries: readonly Entry[]
}

export type Body =
  | { readonly tag: 'trust'; readonly trust: Trust }
  | { readonly tag: 'release'; readonly release: Release }
  | { readonly tag: 'control'; readonly control: Control }
  | { readonly tag: 'era'; readonly era: Era }
  | { readonly tag: 'revoke'; readonly revoke: Revoke }
  | { readonly tag: 'variables'; readonly variables: VariableChange }
  /** Any other type ≥ 128: stored and relayed, but otherwise ignored. */
  | { readonly tag: 'unknown'; readonly type: number }

/** The fields from which a statement is encoded. */
export type StatementParts = Pick<Statement, 'network' | 'type' | 'body' | 'entries'>

/** A raw, unverified signature entry. */
export type Entry = Infer<typeof entry>
export const entry = struct({ alg: u8, bytes: blob(entryBytesMax) })

/** Reads length-prefixed bytes as a view. All parts of a statement share one copy of its bytes. */
function readView(reader: Reader, bytesMax: number): Bytes {
  const size = reader.uint()
  if (size > bytesMax) reader.fail('OVER_LIMIT', `at most ${bytesMax} bytes, have ${size}`)
  return reader.view(size)
}

const entryView: Codec<Entry> = {
  write: (writer, value) => entry.write(writer, value),
  read(reader) {
    const alg = reader.u8()
    reader.enter('bytes')
    const bytes = readView(reader, entryBytesMax)
    reader.leave()
    return { alg, bytes }
  }
}
// Upper bounds for any trust. The exact bound is checked once the trust is known.
const statementEntries = inOrder(statementEntriesMax, entryView)
const trustEntries = inOrder(trustEntriesMax, entryView)

const network = fixed(32)

const statement: Codec<Statement> = {
  write(writer, value) {
    writer.raw(value.canonical)
    const codec = usesTrustLimit(value.type) ? trustEntries : statementEntries
    codec.write(writer, value.entries)
  },
  read(reader) {
    const start = reader.offset
    reader.tag(STATEMENT_TAG)
    reader.enter('network')
    const net = reader.view(32)
    reader.leave()
    const type = reader.field('type', () => reader.u8())
    reader.enter('body')
    const bytesMax = canonicalMax(type)
    const body = readView(reader, bytesMax)
    reader.leave()
    const canonical = reader.since(start)
    checkSize(canonical.byteLength, { what: 'statement', bytesMax })
    reader.enter('signatures')
    const entries = usesTrustLimit(type) ? trustEntries.read(reader) : statementEntries.read(reader)
    reader.leave()
    return { network: net, type, body, canonical, entries }
  }
}

function usesTrustLimit(type: number): boolean {
  return type <= 1 || type >= 128
}

/** The maximum size of the canonical bytes, which exclude signatures. */
function canonicalMax(type: number): number {
  if (type === STATEMENT.trust) return trustBytesMax
  return type === STATEMENT.release ? releaseBytesMax : authorityBytesMax
}

/** The bytes that are signed and hashed: domain tag, network, type, body. Throws `OVER_LIMIT`. */
export function encodeCanonical(net: Bytes, type: number, body: Bytes): Bytes {
  const writer = new Writer('statement')
  writer.tag(STATEMENT_TAG)
  network.write(writer, net)
  writer.u8(type)
  blob(canonicalMax(type)).write(writer, body)
  const canonical = writer.finish()
  checkSize(canonical.byteLength, { what: 'statement', bytesMax: canonicalMax(type) })
  return canonical
}

/** Encodes a statement with its entries in the given order. Throws `OVER_LIMIT`. */
export function encodeStatement(parts: StatementParts): Bytes {
  const canonical = encodeCanonical(parts.network, parts.type, parts.body)
  const bytes = encodeWhole(statement, { ...parts, canonical }, 'statement')
  checkSize(bytes.byteLength, { what: 'statement', bytesMax: statementBytesMax })
  return bytes
}

/**
 * Decodes the envelope of any type; use `decodeBody` for the content. Entries may be unordered,
 * repeated or of unknown algorithms. Throws `OVER_LIMIT` or `NOT_CANONICAL`.
 */
export function decodeStatement(bytes: Bytes): Statement {
  const options = { what: 'statement', bytesMax: statementBytesMax }
  checkSize(bytes.byteLength, options)
  return readWhole(statement, copy(bytes), options)
}
