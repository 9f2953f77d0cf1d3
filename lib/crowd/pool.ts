import { equal, toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { decodeEvidence } from '../records/evidence/envelope.ts'
import type { Evidence } from '../records/evidence/evidence.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { verifyEvidence } from '../trust/sign.ts'
import { Acts } from './acts/acts.ts'
import type { HadDigest } from './acts/claims.ts'
import type { Attestations, Brakes, Claim, Endorsement, Freshness, Kept } from './acts/types.ts'
import { ignored, rejected, skewMs } from './answers.ts'
import { cargoOf } from './cargo.ts'
import { Ceiling, type Cargo } from './sets/load.ts'
import { CensusBook, eraHeard, type CensusEstimate, type EraHeard } from './sets/census-book.ts'
import { hourly, tenMinutes, ttlMsOf, type Member } from './sets/census.ts'
import { verdictRank, type U64 } from './draws.ts'
import { fleetOf, type Fleet } from './sets/fleet.ts'
import { indexOf } from './sets/view-index.ts'
import { noTiers, type Tiers } from './bands.ts'
import { emptyFold, type Fold } from './sets/fold.ts'
import { MembershipBook } from './sets/membership-book.ts'
import type { PoolOptions, PoolView } from './pool-view.ts'
import { Panels } from './panel/panels.ts'
import type { Shadows } from './panel/shadows.ts'
import type { Votes } from './panel/votes.ts'
import type { EvidencePool, Offer, SetView } from './ports.ts'
import type { Reporter } from './sets/reporter.ts'
import type { Node, ReportPlace } from './sets/room.ts'
import { Rooms } from './sets/rooms.ts'
import type { Rollout } from './rollouts.ts'
import { openSeat, type PoolSeat } from './sets/seats.ts'
import type { Reading, Word } from './sets/verdicts.ts'
import { heldByWeight, isHeavy, weightOfAll, type Seated } from './weights.ts'

const nobody: readonly Seated[] = []

/** Reports of keys whose certificate is not here yet, kept until it comes. */
const parkedMax = 256

/**
 * All evidence a node holds: a set that grows by union, so that the same statements give the same
 * pool whatever their order, repetition or way. Cheapest checks first; the signature comes last.
 */
export class Pool implements EvidencePool, PoolView {
  readonly #options: PoolOptions
  #believed: Believed
  readonly #memberships: MembershipBook
  readonly #census: CensusBook
  /** Said each ten minutes while an era is ahead; the rollouts do not look here. */
  readonly #eraCensus: CensusBook
  readonly #acts: Acts
  readonly #rooms: Rooms
  readonly #panels: Panels
  #parked: Evidence[] = []
  readonly #ceiling: Ceiling

  constructor(believed: Believed, options: PoolOptions = {}) {
    this.#ceiling = new Ceiling(() => this.#cargo(), options.bytesMax)
    this.#believed = believed
    this.#options = options
    this.#memberships = new MembershipBook(believed, options.own, options.places)
    this.#census = new CensusBook(believed.network)
    this.#eraCensus = new CensusBook(believed.network, tenMinutes)
    this.#acts = new Acts({ believed, verify: (evidence) => this.#verify(evidence) })
    const judges = {
      verify: (evidence: Evidence) => this.#verify(evidence),
      isSeated: (node: Node) => this.#isSeated(node)
    }
    this.#panels = new Panels(believed, judges)
    this.#rooms = new Rooms(believed, judges)
  }

  /**
   * To be called whenever belief changes: rollouts open and close, slots die with their revoke,
   * brakes, beacons and attestations with their key. `hadDigest` tells digests that were believed
   * before, also before a restart; once given it stays.
   */
  setContext(context: { readonly believed: Believed; readonly hadDigest?: HadDigest }): void {
    const { believed, hadDigest } = context
    this.#acts.setContext(believed, hadDigest)
    if (believed === this.#believed) return
    this.#believed = believed
    this.#memberships.setBelieved(believed)
    this.#rooms.setBelieved(believed)
    this.#panels.setBelieved(believed)
    this.#keepSeated()
  }

  offer(item: Bytes, nowMs: number): Offer {
    try {
      if (item[0] === 0x75) return this.#offerMembership(item, nowMs)
      return this.add(decodeEvidence(item, this.#believed.network), nowMs)
    } catch (error) {
      // what cannot be read is the neighbour's fault, unless it is only newer than this node
      if (!isOtaError(error)) throw error
      return isOtaError(error, 'UNSUPPORTED') ? ignored : rejected
    }
  }

  /** Takes in evidence that is decoded already: one's own, or a simulated node's. */
  add(evidence: Evidence, nowMs: number): Offer {
    const { tag } = evidence.body
    if (tag === 'brake' || tag === 'beacon' || tag === 'attest' || tag === 'endorse') {
      return this.#acts.add(evidence, nowMs)
    }
    if (evidence.tsS * 1_000 > nowMs + skewMs) return ignored
    const hex = toHex(evidence.signer)
    const seat = this.#seat(hex, evidence.signer)
    if (seat === null) {
      this.#park(evidence)
      return ignored
    }
    if (tag !== 'verdict' && this.#ceiling.isFull()) return ignored
    const isShadow = tag === 'outcome' && evidence.stage === 0
    if (isShadow || tag === 'vote') return this.#panels.add(evidence, seat)
    if (tag === 'enrol' || tag === 'outcome') {
      return this.#rooms.addReport(evidence, hex, seat, nowMs)
    }
    if (tag === 'census') return this.#addCensus(evidence, seat, nowMs)
    // one voter per slot: without slots nothing bounds the voters (S60)
    return this.isOpen ? ignored : this.#rooms.addVerdict(evidence, hex, seat)
  }

  sets(): readonly SetView[] {
    const censuses = [...this.#census.views(), ...this.#eraCensus.views()]
    const others = [...this.#panels.views(), ...censuses, ...this.#acts.views()]
    const views = [this.#memberships.view(), ...this.#rooms.views(), ...others]
    return views.filter((view) => view.count > 0)
  }

  get(id: Bytes): Bytes | null {
    const membership = this.#memberships.get(toHex(id))
    if (membership !== null) return membership
    const hex = toHex(id)
    for (const view of this.sets()) {
      const wire = indexOf(view).get(hex)
      if (wire !== undefined) return wire
    }
    return null
  }

  vouch(item: Bytes): Bytes | null {
    return item[0] === 0x75 ? null : this.#memberships.vouch(item)
  }

  rollout(hex: string): Rollout | null {
    return this.#rooms.get(hex)?.rollout ?? null
  }

  fold(hex: string): Fold {
    // belief may be a moment ahead of the evidence: a release not opened yet has none
    return this.#rooms.get(hex)?.fold() ?? emptyFold
  }

  reporters(hex: string): readonly Reporter[] {
    return this.#rooms.get(hex)?.reporters() ?? []
  }

  verdicts(hex: string): Reading {
    const room = this.#rooms.get(hex)
    if (room === undefined || this.isOpen) return { tag: 'none', voters: 0 }
    return room.reading()
  }

  members(nowMs: number): readonly Member[] {
    return this.#census.members(nowMs)
  }

  census(nowMs: number): CensusEstimate {
    return this.#census.estimate(nowMs)
  }

  /** The fleet as eras ask for it. */
  eraHeard(nowMs: number): EraHeard {
    return eraHeard(this.#census, this.#eraCensus, nowMs)
  }

  /** The fleet by what its nodes run, by platform and by eras (`ota-node versions`). */
  fleet(nowMs: number): Fleet {
    return fleetOf(this.#census.newest(nowMs), this.census(nowMs), (key) => this.seatOf(key))
  }

  get isOpen(): boolean {
    return this.#believed.trust?.body.membership !== 'enrolled'
  }

  seatOf(nodeKey: Bytes): PoolSeat | null {
    return this.#seat(toHex(nodeKey), nodeKey)
  }

  tiers(): Tiers {
    const { tiers, seatOf } = this.#options
    if (this.isOpen || seatOf !== undefined) return tiers ?? noTiers
    return this.#memberships.tiers()
  }

  heldByWeight(hex: string): ReadonlyMap<string, number> {
    const rollout = this.rollout(hex)
    return rollout === null ? new Map() : heldByWeight(rollout, this.#seated())
  }

  isHeavy(nodeKey: Bytes): boolean {
    return isHeavy(this.seatOf(nodeKey)?.weight ?? 1, weightOfAll(this.#seated()))
  }

  #seated(): readonly Seated[] {
    const { seated, seatOf } = this.#options
    if (seated !== undefined) return seated()
    return this.isOpen || seatOf !== undefined ? nobody : this.#memberships.seated()
  }

  /** Slots that two keys claim; nobody speaks for them until they are revoked (S103). */
  doubledSlots(): number {
    return this.#memberships.doubled()
  }

  lacksReport(hex: string, place: ReportPlace): boolean {
    return this.#rooms.get(hex)?.lacks(place) ?? false
  }

  lacksVerdict(hex: string, word: Word, nodeKey: Bytes): boolean {
    const room = this.#rooms.get(hex)
    if (room === undefined) return false
    return room.verdicts.hasRoom(word, verdictRank(room.rollout.lottery, nodeKey), toHex(nodeKey))
  }

  shadows(hex: string): Shadows {
    return this.#panels.shadows(hex)
  }

  lacksShadow(hex: string, place: U64): boolean {
    return this.#panels.lacksShadow(hex, place)
  }

  votes(hex: string): Votes | null {
    return this.#panels.votes(hex)
  }

  brakes(hex: string, nowMs: number): Brakes {
    return this.#acts.brakes(hex, nowMs)
  }

  attestations(hex: string, artifactIndex: number, nowMs: number): Attestations {
    return this.#acts.attestations({ hex, index: artifactIndex }, nowMs)
  }

  endorsement(hex: string, nowMs: number): Endorsement {
    return this.#acts.endorsement(hex, nowMs)
  }

  freshness(nowMs: number): Freshness {
    return this.#acts.freshness(nowMs)
  }

  claim(nowMs: number): Claim | null {
    return this.#acts.claim(nowMs)
  }

  /**
   * What must be written durably and handed to `restore`: when brakes were heard, and how far the
   * beacons counted. The same list until something changes.
   */
  kept(): readonly Kept[] {
    return this.#acts.kept()
  }

  /** To be called before anything is offered: dates of receipt stay, numbers never fall. */
  restore(kept: readonly Kept[], nowMs: number): void {
    this.#acts.restore(kept, nowMs)
  }

  #addCensus(evidence: Evidence, seat: PoolSeat, nowMs: number): Offer {
    const { seq, ttlS, tsS } = evidence
    const [book, pace] = seq === 0 ? [this.#census, hourly] : [this.#eraCensus, tenMinutes]
    const staleMs = Math.min(ttlS * 1_000, ttlMsOf(pace)) + skewMs
    if (ttlS === 0 || tsS * 1_000 + staleMs < nowMs) return ignored
    const anchor = this.#anchor(evidence.subject)
    if (anchor === null || seat.issuedMs >= anchor.beforeMs) return ignored
    return book.offer(evidence, anchor.id, { nowMs, verify: (one) => this.#verify(one) })
  }

  #offerMembership(item: Bytes, nowMs: number): Offer {
    if (this.#memberships.isFull) this.#askForSpeakers(nowMs)
    const offer = this.#memberships.offer(item, this.#believed.network, nowMs)
    if (offer.answer !== 'accepted') return offer
    if (offer.spread !== 'none') this.#keepSeated()
    const parked = this.#parked
    this.#parked = []
    for (const evidence of parked) this.add(evidence, nowMs)
    return offer
  }

  /** Whoever is held to have said something keeps the seat that makes it readable. */
  #askForSpeakers(nowMs: number): void {
    this.#keepSeated()
    for (const room of this.#rooms.all) room.reading()
    for (const { key } of this.members(nowMs)) this.seatOf(key)
  }

  #cargo(): Cargo {
    const rooms = this.#rooms.all
    const lasting = [...rooms.flatMap((room) => room.verdictViews()), ...this.#acts.views()]
    const censuses = [this.#census, this.#eraCensus]
    const { channel = null } = this.#options
    return cargoOf({ rooms, panels: this.#panels, censuses, lasting, channel })
  }

  #anchor(subject: Bytes): { readonly id: Bytes; readonly beforeMs: number } | null {
    const { network } = this.#believed
    if (equal(subject, network.subarray(0, 16))) return { id: network, beforeMs: Infinity }
    const rollout = this.#rooms.about(subject)
    return rollout === undefined ? null : { id: rollout.id, beforeMs: rollout.votersBeforeMs }
  }

  #seat(hex: string, nodeKey: Bytes): PoolSeat | null {
    if (this.#options.seatOf !== undefined) return this.#options.seatOf(hex)
    if (this.isOpen) return openSeat
    return this.#memberships.seatOf(hex, nodeKey)
  }

  #verify(evidence: Evidence): boolean {
    return (this.#options.verify ?? verifyEvidence)(evidence)
  }

  #park(evidence: Evidence): void {
    this.#parked.push(evidence)
    if (this.#parked.length > parkedMax) this.#parked.shift()
  }

  #isSeated({ hex, key }: Node): boolean {
    return this.#seat(hex, key) !== null
  }

  #keepSeated(): void {
    this.#rooms.keep()
    this.#panels.keep()
  }
}
