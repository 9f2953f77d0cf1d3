/**
 * An invite has a fixed number of slots, each of which makes one node a member. A node claims a slot with a
 * certificate (its membership). The trust state says which invites are valid or revoked.
 */

import { compare, equal, toHex, type Bytes } from '../base/bytes.ts'
import type { Invite, Membership } from '../records/authority/membership.ts'
import type { TrustState } from './state/trust-state.ts'
import {
  checkMembershipTerms,
  slotIdOf,
  verifyMembership,
  type MembershipRefusal,
  type VerifiedMember
} from './membership.ts'

/** The result of adding a membership. A clash proves that two keys claim one slot. */
export type SlotClaimResult =
  | { readonly tag: 'added'; readonly member: VerifiedMember }
  | { readonly tag: 'known'; readonly member: VerifiedMember }
  | { readonly tag: 'clash'; readonly slotId: string; readonly proof: readonly Membership[] }
  | MembershipRefusal

/** Two live claims disable a slot. More are stored, up to `maxClaims`, only once a rival has another slot. */
const maxRivals = 2
const maxClaims = 8
/** How many collisions in a row, each at the slot that a node moved to, are resolved. */
const maxMoves = 4

/**
 * Tracks which node holds each invite slot. Slots bound the number of reporters per invite: a slot
 * claimed by two node keys counts for neither, regardless of arrival order, until one of them holds
 * another slot.
 */
export class SlotRegistry {
  #trustState: TrustState
  readonly #claims = new Map<string, readonly Claim[]>()
  readonly #byNode = new Map<string, readonly string[]>()
  /** Invites by key, shared to save memory, as thousands of nodes may use the same one. */
  readonly #invites = new Map<string, Invite>()

  /** Claims to contested slots by nodes that hold another; null after a change. */
  #abandoned: Set<Claim> | null = null
  readonly #contested = new Set<string>()

  constructor(trustState: TrustState) {
    this.#trustState = trustState
  }

