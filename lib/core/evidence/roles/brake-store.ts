/**
 * Stores brakes. A brake is one signer's order to block a rollout for up to a day. Each key has three per
 * epoch (a counter that the network's root signers can raise). A brake does not count against that quota if
 * it is confirmed, which means that the release is then paused, aborted or halted.
 */

import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import type { Brake, Evidence } from '../../records/evidence/types.ts'
import { isLifted } from '../../trust/queries/release-permission.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { SetRef } from '../gossip-interface.ts'
import type { RoleContext } from './role-context.ts'
import {
  byId,
  toRoleRecord,
  uniqueRecords,
  type RoleRecord,
  type RoleStore
} from './role-record.ts'

export const brakesPerEpoch = 3

export interface QuotaFacts {
  readonly trustState: TrustState
  /** Whether a member has signed that the rollout is halted. */
  readonly hasHaltVerdict: (hex: string) => boolean
}

interface QuotaEntry {
  readonly release: Bytes
  readonly epoch: number
}

/** Those of one key's brakes, oldest first, that nodes honour. A confirmed brake is not counted. */
export function withinQuota<T extends QuotaEntry>(
  brakes: readonly T[],
  facts: QuotaFacts
): readonly T[] {
  const counted: T[] = []
  return brakes.filter((brake, index) => {
    const earlier = brakes.slice(0, index).filter(({ release }) => equal(release, brake.release))
    if (earlier.length < confirmedBrakes(facts, brake.release)) return true
    counted.push(brake)
    return counted.filter(({ epoch }) => epoch === brake.epoch).length <= brakesPerEpoch
  })
}

/**
 * How many of a key's brakes on a release are confirmed. A pause or an abort that was lifted still
 * confirms one, but no more, because the resumed rollout can be braked again.
 */
function confirmedBrakes({ trustState, hasHaltVerdict }: QuotaFacts, release: Bytes): number {
  const controls = trustState.controls.filter(({ body }) => equal(body.release, release))
  const stops = controls.filter(({ body }) => body.action === 'pause' || body.action === 'abort')
  const isResumed = controls.some(({ body }) => body.action === 'resume')
  // Verdicts are forgotten in time, but the next release records the halt.
  const isRecorded = trustState.releases.some(({ body }) =>
    inServiceOf(body).halted.some((id) => equal(id, release))
  )
  const isStopped =
    stops.some(({ id }) => !isLifted(trustState, id)) ||
    (isRecorded && !isResumed) ||
    hasHaltVerdict(toHex(release))
  return isStopped ? brakesPerEpoch : stops.length
}

export interface BrakePayload {
  readonly release: Bytes
  /** The release id, in hex. */
  readonly hex: string
  /** The release's epoch. */
  readonly epoch: number
  readonly lastsMs: number
  readonly reason: Brake['reason']
  readonly note: string
}

/** Records with the same key, release and sequence number. They count as a single brake. */
export interface BrakeGroup {
  readonly signer: string
  readonly release: Bytes
  readonly hex: string
  readonly epoch: number
  readonly seq: number
  /** When the first of them was received. */
  readonly receivedMs: number
  readonly records: readonly RoleRecord<BrakePayload>[]
}

/** Maximum duration of a brake, measured from receipt. */
const maxDurationMs = DAY

/**
 * Stores brakes. The time of receipt decides which three count in an epoch and when they start. If
 * signed dates decided, a stolen key could renew its brake indefinitely.
 */
export class BrakeStore implements RoleStore<BrakePayload> {
  #context: RoleContext
  readonly #groups = new Map<string, BrakeGroup>()
  readonly #hasHaltVerdict: QuotaFacts['hasHaltVerdict']

  constructor(context: RoleContext, hasHaltVerdict: QuotaFacts['hasHaltVerdict']) {
    this.#context = context
    this.#hasHaltVerdict = hasHaltVerdict
  }

