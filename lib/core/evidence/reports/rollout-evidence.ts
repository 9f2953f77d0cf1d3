import type { Bytes } from '../../base/bytes.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import { armOf, stageOf, populationOf, type Arm } from '../stage-bands.ts'
import { drawPosition, reporterRank } from '../draws.ts'
import { Aggregator, type Aggregate } from './aggregator.ts'
import type { Evictable } from '../evidence-budget.ts'
import type { SetRef, SetView } from '../gossip-interface.ts'
import { recordReport, toStageReport, type Reporter } from './reporter.ts'
import { groupCount, stageLag, type Rollout } from '../rollouts.ts'
import type { PoolMember } from '../membership/pool-member.ts'
import { StageSet } from './stage-set.ts'
import {
  VerdictSet,
  verdictKindIndex,
  type MajorityVerdict,
  type VerdictKind
} from './verdict-set.ts'

/** The set and rank that a report would have. */
export interface ReportPosition {
  readonly stage: number
  readonly arm: Arm
  readonly stratum: number
  readonly rank: bigint
  /** Whether a hold has doubled the number of reporters. */
  readonly reservesActive?: boolean
}

/** A reporting key, as bytes and in hex. */
export interface ReporterKey {
  readonly hex: string
  readonly key: Bytes
}

/** A report to add, with its signer's hex key and membership. */
export interface IncomingReport {
  readonly evidence: Evidence
  readonly hex: string
  readonly member: PoolMember
  readonly id: Bytes
  readonly nowMs: number
}

/** The evidence for one release and resume number: stage sets, verdicts and their aggregate. */
export class RolloutEvidence {
  rollout: Rollout
  readonly verdicts = new VerdictSet()
  readonly #sets = new Map<string, StageSet>()
  readonly #aggregator: Aggregator
  readonly #memberOf: (node: ReporterKey) => PoolMember | null
  #verdictCache: { readonly version: number; readonly reading: MajorityVerdict } | null = null
  #aggregateCache: { readonly version: number; readonly aggregate: Aggregate } | null = null
  #reporterCache: { readonly version: number; readonly list: readonly Reporter[] } | null = null
  #version = 0
  /** Set once the reports are evicted, so that peers cannot fill the sets again. */
  #isEvicted = false

  constructor(rollout: Rollout, memberOf: (node: ReporterKey) => PoolMember | null) {
    this.rollout = rollout
    this.#aggregator = new Aggregator(rollout)
    this.#memberOf = memberOf
  }

  /** Incremented on every change to the stage sets. */
  get version(): number {
    return this.#version
  }

  /** The arm drawn for the signer in the report's stage, or null if it is in neither. */
  armOf(evidence: Evidence, member: PoolMember): Arm | null {
    const { body, stage } = evidence
    if (body.tag !== 'enrol' && body.tag !== 'outcome') return null
    const { stratum } = body.tag === 'enrol' ? body.enrol : body.outcome
    const { draw, bands } = this.rollout
    const u = drawPosition(draw.seed, evidence.signer)
    return armOf(bands, stage, {
      u,
      population: populationOf(stratum),
      lag: stageLag(this.rollout, member)
    })
  }