  /** Validates and records a membership. One that is already recorded is not verified again. */
  addMembership(membership: Membership, nowMs: number): SlotClaimResult {
    const slotId = slotIdOf(membership)
    const claims = this.#claims.get(slotId) ?? []
    const existing = claims.find(({ member }) => equal(nodeOf(member), membership.certificate.node))
    const refusal =
      existing === undefined ? null : checkMembershipTerms(this.#trustState, membership)
    if (refusal !== null) return refusal
    if (existing === undefined) {
      const member = verifyMembership(this.#trustState, membership, nowMs)
      if (member.tag === 'refused') return member
      if (claims.length >= maxClaims || this.#rivals(slotId).length >= maxRivals)
        return this.#clash(slotId, claims)
      const claim = this.#compactClaim(member, membership)
      const all = [...claims, claim]
      this.#setClaims(slotId, all)
      this.#indexByNode(claim.member)
      return all.length > 1 ? this.#clash(slotId, all) : { tag: 'added', member: claim.member }
    }
    return claims.length > 1
      ? this.#clash(slotId, claims)
      : { tag: 'known', member: existing.member }
  }

  /** The member with a node key, or null if it is unknown, revoked or in a contested slot. */
  slotOf(nodeKey: Bytes): VerifiedMember | null {
    for (const slotId of (this.#byNode.get(toHex(nodeKey)) ?? []).toSorted()) {
      const member = this.#uncontestedMember(slotId)
      if (member !== null && equal(nodeOf(member), nodeKey)) return member
    }
    return null
  }

  /** All valid members, one per node key, sorted by slot. */
  members(): readonly VerifiedMember[] {
    const members: VerifiedMember[] = []
    for (const slotId of [...this.#claims.keys()].toSorted()) {
      const member = this.#uncontestedMember(slotId)
      if (member !== null && this.slotOf(nodeOf(member))?.slotId === slotId) members.push(member)
    }
    return members
  }

  /** Both memberships of each contested slot, to be relayed as proof (`SLOT_CLASH`). */
  clashes(): readonly (readonly Membership[])[] {
    const contested = [...this.#contested].map((slotId) => this.#claims.get(slotId) ?? [])
    return contested.map((claims) => claims.map(({ membership }) => membership).toSorted(byWire))
  }

  /**
   * Whether any slot has had two claims, so that a new claim can change another node's membership.
   */
  get hasClashes(): boolean {
    return this.#contested.size > 0
  }

  /** Ids of all claimed slots. */
  claimed(): Iterable<string> {
    return this.#claims.keys()
  }

  /** Removes all claims by a key. */
  forget(nodeKey: Bytes): void {
    const hex = toHex(nodeKey)
    for (const slotId of this.#byNode.get(hex) ?? []) {
      const claims = this.#claims.get(slotId) ?? []
      const remaining = claims.filter(({ member }) => !equal(nodeOf(member), nodeKey))
      for (const { member } of claims) this.#invites.delete(toHex(member.invite.invite))
      this.#setClaims(slotId, remaining)
    }
    this.#byNode.delete(hex)
  }

  /** Whether the node with this hex key has a valid claim to any slot, contested or not. */
  isClaimant(node: string): boolean {
    return this.#byNode.has(node)
  }

  /** Whether the node with this hex key has a valid claim to the slot, contested or not. */
  hasClaim(slotId: string, node: string): boolean {
    return this.#byNode.get(node)?.includes(slotId) ?? false
  }

  /**
   * Revalidates all members under a new trust state, without verifying signatures again. Returns
   * false if it has the same trust and revocations, so that nothing can have changed.
   */
  setTrustState(trustState: TrustState): boolean {
    const { trust, revokes } = this.#trustState
    this.#trustState = trustState
    const hasSameRevokes =
      revokes.length === trustState.revokes.length &&
      revokes.every((revoke, index) => revoke === trustState.revokes[index])
    if (trust === trustState.trust && hasSameRevokes) return false
    for (const [slotId, claims] of this.#claims) {
      const valid = claims.filter(
        ({ membership }) => checkMembershipTerms(trustState, membership) === null
      )
      this.#setClaims(slotId, valid)
    }
    this.#byNode.clear()
    this.#invites.clear()
    for (const { member } of [...this.#claims.values()].flat()) this.#indexByNode(member)
    return true
  }

  #uncontestedMember(slotId: string): VerifiedMember | null {
    const rivals = this.#rivals(slotId)
    return rivals.length === 1 ? (rivals[0]?.member ?? null) : null
  }

  #setClaims(slotId: string, claims: readonly Claim[]): void {
    if (claims.length === 0) this.#claims.delete(slotId)
    else this.#claims.set(slotId, claims)
    if (claims.length > 1) this.#contested.add(slotId)
    else this.#contested.delete(slotId)
    this.#abandoned = null
  }

  /** The claims to a slot that have not been abandoned. */
  #rivals(slotId: string): readonly Claim[] {
    const claims = this.#claims.get(slotId) ?? []
    if (claims.length < 2) return claims
    const abandoned = (this.#abandoned ??= this.#findAbandoned())
    return claims.filter((claim) => !abandoned.has(claim))
  }

  /** Works in rounds, so that the result does not depend on the order of the claims. */
  #findAbandoned(): Set<Claim> {
    const abandoned = new Set<Claim>()
    const remaining = (slotId: string): readonly Claim[] =>
      (this.#claims.get(slotId) ?? []).filter((claim) => !abandoned.has(claim))
    const hasMoved = ({ member }: Claim): boolean =>
      (this.#byNode.get(toHex(nodeOf(member))) ?? []).some((slotId) => {
        const [holder, rival] = slotId === member.slotId ? [] : remaining(slotId)
        return holder !== undefined && !rival && equal(nodeOf(holder.member), nodeOf(member))
      })
    for (let round = 0; round < maxMoves; round++) {
      const contests = [...this.#contested].map(remaining).filter((claims) => claims.length > 1)
      const moved = contests.flat().filter(hasMoved)
      if (moved.length === 0) break
      for (const claim of moved) abandoned.add(claim)
    }
    return abandoned
  }

  #indexByNode(member: VerifiedMember): void {
    const node = toHex(nodeOf(member))
    const slotIds = this.#byNode.get(node) ?? []
    if (!slotIds.includes(member.slotId)) this.#byNode.set(node, [...slotIds, member.slotId])
  }

  /** Builds a claim that shares memory with an identical invite received earlier. */
  #compactClaim({ slotId, ...verified }: VerifiedMember, { wire }: Membership): Claim {
    const hex = toHex(verified.invite.invite)
    const known = this.#invites.get(hex)
    const isSame = known !== undefined && sameInvite(known, verified.invite)
    const invite = isSame ? known : verified.invite
    this.#invites.set(hex, invite)
    const original = verified.certificate
    // The wire form ends with the certificate and its signature, so reference those bytes.
    const end = wire.byteLength - original.signature.byteLength
    const certificate = {
      ...original,
      network: invite.network,
      invite: invite.invite,
      canonical: wire.subarray(end - original.canonical.byteLength, end),
      signature: wire.subarray(end)
    }
    const member = { ...verified, slotId, invite, certificate }
    return { member, membership: { invite, certificate, wire } }
  }

  #clash(slotId: string, claims: readonly Claim[]): SlotClaimResult {
    return { tag: 'clash', slotId, proof: claims.map(({ membership }) => membership) }
  }
}

interface Claim {
  readonly member: VerifiedMember
  readonly membership: Membership
}

function nodeOf({ certificate }: VerifiedMember): Bytes {
  return certificate.node
}

function sameInvite(a: Invite, b: Invite): boolean {
  return equal(a.canonical, b.canonical) && equal(a.signature, b.signature)
}

function byWire(a: Membership, b: Membership): number {
  return compare(a.wire, b.wire)
}
