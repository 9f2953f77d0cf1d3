/**
 * Stores and evaluates records from keys that have a role in the trust, the network's signed list of keys. A
 * brake blocks a rollout for a time. A beacon periodically signs a digest of the current statements, which
 * reveals withheld updates. An attestation reports a rebuild; an endorsement is an outside party's approval.
 */

import { toHex, equal, type Bytes, copy } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { VersionCache } from '../../base/memoize.ts'
import { decodeEvidence } from '../../records/evidence/envelope.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { authorityDigest } from '../../trust/queries/state-digest.ts'
import { isLifted } from '../../trust/queries/release-permission.ts'
import { SECOND } from '../../base/units.ts'
import { endorserOf } from '../../records/authority/approval-extensions.ts'
import {
  duplicate,
  ignored,
  maxClockSkewMs,
  rejected,
  type OfferResult,
  type SetRef,
  type SetView
} from '../gossip-interface.ts'
import { setView } from '../set-view-index.ts'
import { toRoleRecord, conflictProof, type RoleRecord, type RoleStore } from './role-record.ts'
import { AttestationStore, slotRecords, type AttestationSlot } from './attestation-store.ts'
import { BeaconStore } from './beacon-store.ts'
import { BrakeStore, type BrakeGroup } from './brake-store.ts'
import { detectWithholding, evaluateFreshness, type HadDigest } from './withholding.ts'
import { buildRoleContext, type RoleContext } from './role-context.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Endorsement,
  Freshness,
  PersistedRecord,
  Dispute,
  BrakeView
} from './types.ts'

/** Digests remembered in memory, in addition to those that `Authority` stores on disk. */
const maxDigests = 64
/** Marks the persisted start of the wait for beacons. No real record is one byte long. */
const waitingMark = 0x77

/** Results do not depend on order, repetition or route; only a brake's time of receipt is local. */
export class RoleEvidence {
  #context: RoleContext
  readonly #verify: (evidence: Evidence) => boolean
  readonly #brakes: BrakeStore
  readonly #attestations: AttestationStore
  readonly #beacons: BeaconStore
  readonly #endorsements: EndorsementStore
  #hadDigest: HadDigest = () => false
  #digests: readonly string[] = []
  /** When this node first observed that its trust lists beacons. */
  #waitingSinceMs: number | null = null
  #nowMs = 0
  #version = 0
  readonly #persisted = new VersionCache<readonly PersistedRecord[]>()
  #views: ViewCache | null = null
  /** The last future-dated beacon id of each key, so that it is reported once. */
  readonly #futureBeacons = new Map<string, string>()

  constructor(
    trustState: TrustState,
    verify: (evidence: Evidence) => boolean,
    hasHaltVerdict: (hex: string) => boolean
  ) {
    this.#context = buildRoleContext(trustState)
    this.#verify = verify
    this.#brakes = new BrakeStore(this.#context, hasHaltVerdict)
    this.#attestations = new AttestationStore(this.#context)
    this.#beacons = new BeaconStore(this.#context)
    this.#endorsements = new EndorsementStore(this.#context)
    this.#recordDigest()
  }