  /** The stage in which a control upgrades, after which it may stop reporting as a control. */
  #ownStage({ body, signer }: Evidence, arm: Arm, member: PoolMember): number {
    if (arm === 'canary' || (body.tag !== 'enrol' && body.tag !== 'outcome')) return 0
    const { stratum } = body.tag === 'enrol' ? body.enrol : body.outcome
    const { draw, bands } = this.rollout
    const u = drawPosition(draw.seed, signer)
    return (
      stageOf(bands, {
        u,
        population: populationOf(stratum),
        lag: stageLag(this.rollout, member)
      }) ?? Infinity
    )
  }

  /** Whether a report has a rank among the k of its set. */
  canStore(evidence: Evidence, arm: Arm, hex: string): boolean {
    const set = this.#setFor(evidence, arm)
    return set?.canStore(this.#rank(evidence), hex) ?? false
  }

  /** Whether this exact report is stored. */
  holds(evidence: Evidence, arm: Arm, hex: string, idHex: string): boolean {
    const existing = this.#setFor(evidence, arm)?.reporters.get(hex)
    return existing?.reports.some((report) => report.idHex === idHex) ?? false
  }

  /** Adds a verified report. Returns whether it should be relayed. */
  add({ evidence, hex, member, id, nowMs }: IncomingReport, arm: Arm): boolean {
    const set = this.#setFor(evidence, arm)
    const report = toStageReport(evidence, id)
    if (set === null || report === null) return false
    const existing = set.reporters.get(hex)
    if (existing !== undefined) {
      const changed = recordReport(existing, report)
      if (changed) this.#touch(set)
      return changed
    }
    const reporter: Reporter = {
      hex,
      key: evidence.signer,
      arm,
      stage: evidence.stage,
      rank: this.#rank(evidence),
      ownStage: this.#ownStage(evidence, arm, member),
      operator: member.operator,
      receivedMs: nowMs,
      reports: [report],
      live: report,
      conflict: false
    }
    const isInserted = set.insert(reporter)
    if (isInserted) this.#touch(set)
    return isInserted
  }

  aggregate(): Aggregate {
    if (this.#aggregateCache?.version !== this.#version) {
      this.#aggregateCache = {
        version: this.#version,
        aggregate: this.#aggregator.aggregate([...this.#sets.values()])
      }
    }
    return this.#aggregateCache.aggregate
  }

  /** All reporters. In a small plan, that is every enrolled node. */
  reporters(): readonly Reporter[] {
    if (this.#reporterCache?.version !== this.#version) {
      const list: Reporter[] = []
      for (const set of this.#sets.values()) list.push(...set.byRank())
      this.#reporterCache = { version: this.#version, list }
    }
    return this.#reporterCache.list
  }

  /** Whether a report is still needed: its set has fewer than k reporters of lower rank. */
  needsReport({ stage, arm, stratum, rank, reservesActive }: ReportPosition): boolean {
    const set = this.#sets.get(setKey(stage, arm, stratum))
    if (set === undefined) return true
    const { k, more } = set.options
    return set.isAmong(reservesActive === true ? more : k, { rank, hex: '' })
  }

  /** Whether any node has reported. */
  get isReported(): boolean {
    return [...this.#sets.values()].some(({ reporters }) => reporters.size > 0)
  }

  /** Reports replaced by later ones, which are evicted first. */
  replacedReports(): Evictable {
    const bytes = this.#sizes().reduce((sum, { earlier }) => sum + earlier, 0)
    const drop = (): void => {
      for (const set of this.#sets.values()) set.dropReplaced()
    }
    return { bytes, drop }
  }

  /** All reports as one evictable unit. Verdicts are not included. */
  reports(): Evictable {
    const bytes = this.#sizes().reduce((sum, size) => sum + size.bytes, 0)
    const drop = (): void => {
      this.#sets.clear()
      this.#reporterCache = null
      this.#isEvicted = true
      this.#version++
    }
    return { bytes, drop }
  }

  /** Removes reporters whose slot is unknown, contested or revoked. */
  dropNonMembers(): void {
    for (const set of this.#sets.values()) {
      const before = set.version
      set.retain((node) => this.#memberOf(node) !== null)
      if (set.version !== before) this.#version++
    }
    this.#verdictCache = null
  }

  /** The majority verdict of the drawn voters, cached until it changes. */
  reading(): MajorityVerdict {
    const { version } = this.verdicts
    if (this.#verdictCache?.version !== version) {
      const { bands, policy, votersBeforeMs } = this.rollout
      const plan = { nodes: bands.nodes, isPaced: isPaced(policy) }
      const reading = this.verdicts.read(
        plan,
        (voter) => (this.#memberOf(voter)?.issuedMs ?? Infinity) < votersBeforeMs
      )
      this.#verdictCache = { version, reading }
    }
    return this.#verdictCache.reading
  }

  verdictRef(kind: VerdictKind): SetRef {
    const { id, resume } = this.rollout
    return { type: 35, subject: id.slice(0, 8), a: resume, b: verdictKindIndex(kind), c: 0 }
  }

  refOf(evidence: Evidence, arm: Arm): SetRef | null {
    return this.#setFor(evidence, arm)?.options.ref ?? null
  }

  views(): readonly SetView[] {
    return [...[...this.#sets.values()].map((set) => set.view()), ...this.verdictViews()]
  }

  verdictViews(): readonly SetView[] {
    const { id, resume } = this.rollout
    return this.verdicts.views({ type: 35, subject: id.slice(0, 8), a: resume })
  }

  #sizes(): readonly ReturnType<StageSet['size']>[] {
    return [...this.#sets.values()].map((set) => set.size())
  }

  #touch(set: StageSet): void {
    set.version++
    this.#version++
  }

  #rank(evidence: Evidence): bigint {
    return reporterRank(this.rollout.draw, evidence.stage, evidence.signer)
  }

  #setFor(evidence: Evidence, arm: Arm): StageSet | null {
    const { body, stage } = evidence
    if (this.#isEvicted || (body.tag !== 'enrol' && body.tag !== 'outcome')) return null
    const { stratum } = body.tag === 'enrol' ? body.enrol : body.outcome
    const key = setKey(stage, arm, stratum)
    const existing = this.#sets.get(key)
    if (existing !== undefined) return existing
    const band = this.rollout.bands.list[stage - 1]
    // Do not create sets for stages or strata that cannot exist.
    if (band === undefined || !isValidStratum(this.rollout, stratum)) return null
    const set = new StageSet({
      ref: this.#setRef(stage, arm, stratum),
      stage,
      arm,
      stratum,
      k: arm === 'canary' ? band.maxCanaries : band.maxControls,
      more: arm === 'canary' ? band.maxCanariesOnHold : band.maxControlsOnHold,
      line: arm === 'canary' ? band.canaryCutoff : band.controlCutoff,
      inBake: checkpointsInBake(this.rollout, band.bakeMs),
      isPaced: isPaced(this.rollout.policy)
    })
    this.#sets.set(key, set)
    return set
  }

  #setRef(stage: number, arm: Arm, stratum: number): SetRef {
    const { id, resume } = this.rollout
    const b = 2 * stage + (arm === 'canary' ? 1 : 0)
    return { type: 32, subject: id.slice(0, 8), a: resume, b, c: stratum }
  }
}

/** Number of checkpoints a bake waits for: those in its first three quarters, at least one. */
export function checkpointsInBake({ policy }: Rollout, bakeMs: number): number {
  const ages = policy.gate.checkpointsMs
  return Math.max(1, ages.filter((age) => age * 4 <= bakeMs * 3).length)
}

/**
 * The low nibble is the previous version (0 to 3), the high nibble the platform and label group.
 */
function isValidStratum(rollout: Rollout, stratum: number): boolean {
  return (stratum & 0x0f) <= 3 && stratum >> 4 < groupCount(rollout)
}

function setKey(stage: number, arm: Arm, stratum: number): string {
  return `${stage} ${arm} ${stratum}`
}
