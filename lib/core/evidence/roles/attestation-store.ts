/**
 * Stores attestations, in which a builder listed in the trust (the network's signed list of keys) signs the
 * digest that it got by rebuilding a release. A digest that differs from the release's is a dispute.
 */

import { equal, toHex, type Bytes, copy } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { SetRef } from '../gossip-interface.ts'
import { toRoleRecord, type RoleRecord, type RoleStore } from './role-record.ts'
import type { RoleContext } from './role-context.ts'

export interface AttestationPayload {
  readonly release: Bytes
  /** The release id, in hex. */
  readonly hex: string
  /** Index of the artifact in the release. */
  readonly index: number
  /** Whether the rebuilt tree matches the signed one. */
  readonly agrees: boolean
  readonly treeDigest: Bytes
  /** Expiry in unix ms. `Infinity`: valid as long as its release. */
  readonly untilMs: number
}

type AttestationRecord = RoleRecord<AttestationPayload>

/**
 * One builder's attestations of one artifact. A builder cannot withdraw a dispute, as the later
 * record might come from a stolen key; only a quorum can lift it.
 */
export interface AttestationSlot {
  readonly signer: string
  readonly index: number
  /** The newest matching attestation. */
  readonly agree: AttestationRecord | null
  /** The newest dispute, and the one that lasts longest. */
  readonly dispute: AttestationRecord | null
  readonly lasting: AttestationRecord | null
}

/** Maximum lifetime of an attestation that has an expiry. */
const maxTtlMs = 90 * DAY

/** Attestations of the builders that the trust lists: one slot per (builder, release, artifact). */
export class AttestationStore implements RoleStore<AttestationPayload> {
  #context: RoleContext
  /** By release, then by builder and artifact. */
  readonly #releases = new Map<string, Map<string, AttestationSlot>>()

  constructor(context: RoleContext) {
    this.#context = context
  }

  read(evidence: Evidence, nowMs: number): AttestationRecord | null {
    const { body, signer, subject, stage: index, ttlS, tsS } = evidence
    if (body.tag !== 'attest' || !this.#context.builders.has(toHex(signer))) return null
    const release = this.#context.releases.get(toHex(subject))
    const artifact = release?.body.artifacts[index]
    if (release === undefined || artifact === undefined || ttlS * 1_000 > maxTtlMs) return null
    const treeDigest = copy(body.attest.treeDigest)
    const ttlMs = ttlS === 0 ? Infinity : ttlS * 1_000
    const payload = {
      release: release.id,
      hex: toHex(release.id),
      index,
      agrees: equal(treeDigest, artifact.treeDigest),
      treeDigest,
      untilMs: tsS * 1_000 + ttlMs
    }
    return toRoleRecord(evidence, { payload, ttlMs, receivedMs: nowMs })
  }

  refOf({ payload }: AttestationRecord): SetRef {
    return { type: 48, subject: payload.release.slice(0, 8), a: 0, b: 0, c: 0 }
  }

  has(record: AttestationRecord): boolean {
    return slotRecords(this.#slot(record)).some(({ idHex }) => idHex === record.idHex)
  }

  canStore(record: AttestationRecord): boolean {
    return slotRecords(merge(this.#slot(record), record)).includes(record)
  }

  add(record: AttestationRecord): 'fresh' | 'stale' {
    const slots = this.#releases.get(record.payload.hex) ?? new Map<string, AttestationSlot>()
    slots.set(slotKey(record), merge(this.#slot(record), record))
    this.#releases.set(record.payload.hex, slots)
    return 'fresh'
  }

  setContext(context: RoleContext): void {
    this.#context = context
    const releaseIds = new Set([...context.releases.values()].map(({ id }) => toHex(id)))
    for (const [hex, slots] of this.#releases) {
      if (!releaseIds.has(hex)) this.#releases.delete(hex)
      for (const [name, { signer }] of slots) if (!context.builders.has(signer)) slots.delete(name)
    }
  }

  slotsOf(hex: string, index: number): readonly AttestationSlot[] {
    const slots = this.#releases.get(hex)
    return slots === undefined ? [] : [...slots.values()].filter((slot) => slot.index === index)
  }

  advertised(nowMs: number): readonly AttestationRecord[] {
    return this.persistent().filter(({ endMs }) => nowMs <= endMs)
  }

  persistent(): readonly AttestationRecord[] {
    return [...this.#releases.values()].flatMap((slots) => [...slots.values()].flatMap(slotRecords))
  }

  #slot(record: AttestationRecord): AttestationSlot {
    const existing = this.#releases.get(record.payload.hex)?.get(slotKey(record))
    const { signer, payload } = record
    return existing ?? { signer, index: payload.index, agree: null, dispute: null, lasting: null }
  }
}

/** Each field keeps the maximum seen, which makes the result independent of arrival order. */
function merge(slot: AttestationSlot, record: AttestationRecord): AttestationSlot {
  if (record.payload.agrees) return { ...slot, agree: greater(slot.agree, record, bySeq) }
  return {
    ...slot,
    dispute: greater(slot.dispute, record, bySeq),
    lasting: greater(slot.lasting, record, byExpiry)
  }
}

type Compare = (a: AttestationRecord, b: AttestationRecord) => number

function greater(
  existing: AttestationRecord | null,
  record: AttestationRecord,
  compare: Compare
): AttestationRecord {
  return existing === null || compare(record, existing) > 0 ? record : existing
}

/** Compares by sequence number; the smaller id wins a tie. */
function bySeq(a: AttestationRecord, b: AttestationRecord): number {
  return a.seq - b.seq || (a.idHex < b.idHex ? 1 : a.idHex > b.idHex ? -1 : 0)
}

function byExpiry(a: AttestationRecord, b: AttestationRecord): number {
  const [endA, endB] = [a.payload.untilMs, b.payload.untilMs]
  return endA === endB ? bySeq(a, b) : endA > endB ? 1 : -1
}

/** The distinct records of a slot. */
export function slotRecords({
  agree,
  dispute,
  lasting
}: AttestationSlot): readonly AttestationRecord[] {
  return [agree, dispute, lasting === dispute ? null : lasting].filter((record) => record !== null)
}

function slotKey({ signer, payload }: AttestationRecord): string {
  return `${signer} ${payload.index}`
}
