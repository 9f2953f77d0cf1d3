/**
 * The pool holds a node's evidence: the small records, each signed by one key, that say how
 * rollouts are going. Examples are reports, verdicts, votes and brakes.
 *
 * The pool works like a grow-only set CRDT. Merging is set union, so nodes that have the same
 * records have the same pool, whatever the order, repetition or route. To bound its size, each set
 * keeps only the records whose signers have the smallest hashes. Every node thus keeps the same
 * random sample, however large the fleet is.
 */
import { equal, toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError, attempt } from '../base/errors.ts'
import { decodeEvidence, signerIn } from '../records/evidence/envelope.ts'
import type { Evidence } from '../records/evidence/types.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { verifyEvidence } from '../trust/sign.ts'
import { compareOrder } from '../trust/state/release-order.ts'
import { RoleEvidence } from './roles/role-evidence.ts'
import type { HadDigest } from './roles/withholding.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Endorsement,
  Freshness,
  PersistedRecord
} from './roles/types.ts'
import {
  duplicate,
  ignored,
  maxClockSkewMs,
  rejected,
  type Candidate,
  type EvidencePool,
  type OfferResult,
  type SetRef,
  type SetView
} from './gossip-interface.ts'
import {
  EvidenceBudget,
  OVERHEAD_BYTES,
  type EvidenceUsage,
  type Evictable
} from './evidence-budget.ts'
import {
  CensusStore,
  mergeEraCensus,
  type CensusEstimate,
  type EraCensus
} from './census/census-store.ts'
import {
  hourly,
  tenMinutes,
  censusMax,
  censusTtlMs,
  type CensusMember
} from './census/census-set.ts'
import { verdictRank, type U64 } from './draws.ts'
import { summariseFleet, type FleetSummary } from './census/fleet-summary.ts'
import { indexSetView } from './set-view-index.ts'
import { noTiers, type Tiers } from './stage-plan.ts'
import { emptyAggregate, type Aggregate } from './reports/aggregator.ts'
import { MembershipStore } from './membership/membership-store.ts'
import type { PoolOptions, PoolView } from './pool-view.ts'
import { type ShadowSummary, noShadows } from './preflight/shadow-results.ts'
import type { VoteTally } from './preflight/votes.ts'
import type { Reporter } from './reports/reporter.ts'
import type { ReportPosition, RolloutEvidence } from './reports/rollout-evidence.ts'
import { ReportStore } from './reports/report-store.ts'
import type { Rollout } from './rollouts.ts'
import { openMember, type PoolMember } from './membership/pool-member.ts'
import {
  noFinalVerdicts,
  type MajorityVerdict,
  type VerdictKind,
  type FinalVerdicts
} from './reports/verdict-set.ts'
import { heldByWeight, isHeavy, totalWeight, type MemberNode } from './weight-delays.ts'
import { PresenceStore, type PresenceView } from './presence-store.ts'
import { DurableRecords, splitRecords } from './durable-records.ts'
import { evidenceId } from '../trust/ids.ts'
import { ChangeTrials } from './change-trials.ts'
import { networkRules } from './modes.ts'

/** Reports, verdicts and votes. */
const rolloutSetTypes = [32, 35, 49]
const noMembers: readonly MemberNode[] = []

/** Peers are asked for the outcomes of only this many newest releases, which name the earlier outcomes. */
const askedReleasesMax = 4

/** Maximum records buffered while their signers' certificates have not arrived. */
const maxDeferred = 256

/**
 * All evidence a node holds. A new record passes the cheap checks before its signature is verified.
 */
export class Pool implements EvidencePool, PoolView {
  readonly #options: PoolOptions
  readonly #verify: (evidence: Evidence) => boolean
  #trustState: TrustState
  readonly #memberships: MembershipStore
  readonly #census: CensusStore
  /** A sample of the fleet every ten minutes, while an era (a fleet-wide change of behaviour) is pending. */
  readonly #eraCensus: CensusStore
  readonly #roles: RoleEvidence
  readonly #rollouts: ReportStore
  readonly #presence = new PresenceStore()
  readonly trials: ChangeTrials
  readonly #durable = new DurableRecords()
  #deferred: Evidence[] = []
  readonly #budget: EvidenceBudget

