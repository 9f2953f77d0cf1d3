/**
 * Stores censuses. A census is a random sample of nodes that each sign what they run, once per interval
 * (normally an hour). It gives the fleet's size and versions. A node is in it if its ticket, a hash of its
 * key, is among the smallest. The hash includes an anchor: the newest release that it knows, or the network.
 */

import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import {
  censusInterval,
  CensusSet,
  hourly,
  toCensusMember,
  censusTtlMs,
  type CensusMember,
  type CensusSchedule
} from './census-set.ts'
import type { Candidate, SetView } from '../gossip-interface.ts'
import { censusSalt, censusTicket } from '../draws.ts'
import type { CensusRecord } from './fleet-summary.ts'
import { OVERHEAD_BYTES, type Evictable } from '../evidence-budget.ts'

/** Estimated fleet size, now and in the preceding intervals. */
export interface CensusEstimate {
  readonly nodes: number
  readonly before: number
}

/** A census, and a node's ticket in it. */
export interface CensusPlacement {
  readonly set: CensusSet
  readonly ticket: bigint
}

/** Enough sets for three intervals of the anchors in use. Unknown anchors create none. */
const setsMax = 24
/** Evicted set keys to remember. The oldest has long expired when this limit is reached. */
const droppedMax = 256

/** The unexpired censuses, by anchor (a release or network id) and interval. */
export class CensusStore {
  readonly #network: Bytes
  readonly #schedule: CensusSchedule
  readonly #sets = new Map<string, CensusSet>()
  readonly #dropped = new Set<string>()
  #members: {
    /** The list is right between these times. A clock can also be set back. */
    readonly from: number
    readonly until: number
    readonly version: number
    readonly list: readonly CensusMember[]
  } | null = null
  version = 0

  constructor(network: Bytes, schedule: CensusSchedule = hourly) {
    this.#network = network
    this.#schedule = schedule
  }

  /** Finds the census and ticket of a node. Returns null if the census is not current. */
  place(anchor: Bytes, interval: number, nodeKey: Bytes, nowMs: number): CensusPlacement | null {
    const now = censusInterval(nowMs, this.#schedule)
    if (interval > now + 1 || interval < now - 3) return null
    const key = `${toHex(anchor)} ${interval}`
    if (this.#dropped.has(key)) return null
    const ref = { type: 34, subject: anchor.slice(0, 8), a: interval, b: 0, c: this.#schedule.mark }
    const set = this.#sets.get(key) ?? new CensusSet(ref)
    const ticket = censusTicket(censusSalt(this.#network, anchor, interval), nodeKey)
    return { set, ticket }
  }

  /** Returns null if a member's record is not current, or outranked. */
  read(evidence: Evidence, anchor: Bytes, nowMs: number): Candidate | null {
    const placement = this.place(anchor, evidence.interval, evidence.signer, nowMs)
    const hex = toHex(evidence.signer)
    if (placement === null || !placement.set.canStore(placement.ticket, hex)) return null
    return {
      ref: placement.set.ref,
      spread: 'lazy',
      has: (idHex) => placement.set.holds(idHex, hex),
      add: (id) => {
        this.expire(nowMs)
        return this.add(evidence, id, placement, anchor)
      }
    }
  }

  /** Adds a verified record. */
  add(evidence: Evidence, id: Bytes, { set, ticket }: CensusPlacement, anchor: Bytes): boolean {
    const key = `${toHex(anchor)} ${evidence.interval}`
    if (!this.#sets.has(key) && this.#sets.size >= setsMax) this.#makeRoom()
    this.#sets.set(key, set)
    const changed = set.add(evidence, id, ticket)
    if (changed) this.version++
    return changed
  }

  /** The newest record of each node, if it is at most three intervals old. */
  members(nowMs: number): readonly CensusMember[] {
    const cached = this.#members
    if (cached?.version === this.version && cached.from <= nowMs && nowMs < cached.until)
      return cached.list
    const newest = new Map<string, CensusMember>()
    let [from, until] = [-Infinity, Infinity]
    for (const set of this.#sets.values()) {
      for (const entry of set.members()) {
        const endMs = entry.signedMs + censusTtlMs(this.#schedule)
        if (endMs <= nowMs) {
          from = Math.max(from, endMs)
          continue
        }
        until = Math.min(until, endMs)
        const previous = newest.get(entry.hex)
        if (previous === undefined || previous.signedMs <= entry.signedMs) {
          newest.set(entry.hex, toCensusMember(set, entry))
        }
      }
    }
    const list = [...newest.values()].toSorted((a, b) => (a.hex < b.hex ? -1 : 1))
    this.#members = { from, until, version: this.version, list }
    return list
  }

  /** The members of each of the last three complete intervals, newest interval first. */
  past(nowMs: number): readonly (readonly CensusMember[])[] {
    const now = censusInterval(nowMs, this.#schedule)
    return [now - 1, now - 2, now - 3].map((interval) => {
      const newest = new Map<string, CensusMember>()
      for (const set of this.#sets.values()) {
        if (set.ref.a !== interval) continue
        for (const entry of set.members()) {
          const previous = newest.get(entry.hex)
          if (previous === undefined || previous.signedMs <= entry.signedMs) {
            newest.set(entry.hex, toCensusMember(set, entry))
          }
        }
      }
      return [...newest.values()]
    })
  }

  /** Uses the larger of this interval and the last, so a new interval does not look like a drop. */
  estimate(nowMs: number): CensusEstimate {
    const now = censusInterval(nowMs, this.#schedule)
    let nodes = 0
    let before = 0
    for (const set of this.#sets.values()) {
      const age = now - set.ref.a
      if (age <= 1) nodes = Math.max(nodes, set.estimate())
      else before = Math.max(before, set.estimate())
    }
    return { nodes, before }
  }

  /** The records of the largest census of this hour or the last. */
  newest(nowMs: number): readonly CensusRecord[] {
    const now = censusInterval(nowMs)
    const [best] = [...this.#sets.values()]
      .filter(({ ref }) => now - ref.a <= 1)
      .toSorted((x, y) => y.estimate() - x.estimate() || y.ref.a - x.ref.a)
    return best === undefined ? [] : Array.from(best.members())
  }

  /** Removes expired censuses. */
  expire(nowMs: number): void {
    for (const [key, set] of this.#sets) {
      if ((set.ref.a + 1) * this.#schedule.everyMs + censusTtlMs(this.#schedule) <= nowMs)
        this.#sets.delete(key)
    }
  }

  /** Finished censuses, oldest first. An evicted census accepts no more records. */
  evictable(): readonly Evictable[] {
    const newest = Math.max(...[...this.#sets.values()].map(({ ref }) => ref.a))
    return [...this.#sets]
      .filter(([, { ref }]) => ref.a < newest - 1)
      .toSorted(([, a], [, b]) => a.ref.a - b.ref.a)
      .map(([key, set]) => ({ bytes: sizeOf(set), drop: () => this.#drop(key) }))
  }

  /** Estimated memory use. */
  get bytes(): number {
    return [...this.#sets.values()].reduce((sum, set) => sum + sizeOf(set), 0)
  }

  views(): readonly SetView[] {
    return [...this.#sets.values()].map((set) => set.view())
  }

  /**
   * Evicts the oldest census that is not needed, or else the oldest of all. A node whose newest
   * record is evicted may get no turn until its next one, and is not waited for. Idle nodes join the
   * network's census at any time.
   */
  #makeRoom(): void {
    const sets = [...this.#sets].map(([key, set]) => ({ key, entries: [...set.members()] }))
    const newestMs = new Map<string, number>()
    for (const { hex, signedMs } of sets.flatMap(({ entries }) => entries))
      newestMs.set(hex, Math.max(signedMs, newestMs.get(hex) ?? 0))
    const [evicted] = sets
      .map(({ key, entries }) => ({
        key,
        lastMs: Math.max(0, ...entries.map(({ signedMs }) => signedMs)),
        isNeeded:
          key.startsWith(toHex(this.#network)) ||
          entries.some(({ hex, signedMs }) => newestMs.get(hex) === signedMs)
      }))
      .toSorted((a, b) => Number(a.isNeeded) - Number(b.isNeeded) || a.lastMs - b.lastMs)
    if (evicted !== undefined) this.#drop(evicted.key)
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
  return entries.size * OVERHEAD_BYTES.census
}

/** Census data on which eras (changes of behaviour that all nodes make together) the nodes support. */
export interface EraCensus {
  /** The newest record of each node, at most three hours old. */
  readonly now: readonly CensusMember[]
  /** The completed hourly censuses, newest first. */
  readonly hours: readonly (readonly CensusMember[])[]
  /** Estimated size of the fleet. */
  readonly nodes: number
}

/** Merges the hourly and ten-minute censuses, keeping the newest record of each node. */
export function mergeEraCensus(
  hourlyStore: CensusStore,
  frequentStore: CensusStore,
  nowMs: number
): EraCensus {
  const newest = new Map(hourlyStore.members(nowMs).map((member) => [member.hex, member]))
  for (const member of frequentStore.members(nowMs)) {
    if ((newest.get(member.hex)?.signedMs ?? 0) <= member.signedMs) newest.set(member.hex, member)
  }
  return {
    now: [...newest.values()],
    hours: hourlyStore.past(nowMs),
    nodes: hourlyStore.estimate(nowMs).nodes
  }
}
