/** The record type and store interface shared by brakes, beacons, attestations and endorsements. */
import { concat, toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import { evidenceId } from '../../trust/ids.ts'
import type { SetRef } from '../ports.ts'
import { skewMs } from '../answers.ts'
import type { Ground } from './ground.ts'

/** Evidence signed by a key that holds a role. Times are in unix ms. */
export interface Act<T> {
  readonly id: Bytes
  readonly idHex: string
  readonly wire: Bytes
  /** The signer's key, in hex. */
  readonly signer: string
  readonly seq: number
  readonly tsMs: number
  /** The record is not accepted after this time. `Infinity`: valid as long as its release. */
  readonly endMs: number
  readonly receivedMs: number
  readonly said: T
}

/** Stores the records of one kind. Its contents do not depend on arrival order. */
export interface Book<T> {
  /** Parses without verifying. Returns null if the kind, role, release or lifetime is invalid. */
  read(evidence: Evidence, nowMs: number): Act<T> | null
  refOf(record: Act<T>): SetRef
  holds(record: Act<T>): boolean
  /** Whether the record would be stored. Called before the signature is verified. */
  hasRoom(record: Act<T>): boolean
  /** Adds a verified record. Returns `news` if it should be relayed. */
  add(record: Act<T>): 'news' | 'quiet'
  /** Drops records whose key or release is no longer in the trust state. */
  setGround(context: Ground): void
  /** The records that peers would still accept. */
  told(nowMs: number): readonly Act<T>[]
  /** The records that must survive a restart. */
  kept(): readonly Act<T>[]
}

/** Builds a record. `ttlMs` is how long after its timestamp it is still accepted. */
export function actOf<T>(
  evidence: Evidence,
  { said: payload, ttlMs, receivedMs }: { said: T; ttlMs: number; receivedMs: number }
): Act<T> {
  const id = evidenceId(evidence)
  const tsMs = evidence.tsS * 1_000
  return {
    id,
    idHex: toHex(id),
    wire: evidence.wire,
    signer: toHex(evidence.signer),
    seq: evidence.seq,
    tsMs,
    endMs: tsMs + ttlMs + skewMs,
    receivedMs,
    said: payload
  }
}

/** Copies decoded bytes, which would otherwise keep their whole network frame in memory. */
export function own(bytes: Bytes): Bytes {
  return concat([bytes])
}

/** The two distinct records with the smallest ids, which suffice to prove a contradiction. */
export function proofOf<T>(records: readonly Act<T>[]): readonly Act<T>[] {
  return unique(records).toSorted(byId).slice(0, 2)
}

/** Removes duplicates, keeping the first occurrence. */
export function unique<T>(records: readonly Act<T>[]): readonly Act<T>[] {
  return records.filter(({ idHex }, i) => records.findIndex((record) => record.idHex === idHex) === i)
}

export function byId<T>(a: Act<T>, b: Act<T>): number {
  return a.idHex < b.idHex ? -1 : a.idHex > b.idHex ? 1 : 0
}
