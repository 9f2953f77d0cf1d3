/**
 * A bounded set of signed records that ends up the same on every node. A signer's rank is a hash that the
 * caller supplies, so the lowest ranks are a random sample. To equivocate is to sign two records with one
 * number.
 */

import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import { type U64, byRank } from '../draws.ts'
import type { SetRef, SetView } from '../gossip-interface.ts'
import { OVERHEAD_BYTES } from '../evidence-budget.ts'
import { setView } from '../set-view-index.ts'

/** A verified record and its parsed payload. */
export interface VerifiedRecord<T> {
  readonly id: Bytes
  readonly idHex: string
  readonly wire: Bytes
  readonly seq: number
  readonly payload: T
}

/** A key's highest-numbered record, or two with that number, in which case neither counts. */
export interface SignerRecords<T> {
  readonly hex: string
  readonly key: Bytes
  readonly rank: U64
  readonly records: readonly VerifiedRecord<T>[]
}

/**
 * The latest record of each of the `max` lowest-ranked keys. A higher sequence number replaces a
 * lower one; two records with the same number are both kept as proof of equivocation. The contents
 * do not depend on order or repetition.
 */
export class RankedRecords<T> {
  readonly #max: number
  #order: readonly SignerRecords<T>[] = []
  #view: SetView | null = null
  /** Incremented on every change, to invalidate caches. */
  version = 0

  constructor(max: number) {
    this.#max = max
  }

  /** All signers, lowest rank first. */
  get all(): readonly SignerRecords<T>[] {
    return this.#order
  }

  has(hex: string, idHex: string): boolean {
    return this.#find(hex)?.records.some((record) => record.idHex === idHex) ?? false
  }

  /** Whether a record could be stored. Called before its signature is verified. */
  canStore({ hex, rank, seq }: { readonly hex: string; rank: U64; seq: number }): boolean {
    const existing = this.#find(hex)
    if (existing !== undefined) return seq >= seqOf(existing)
    const worst = this.#order[this.#max - 1]
    return worst === undefined || byRank({ rank, hex }, worst) < 0
  }

  /** Adds a verified record. Returns whether it should be relayed. */
  add(
    evidence: Evidence,
    details: { readonly id: Bytes; readonly rank: U64; readonly payload: T }
  ): boolean {
    const hex = toHex(evidence.signer)
    const idHex = toHex(details.id)
    const { wire, seq } = evidence
    const record: VerifiedRecord<T> = { id: details.id, idHex, wire, seq, payload: details.payload }
    const existing = this.#find(hex)
    const records = newest([...(existing?.records ?? []), record])
    if (!records.includes(record)) return false
    const signer = { hex, key: evidence.signer, rank: details.rank, records }
    const others = this.#order.filter((other) => other !== existing)
    const order = [...others, signer].toSorted(byRank).slice(0, this.#max)
    this.#setOrder(order)
    return order.includes(signer)
  }

  /** Estimated memory use. */
  get bytes(): number {
    return this.#order.length * OVERHEAD_BYTES.rankedRecord
  }

  clear(): void {
    this.#setOrder([])
  }

  /** Removes signers that are no longer members of the network. */
  retain(isMember: (signer: SignerRecords<T>) => boolean): void {
    const order = this.#order.filter(isMember)
    if (order.length < this.#order.length) this.#setOrder(order)
  }

  view(ref: SetRef): SetView {
    if (this.#view !== null) return this.#view
    const members = this.#order.flatMap(({ records }) =>
      records.map(({ id, wire }) => ({ id, wire }))
    )
    return (this.#view = setView(ref, members, this.#order[this.#max - 1]?.rank))
  }

  #find(hex: string): SignerRecords<T> | undefined {
    return this.#order.find((signer) => signer.hex === hex)
  }

  #setOrder(order: readonly SignerRecords<T>[]): void {
    this.#order = order
    this.#view = null
    this.version++
  }
}

/** A signer's record, or null if it has equivocated. */
export function soleRecord<T>({ records }: SignerRecords<T>): VerifiedRecord<T> | null {
  return records.length === 1 ? (records[0] ?? null) : null
}

function seqOf<T>({ records }: SignerRecords<T>): number {
  return records[0]?.seq ?? 0
}

/** Up to two distinct records with the highest sequence number, smallest ids first. */
function newest<T>(records: readonly VerifiedRecord<T>[]): readonly VerifiedRecord<T>[] {
  const seq = Math.max(...records.map((record) => record.seq))
  return records
    .filter(
      (record, i) => record.seq === seq && records.findIndex((a) => a.idHex === record.idHex) === i
    )
    .toSorted((a, b) => (a.idHex < b.idHex ? -1 : 1))
    .slice(0, 2)
}
