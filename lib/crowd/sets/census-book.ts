import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import {
  censusInterval,
  CensusSet,
  hourly,
  memberOf,
  ttlMsOf,
  type Member,
  type Pace
} from './census.ts'
import { evidenceId } from '../../trust/ids.ts'
import { duplicate, ignored, rejected } from '../answers.ts'
import { censusSalt, censusTicket } from '../draws.ts'
import type { Told } from './fleet.ts'
import { SIZE, type Load } from './load.ts'
import type { Offer, SetView } from '../ports.ts'

/** Size of the fleet now, and as the hours before told it. */
export interface CensusEstimate {
  readonly nodes: number
  readonly before: number
}

/** A place in a census: which one, and the ticket that was drawn for a node. */
export interface Seating {
  readonly set: CensusSet
  readonly ticket: bigint
}

/** The moment, and the check of signatures. */
interface Judge {
  readonly nowMs: number
  readonly verify: (evidence: Evidence) => boolean
}

/** Sets kept at once: three intervals of the anchors in use. Foreign anchors open none. */
const setsMax = 24
/** Names of those that had to go; by then the first of them is long over. */
const droppedMax = 256

/** All censuses that still count: by anchor and interval. */
export class CensusBook {
  readonly #network: Bytes
  readonly #pace: Pace
  readonly #sets = new Map<string, CensusSet>()
  readonly #dropped = new Set<string>()
  #members: {
    readonly until: number
    readonly version: number
    readonly list: readonly Member[]
  } | null = null
  version = 0

  constructor(network: Bytes, pace: Pace = hourly) {
    this.#network = network
    this.#pace = pace
  }

  /** Where a census of `anchor` belongs. Null when it is no longer, or not yet, current. */
  place(anchor: Bytes, interval: number, nodeKey: Bytes, nowMs: number): Seating | null {
    const now = censusInterval(nowMs, this.#pace)
    if (interval > now + 1 || interval < now - 3) return null
    const key = `${toHex(anchor)} ${interval}`
    if (this.#dropped.has(key)) return null
    const ref = { type: 34, subject: anchor.slice(0, 8), a: interval, b: 0, c: this.#pace.mark }
    const set = this.#sets.get(key) ?? new CensusSet(ref)
    const ticket = censusTicket(censusSalt(this.#network, anchor, interval), nodeKey)
    return { set, ticket }
  }

  /** Judges what a node with a seat says in the census of `anchor`, its signature last. */
  offer(evidence: Evidence, anchor: Bytes, { nowMs, verify }: Judge): Offer {
    const { interval, signer } = evidence
    const place = this.place(anchor, interval, signer, nowMs)
    const hex = toHex(signer)
    if (place === null || !place.set.hasRoom(place.ticket, hex)) return ignored
    const id = evidenceId(evidence)
    const { ref } = place.set
    if (place.set.holds(toHex(id), hex)) return { ...duplicate, id, ref }
    if (!verify(evidence)) return { ...rejected, id }
    this.expire(nowMs)
    const isNews = this.add(evidence, id, place, anchor)
    return { answer: isNews ? 'accepted' : 'ignored', id, spread: isNews ? 'lazy' : 'none', ref }
  }

  /** Takes a verified census in. */
  add(evidence: Evidence, id: Bytes, { set, ticket }: Seating, anchor: Bytes): boolean {
    this.#sets.set(`${toHex(anchor)} ${evidence.interval}`, set)
    if (this.#sets.size > setsMax) this.#dropOldest()
    const changed = set.add(evidence, id, ticket)
    if (changed) this.version++
    return changed
  }

  /** Nodes with a census at most three hours old: the newest statement of each. */
  members(nowMs: number): readonly Member[] {
    const held = this.#members
    if (held !== null && held.version === this.version && nowMs < held.until) return held.list
    const newest = new Map<string, Member>()
    let until = Infinity
    for (const set of this.#sets.values()) {
      for (const entry of set.members()) {
        const endMs = entry.saidMs + ttlMsOf(this.#pace)
        if (endMs <= nowMs) continue
        until = Math.min(until, endMs)
        const before = newest.get(entry.hex)
        if (before === undefined || before.saidMs <= entry.saidMs) {
          newest.set(entry.hex, memberOf(set, entry))
        }
      }
    }
    const list = [...newest.values()].toSorted((a, b) => (a.hex < b.hex ? -1 : 1))
    this.#members = { until, version: this.version, list }
    return list
  }

  /** What the last full intervals say, newest first: in each the newest word of every node. */
  past(nowMs: number): readonly (readonly Member[])[] {
    const now = censusInterval(nowMs, this.#pace)
    return [now - 1, now - 2, now - 3].map((interval) => {
      const newest = new Map<string, Member>()
      for (const set of this.#sets.values()) {
        if (set.ref.a !== interval) continue
        for (const entry of set.members()) {
          const before = newest.get(entry.hex)
          if (before === undefined || before.saidMs <= entry.saidMs) {
            newest.set(entry.hex, memberOf(set, entry))
          }
        }
      }
      return [...newest.values()]
    })
  }

  /** The largest of the current and the last interval: one that has just begun is not a drop. */
  estimate(nowMs: number): CensusEstimate {
    const now = censusInterval(nowMs, this.#pace)
    let nodes = 0
    let before = 0
    for (const set of this.#sets.values()) {
      const age = now - set.ref.a
      if (age <= 1) nodes = Math.max(nodes, set.estimate())
      else before = Math.max(before, set.estimate())
    }
    return { nodes, before }
  }

  /** What the members of the fullest census of this hour and the last one said. */
  newest(nowMs: number): readonly Told[] {
    const now = censusInterval(nowMs)
    const [best] = [...this.#sets.values()]
      .filter(({ ref }) => now - ref.a <= 1)
      .toSorted((x, y) => y.estimate() - x.estimate() || y.ref.a - x.ref.a)
    return best === undefined ? [] : Array.from(best.members())
  }

  /** Intervals that are over are neither advertised nor kept. */
  expire(nowMs: number): void {
    for (const [key, set] of this.#sets) {
      if ((set.ref.a + 1) * this.#pace.everyMs + ttlMsOf(this.#pace) <= nowMs)
        this.#sets.delete(key)
    }
  }

  /** Each census that is over, the oldest first; it does not come back. */
  loads(): readonly Load[] {
    const newest = Math.max(...[...this.#sets.values()].map(({ ref }) => ref.a))
    return [...this.#sets]
      .filter(([, { ref }]) => ref.a < newest - 1)
      .toSorted(([, a], [, b]) => a.ref.a - b.ref.a)
      .map(([key, set]) => ({ bytes: sizeOf(set), drop: () => this.#drop(key) }))
  }

  /** What all of them take in memory. */
  get bytes(): number {
    return [...this.#sets.values()].reduce((sum, set) => sum + sizeOf(set), 0)
  }

  views(): readonly SetView[] {
    return [...this.#sets.values()].map((set) => set.view())
  }

  #dropOldest(): void {
    const oldest = [...this.#sets].toSorted(([, a], [, b]) => a.ref.a - b.ref.a)[0]
    if (oldest !== undefined) this.#drop(oldest[0])
  }

  #drop(key: string): void {
    this.#sets.delete(key)
    this.#dropped.add(key)
    const [first] = this.#dropped
    if (this.#dropped.size > droppedMax && first !== undefined) this.#dropped.delete(first)
    this.version++
  }
}

function sizeOf({ entries }: CensusSet): number {
  return entries.size * SIZE.census
}

/** What the pool holds of the eras that nodes support. */
export interface EraHeard {
  /** The newest word of each node, at most three hours old. */
  readonly now: readonly Member[]
  /** The hourly censuses that are over, newest first. */
  readonly hours: readonly (readonly Member[])[]
  /** Estimated size of the fleet. */
  readonly nodes: number
}

/** Both censuses as one: the newest word of each node, whichever it was said in. */
export function eraHeard(each: CensusBook, often: CensusBook, nowMs: number): EraHeard {
  const newest = new Map(each.members(nowMs).map((member) => [member.hex, member]))
  for (const member of often.members(nowMs)) {
    if ((newest.get(member.hex)?.saidMs ?? 0) <= member.saidMs) newest.set(member.hex, member)
  }
  return { now: [...newest.values()], hours: each.past(nowMs), nodes: each.estimate(nowMs).nodes }
}
