/**
 * Stores memberships, the certificates that give a node one slot of an invite. Every node stores and gossips
 * those of the common slots, a sample of fixed size. A slot is silent if its node shows no sign of life, and
 * contested (a clash) if two nodes claim it, in which case neither counts.
 */

import { alloc, copy, fromHex, fromText, toHex, type Bytes } from '../../base/bytes.ts'
import { lowerBound } from '../../base/collections.ts'
import { DAY, HOUR, SECOND } from '../../base/units.ts'
import { decodeMembership } from '../../records/authority/membership.ts'
import { signerIn } from '../../records/evidence/envelope.ts'
import { hash } from '../../trust/hash.ts'
import { certificateId, type VerifiedMember } from '../../trust/membership.ts'
import { SlotRegistry } from '../../trust/slot-registry.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { OfferResult, SetRef, SetView } from '../gossip-interface.ts'
import { setView } from '../set-view-index.ts'
import type { Tiers } from '../stage-plan.ts'
import type { MemberNode } from '../weight-delays.ts'
import { toPoolMember, type PoolMember } from './pool-member.ts'

/** Time for the first status or census record of a node to follow its membership. */
export const arrivalMs = 30 * SECOND
/** A member that stays silent for this long is forgotten. It is known again once it reports. */
const forgetAfterMs = 30 * DAY
/** This many of the newest certificates never count as silent, so a small fleet needs no sign of life. */
export const newestKept = 16

export interface SeenMembership {
  /** The node's key, in hex. */
  readonly node: string
  readonly slotId: string
  readonly issuedMs: number
  readonly receivedMs: number
  /** When a record last showed that the slot is in use; null if none has. */
  seenMs: number | null
}

/**
 * Returns the slots in which no node shows a sign of life, and updates `seenMs` for the others. A
 * slot is judged as a whole, so that a clash is passed on with both of its claims.
 */
function findSilentSlots(
  memberships: readonly SeenMembership[],
  isSeen: (node: string) => boolean,
  nowMs: number
): ReadonlySet<string> {
  const seen = slotsOf(memberships.filter(({ node }) => isSeen(node)))
  for (const membership of memberships) if (seen.has(membership.slotId)) membership.seenMs = nowMs
  const recent = slotsOf([
    ...memberships.toSorted(newestFirst).slice(0, newestKept),
    ...memberships.filter(({ receivedMs }) => Math.abs(nowMs - receivedMs) < arrivalMs)
  ])
  return slotsOf(memberships.filter(({ slotId }) => !seen.has(slotId) && !recent.has(slotId)))
}

function slotsOf(memberships: readonly SeenMembership[]): ReadonlySet<string> {
  return new Set(memberships.map(({ slotId }) => slotId))
}

function newestFirst(a: SeenMembership, b: SeenMembership): number {
  return b.issuedMs - a.issuedMs || (a.slotId < b.slotId ? -1 : 1)
}

/** The gossip set that holds the memberships of the common slots. */
const membershipRef: SetRef = { type: 0, subject: alloc(8), a: 0, b: 0, c: 0 }

/** Limits on the number of stored memberships. */
export interface MembershipLimits {
  /** For the common slots, which every node stores whether or not they report. */
  readonly common: number
  /** For other nodes that have reported. An 18-stage rollout has 14,400 of them. */
  readonly others: number
}

const defaults: MembershipLimits = { common: 4_096, others: 16_384 }

const reviewEveryMs = 10 * SECOND
/** Finding the members that must stay reads all evidence, so it is rare. */
const forgetEveryMs = HOUR

interface StoredMembership extends SeenMembership {
  readonly wire: Bytes
  /** Set for the first view, and kept because gossip recognises ids by identity. */
  id?: Bytes
}

/**
 * Stores memberships and resolves node keys to members. Memberships outside the common slots, and
 * those of silent nodes, are sent along with their nodes' evidence (see `membershipFor`) and
 * retained while in use.
 */
