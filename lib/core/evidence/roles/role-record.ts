/**
 * The record type and store interface for records signed by one key with a special role: brakes (temporary
 * blocks of a rollout), beacons (periodic summaries of the current statements), attestations (results of
 * rebuilding a release) and endorsements (an outside party's approval).
 */

import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import { evidenceId } from '../../trust/ids.ts'
import { maxClockSkewMs, type SetRef } from '../gossip-interface.ts'
import type { RoleContext } from './role-context.ts'

/** Evidence signed by a key that holds a role. Times are in unix ms. */
export interface RoleRecord<T> {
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
  readonly payload: T
}

/** Stores the records of one kind. Its contents do not depend on arrival order. */
export interface RoleStore<T> {
  /** Parses without verifying. Returns null if the kind, role, release or lifetime is invalid. */
  read(evidence: Evidence, nowMs: number): RoleRecord<T> | null
  refOf(record: RoleRecord<T>): SetRef
  has(record: RoleRecord<T>): boolean
  /** Whether the record would be stored. Called before the signature is verified. */
  canStore(record: RoleRecord<T>): boolean
  /** Adds a verified record. Returns `fresh` if it should be relayed. */
  add(record: RoleRecord<T>): 'fresh' | 'stale'
  /** Drops records whose key or release is no longer in the trust state. */
  setContext(context: RoleContext): void
  /** The records that peers would still accept. */
  advertised(nowMs: number): readonly RoleRecord<T>[]
  /** The records that must survive a restart. */
  persistent(): readonly RoleRecord<T>[]
}

/** Builds a record. `ttlMs` is how long after its timestamp it is still accepted. */
export function toRoleRecord<T>(
  evidence: Evidence,
  { payload, ttlMs, receivedMs }: { payload: T; ttlMs: number; receivedMs: number }
): RoleRecord<T> {
  const id = evidenceId(evidence)
  const tsMs = evidence.tsS * 1_000
  return {
    id,
    idHex: toHex(id),
    wire: evidence.wire,
    signer: toHex(evidence.signer),
    seq: evidence.seq,
    tsMs,
    endMs: tsMs + ttlMs + maxClockSkewMs,
    receivedMs,
    payload
  }
}

/** The two distinct records with the smallest ids, which suffice to prove a contradiction. */
export function conflictProof<T>(records: readonly RoleRecord<T>[]): readonly RoleRecord<T>[] {
  return uniqueRecords(records).toSorted(byId).slice(0, 2)
}

/** Removes duplicates, keeping the first occurrence. */
export function uniqueRecords<T>(records: readonly RoleRecord<T>[]): readonly RoleRecord<T>[] {
  return records.filter(
    ({ idHex }, i) => records.findIndex((record) => record.idHex === idHex) === i
  )
}

export function byId<T>(a: RoleRecord<T>, b: RoleRecord<T>): number {
  return a.idHex < b.idHex ? -1 : a.idHex > b.idHex ? 1 : 0
}
