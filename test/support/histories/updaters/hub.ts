/** A publisher and its one seeder, which is all that the installations ever meet. */
import { Authority } from '../../../../lib/core/authority/authority.ts'
import { fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import {
  inServiceExtension,
  requirementsExtension
} from '../../../../lib/core/records/authority/release-extensions.ts'
import { withImmediate } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import type { Requirements } from '../../../../lib/core/records/ota-json/requirements.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { outcomesToName } from '../../../../lib/core/rollout/outcome/in-service.ts'
import { channelReleases } from '../../../../lib/core/rollout/state/release-facts.ts'
import { intermittentProgress } from '../../../../lib/core/rollout/outcome/intermittent-progress.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { refusals, resumeNumber } from '../../../../lib/core/trust/queries/release-permission.ts'
import { EvidenceStore } from '../../../../lib/net/replica/evidence-store.ts'
import { trackAuthority } from '../../../../lib/net/replica/replication.ts'
import { SimClock } from '../../../../lib/publisher/sim/tick-scheduler.ts'
import { MemoryDisk } from '../../core/memory-disk.ts'
import * as statements from '../../core/statements.ts'
import { inviteText } from '../../library/invite-text.ts'
import { encodeManifest, treeDigest } from '../../../../lib/core/artifact/manifest.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import type { findSuspenders } from '../../../../lib/core/rollout/progress/suspenders.ts'

/** How a version behaves. `errors` fail half of its operations, instead of one in a hundred. */
export type Quality =
  | 'good'
  | 'errors'
  | 'throws at start'
  | 'throws after confirm'
  | 'dies after confirm'
  | 'exits after confirm'

export interface Version {
  readonly id: Bytes
  readonly label: string
  readonly quality: Quality
  readonly requires: Requirements
  isAborted: boolean
}

interface ReleaseFields extends Partial<Release> {
  readonly requires?: Requirements
  /** Only the tree has the requirements, as from an earlier publisher. */
  readonly isUnstated?: boolean
  /** It has the files of this version, as a rollback does. */
  readonly copyOf?: Version
}

export class Hub {
  readonly clock = new SimClock(statements.testNowMs)
  readonly versions: Version[] = []
  /** The files of each release, by hex digest. */
  readonly trees = new Map<string, Readonly<Record<string, string>>>()
  readonly join: string
  readonly invite: string | undefined
  authority!: Authority
  pool!: Pool
  isOnline = true
  /** Installations use the seeder's own statements and pool, which is faster but allows no faults. */
  isShared = false
  /** Online installations hear of a report at once, and not only at their next decision. */
  pushesReports = false
  readonly listeners = new Set<() => void>()
  /** The statuses of the members, as installations hear them. */
  statuses: Parameters<typeof findSuspenders>[0] = []
  /** Runs in the middle of each download. */
  duringDownload: () => unknown = noop
  readonly #network: statements.TestNetwork
  readonly #disk = new MemoryDisk()
  #evidence!: EvidenceStore

  constructor(isOpen: boolean) {
    const issuedMs = statements.testNowMs - DAY
    const membership = isOpen ? 'open' : 'enrolled'
    const network = statements.foundNetwork({
      issuedMs,
      expiresMs: issuedMs + 365 * DAY,
      membership
    })
    this.#network = network
    this.join = formatJoin(network.id, { version: 1, id: network.id })
    this.invite = isOpen ? undefined : inviteText(network.id, issuedMs, 4_096)
  }

  /** Starts or restarts the seeder, which keeps only what it has stored. */
  async boot(): Promise<void> {
    await this.#evidence?.write()
    this.authority = await Authority.open(this.#disk, noop, {
      folder: 'statements',
      join: this.join,
      nowMs: () => this.clock.wallMs()
    })
    await this.authority.intake(statements.wire(this.#network.first), 'test')
    const pool = (this.pool = new Pool(this.authority.trustState, { verify: () => true }))
    trackAuthority(pool, this.authority)
    const options = { path: 'evidence', pool, nowMs: this.clock.wallMs() }
    this.#evidence = await EvidenceStore.open(this.#disk, noop, options)
  }

  async release(quality: Quality, policy: Policy, options: ReleaseFields = {}): Promise<Version> {
    const { requires = {}, isUnstated = false, copyOf, ...fields } = options
    const seq = this.versions.length + 1
    const label = `1.0.${seq}`
    const { id } = this.#network
    const ext = [
      ...inServiceExtension(outcomesToName(this.#knowledge, 'stable')),
      ...requirementsExtension(isUnstated ? [] : [requires])
    ]
    const base = statements.makeRelease(id, {
      seq,
      label,
      head: this.#head,
      policy,
      ext,
      ...fields
    })
    const files = new MemoryDisk()
    const otaJson = JSON.stringify({ ota: 1, name: 'app', requires })
    const hasRequirements = Object.keys(requires).length > 0
    const texts = {
      'main.mjs': copyOf?.label ?? label,
      ...(hasRequirements && { 'ota.json': otaJson })
    }
    for (const [name, text] of Object.entries(texts))
      await files.create(`tree/${name}`, fromText(text), 0o444)
    const digest = treeDigest(encodeManifest(await scanTree(files, 'tree'), 'any'))
    this.trees.set(toHex(digest), texts)
    const tree = {
      platform: 'any',
      treeDigest: digest,
      bytes: Object.values(texts).join('').length
    }
    const artifacts = base.artifacts.map((artifact) => ({ ...artifact, ...tree }))
    const statement = statements.signRelease(id, { ...base, artifacts })
    await this.#admit(statement)
    const version = {
      id: statements.idOfStatement(statement),
      label,
      quality,
      requires,
      isAborted: false
    }
    this.versions.push(version)
    return version
  }

  async abort(version: Version): Promise<void> {
    version.isAborted = true
    await this.#control(version, { action: 'abort' })
  }

  async pause(version: Version): Promise<void> {
    await this.#control(version, { action: 'pause' })
  }

  /** Lifts the pauses of a release. */
  async resume(version: Version): Promise<void> {
    const { trustState } = this.authority
    const lifts = refusals(trustState, version.id).paused
    const resume = resumeNumber(trustState, version.id) + 1
    await this.#control(version, { action: 'resume', resume, lifts })
  }

  async widen(version: Version, to: number | 'all'): Promise<void> {
    const last = this.pool.rollout(toHex(version.id))!.stagePlan.list.length
    const target = to === 'all' ? { stage: last, ext: withImmediate([]) } : { stage: to }
    await this.#control(version, { action: 'widen', ...target })
  }

  /** What the seeder's reports say about a rollout. */
  phaseOf({ id }: Version): string {
    const releases = channelReleases(this.authority.trustState, 'stable')
    return intermittentProgress(
      this.#knowledge,
      releases.find(({ hex }) => hex === toHex(id))!
    ).phase
  }

  get #knowledge() {
    return { trustState: this.authority.trustState, pool: this.pool, nowMs: this.clock.wallMs() }
  }

  get #head() {
    return statements.headUnder(1, this.#network.id, Math.floor(this.clock.wallMs()))
  }

  async #control({ id }: Version, fields: Parameters<typeof statements.makeControl>[2]) {
    const network = this.#network.id
    const resume = resumeNumber(this.authority.trustState, id)
    const control = statements.makeControl(network, id, { head: this.#head, resume, ...fields })
    await this.#admit(statements.signControl(network, control))
  }

  async #admit(statement: Statement): Promise<void> {
    const verdict = await this.authority.intake(statements.wire(statement), 'test')
    if (verdict.tag !== 'admitted') throw new Error(`not admitted: ${JSON.stringify(verdict)}`)
  }
}
