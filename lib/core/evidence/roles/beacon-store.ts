/**
 * Stores beacons: signed summaries of the network's current statements, which designated keys send
 * periodically so that a node can notice when updates are withheld from it.
 */

import { alloc, toHex, copy } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import type { Beacon, Evidence } from '../../records/evidence/types.ts'
import type { SetRef } from '../gossip-interface.ts'
import { toRoleRecord, conflictProof, type RoleRecord, type RoleStore } from './role-record.ts'
import type { RoleContext } from './role-context.ts'

type BeaconRecord = RoleRecord<Beacon>

const maxTtlMs = DAY
/** Sequence numbers kept per key: the newest, plus fallbacks in case it is used twice. */
const maxSeqsPerKey = 4

/** A key's beacons with one sequence number. If there are two, neither counts. */
interface Entry {
  readonly seq: number
  readonly records: readonly BeaconRecord[]
}

/** The newest beacons of each key. Replaying an older sequence number has no effect. */
export class BeaconStore implements RoleStore<Beacon> {
  #context: RoleContext
  /** By key, the highest seq first. */
  readonly #keys = new Map<string, readonly Entry[]>()

  constructor(context: RoleContext) {
    this.#context = context
  }

  read(evidence: Evidence, nowMs: number): BeaconRecord | null {
    const { body, signer, ttlS } = evidence
    if (body.tag !== 'beacon' || !this.#context.beacons.has(toHex(signer))) return null
    const ttlMs = ttlS === 0 ? maxTtlMs : ttlS * 1_000
    if (ttlMs > maxTtlMs) return null
    const { trustVersion, trustId, digest } = body.beacon
    const payload = { trustVersion, trustId: copy(trustId), digest: copy(digest) }
    return toRoleRecord(evidence, { payload, ttlMs, receivedMs: nowMs })
  }

  refOf(): SetRef {
    return { type: 51, subject: alloc(8), a: 0, b: 0, c: 0 }
  }

  has(record: BeaconRecord): boolean {
    const entry = this.#entries(record.signer).find(({ seq }) => seq === record.seq)
    return entry?.records.some(({ idHex }) => idHex === record.idHex) ?? false
  }

  canStore(record: BeaconRecord): boolean {
    return merge(this.#entries(record.signer), record).some(({ records }) =>
      records.includes(record)
    )
  }

  add(record: BeaconRecord): 'fresh' | 'stale' {
    const highest = this.#entries(record.signer)[0]?.seq ?? -1
    this.#keys.set(record.signer, merge(this.#entries(record.signer), record))
    // An older beacon is kept as a fallback but not relayed.
    return record.seq < highest ? 'stale' : 'fresh'
  }

  setContext(context: RoleContext): void {
    this.#context = context
    for (const signer of this.#keys.keys()) {
      if (!context.beacons.has(signer)) this.#keys.delete(signer)
    }
  }

  /** A key's beacons, newest first, omitting sequence numbers that were used twice. */
  signedBy(signer: string): readonly BeaconRecord[] {
    return this.#entries(signer).flatMap(({ records }) => (records.length === 1 ? records : []))
  }

  advertised(nowMs: number): readonly BeaconRecord[] {
    const newest = [...this.#keys.values()].flatMap(([entry]) => entry?.records ?? [])
    return newest.filter(({ endMs }) => nowMs <= endMs)
  }

  persistent(): readonly BeaconRecord[] {
    return [...this.#keys.values()].flatMap((entries) => entries.flatMap(({ records }) => records))
  }

  #entries(signer: string): readonly Entry[] {
    return this.#keys.get(signer) ?? []
  }
}

function merge(entries: readonly Entry[], record: BeaconRecord): readonly Entry[] {
  const same = entries.find(({ seq }) => seq === record.seq)
  const entry = { seq: record.seq, records: conflictProof([...(same?.records ?? []), record]) }
  const others = entries.filter(({ seq }) => seq !== record.seq)
  return [entry, ...others].toSorted((a, b) => b.seq - a.seq).slice(0, maxSeqsPerKey)
}