  constructor(trustState: TrustState, options: PoolOptions = {}) {
    this.#budget = new EvidenceBudget(() => this.#measure(), options.bytesMax)
    this.#trustState = trustState
    this.#options = options
    this.#memberships = new MembershipStore(trustState, options.own, options.places)
    this.#census = new CensusStore(trustState.network)
    this.#eraCensus = new CensusStore(trustState.network, tenMinutes)
    this.trials = new ChangeTrials(trustState)
    this.#verify = options.verify ?? verifyEvidence
    this.#roles = new RoleEvidence(trustState, this.#verify, (hex) => this.hasHaltVerdict(hex))
    this.#rollouts = new ReportStore(trustState, ({ hex, key }) => this.#member(hex, key))
  }

  /**
   * Call on every change of the trust state. Opens and closes rollouts, and drops the evidence of
   * revoked slots and removed keys. `hadDigest` recognises earlier states, across restarts; if it
   * is omitted, the previous function stays in use.
   */
  setContext(context: { readonly trustState: TrustState; readonly hadDigest?: HadDigest }): void {
    const { trustState, hadDigest } = context
    this.#roles.setContext(trustState, hadDigest)
    if (trustState === this.#trustState) return
    this.#trustState = trustState
    this.#memberships.setTrustState(trustState)
    this.#rollouts.setTrustState(trustState)
    this.trials.setTrustState(trustState)
    this.#dropNonMembers()
  }

  offer(item: Bytes, nowMs: number): OfferResult {
    const result = attempt(() =>
      item[0] === 0x75
        ? this.#offerMembership(item, nowMs)
        : this.add(decodeEvidence(item, this.#trustState.network), nowMs)
    )
    if (!isOtaError(result)) return result
    // Undecodable input is the peer's fault, unless it comes from a newer version.
    return result.code === 'UNSUPPORTED' ? ignored : rejected
  }

  /** Adds evidence that is already decoded: this node's own, or a simulated node's. */
  add(evidence: Evidence, nowMs: number): OfferResult {
    const { tag } = evidence.body
    if (tag === 'brake' || tag === 'beacon' || tag === 'attest' || tag === 'endorse') {
      return this.#roles.add(evidence, nowMs)
    }
    if (evidence.tsS * 1_000 > nowMs + maxClockSkewMs) return ignored
    const hex = toHex(evidence.signer)
    const member = this.#member(hex, evidence.signer)
    if (member === null) {
      this.#deferred.push(evidence)
      if (this.#deferred.length > maxDeferred) this.#deferred.shift()
      return ignored
    }
    if (tag === 'trial') return this.#store(evidence, this.trials.read(evidence, hex))
    if (tag !== 'verdict' && this.#budget.isFull()) return ignored
    if (tag === 'census') return this.#store(evidence, this.#readCensus(evidence, nowMs))
    const entry = this.#rollouts.entryFor(evidence, hex)
    const isShadow = tag === 'outcome' && evidence.stage === 0
    if (isShadow || tag === 'vote')
      return this.#store(evidence, entry?.preflight.read(evidence, member))
    if (tag === 'enrol' || tag === 'outcome') {
      return this.#store(evidence, entry?.readReport(evidence, hex, member, nowMs))
    }
    if (tag === 'verdict') return this.#addVerdict(evidence)
    return this.#presence.offer(evidence, nowMs, this.#verify)
  }

  sets(): readonly SetView[] {
    const censuses = [...this.#census.views(), ...this.#eraCensus.views(), this.#presence.view()]
    const rollouts = this.#rollouts.current
    const reports = rollouts.flatMap((entry) => entry.views())
    const preflights = rollouts.flatMap(({ preflight }) => preflight.views())
    const views = [
      this.#memberships.view(),
      ...reports,
      ...preflights,
      ...censuses,
      ...this.trials.views(),
      ...this.#roles.views()
    ]
    return views.filter((view) => view.count > 0)
  }

  wantsSet({ type, subject }: SetRef): boolean {
    const prefix = toHex(subject)
    const { current } = this.#rollouts
    return (
      !rolloutSetTypes.includes(type) ||
      current.some(({ rollout }) => rollout.hex.startsWith(prefix))
    )
  }

  missingSets(): readonly SetRef[] {
    const { channel = null } = this.#options
    const verdicts = this.#rollouts.current
      .filter((entry) => channel === null || channelOf(entry) === channel)
      .toSorted((a, b) => issuedMs(b) - issuedMs(a))
      .slice(0, askedReleasesMax)
      .filter((entry) => Object.values(entry.verdicts.finals()).every(({ length }) => length === 0))
      .flatMap((entry) => entry.finalVerdictSets())
    const isUnheard = verdicts.length > 0 && this.presence.size === 0
    return isUnheard ? [this.#presence.view().ref, ...verdicts] : verdicts
  }

  activeMemberships(nowMs: number, known: () => readonly Bytes[]): SetView {
    if (this.#memberships.isReviewDue(nowMs)) {
      const reporting = [...this.members(nowMs).map(({ hex }) => hex), ...this.presence.keys()]
      const seen = new Set([...reporting, ...known().map(toHex)])
      // In a large fleet the census (hourly records of what nodes run) is a sample, and cannot show who has
      // left.
      const isSample = this.census(nowMs).nodes >= censusMax
      this.#memberships.review(
        nowMs,
        (node) => isSample || seen.has(node),
        () => this.#signers()
      )
    }
    return this.#memberships.activeView()
  }

  /** The hex keys of all who signed stored evidence, which counts only while they are members. */
  #signers(): ReadonlySet<string> {
    const verdicts = this.#rollouts.all.flatMap((entry) => entry.verdictViews())
    const sets = [...this.sets().filter(({ ref }) => ref.type !== 0), ...verdicts]
    return new Set(sets.flatMap(({ members }) => members.map(({ wire }) => toHex(signerIn(wire)))))
  }

  get(id: Bytes): Bytes | null {
    const hex = toHex(id)
    const membership = this.#memberships.get(hex)
    if (membership !== null) return membership
    for (const view of this.sets()) {
      const member = indexSetView(view).get(hex)
      if (member !== undefined) return member.wire
    }
    return null
  }

  membershipFor(item: Bytes): Bytes | null {
    return item[0] === 0x75 ? null : this.#memberships.membershipFor(item)
  }

  rollout(hex: string): Rollout | null {
    return this.#rollouts.get(hex)?.rollout ?? null
  }

  aggregate(hex: string): Aggregate {
    // The trust state may briefly list a release that the pool has not opened yet.
    return this.#rollouts.get(hex)?.aggregate() ?? emptyAggregate
  }

  reporters(hex: string): readonly Reporter[] {
    return this.#rollouts.get(hex)?.reporters() ?? []
  }

  verdicts(hex: string, expired?: string): MajorityVerdict {
    const evidence = this.#rollouts.get(hex)
    if (evidence === undefined || !networkRules(this).trustsReports)
      return { tag: 'none', voters: 0 }
    return evidence.reading(expired)
  }

  finalVerdicts(hex: string): FinalVerdicts {
    return this.#rollouts.get(hex)?.verdicts.finals() ?? noFinalVerdicts
  }

  hasHaltVerdict(hex: string): boolean {
    return this.finalVerdicts(hex).halted.some(({ key }) => this.memberOf(key) !== null)
  }

  get presence(): PresenceView {
    return this.#presence.all
  }

  members(nowMs: number): readonly CensusMember[] {
    return this.#census.members(nowMs)
  }

  census(nowMs: number): CensusEstimate {
    return this.#census.estimate(nowMs)
  }

  /** The census data used to decide on eras. */
  eraCensus(nowMs: number): EraCensus {
    return mergeEraCensus(this.#census, this.#eraCensus, nowMs)
  }

  /** The fleet broken down by release, platform and era (`ota-node versions`). */
  fleet(nowMs: number): FleetSummary {
    return summariseFleet(this.#census.newest(nowMs), this.census(nowMs), (key) =>
      this.memberOf(key)
    )
  }

  get isFull(): boolean {
    return this.#budget.isExhausted
  }

  get isOpen(): boolean {
    return this.#trustState.trust?.body.membership !== 'enrolled'
  }

  memberOf(nodeKey: Bytes): PoolMember | null {
    return this.#member(toHex(nodeKey), nodeKey)
  }

  isContested(nodeKey: Bytes): boolean {
    return this.#memberships.isContested(nodeKey)
  }

  /** The record that makes a node a member, or null. */
  membershipOf(nodeKey: Bytes): Bytes | null {
    return this.#memberships.membershipOf(nodeKey)
  }

  tiers(): Tiers {
    const { tiers, memberOf } = this.#options
    if (this.isOpen || memberOf !== undefined) return tiers ?? noTiers
    return this.#memberships.tiers()
  }

  heldByWeight(hex: string): ReadonlyMap<string, number> {
    const rollout = this.rollout(hex)
    return rollout === null ? new Map() : heldByWeight(rollout, this.#memberList())
  }

  isHeavy(nodeKey: Bytes): boolean {
    return isHeavy(this.memberOf(nodeKey)?.weight ?? 1, totalWeight(this.#memberList()))
  }

  #memberList(): readonly MemberNode[] {
    const { memberList, memberOf } = this.#options
    if (memberList !== undefined) return memberList()
    return this.isOpen || memberOf !== undefined ? noMembers : this.#memberships.memberList()
  }

  /** Number of invite slots (each meant for one node) that two keys claim. Neither key counts. */
  doubledSlots(): number {
    return this.#memberships.contestedCount()
  }

  lacksReport(hex: string, position: ReportPosition): boolean {
    return this.#rollouts.get(hex)?.needsReport(position) ?? false
  }

  lacksVerdict(hex: string, kind: VerdictKind, nodeKey: Bytes): boolean {
    const evidence = this.#rollouts.get(hex)
    if (evidence === undefined) return false
    const rank = verdictRank(evidence.rollout.draw, nodeKey)
    return evidence.verdicts.canStore(kind, rank, toHex(nodeKey))
  }

  shadows(hex: string): ShadowSummary {
    return this.#rollouts.get(hex)?.preflight.shadows() ?? noShadows
  }

  lacksShadow(hex: string, position: U64): boolean {
    return this.#rollouts.get(hex)?.preflight.lacksShadow(position) ?? false
  }

  votes(hex: string): VoteTally | null {
    return this.#rollouts.get(hex)?.preflight.votes() ?? null
  }

  brakes(hex: string, nowMs: number): Brakes {
    return this.#roles.brakes(hex, nowMs)
  }

  attestations(hex: string, artifactIndex: number, nowMs: number): Attestations {
    return this.#roles.attestations(hex, artifactIndex, nowMs)
  }

  endorsement(hex: string, nowMs: number): Endorsement {
    return this.#roles.endorsement(hex, nowMs)
  }

  freshness(nowMs: number): Freshness {
    return this.#roles.freshness(nowMs)
  }

  claim(nowMs: number): WithholdingClaim | null {
    return this.#roles.claim(nowMs)
  }

  /** The records signed by roles, with the receipt times of brakes. */
  kept(): readonly PersistedRecord[] {
    return this.#roles.kept()
  }

  /** What to store and pass to `restore`: `kept`, and outcomes. The same array until it changes. */
  durable(): readonly PersistedRecord[] {
    const membershipOf = (key: Bytes): Bytes | null => this.#memberships.membershipOf(key)
    return this.#durable.select(
      this.kept(),
      this.#rollouts.all,
      this.trials.results(),
      membershipOf
    )
  }

  /** Loads stored or imported records. A verdict is kept even if its signer is no member. */
  restore(records: readonly PersistedRecord[], nowMs: number): void {
    const { memberships, verdicts, results, others } = splitRecords(
      records,
      this.#trustState.network
    )
    for (const wire of [...memberships, ...results]) this.offer(wire, nowMs)
    for (const verdict of verdicts) this.#addVerdict(verdict)
    // Last, because a verdict can confirm a brake.
    this.#roles.restore(others, nowMs)
  }

  #addVerdict(evidence: Evidence): OfferResult {
    const { body, signer } = evidence
    const isCompletion = body.tag === 'verdict' && body.verdict.word === 'completed'
    if (!isCompletion && !networkRules(this).trustsReports) return ignored
    const hex = toHex(signer)
    return this.#store(evidence, this.#rollouts.entryFor(evidence, hex)?.readVerdict(evidence, hex))
  }

  /** Stores a record that a store has found eligible, verifying the signature last. */
  #store(evidence: Evidence, candidate: Candidate | null = null): OfferResult {
    if (candidate === null) return ignored
    const { ref, spread } = candidate
    const id = evidenceId(evidence)
    if (candidate.has(toHex(id))) return { ...duplicate, id, ref }
    if (!this.#verify(evidence)) return { ...rejected, id }
    return candidate.add(id) ? { answer: 'accepted', id, spread, ref } : { ...ignored, id, ref }
  }

  #readCensus(evidence: Evidence, nowMs: number): Candidate | null {
    const { seq, ttlS, tsS } = evidence
    const [store, schedule] = seq === 0 ? [this.#census, hourly] : [this.#eraCensus, tenMinutes]
    const staleMs = Math.min(ttlS * 1_000, censusTtlMs(schedule)) + maxClockSkewMs
    if (ttlS === 0 || tsS * 1_000 + staleMs < nowMs) return null
    const anchor = this.#anchor(evidence.subject)
    return anchor && store.read(evidence, anchor, nowMs)
  }

  #offerMembership(item: Bytes, nowMs: number): OfferResult {
    if (this.#memberships.isFull) this.#markActiveMembers(nowMs)
    const offer = this.#memberships.offer(item, this.#trustState.network, nowMs)
    if (offer.answer !== 'accepted') return offer
    if (offer.spread !== 'none') this.#dropNonMembers()
    const deferred = this.#deferred
    this.#deferred = []
    for (const evidence of deferred) this.add(evidence, nowMs)
    return offer
  }

  /**
   * Looks up the membership of every signer with stored evidence, which protects it from eviction.
   */
  #markActiveMembers(nowMs: number): void {
    this.#dropNonMembers()
    for (const evidence of this.#rollouts.all) evidence.reading()
    for (const { key } of this.members(nowMs)) this.memberOf(key)
  }

  #measure(): EvidenceUsage {
    const rollouts = this.#rollouts.all
    // Verdicts and role evidence are bounded by the number of keys and never evicted.
    const permanent = [
      ...rollouts.flatMap((evidence) => evidence.verdictViews()),
      ...this.#roles.views()
    ]
    const censuses = [this.#census, this.#eraCensus]
    const { channel = null } = this.#options
    return measureEvidence(rollouts, censuses, permanent, channel)
  }

  #anchor(subject: Bytes): Bytes | null {
    const { network } = this.#trustState
    if (equal(subject, network.subarray(0, 16))) return network
    return this.#rollouts.findBySubject(subject)?.id ?? null
  }

  #member(hex: string, nodeKey: Bytes): PoolMember | null {
    if (this.#options.memberOf !== undefined) return this.#options.memberOf(hex)
    if (this.isOpen) return openMember
    return this.#memberships.memberOf(hex, nodeKey)
  }

  #dropNonMembers(): void {
    for (const entry of this.#rollouts.all) entry.dropNonMembers()
    this.trials.retain(({ hex, key }) => this.#member(hex, key) !== null)
    this.#presence.retain(({ hex, key }) => this.#member(hex, key) !== null)
  }
}

/**
 * Measures the memory used by evidence and lists what may be evicted, in order: replaced records,
 * evidence on releases whose successor has reports, finished censuses, and reports on other
 * channels. Current evidence for `channel` is never evicted; null treats all channels alike.
 */
function measureEvidence(
  rollouts: readonly RolloutEvidence[],
  censuses: readonly CensusStore[],
  permanent: readonly SetView[],
  channel: string | null
): EvidenceUsage {
  const ordered = rollouts.toSorted((a, b) => issuedMs(a) - issuedMs(b))
  const superseded = ordered.filter((evidence) =>
    ordered.some((other) => isSuperseded(evidence, other))
  )
  const otherChannels = ordered.filter(
    (evidence) => channel !== null && channelOf(evidence) !== channel
  )
  const reports = ordered.map((evidence) => evidence.reports())
  const all = [...reports, ...preflightOf(ordered), ...censuses]
  const permanentBytes = permanent.reduce(
    (sum, { count }) => sum + count * OVERHEAD_BYTES.rankedRecord,
    0
  )
  return {
    bytes: all.reduce((sum, { bytes }) => sum + bytes, permanentBytes),
    evictable: lazily([
      () => ordered.map((evidence) => evidence.replacedReports()),
      () => [...superseded.map((evidence) => evidence.reports()), ...preflightOf(superseded)],
      () => censuses.flatMap((store) => store.evictable()),
      () => otherChannels.map((evidence) => evidence.reports())
    ])
  }
}

/** Measures each group only when it is reached, as earlier evictions may have shrunk it. */
function* lazily(groups: readonly (() => readonly Evictable[])[]): Iterable<Evictable> {
  for (const group of groups) yield* group()
}

/** A channel has one live rollout, so reports on a later release supersede this one. */
function isSuperseded(evidence: RolloutEvidence, other: RolloutEvidence): boolean {
  const [release, next] = [evidence.rollout.known.body, other.rollout.known.body]
  return release.channel === next.channel && compareOrder(release, next) < 0 && other.isReported
}

function preflightOf(rollouts: readonly RolloutEvidence[]): readonly Evictable[] {
  return rollouts.map(({ preflight }) => preflight.evictable())
}

function channelOf({ rollout }: RolloutEvidence): string {
  return rollout.known.body.channel
}

function issuedMs({ rollout }: RolloutEvidence): number {
  return rollout.known.body.head.issuedMs
}
