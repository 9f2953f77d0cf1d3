import { compare, equal, toHex, type Bytes } from '../base/bytes.ts'
import type { Invite, Membership } from '../records/authority/membership.ts'
import type { TrustState } from './state/trust-state.ts'
import {
  checkMembershipTerms,
  slotIdOf,
  verifyMembership,
  type MembershipRefusal,
  type Seat
} from './membership.ts'

/** The result of adding a membership. A clash proves that two keys claim one slot. */
export type SlotClaimResult =
  | { readonly tag: 'added'; readonly seat: Seat }
  | { readonly tag: 'known'; readonly seat: Seat }
  | { readonly tag: 'clash'; readonly slotId: string; readonly proof: readonly Membership[] }
  | MembershipRefusal

/** Two claims already disable a slot, so further ones are stored only once a node has moved. */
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
    const existing = claims.find(({ seat }) => equal(nodeOf(seat), membership.certificate.node))
    const refusal =
      existing === undefined ? null : checkMembershipTerms(this.#trustState, membership)
    if (refusal !== null) return refusal
    if (existing === undefined) {
      const seat = verifyMembership(this.#trustState, membership, nowMs)
      if (seat.tag === 'refused') return seat
      if (claims.length >= maxClaims || this.#rivals(slotId).length >= maxRivals)
        return this.#clash(slotId, claims)
      const claim = this.#compactClaim(seat, membership)
      const all = [...claims, claim]
      this.#setClaims(slotId, all)
      this.#indexByNode(claim.seat)
      return all.length > 1 ? this.#clash(slotId, all) : { tag: 'added', seat: claim.seat }
    }
    return claims.length > 1 ? this.#clash(slotId, claims) : { tag: 'known', seat: existing.seat }
  }

  /** The seat of a node key, or null if it is unknown, revoked or in a contested slot. */
  slotOf(nodeKey: Bytes): Seat | null {
    for (const slotId of (this.#byNode.get(toHex(nodeKey)) ?? []).toSorted()) {
      const seat = this.#uncontestedSeat(slotId)
      if (seat !== null && equal(nodeOf(seat), nodeKey)) return seat
    }
    return null
  }

  /** All valid seats, one per node key, sorted by slot. */
  seats(): readonly Seat[] {
    const seats: Seat[] = []
    for (const slotId of [...this.#claims.keys()].toSorted()) {
      const seat = this.#uncontestedSeat(slotId)
      if (seat !== null && this.slotOf(nodeOf(seat))?.slotId === slotId) seats.push(seat)
    }
    return seats
  }

  /** Both memberships of each contested slot, to be relayed as proof (`SLOT_CLASH`). */
  clashes(): readonly (readonly Membership[])[] {
    const contested = [...this.#contested].map((slotId) => this.#claims.get(slotId) ?? [])
    return contested.map((claims) => claims.map(({ membership }) => membership).toSorted(byWire))
  }

  /** Whether any slot has had two claims, so that a new claim can change another node's seat. */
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
      const remaining = claims.filter(({ seat }) => !equal(nodeOf(seat), nodeKey))
      this.#setClaims(slotId, remaining)
    }
    this.#byNode.delete(hex)
  }

  /** Revalidates all seats under a new trust state, without verifying signatures again. */
  setTrustState(trustState: TrustState): void {
    this.#trustState = trustState
    for (const [slotId, claims] of this.#claims) {
      const valid = claims.filter(
        ({ membership }) => checkMembershipTerms(trustState, membership) === null
      )
      this.#setClaims(slotId, valid)
    }
    this.#byNode.clear()
    this.#invites.clear()
    for (const { seat } of [...this.#claims.values()].flat()) this.#indexByNode(seat)
  }

  #uncontestedSeat(slotId: string): Seat | null {
    const rivals = this.#rivals(slotId)
    return rivals.length === 1 ? (rivals[0]?.seat ?? null) : null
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
    const hasMoved = ({ seat }: Claim): boolean =>
      (this.#byNode.get(toHex(nodeOf(seat))) ?? []).some((slotId) => {
        const [holder, rival] = slotId === seat.slotId ? [] : remaining(slotId)
        return holder !== undefined && !rival && equal(nodeOf(holder.seat), nodeOf(seat))
      })
    for (let round = 0; round < maxMoves; round++) {
      const contests = [...this.#contested].map(remaining).filter((claims) => claims.length > 1)
      const moved = contests.flat().filter(hasMoved)
      if (moved.length === 0) break
      for (const claim of moved) abandoned.add(claim)
    }
    return abandoned
  }

  #indexByNode(seat: Seat): void {
    const node = toHex(nodeOf(seat))
    const slotIds = this.#byNode.get(node) ?? []
    if (!slotIds.includes(seat.slotId)) this.#byNode.set(node, [...slotIds, seat.slotId])
  }

  /** Builds a claim that shares memory with an identical invite received earlier. */
  #compactClaim({ slotId, ...verified }: Seat, { wire }: Membership): Claim {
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
    const seat = { ...verified, slotId, invite, certificate }
    return { seat, membership: { invite, certificate, wire } }
  }

  #clash(slotId: string, claims: readonly Claim[]): SlotClaimResult {
    return { tag: 'clash', slotId, proof: claims.map(({ membership }) => membership) }
  }
}

interface Claim {
  readonly seat: Seat
  readonly membership: Membership
}

function nodeOf({ certificate }: Seat): Bytes {
  return certificate.node
}

function sameInvite(a: Invite, b: Invite): boolean {
  return equal(a.canonical, b.canonical) && equal(a.signature, b.signature)
}

function byWire(a: Membership, b: Membership): number {
  return compare(a.wire, b.wire)
}
