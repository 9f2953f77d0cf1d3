import { copy, fromHex, toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { DAY, HOUR } from '../../../core/base/units.ts'
import {
  statusRecordsMax,
  statusSigningInput,
  type StatusOffer,
  type StatusRecord
} from '../../../core/records/frames/status.ts'
import {
  analysisCodes,
  decodeStatusReport,
  type StatusReport
} from '../../../core/records/status-report.ts'
import { findSuspenders } from '../../../core/rollout/progress/suspenders.ts'
import { hash } from '../../../core/trust/hash.ts'
import { verify } from '../../../core/trust/keys.ts'
import { orNull } from '../../../core/base/errors.ts'

const retentionMs = 7 * DAY
/** Older records are evicted before those of live nodes. */
const staleMs = HOUR

/** A node's latest report. */
export interface KnownStatus {
  readonly key: Bytes
  readonly ageMs: number
  readonly report: StatusReport
}

interface Entry {
  readonly id: string
  readonly record: StatusRecord
  /** On the local monotonic clock. */
  readonly signedMs: number
  /** The table's version when the record was added. */
  readonly version: number
  isMember: boolean
  /** Decoded on first use; null if the format is unknown. */
  report?: StatusReport | null
}

/**
 * The latest status record of up to 1,024 nodes. When full it prefers members, then live nodes, then
 * the smallest ids, so that all peers keep the same random sample.
 */
export class StatusTable {
  readonly #clock: Pick<Clock, 'steadyMs'>
  readonly #network: Bytes
  readonly #isMember: (key: Bytes) => boolean
  readonly #entries = new Map<string, Entry>()
  #version = 0
  #worst: Entry | null = null
  #hasSteps: boolean | null = null
  #responsibilities: ReadonlyMap<string, number> | null = null

  constructor(clock: Pick<Clock, 'steadyMs'>, network: Bytes, isMember: (key: Bytes) => boolean) {
    this.#clock = clock
    this.#network = network
    this.#isMember = isMember
  }

  /** Increases with every accepted record. */
  get version(): number {
    return this.#version
  }

  get size(): number {
    return this.#entries.size
  }

  /** Whether live nodes may be missing for lack of room. */
  get isSample(): boolean {
    const worst = this.#nextEvicted()
    return worst !== null && this.#ageOf(worst) < staleMs
  }

  /** The fleet size. For a sample it is estimated from the range of ids that fill the table. */
  get estimatedNodes(): number {
    const worst = this.#nextEvicted()
    if (worst === null || !this.isSample) return this.size
    const sampled = [...this.#entries.values()].filter(
      ({ isMember }) => isMember === worst.isMember
    )
    const range = (Number.parseInt(worst.id, 16) + 1) / 2 ** 64
    return Math.round(this.size - sampled.length + sampled.length / range)
  }

  idOf(key: Bytes): string {
    return toHex(hash([this.#network, key]).subarray(0, 8))
  }

  add(record: StatusRecord): 'accepted' | 'ignored' | 'rejected' {
    const { key, seq, ageMs, body, signature } = record
    const id = this.idOf(key)
    const known = this.#entries.get(id)
    if (ageMs >= retentionMs || seq <= (known?.record.seq ?? -1)) return 'ignored'
    const entry: Entry = {
      id,
      // Copied, so that a record does not keep its whole frame in memory.
      record: { seq, ageMs, key: copy(key), body: copy(body), signature: copy(signature) },
      signedMs: this.#clock.steadyMs() - ageMs,
      version: this.#version + 1,
      isMember: this.#isMember(key)
    }
    const evicted = known === undefined ? this.#nextEvicted() : null
    if (evicted !== null && !this.#isPreferred(entry, evicted)) return 'ignored'
    if (!this.verifies(record)) return 'rejected'
    if (evicted !== null) this.#entries.delete(evicted.id)
    this.#entries.set(id, entry)
    this.#version += 1
    this.#worst = this.#responsibilities = this.#hasSteps = null
    return 'accepted'
  }

  verifies(record: StatusRecord): boolean {
    return verify(statusSigningInput(this.#network, record), record.signature, record.key)
  }

  /** Whether an offered record could be accepted. */
  wants(id: string, seq: number): boolean {
    const known = this.#entries.get(id)
    if (known !== undefined) return seq > known.record.seq
    const worst = this.#nextEvicted()
    return worst === null || this.#evictionClass(worst) > 0 || id < worst.id
  }

  /** The record with its current age. */
  get(id: string): StatusRecord | null {
    const entry = this.#entries.get(id)
    return entry === undefined ? null : { ...entry.record, ageMs: this.#ageOf(entry) }
  }

  changesSince(version: number): readonly StatusOffer[] {
    return [...this.#entries.values()]
      .filter((entry) => entry.version > version)
      .map(({ id, record }) => ({ id: fromHex(id), seq: record.seq }))
  }

  keys(): readonly Bytes[] {
    return Array.from(this.#entries.values(), ({ record }) => record.key)
  }

  list(): readonly KnownStatus[] {
    return this.#statusesOf([...this.#entries.values()])
  }

  #statusesOf(entries: readonly Entry[]): readonly KnownStatus[] {
    return entries.flatMap((entry) => {
      const report = reportOf(entry)
      return report === null ? [] : [{ key: entry.record.key, ageMs: this.#ageOf(entry), report }]
    })
  }

  reportOf(key: Bytes): StatusReport | null {
    const entry = this.#entries.get(this.idOf(key))
    return entry === undefined ? null : reportOf(entry)
  }

  /** The name that a node gave itself, or null. Escape it for display. */
  nameOf(key: Bytes): string | null {
    return this.reportOf(key)?.name || null
  }

  /** The version of Upswell that a node reports: empty if it reports none, null if it is unknown. */
  versionOf(key: Bytes): string | null {
    const report = this.reportOf(key)
    return report === null ? null : (report.version ?? '')
  }

  /** The finding with which a node blocks its rollout, or null. Escape it for display. */
  blockReasonOf(key: Bytes): string | null {
    const { reason, faults } = this.reportOf(key) ?? {}
    if (reason?.code === analysisCodes.hold || reason?.kind === 'egress') return reason.text
    if (reason?.code === 'NO_PEERS') return reason.text
    const { state, text = null } = faults?.finding ?? {}
    if (state === 'standstill' || state === 'worse') return text
    if (faults?.canary === undefined)
      return faults?.turn?.step === 'crashed' ? 'the app has crashed since the upgrade' : null
    return faults.canary.members.length > 0
      ? 'other members became unavailable after the upgrade'
      : 'other members were unavailable for a while, and the trial continues'
  }

  /** The members whose status speaks against a release. */
  suspendersOf(release: Bytes, isForFollower = false): readonly Bytes[] {
    const members = (): readonly Entry[] =>
      [...this.#entries.values()].filter((one) => one.isMember)
    this.#hasSteps ??= members().some((entry) => reportOf(entry)?.faults?.turn !== undefined)
    return this.#hasSteps ? findSuspenders(this.#statusesOf(members()), release, isForFollower) : []
  }

  /** The `responsibility` of the nodes that report one, by their keys in hex. */
  responsibilities(): ReadonlyMap<string, number> {
    return (this.#responsibilities ??= new Map(
      this.list().flatMap(({ key, report: { responsibility } }) =>
        responsibility === undefined ? [] : [[toHex(key), responsibility] as const]
      )
    ))
  }

  /**
   * The number of a channel's nodes without an invite that have not shut down. A full table counts as
   * that many, so that forged records cannot lower the number by displacing real ones.
   */
  countFollowers(channel: string): number {
    if (this.size >= statusRecordsMax) return this.size
    return this.list().filter(
      ({ key, report }) =>
        report.channel === channel && report.hasStopped !== true && !this.#isMember(key)
    ).length
  }

  /** Drops expired records, and takes new and revoked memberships into account. */
  prune(): void {
    for (const entry of this.#entries.values()) {
      if (this.#ageOf(entry) >= retentionMs) this.#entries.delete(entry.id)
      else entry.isMember = this.#isMember(entry.record.key)
    }
    this.#worst = this.#responsibilities = this.#hasSteps = null
  }

  /** Null while there is room. */
  #nextEvicted(): Entry | null {
    if (this.#entries.size < statusRecordsMax) return null
    this.#worst ??= [...this.#entries.values()].reduce((a, b) => (this.#isPreferred(a, b) ? b : a))
    return this.#worst
  }

  #isPreferred(a: Entry, b: Entry): boolean {
    const difference = this.#evictionClass(a) - this.#evictionClass(b)
    return difference === 0 ? a.id < b.id : difference < 0
  }

  #evictionClass(entry: Entry): number {
    return (entry.isMember ? 0 : 2) + (this.#ageOf(entry) < staleMs ? 0 : 1)
  }

  #ageOf({ signedMs }: Entry): number {
    return Math.ceil(this.#clock.steadyMs() - signedMs)
  }
}

function reportOf(entry: Entry): StatusReport | null {
  if (entry.report === undefined) entry.report = orNull(() => decodeStatusReport(entry.record.body))
  return entry.report
}
