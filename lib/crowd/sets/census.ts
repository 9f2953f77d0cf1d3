import { fromChars, fromHex, toChars, toHex, type Bytes } from '../../base/bytes.ts'
import { HOUR, MINUTE } from '../../base/units.ts'
import type { Census, Evidence } from '../../records/evidence/evidence.ts'
import { log2q } from '../kernel.ts'
import type { SetRef, SetView } from '../ports.ts'
import { ones, rankBytes } from './stage-set.ts'

/** Reporters of a census. */
export const censusMax = 1_000

/** How often a census is taken: each hour, and beside it each ten minutes while an era is ahead. */
export interface Pace {
  readonly everyMs: number
  /** `seq` of its statements, and the last number of its sets. */
  readonly mark: 0 | 1
}

export const hourly: Pace = { everyMs: HOUR, mark: 0 }
export const tenMinutes: Pace = { everyMs: 10 * MINUTE, mark: 1 }

/** How long one statement counts: three intervals. */
export function ttlMsOf({ everyMs }: Pace): number {
  return 3 * everyMs
}

/** A node as its newest census tells. */
export interface Member {
  readonly hex: string
  readonly key: Bytes
  /** First eight bytes of the release it ran; zeros: none. */
  readonly running: string
  /** First eight bytes of what the census was about: the newest release it knew, or the network. */
  readonly about: string
  /** Held, pinned, or waiting for its operator: it said so itself. */
  readonly heldBack: boolean
  /** Eras that its release supports, by their bits. */
  readonly eraBits: number
  readonly saidMs: number
}

/** One statement, without what can be computed again; there are thousands of them. */
interface Entry {
  readonly hex: string
  readonly key: Bytes
  readonly ticket: bigint
  readonly saidMs: number
  readonly census: Census
  readonly idHex: string
  /** Its wire form, a character per byte. */
  readonly chars: string
}

/** The interval of a moment, by the hour unless told otherwise. */
export function censusInterval(nowMs: number, { everyMs }: Pace = hourly): number {
  return Math.floor(nowMs / everyMs)
}

/** One census: the k smallest tickets of one anchor and interval. */
export class CensusSet {
  readonly ref: SetRef
  readonly entries = new Map<string, Entry>()
  readonly #order: Entry[] = []
  /** Nodes that said two things in one census: they leave it. */
  readonly #doubled = new Map<string, readonly Entry[]>()
  version = 0
  #view: { readonly version: number; readonly view: SetView } | null = null

  constructor(ref: SetRef) {
    this.ref = ref
  }

  hasRoom(ticket: bigint, hex: string): boolean {
    const worst = this.#order[censusMax - 1]
    return worst === undefined || ticket < worst.ticket || worst.hex === hex
  }

  holds(idHex: string, hex: string): boolean {
    const same = (entry: Entry | undefined) => entry?.idHex === idHex
    return same(this.entries.get(hex)) || (this.#doubled.get(hex) ?? []).some(same)
  }

  add(evidence: Evidence, id: Bytes, ticket: bigint): boolean {
    const { body, signer: key, tsS, wire } = evidence
    const hex = toHex(key)
    if (body.tag !== 'census' || this.#doubled.has(hex)) return false
    const { census } = body
    const idHex = toHex(id)
    const entry = { hex, key, ticket, saidMs: tsS * 1_000, census, idHex, chars: toChars(wire) }
    this.version++
    const held = this.entries.get(hex)
    if (held !== undefined) {
      this.#doubled.set(hex, [held, entry])
      return true
    }
    this.entries.set(hex, entry)
    const at = this.#order.findIndex((other) => ticket < other.ticket)
    this.#order.splice(at < 0 ? this.#order.length : at, 0, entry)
    const dropped = this.#order.length > censusMax ? this.#order.pop() : undefined
    if (dropped !== undefined) this.entries.delete(dropped.hex)
    return dropped !== entry
  }

  /** Members that said one thing only. */
  *members(): Iterable<Entry> {
    for (const entry of this.#order) if (!this.#doubled.has(entry.hex)) yield entry
  }

  /** Size of the fleet: exact up to k, else ⌊(k − 1) · 2¹²⁸ / t₍k₎⌋. */
  estimate(): number {
    return estimateSize(this.#order.map(({ ticket }) => ticket))
  }

  view(): SetView {
    if (this.#view?.version === this.version) return this.#view.view
    const members = this.#order.flatMap((entry) =>
      (this.#doubled.get(entry.hex) ?? [entry]).map(({ idHex, chars }) => ({
        id: fromHex(idHex),
        wire: fromChars(chars)
      }))
    )
    const worst = this.#order[censusMax - 1]
    const kthRank = worst === undefined ? ones() : rankBytes((censusRank(worst.ticket) << 16n) | 1n)
    const view = { ref: this.ref, count: members.length, kthRank, members }
    this.#view = { version: this.version, view }
    return view
  }
}

/** L of a ticket: 128 · 2³² − log2q(2¹²⁸ − t, 1). With weight 1 it orders as the ticket does. */
export function censusRank(ticket: bigint): bigint {
  return (128n << 32n) - log2q((1n << 128n) - ticket, 1n)
}

/** Size of a fleet from its smallest tickets, ascending; their number when fewer than k. */
export function estimateSize(tickets: readonly bigint[], k = censusMax): number {
  if (tickets.length < k) return tickets.length
  const worst = tickets[k - 1] ?? 1n
  return Number((BigInt(k - 1) << 128n) / (worst === 0n ? 1n : worst))
}

/** A member as one census entry tells it. */
export function memberOf({ ref }: CensusSet, { hex, key, saidMs, census }: Entry): Member {
  const { running, flags, eraBits } = census
  const heldBack = (flags & 19) !== 0
  const about = toHex(ref.subject)
  return { hex, key, running: toHex(running), about, heldBack, eraBits, saidMs }
}