  /** Applies a new trust state, dropping the records of removed keys and releases. */
  setContext(trustState: TrustState, hadDigest?: HadDigest): void {
    if (hadDigest !== undefined) this.#hadDigest = hadDigest
    if (trustState === this.#context.trustState) return
    const previous = this.#context.beacons
    this.#context = buildRoleContext(trustState)
    for (const store of this.#stores) store.setContext(this.#context)
    const { beacons, beaconsNeeded } = this.#context
    const retainedKeys = [...beacons.keys()].filter((key) => previous.has(key))
    // The new keys have had no chance to be heard, so restart the wait.
    if (retainedKeys.length < beaconsNeeded) this.#waitingSinceMs = null
    this.#futureBeacons.clear()
    this.#recordDigest()
    this.#version++
  }

  /** Adds a record, checking its role first, then its dates, and its signature last. */
  add(evidence: Evidence, nowMs: number): OfferResult {
    this.#observeTime(nowMs)
    const { tag } = evidence.body
    if (tag === 'brake') return this.#addTo(this.#brakes, evidence, nowMs)
    if (tag === 'attest') return this.#addTo(this.#attestations, evidence, nowMs)
    if (tag === 'endorse') return this.#addTo(this.#endorsements, evidence, nowMs)
    return tag === 'beacon' ? this.#addTo(this.#beacons, evidence, nowMs) : ignored
  }

  brakes(hex: string, nowMs: number): Brakes {
    this.#observeTime(nowMs)
    return evaluateBrakes(this.#brakes, this.#context, hex, nowMs)
  }

  attestations(hex: string, artifactIndex: number, nowMs: number): Attestations {
    this.#observeTime(nowMs)
    return summariseAttestations(
      this.#attestations.slotsOf(hex, artifactIndex),
      this.#context,
      nowMs
    )
  }

  endorsement(hex: string, nowMs: number): Endorsement {
    this.#observeTime(nowMs)
    return this.#endorsements.endorsement(hex, nowMs)
  }

  freshness(nowMs: number): Freshness {
    this.#observeTime(nowMs)
    return evaluateFreshness(this.#beacons, this.#context, this.#waitingSinceMs ?? nowMs, nowMs)
  }

  claim(nowMs: number): WithholdingClaim | null {
    this.#observeTime(nowMs)
    const had = (digest: Bytes) => this.#digests.includes(toHex(digest)) || this.#hadDigest(digest)
    return detectWithholding(this.#beacons, this.#context, had, nowMs)
  }

  /** The records to persist. Returns the same array until something changes. */
  kept(): readonly PersistedRecord[] {
    return this.#persisted.get(this.#version, () => {
      const records = this.#stores.flatMap((store) => store.persistent())
      const list = records.map(({ wire, receivedMs }) => ({ wire, receivedMs }))
      const mark = { wire: Uint8Array.of(waitingMark), receivedMs: this.#waitingSinceMs ?? 0 }
      return this.#waitingSinceMs === null ? list : [...list, mark]
    })
  }

  /** Loads persisted records. Roles and signatures are checked again; dates are not. */
  restore(persisted: readonly PersistedRecord[], nowMs: number): void {
    for (const { wire, receivedMs } of persisted) {
      const clampedMs = Math.min(receivedMs, nowMs)
      if (wire.byteLength === 1 && wire[0] === waitingMark) this.#startWaiting(clampedMs)
      else this.#restoreOne(wire, clampedMs)
    }
    // Do not start the beacon wait here: it must register later as a change to persist.
    this.#nowMs = nowMs
  }

  views(): readonly SetView[] {
    const cached = this.#views
    if (cached?.version === this.#version && this.#nowMs <= cached.untilMs) return cached.list
    this.#views = this.#makeViews()
    return this.#views.list
  }

  get #stores(): readonly RoleStore<unknown>[] {
    return [this.#brakes, this.#attestations, this.#beacons, this.#endorsements]
  }

  #addTo(store: RoleStore<unknown>, evidence: Evidence, nowMs: number): OfferResult {
    const record = store.read(evidence, nowMs)
    if (record === null) return ignored
    const base = { id: record.id, ref: store.refOf(record) }
    if (store.has(record)) return { ...duplicate, ...base }
    if (record.tsMs > nowMs + maxClockSkewMs) return this.#handleFutureDated(record, evidence)
    // Include the id so that gossip does not request the record again.
    if (record.endMs < nowMs || !store.canStore(record)) return { ...ignored, ...base }
    if (!this.#verify(evidence)) return { ...rejected, id: record.id }
    this.#version++
    if (store.add(record) === 'stale') return { ...ignored, ...base }
    return { ...base, answer: 'accepted', spread: 'eager' }
  }

  /** Ignores a future-dated record. A validly signed beacon reports clock skew, once. */
  #handleFutureDated(record: RoleRecord<unknown>, evidence: Evidence): OfferResult {
    if (evidence.body.tag !== 'beacon') return ignored
    if (this.#futureBeacons.get(record.signer) === record.idHex)
      return { ...ignored, id: record.id }
    if (!this.#verify(evidence)) return { ...rejected, id: record.id }
    this.#futureBeacons.set(record.signer, record.idHex)
    return { ...ignored, id: record.id, code: 'CLOCK_SKEW' }
  }

  #restoreOne(wire: Bytes, receivedMs: number): void {
    // The record may be damaged, or from another network.
    const evidence = orNull(() => decodeEvidence(wire, this.#context.trustState.network))
    if (evidence === null) return
    for (const store of this.#stores) {
      const record = store.read(evidence, receivedMs)
      if (record === null || !store.canStore(record) || !this.#verify(evidence)) continue
      store.add(record)
      this.#version++
    }
  }

  #observeTime(nowMs: number): void {
    this.#nowMs = nowMs
    if (this.#context.beacons.size > 0 && this.#waitingSinceMs === null) this.#startWaiting(nowMs)
  }

  #startWaiting(sinceMs: number): void {
    if (this.#context.beacons.size === 0) return
    this.#waitingSinceMs = Math.min(this.#waitingSinceMs ?? Infinity, sinceMs)
    this.#version++
  }

  #recordDigest(): void {
    // Only beacons refer to digests.
    if (this.#context.beacons.size === 0) return
    const hex = toHex(authorityDigest(this.#context.trustState))
    const others = this.#digests.filter((digest) => digest !== hex)
    this.#digests = [...others, hex].slice(-maxDigests)
  }

  #makeViews(): ViewCache {
    const advertised = this.#stores.flatMap((store) =>
      store.advertised(this.#nowMs).map((record) => ({ record, ref: store.refOf(record) }))
    )
    const sets = new Map<string, RecordSet>()
    for (const { record, ref } of advertised) {
      const name = `${ref.type} ${toHex(ref.subject)}`
      const set = sets.get(name) ?? { ref, members: [] }
      set.members.push(record)
      sets.set(name, set)
    }
    const previous = this.#views?.byName
    const byName = new Map(
      [...sets].map(([name, set]) => [name, buildView(set, previous?.get(name))])
    )
    const list = [...byName.values()]
    const untilMs = Math.min(Infinity, ...advertised.map(({ record }) => record.endMs))
    return { version: this.#version, untilMs, list, byName }
  }
}

interface ViewCache {
  readonly version: number
  /** When the first of these records expires. */
  readonly untilMs: number
  readonly list: readonly SetView[]
  readonly byName: ReadonlyMap<string, SetView>
}

interface RecordSet {
  readonly ref: SetRef
  readonly members: RoleRecord<unknown>[]
}

/** Reuses the previous view if unchanged, since checksums and indexes are cached per view. */
function buildView({ ref, members }: RecordSet, previous: SetView | undefined): SetView {
  const isSame =
    previous?.count === members.length &&
    members.every(({ id }, i) => previous.members[i]?.id === id)
  if (previous !== undefined && isSame) return previous
  const items = members.map(({ id, wire }) => ({ id, wire }))
  return setView(ref, items)
}

const noAttestations: Attestations = { organisations: [], builders: [], conflicts: [] }

/** Lists the builders that reproduced an artifact and those that dispute it. */
function summariseAttestations(
  slots: readonly AttestationSlot[],
  context: RoleContext,
  nowMs: number
): Attestations {
  if (slots.length === 0) return noAttestations
  const conflicts = slots.flatMap((slot) => openDisputes(slot, context, nowMs))
  const agreeing = slots.filter((slot) => isAgreed(slot, context, nowMs))
  const members = agreeing.flatMap(({ signer }) => context.builders.get(signer) ?? [])
  const organisations = new Set(members.map(({ organisation, label }) => organisation ?? label))
  return {
    organisations: [...organisations].toSorted(),
    builders: members.map(({ label }) => label).toSorted(),
    conflicts: conflicts.toSorted((a, b) => (a.label < b.label ? -1 : 1))
  }
}

function openDisputes(
  slot: AttestationSlot,
  context: RoleContext,
  nowMs: number
): readonly Dispute[] {
  const member = context.builders.get(slot.signer)
  if (member === undefined) return []
  const { label, organisation } = member
  return slotRecords(slot)
    .filter(({ payload }) => !payload.agrees && nowMs < payload.untilMs)
    .filter(({ id }) => !isLifted(context.trustState, id))
    .map(({ id, payload }) => {
      return { id, label, organisation: organisation ?? label, treeDigest: payload.treeDigest }
    })
}

/** Whether the builder's newest record is a match. One that ties with a dispute does not count. */
function isAgreed(slot: AttestationSlot, context: RoleContext, nowMs: number): boolean {
  const { agree, dispute } = slot
  if (agree === null || nowMs >= agree.payload.untilMs) return false
  if (openDisputes(slot, context, nowMs).length > 0) return false
  return dispute === null || nowMs >= dispute.payload.untilMs || agree.seq > dispute.seq
}

interface EndorsementPayload {
  /** The first eight bytes of the release id; `hex` is the full id. */
  readonly subject: Uint8Array
  readonly hex: string
  readonly given: boolean
  /** Expiry in unix ms. `Infinity`: valid as long as its release. */
  readonly untilMs: number
}

type EndorsementRecord = RoleRecord<EndorsementPayload>

/**
 * Stores the highest-numbered record from the endorser named in each release's policy. If two
 * records share that number, neither counts.
 */
class EndorsementStore implements RoleStore<EndorsementPayload> {
  #context: RoleContext
  readonly #byRelease = new Map<string, readonly EndorsementRecord[]>()

  constructor(context: RoleContext) {
    this.#context = context
  }

  read(evidence: Evidence, nowMs: number): EndorsementRecord | null {
    const { body, signer, subject, ttlS, tsS } = evidence
    const release = this.#context.releases.get(toHex(subject))
    if (body.tag !== 'endorse' || release === undefined) return null
    const endorser = endorserOf(release.body.policy.ext)
    if (typeof endorser === 'string' || !equal(endorser.key, signer)) return null
    if (!equal(body.endorse.release, release.id)) return null
    const ttlMs = ttlS === 0 ? Infinity : ttlS * SECOND
    const payload = {
      subject: copy(release.id.subarray(0, 8)),
      hex: toHex(release.id),
      given: body.endorse.given,
      untilMs: tsS * SECOND + ttlMs
    }
    return toRoleRecord(evidence, { payload, ttlMs, receivedMs: nowMs })
  }

  refOf({ payload }: EndorsementRecord): SetRef {
    return { type: 52, subject: payload.subject, a: 0, b: 0, c: 0 }
  }

  has({ payload, idHex }: EndorsementRecord): boolean {
    return this.#recordsFor(payload.hex).some((record) => record.idHex === idHex)
  }

  canStore(record: EndorsementRecord): boolean {
    return newest([...this.#recordsFor(record.payload.hex), record]).includes(record)
  }

  add(record: EndorsementRecord): 'fresh' {
    this.#byRelease.set(
      record.payload.hex,
      newest([...this.#recordsFor(record.payload.hex), record])
    )
    return 'fresh'
  }

  setContext(context: RoleContext): void {
    this.#context = context
    const releaseIds = new Set([...context.releases.values()].map(({ id }) => toHex(id)))
    for (const hex of this.#byRelease.keys()) if (!releaseIds.has(hex)) this.#byRelease.delete(hex)
  }

  advertised(nowMs: number): readonly EndorsementRecord[] {
    return this.persistent().filter(({ endMs }) => nowMs <= endMs)
  }

  persistent(): readonly EndorsementRecord[] {
    return [...this.#byRelease.values()].flat()
  }

  /** The endorsement status of a release at `nowMs`. */
  endorsement(hex: string, nowMs: number): Endorsement {
    const [record, other] = this.#recordsFor(hex)
    if (record === undefined) return { state: 'missing', untilMs: null }
    if (other !== undefined) return { state: 'contradicts', untilMs: null }
    const { given, untilMs } = record.payload
    const until = untilMs === Infinity ? null : untilMs
    if (!given) return { state: 'taken-back', untilMs: null }
    return { state: nowMs < untilMs ? 'given' : 'over', untilMs: until }
  }

  #recordsFor(hex: string): readonly EndorsementRecord[] {
    return this.#byRelease.get(hex) ?? []
  }
}

function newest(records: readonly EndorsementRecord[]): readonly EndorsementRecord[] {
  const seq = Math.max(...records.map((record) => record.seq))
  return conflictProof(records.filter((record) => record.seq === seq))
}

/** The half-open interval, starting at receipt, in which one key brakes a release. */
interface Span {
  readonly group: BrakeGroup
  readonly startMs: number
  readonly endMs: number
}

const noBrakes: Brakes = { live: [], acts: false, untilMs: null, lastEndMs: null }

/** The combined effect of all brakes on one release at `nowMs`. */
function evaluateBrakes(
  store: BrakeStore,
  context: RoleContext,
  hex: string,
  nowMs: number
): Brakes {
  const groups = store.groupsOf(hex)
  if (groups.length === 0) return noBrakes
  const keys = new Set(groups.map(({ signer }) => signer))
  const spansByKey = [...keys].map((key) =>
    spansOf(
      store,
      groups.filter(({ signer }) => signer === key)
    )
  )
  const live = spansByKey.flatMap((spans) => spans.filter((span) => contains(span, nowMs)))
  const need = context.brakesNeeded
  const acts = live.length >= need
  const ends = live.map(({ endMs }) => endMs).toSorted((a, b) => b - a)
  return {
    live: live.flatMap((span) => toBrakeView(span, context)).toSorted(byLabel),
    acts,
    untilMs: acts ? (ends[need - 1] ?? null) : null,
    lastEndMs: findLastEnd(spansByKey, need, nowMs)
  }
}

/** The spans of one key. A brake with a higher sequence number replaces the previous one. */
function spansOf(store: BrakeStore, groups: readonly BrakeGroup[]): readonly Span[] {
  const spans: Span[] = []
  let highest = -1
  const byReceipt = groups.toSorted((a, b) => a.receivedMs - b.receivedMs || b.seq - a.seq)
  for (const group of byReceipt) {
    if (group.seq <= highest) continue
    highest = group.seq
    const startMs = group.receivedMs
    const previous = spans.pop()
    if (previous !== undefined)
      spans.push({ ...previous, endMs: Math.min(previous.endMs, startMs) })
    if (store.isLifted(group)) continue
    const lastsMs = Math.min(...group.records.map(({ payload }) => payload.lastsMs))
    spans.push({ group, startMs, endMs: startMs + lastsMs })
  }
  return spans
}

/** The last time up to now at which the number of braking keys fell below the threshold. */
function findLastEnd(
  spansByKey: readonly (readonly Span[])[],
  need: number,
  nowMs: number
): number | null {
  const count = (isLive: (span: Span) => boolean) =>
    spansByKey.filter((spans) => spans.some(isLive)).length
  const ends = spansByKey
    .flatMap((spans) => spans.map(({ endMs }) => endMs))
    .filter((endMs) => endMs <= nowMs)
    .filter((at) => count(({ startMs, endMs }) => startMs < at && at <= endMs) >= need)
    .filter((at) => count((span) => contains(span, at)) < need)
  return ends.length === 0 ? null : Math.max(...ends)
}

function contains({ startMs, endMs }: Span, atMs: number): boolean {
  return startMs <= atMs && atMs < endMs
}

function toBrakeView({ group, endMs }: Span, { brakers }: RoleContext): readonly BrakeView[] {
  const member = brakers.get(group.signer)
  const [record] = group.records
  if (member === undefined || record === undefined) return []
  const { reason, note } = record.payload
  const { key, label } = member
  const { receivedMs } = group
  return [{ id: record.id, key, label, receivedMs, untilMs: endMs, reason, note }]
}

function byLabel(a: BrakeView, b: BrakeView): number {
  return a.label < b.label ? -1 : 1
}
