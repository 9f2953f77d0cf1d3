/**
 * Reassembles key records from the parts that a node has stored, and decides which to keep. A key record
 * distributes the key that decrypts private releases. Its author needs the role `enrol` (may issue invites)
 * in the trust, the network's signed list of keys.
 */

import { compare, concat, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { memoize } from '../../base/memoize.ts'
import {
  decodeKeyPart,
  decodeKeyRecord,
  keyPartType,
  type KeyPart,
  type KeyRecord
} from '../../records/authority/key-record.ts'
import { hash } from '../hash.ts'
import type { ParsedStatement } from '../state/known-statement.ts'
import { hasKey } from '../state/quorum.ts'
import type { TrustState } from '../state/trust-state.ts'

/** Two, because two machines may share an enrol key, and each may list invites that the other lacks. */
const recordsPerAuthor = 2

export interface HeldRecord extends Pick<KeyPart, 'head' | 'author' | 'generation' | 'digest'> {
  /** The statements of its parts. */
  readonly ids: readonly Bytes[]
  /** Whether its author has the role `enrol` in the current trust. */
  readonly isInForce: boolean
  /** Null if a part is missing or the record is invalid. */
  readonly read: () => KeyRecord | null
}

interface HeldPart extends KeyPart {
  readonly id: Bytes
}

type Held = Pick<TrustState, 'held' | 'trust'>

const decodePart = memoize((body: Bytes) => orNull(() => decodeKeyPart(body)))

/** Null for any other statement, including a part that is malformed or not signed by its author. */
export function keyPartOf({ tag, known }: ParsedStatement): KeyPart | null {
  if (tag !== 'other' || known.body.type !== keyPartType) return null
  const part = decodePart(known.statement.body)
  return part !== null && known.signers.some((key) => equal(key, part.author)) ? part : null
}

/** The two newest records of each author, newest first. Independent of the order of arrival. */
export function heldRecords({ held, trust }: Held): readonly HeldRecord[] {
  const byRecord = new Map<string, HeldPart[]>()
  for (const part of heldParts(held).toSorted(newestFirst)) {
    const name = `${toHex(part.author)} ${part.generation} ${toHex(part.digest)}`
    const parts = byRecord.get(name) ?? []
    if (parts.at(-1)?.index !== part.index) byRecord.set(name, [...parts, part])
  }
  const records: HeldRecord[] = []
  for (const parts of byRecord.values()) {
    const [first] = parts
    if (first === undefined) continue
    const { head, author, generation, digest } = first
    if (records.filter((other) => equal(other.author, author)).length >= recordsPerAuthor) continue
    const isInForce = trust !== null && hasKey(trust.body, 'enrol', author)
    const ids = parts.map(({ id }) => id)
    records.push({ head, author, generation, digest, ids, isInForce, read: () => assemble(parts) })
  }
  return records
}

/** Hex ids of the parts that belong to none of `heldRecords`. */
export function supersededParts(state: Held): readonly string[] {
  const kept = new Set(heldRecords(state).flatMap(({ ids }) => ids.map(toHex)))
  return heldParts(state.held)
    .map(({ id }) => toHex(id))
    .filter((hex) => !kept.has(hex))
}

function heldParts(held: TrustState['held']): readonly HeldPart[] {
  const parts: HeldPart[] = []
  for (const { parsed, settled } of held.values()) {
    const part = settled ? keyPartOf(parsed) : null
    if (part !== null) parts.push({ ...part, id: parsed.known.id })
  }
  return parts
}

function newestFirst(a: HeldPart, b: HeldPart): number {
  const byRecord = b.generation - a.generation || compare(a.digest, b.digest)
  return byRecord || a.index - b.index || compare(a.id, b.id)
}

function assemble(parts: readonly KeyPart[]): KeyRecord | null {
  const bytes = concat(parts.map((part) => part.bytes))
  const digest = hash([bytes])
  const isWhole = parts.every((part) => part.count === parts.length && equal(part.digest, digest))
  return isWhole ? orNull(() => decodeKeyRecord(bytes)) : null
}
