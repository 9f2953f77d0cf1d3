/**
 * One census: a random sample of the records in which nodes say what they run. A node's ticket is a hash of
 * its key, the interval and an anchor (a release or network id). The `censusMax` (k) smallest tickets are
 * kept, and the largest of those gives an estimate of the fleet's size.
 */

import { toChars, toHex, type Bytes } from '../../base/bytes.ts'
import { VersionCache } from '../../base/memoize.ts'
import { HOUR, MINUTE } from '../../base/units.ts'
import type { Census, Evidence } from '../../records/evidence/types.ts'
import { log2q } from '../fixed-point.ts'
import type { SetRef, SetView } from '../gossip-interface.ts'
import { viewMember, setView } from '../set-view-index.ts'

/** Sample size of a census. */
export const censusMax = 1_000

/**
 * Censuses are hourly, and also every ten minutes while an era (a fleet-wide change of behaviour) is pending.
 */
export interface CensusSchedule {
  readonly everyMs: number
  /** Identifies the schedule: the `seq` of its records and the `c` of its set references. */
  readonly mark: 0 | 1
}

export const hourly: CensusSchedule = { everyMs: HOUR, mark: 0 }
export const tenMinutes: CensusSchedule = { everyMs: 10 * MINUTE, mark: 1 }

/** A record is valid for three intervals. */
export function censusTtlMs({ everyMs }: CensusSchedule): number {
  return 3 * everyMs
}

/** The value of `running` for a node without a release. */
export const noRelease = '0000000000000000'

/** A node as described by its newest census record. */
export interface CensusMember {
  readonly hex: string
  readonly key: Bytes
  /** First eight bytes of the running release's id, or zeros for none. */
  readonly running: string
  /** First eight bytes of the census anchor: the newest release it knew, or the network. */
  readonly about: string
  /** The node reported that it is held, pinned or waiting for its operator. */
  readonly heldBack: boolean
  /** It waits for `apply` or `policy.minAge`. Unlike a hold or a pin, that is so for every release. */
  readonly upgradesLate?: boolean
  /** Bit mask of the eras its release supports. */
  readonly eraBits: number
  readonly signedMs: number
}

/** A census record, stored compactly because there are thousands. */
interface Entry {
  readonly hex: string
  readonly key: Bytes
  readonly ticket: bigint
  readonly signedMs: number
  readonly census: Census
  /** `census.running` in hex. */
  readonly running: string
  readonly idHex: string
  /** The wire form, one character per byte. */
  readonly chars: string
}

/** The number of the interval that contains `nowMs`. */
export function censusInterval(nowMs: number, { everyMs }: CensusSchedule = hourly): number {
  return Math.floor(nowMs / everyMs)
}

/** One census: the k smallest tickets of one anchor and interval. */
export class CensusSet {
  readonly ref: SetRef
  /** `ref.subject` in hex. */
  readonly about: string
  readonly entries = new Map<string, Entry>()
  readonly #order: Entry[] = []
  /** Nodes that signed two records in this census. They are not listed as members. */
  readonly #equivocations = new Map<string, readonly Entry[]>()
  version = 0
  readonly #view = new VersionCache<SetView>()

  constructor(ref: SetRef) {
    this.ref = ref
    this.about = toHex(ref.subject)
  }

  canStore(ticket: bigint, hex: string): boolean {
    const worst = this.#order[censusMax - 1]
    return worst === undefined || ticket < worst.ticket || worst.hex === hex
  }

  holds(idHex: string, hex: string): boolean {
    const same = (entry: Entry | undefined) => entry?.idHex === idHex
    return same(this.entries.get(hex)) || (this.#equivocations.get(hex) ?? []).some(same)
  }

  add(evidence: Evidence, id: Bytes, ticket: bigint): boolean {
    const { body, signer: key, tsS, wire } = evidence
    const hex = toHex(key)
    if (body.tag !== 'census' || this.#equivocations.has(hex)) return false
    const { census } = body
    const idHex = toHex(id)
    const [running, chars] = [toHex(census.running), toChars(wire)]
    const entry = { hex, key, ticket, signedMs: tsS * 1_000, census, running, idHex, chars }
    this.version++
    const existing = this.entries.get(hex)
    if (existing !== undefined) {
      this.#equivocations.set(hex, [existing, entry])
      return true
    }
    this.entries.set(hex, entry)
    const index = this.#order.findIndex((other) => ticket < other.ticket)
    this.#order.splice(index < 0 ? this.#order.length : index, 0, entry)
    const dropped = this.#order.length > censusMax ? this.#order.pop() : undefined
    if (dropped !== undefined) this.entries.delete(dropped.hex)
    return dropped !== entry
  }

  /** Members that have not equivocated. */
  *members(): Iterable<Entry> {
    for (const entry of this.#order) if (!this.#equivocations.has(entry.hex)) yield entry
  }

  /** Size of the fleet: exact up to k, else ⌊(k − 1) · 2¹²⁸ / t₍k₎⌋. */
  estimate(): number {
    const { length } = this.#order
    return length < censusMax ? length : estimateSize(this.#order.map(({ ticket }) => ticket))
  }

  view(): SetView {
    return this.#view.get(this.version, () => {
      const members = this.#order.flatMap((entry) =>
        (this.#equivocations.get(entry.hex) ?? [entry]).map(viewMember)
      )
      const worst = this.#order[censusMax - 1]
      return setView(this.ref, members, worst && (censusRank(worst.ticket) << 16n) | 1n)
    })
  }
}

/** A ticket's rank: 128 · 2³² − log2q(2¹²⁸ − t, 1). With weight 1 it sorts as the ticket does. */
export function censusRank(ticket: bigint): bigint {
  return (128n << 32n) - log2q((1n << 128n) - ticket, 1n)
}

/**
 * Estimates the fleet size from the smallest tickets, ascending. Exact if there are fewer than k.
 */
export function estimateSize(tickets: readonly bigint[], k = censusMax): number {
  if (tickets.length < k) return tickets.length
  const worst = tickets[k - 1] ?? 1n
  return Number((BigInt(k - 1) << 128n) / (worst === 0n ? 1n : worst))
}

export function toCensusMember(
  { about }: CensusSet,
  { hex, key, signedMs, census, running }: Entry
): CensusMember {
  const { flags, eraBits } = census
  const heldBack = (flags & 19) !== 0
  const upgradesLate = (flags & 16) !== 0
  return { hex, key, running, about, heldBack, upgradesLate, eraBits, signedMs }
}