  read(evidence: Evidence, nowMs: number): RoleRecord<BrakePayload> | null {
    const { body, signer, subject, ttlS } = evidence
    if (body.tag !== 'brake' || !this.#context.brakers.has(toHex(signer))) return null
    const known = this.#context.releases.get(toHex(subject))
    if (known === undefined) return null
    const lastsMs = Math.min(ttlS === 0 ? maxDurationMs : ttlS * 1_000, maxDurationMs)
    const { id, body: release } = known
    const { reason, note } = body.brake
    const target = { release: id, hex: toHex(id), epoch: release.epoch }
    const payload = { ...target, lastsMs, reason, note }
    return toRoleRecord(evidence, { payload, ttlMs: lastsMs, receivedMs: nowMs })
  }

  refOf({ payload }: RoleRecord<BrakePayload>): SetRef {
    return { type: 50, subject: payload.release.slice(0, 8), a: 0, b: 0, c: 0 }
  }

  has(record: RoleRecord<BrakePayload>): boolean {
    const group = this.#groups.get(recordKey(record))
    return group?.records.some(({ idHex }) => idHex === record.idHex) ?? false
  }

  /** Refuses a brake beyond the key's quota. Expired brakes stay stored, which blocks replays. */
  canStore(record: RoleRecord<BrakePayload>): boolean {
    const existing = this.#groups.get(recordKey(record))
    if (existing !== undefined)
      return this.#selectVariants([...existing.records, record]).includes(record)
    return this.#withinQuota([...this.#groups.values(), newGroup(record)]).has(recordKey(record))
  }

  add(record: RoleRecord<BrakePayload>): 'fresh' | 'stale' {
    const key = recordKey(record)
    const existing = this.#groups.get(key)
    const records = this.#selectVariants([...(existing?.records ?? []), record])
    const receivedMs = Math.min(existing?.receivedMs ?? Infinity, record.receivedMs)
    this.#groups.set(key, { ...newGroup(record), receivedMs, records })
    const counted = this.#withinQuota([...this.#groups.values()])
    for (const name of this.#groups.keys()) if (!counted.has(name)) this.#groups.delete(name)
    // A lifted brake is stored to block replays, but not relayed.
    return records.some(({ id }) => isLifted(this.#context.trustState, id)) ? 'stale' : 'fresh'
  }

  setContext(context: RoleContext): void {
    this.#context = context
    const releaseIds = new Set([...context.releases.values()].map(({ id }) => toHex(id)))
    for (const [key, { signer, hex }] of this.#groups) {
      if (!context.brakers.has(signer) || !releaseIds.has(hex)) this.#groups.delete(key)
    }
  }

  /** All brakes on a release, including expired ones. */
  groupsOf(hex: string): readonly BrakeGroup[] {
    if (this.#groups.size === 0) return []
    return [...this.#groups.values()].filter((group) => group.hex === hex)
  }

  /** A quorum can lift a brake by the id of any of its variants. */
  isLifted({ records }: BrakeGroup): boolean {
    return records.some(({ id }) => isLifted(this.#context.trustState, id))
  }

  advertised(nowMs: number): readonly RoleRecord<BrakePayload>[] {
    const groups = [...this.#groups.values()].filter((group) => !this.isLifted(group))
    return groups.flatMap(({ records }) => records).filter(({ endMs }) => nowMs <= endMs)
  }

  persistent(): readonly RoleRecord<BrakePayload>[] {
    return [...this.#groups.values()].flatMap(({ records, receivedMs }) =>
      records.map((record) => ({ ...record, receivedMs }))
    )
  }

  /** Keeps two variants, preferring lifted ones so that a third cannot reactivate the brake. */
  #selectVariants(
    records: readonly RoleRecord<BrakePayload>[]
  ): readonly RoleRecord<BrakePayload>[] {
    const { trustState } = this.#context
    const order = ({ id }: RoleRecord<BrakePayload>) => (isLifted(trustState, id) ? 0 : 1)
    const sorted = uniqueRecords(records).toSorted((a, b) => order(a) - order(b) || byId(a, b))
    return sorted.slice(0, 2)
  }

  /** Keys of the groups that are within their signer's quota. */
  #withinQuota(groups: readonly BrakeGroup[]): ReadonlySet<string> {
    const facts = { trustState: this.#context.trustState, hasHaltVerdict: this.#hasHaltVerdict }
    const sorted = groups.toSorted(byReceipt)
    const counted = [...new Set(groups.map(({ signer }) => signer))].flatMap((key) =>
      withinQuota(
        sorted.filter(({ signer }) => signer === key),
        facts
      )
    )
    return new Set(counted.map(groupKey))
  }
}

function newGroup(record: RoleRecord<BrakePayload>): BrakeGroup {
  const { signer, seq, receivedMs, payload } = record
  const { release, hex, epoch } = payload
  return { signer, release, hex, epoch, seq, receivedMs, records: [record] }
}

function recordKey({ signer, seq, payload }: RoleRecord<BrakePayload>): string {
  return groupKey({ signer, seq, hex: payload.hex })
}

function groupKey({ signer, hex, seq }: Pick<BrakeGroup, 'signer' | 'hex' | 'seq'>): string {
  return `${signer} ${hex} ${seq}`
}

function byReceipt(a: BrakeGroup, b: BrakeGroup): number {
  return a.receivedMs - b.receivedMs || a.seq - b.seq || (a.hex < b.hex ? -1 : 1)
}