export class MembershipStore {
  readonly #slots: SlotRegistry
  readonly #limits: MembershipLimits
  /** This node's hex key. Its membership is never evicted. */
  readonly #ownKey: string
  readonly #common: CommonSlots
  readonly #wires = new Map<string, StoredMembership>()
  readonly #members = new Map<string, PoolMember>()
  /** Members that were looked up since the last eviction. */
  readonly #recentlyUsed = new Set<string>()
  /** Slots whose nodes showed no sign of life at the last review. */
  #silent: ReadonlySet<string> = new Set()
  #reviewedMs = -Infinity
  #forgotMs = -Infinity
  #view: SetView | null = null
  #activeView: SetView | null = null
  #tiers: Tiers | null = null
  #memberList: readonly MemberNode[] | null = null

  constructor(trustState: TrustState, ownKey?: Bytes, limits = defaults) {
    this.#slots = new SlotRegistry(trustState)
    this.#limits = limits
    this.#ownKey = ownKey === undefined ? '' : toHex(ownKey)
    this.#common = new CommonSlots(limits.common)
  }

  /** Whether adding a membership requires an eviction. */
  get isFull(): boolean {
    return this.#wires.size >= this.#limits.common + this.#limits.others
  }

  /**
   * Adds a membership, to be relayed if its slot is common. If two keys claim one slot, neither
   * counts, and both memberships are kept as proof.
   */
  offer(wire: Bytes, network: Bytes, nowMs: number): OfferResult {
    const membership = decodeMembership(wire, network)
    const { certificate } = membership
    const id = certificateId(certificate)
    const hex = toHex(id)
    const base = { id, ref: membershipRef }
    if (this.#wires.has(hex)) return { ...base, answer: 'duplicate', spread: 'none' }
    if (this.isFull && !this.#evictUnused()) return { ...base, answer: 'ignored', spread: 'none' }
    const result = this.#slots.addMembership(membership, nowMs)
    if (result.tag === 'refused') {
      const answer = result.code === 'BAD_SIGNATURE' ? 'rejected' : 'ignored'
      return { ...base, answer, spread: 'none' }
    }
    const isClash = result.tag === 'clash'
    const isSurplusClaim =
      isClash && result.proof.every((claim) => toHex(certificateId(claim.certificate)) !== hex)
    if (isSurplusClaim) return { ...base, answer: 'ignored', spread: 'none' }
    const slotId = isClash ? result.slotId : result.member.slotId
    const node = toHex(certificate.node)
    const times = { issuedMs: certificate.issuedMs, receivedMs: nowMs, seenMs: null }
    this.#wires.set(hex, { wire: membership.wire, node, slotId, ...times })
    if (this.#silent.has(slotId))
      this.#silent = new Set([...this.#silent].filter((other) => other !== slotId))
    const shouldRelay = this.#common.add(slotId) || isClash
    if (shouldRelay || this.#slots.hasClashes) this.#clearCaches()
    else this.#members.delete(node)
    return { ...base, answer: 'accepted', spread: shouldRelay ? 'eager' : 'none' }
  }

  /** The membership that peers need to accept this evidence, or null if they already have it. */
  membershipFor(evidence: Bytes): Bytes | null {
    if (!this.#common.isPartial && this.#silent.size === 0) return null
    const key = signerIn(evidence)
    const member = this.#slots.slotOf(key)
    return member === null || this.#isActive(member.slotId) ? null : this.membershipOf(key)
  }

  /** The membership record of a member, or null. */
  membershipOf(nodeKey: Bytes): Bytes | null {
    const member = this.#slots.slotOf(nodeKey)
    return member && this.get(toHex(certificateId(member.certificate)))
  }

  /** The member with a node key, or null if it is unknown, revoked or in a contested slot. */
  memberOf(hex: string, nodeKey: Bytes): PoolMember | null {
    const member = this.#members.get(hex) ?? this.#lookUpMember(hex, nodeKey)
    if (member !== null && this.#common.isPartial) this.#recentlyUsed.add(hex)
    return member
  }

  /** Whether a node has a valid membership that does not count, because its slot is contested. */
  isContested(nodeKey: Bytes): boolean {
    return this.#slots.isClaimant(toHex(nodeKey)) && this.#slots.slotOf(nodeKey) === null
  }

  setTrustState(trustState: TrustState): void {
    if (!this.#slots.setTrustState(trustState)) return
    for (const [hex, { slotId, node }] of this.#wires)
      if (!this.#slots.hasClaim(slotId, node)) this.#wires.delete(hex)
    this.#common.reset(this.#slots.claimed())
    this.#clearCaches()
  }

  isReviewDue(nowMs: number): boolean {
    const mayHaveSilent = this.#wires.size > newestKept || this.#silent.size > 0
    return mayHaveSilent && Math.abs(nowMs - this.#reviewedMs) >= reviewEveryMs
  }

  /**
   * Sets aside the members that are not seen, and forgets those that have long been silent, unless
   * they are among the `signers` of stored evidence. Both use hex keys.
   */
  review(
    nowMs: number,
    isSeen: (node: string) => boolean,
    signers: () => ReadonlySet<string>
  ): void {
    const all = [...this.#wires.values()]
    const before = this.#silent
    const silent = findSilentSlots(all, (node) => node === this.#ownKey || isSeen(node), nowMs)
    this.#silent = silent
    this.#reviewedMs = nowMs
    if (silent.size !== before.size || [...silent].some((slotId) => !before.has(slotId)))
      this.#clearCaches()
    if (Math.abs(nowMs - this.#forgotMs) < forgetEveryMs) return
    const kept = new Set(all.filter((one) => !this.#isDeparted(one, nowMs)).map(({ node }) => node))
    if (all.every(({ node }) => kept.has(node))) return
    this.#forgotMs = nowMs
    const needed = signers()
    this.#forget(({ node }) => !kept.has(node) && !needed.has(node))
    this.#common.reset(this.#slots.claimed())
    this.#clearCaches()
  }

  /** Number of common members in each tier. */
  tiers(): Tiers {
    this.#tiers ??= this.memberList().reduce<[number, number, number]>(
      (counts, { member }) => {
        counts[member.lag]++
        return counts
      },
      [0, 0, 0]
    )
    return this.#tiers
  }

  /** The common members that are not silent, and this node's. Returns the same array until they change. */
  memberList(): readonly MemberNode[] {
    this.#memberList ??= this.#slots
      .members()
      .filter((member) => this.#isCounted(member))
      .map((member) => ({ key: member.certificate.node, member: toPoolMember(member) }))
    return this.#memberList
  }

  /** Number of slots claimed by two keys, unless one has moved to another slot. */
  contestedCount(): number {
    return this.#slots
      .clashes()
      .filter((claims) =>
        claims.some(({ certificate }) => this.#slots.slotOf(certificate.node) === null)
      ).length
  }

  get(hex: string): Bytes | null {
    return this.#wires.get(hex)?.wire ?? null
  }

  /** All common slots. Peers before 0.16.0 synchronise this set. */
  view(): SetView {
    return (this.#view ??= this.#viewOf((slotId) => this.#common.has(slotId)))
  }

  /** The common slots that are not silent. */
  activeView(): SetView {
    if (this.#silent.size === 0) return this.view()
    return (this.#activeView ??= this.#viewOf((slotId) => this.#isActive(slotId)))
  }

  #viewOf(includes: (slotId: string) => boolean): SetView {
    const members = [...this.#wires]
      .filter(([, { slotId }]) => includes(slotId))
      .map(([hex, stored]) => ({ id: (stored.id ??= copy(fromHex(hex))), wire: stored.wire }))
    return setView(membershipRef, members)
  }

  #isActive(slotId: string): boolean {
    return this.#common.has(slotId) && !this.#silent.has(slotId)
  }

  #isCounted({ slotId, certificate }: VerifiedMember): boolean {
    return this.#isActive(slotId) || toHex(certificate.node) === this.#ownKey
  }

  /**
   * Whether to forget a silent member. One never seen goes at once, unless older peers would resend it
   * (common).
   */
  #isDeparted({ slotId, seenMs, receivedMs }: StoredMembership, nowMs: number): boolean {
    if (!this.#silent.has(slotId)) return false
    if (seenMs === null && !this.#common.has(slotId)) return true
    return nowMs - (seenMs ?? receivedMs) >= forgetAfterMs
  }

  #lookUpMember(hex: string, nodeKey: Bytes): PoolMember | null {
    const member = this.#slots.slotOf(nodeKey)
    if (member === null) return null
    const found = toPoolMember(member)
    this.#members.set(hex, found)
    return found
  }

  /** Evicts memberships that are neither common nor recently used. Returns false if still full. */
  #evictUnused(): boolean {
    this.#forget(
      ({ node, slotId }) =>
        node !== this.#ownKey && !this.#recentlyUsed.has(node) && !this.#common.has(slotId)
    )
    this.#recentlyUsed.clear()
    return !this.isFull
  }

  #forget(isUnused: (membership: StoredMembership) => boolean): void {
    for (const [hex, stored] of this.#wires) {
      if (!isUnused(stored)) continue
      this.#wires.delete(hex)
      this.#slots.forget(fromHex(stored.node))
      this.#members.delete(stored.node)
      this.#recentlyUsed.delete(stored.node)
    }
  }

  #clearCaches(): void {
    this.#members.clear()
    this.#view = this.#activeView = null
    this.#tiers = null
    this.#memberList = null
  }
}

/** Sorts after every hex rank. */
const maxRank = 'g'
/** Ranks are cached because every change looks all of them up. */
const maxCachedRanks = 65_536

/**
 * Selects the slots whose memberships every node stores: all slots in a small fleet, otherwise
 * those with the smallest hashes. All nodes select the same ones, at a cost independent of fleet
 * size. The hash covers the invite and slot number, so a node cannot influence it through its key.
 */
class CommonSlots {
  readonly #max: number
  #ranks: string[] = []
  #isPartial = false
  #rankCache = new Map<string, string>()

  constructor(max: number) {
    this.#max = max
  }

  /** Whether the fleet has more slots than the common set holds. */
  get isPartial(): boolean {
    return this.#isPartial
  }

  /** Records a slot and returns whether it is in the common set. */
  add(slotId: string): boolean {
    const rank = this.#rankOf(slotId)
    const index = lowerBound(this.#ranks, (other) => other < rank)
    if (this.#ranks[index] === rank) return true
    this.#ranks.splice(index, 0, rank)
    if (this.#ranks.length <= this.#max) return true
    this.#ranks.pop()
    this.#isPartial = true
    return index < this.#max
  }

  has(slotId: string): boolean {
    return !this.#isPartial || this.#rankOf(slotId) <= (this.#ranks.at(-1) ?? maxRank)
  }

  /** Rebuilds the set from these slots. */
  reset(slotIds: Iterable<string>): void {
    const ranked = Array.from(slotIds, (slotId) => [slotId, this.#rankOf(slotId)] as const)
    this.#rankCache = new Map(ranked)
    const ranks = ranked.map(([, rank]) => rank).toSorted()
    this.#isPartial = ranks.length > this.#max
    this.#ranks = ranks.slice(0, this.#max)
  }

  #rankOf(slotId: string): string {
    const cached = this.#rankCache.get(slotId)
    if (cached !== undefined) return cached
    const rank = toHex(hash([fromText(slotId)]).subarray(0, 8))
    if (this.#rankCache.size >= maxCachedRanks) this.#rankCache.clear()
    this.#rankCache.set(slotId, rank)
    return rank
  }
}
