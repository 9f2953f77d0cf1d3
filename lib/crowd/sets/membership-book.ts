import { alloc, fromHex, toHex, type Bytes } from '../../base/bytes.ts'
import { decodeMembership } from '../../records/authority/membership.ts'
import { signerIn } from '../../records/evidence/envelope.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { certificateId, type Seat } from '../../trust/membership.ts'
import { Slots } from '../../trust/slots.ts'
import { CommonSlots } from './common.ts'
import { poolSeatOf, type PoolSeat } from './seats.ts'
import type { Tiers } from '../bands.ts'
import type { Seated } from '../weights.ts'
import type { Offer, SetRef, SetView } from '../ports.ts'
import { ones } from './stage-set.ts'

/** Memberships are a set of their own: those of the slots that everybody knows. */
const membershipRef: SetRef = { type: 0, subject: alloc(8), a: 0, b: 0, c: 0 }

/** How many memberships are held. */
export interface Places {
  /** Of slots that everybody knows, whether their nodes speak or not. */
  readonly common: number
  /** Of other nodes, which spoke: a rollout in 18 stages hears 14,400 of them. */
  readonly others: number
}

const defaults: Places = { common: 4_096, others: 16_384 }

interface Held {
  readonly wire: Bytes
  readonly node: string
  readonly slotId: string
}

/**
 * Who sits in which slot, and the bytes that say so. In a fleet of more than `common` slots the
 * memberships of all others travel with what their nodes say (`vouch`), and are held while somebody
 * asks for them.
 */
export class MembershipBook {
  readonly #slots: Slots
  readonly #places: Places
  /** Hex of the key of this node, whose seat is never given away. */
  readonly #own: string
  readonly #common: CommonSlots
  readonly #wires = new Map<string, Held>()
  readonly #seats = new Map<string, PoolSeat>()
  /** Nodes whose seat was asked for since others last had to go. */
  readonly #asked = new Set<string>()
  #view: SetView | null = null
  #tiers: Tiers | null = null
  #seated: readonly Seated[] | null = null

  constructor(believed: Believed, own?: Bytes, places = defaults) {
    this.#slots = new Slots(believed)
    this.#places = places
    this.#own = own === undefined ? '' : toHex(own)
    this.#common = new CommonSlots(places.common)
  }

  /** The next one needs the place of another. */
  get isFull(): boolean {
    return this.#wires.size >= this.#places.common + this.#places.others
  }

  /**
   * Takes in a membership; one that everybody is to know is spread. A slot that two keys claim is
   * absent: the clash is kept as its proof (S103).
   */
  offer(wire: Bytes, network: Bytes, nowMs: number): Offer {
    const membership = decodeMembership(wire, network)
    const { certificate } = membership
    const id = certificateId(certificate)
    const hex = toHex(id)
    const base = { id, ref: membershipRef }
    if (this.#wires.has(hex)) return { ...base, answer: 'duplicate', spread: 'none' }
    if (this.isFull && !this.#makeRoom()) return { ...base, answer: 'ignored', spread: 'none' }
    const seated = this.#slots.addMembership(membership, nowMs)
    if (seated.tag === 'refused') {
      const answer = seated.code === 'BAD_SIGNATURE' ? 'rejected' : 'ignored'
      return { ...base, answer, spread: 'none' }
    }
    const isClash = seated.tag === 'clash'
    const isProof =
      isClash && seated.proof.every((one) => toHex(certificateId(one.certificate)) !== hex)
    if (isProof) return { ...base, answer: 'ignored', spread: 'none' }
    const slotId = isClash ? seated.slotId : seated.seat.slotId
    const node = toHex(certificate.node)
    this.#wires.set(hex, { wire: membership.wire, node, slotId })
    const isNews = this.#common.add(slotId) || isClash
    if (isNews) this.#changed()
    else this.#seats.delete(node)
    return { ...base, answer: 'accepted', spread: isNews ? 'eager' : 'none' }
  }

  /** The membership without which others cannot read this evidence; null: they have it. */
  vouch(evidence: Bytes): Bytes | null {
    if (!this.#common.isPart) return null
    const seat = this.#slots.slotOf(signerIn(evidence))
    if (seat === null || this.#common.has(seat.slotId)) return null
    return this.get(toHex(certificateId(seat.certificate)))
  }

  /** The seat of a reporting key, or null: unknown, revoked or doubled. */
  seatOf(hex: string, nodeKey: Bytes): PoolSeat | null {
    const seat = this.#seats.get(hex) ?? this.#look(hex, nodeKey)
    if (seat !== null && this.#common.isPart) this.#asked.add(hex)
    return seat
  }

  setBelieved(believed: Believed): void {
    this.#slots.setBelieved(believed)
    this.#common.reset(this.#slots.claimed())
    this.#changed()
  }

  /** Seats by tier, of the slots that everybody knows. */
  tiers(): Tiers {
    this.#tiers ??= this.seated().reduce<[number, number, number]>(
      (all, { seat }) => {
        all[seat.lag]++
        return all
      },
      [0, 0, 0]
    )
    return this.#tiers
  }

  /** Who sits in these, and this node; the same list until one comes or goes. */
  seated(): readonly Seated[] {
    this.#seated ??= this.#slots
      .seats()
      .filter((seat) => this.#isCounted(seat))
      .map((seat) => ({ key: seat.certificate.node, seat: poolSeatOf(seat) }))
    return this.#seated
  }

  /** Slots that count for nobody because two keys claim them. */
  doubled(): number {
    return this.#slots.clashes().length
  }

  get(hex: string): Bytes | null {
    return this.#wires.get(hex)?.wire ?? null
  }

  view(): SetView {
    if (this.#view !== null) return this.#view
    const members = [...this.#wires]
      .filter(([, { slotId }]) => this.#common.has(slotId))
      .map(([hex, held]) => ({ id: fromHex(hex), wire: held.wire }))
    this.#view = { ref: membershipRef, count: members.length, kthRank: ones(), members }
    return this.#view
  }

  #isCounted({ slotId, certificate }: Seat): boolean {
    return this.#common.has(slotId) || toHex(certificate.node) === this.#own
  }

  #look(hex: string, nodeKey: Bytes): PoolSeat | null {
    const seat = this.#slots.slotOf(nodeKey)
    if (seat === null) return null
    const found = poolSeatOf(seat)
    this.#seats.set(hex, found)
    return found
  }

  /** Lets those go that not everybody knows and nobody asked for; false if there are none. */
  #makeRoom(): boolean {
    for (const [hex, { node, slotId }] of this.#wires) {
      if (node === this.#own || this.#asked.has(node) || this.#common.has(slotId)) continue
      this.#wires.delete(hex)
      this.#slots.forget(fromHex(node))
      this.#seats.delete(node)
    }
    this.#asked.clear()
    return !this.isFull
  }

  #changed(): void {
    this.#seats.clear()
    this.#view = null
    this.#tiers = null
    this.#seated = null
  }
}
