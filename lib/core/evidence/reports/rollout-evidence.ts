/**
 * Checks and stores the nodes' signed records on one rollout. Reports go into one set per stage, arm
 * (upgraded canaries or baseline nodes) and stratum (group of similar nodes). A set keeps the k nodes with
 * the lowest rank, a hash of the key. Verdicts are the nodes' records of the whole rollout's outcome.
 */

import { VersionCache } from '../../base/memoize.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import { armOf, stageOf, type Arm } from '../stage-plan.ts'
import { reporterRank, verdictRank, verdictCutoff } from '../draws.ts'
import { Aggregator, type Aggregate } from './aggregator.ts'
import type { Evictable } from '../evidence-budget.ts'
import type { Candidate, SetRef, SetView } from '../gossip-interface.ts'
import { recordReport, toStageReport, type Reporter, type StageReport } from './reporter.ts'
import { groupCount, positionOf, type Rollout } from '../rollouts.ts'
import type { PoolMember } from '../membership/pool-member.ts'
import { StageSet } from './stage-set.ts'
import { VerdictSet, verdictKindIndex, type MajorityVerdict, type Voter } from './verdict-set.ts'
import { PreflightEvidence } from '../preflight/preflight-evidence.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'

/** The set and rank that a report would have. */
export interface ReportPosition {
  readonly stage: number
  readonly arm: Arm
  readonly stratum: number
  readonly rank: bigint
  /** Whether the rollout is blocked, which doubles the number of reporters. */
  readonly reservesActive?: boolean
}

/** Finds the membership of a reporting key, given as bytes and in hex. */
export type MemberLookup = (node: Voter) => PoolMember | null

/** The evidence for one release and resume number: stage sets, verdicts, shadows and votes. */
export class RolloutEvidence {
  rollout: Rollout
  readonly verdicts = new VerdictSet()
  readonly preflight: PreflightEvidence
  readonly #sets = new Map<string, StageSet>()
  readonly #aggregator: Aggregator
  readonly #memberOf: MemberLookup
  readonly #verdictCache = new VersionCache<MajorityVerdict>()
  readonly #aggregateCache = new VersionCache<Aggregate>()
  readonly #reporterCache = new VersionCache<readonly Reporter[]>()
  /** Incremented on every change to the stage sets. */
  #version = 0
  /** Set once the reports are evicted, so that peers cannot fill the sets again. */
  #isEvicted = false

  constructor(rollout: Rollout, memberOf: MemberLookup) {
    this.rollout = rollout
    this.preflight = new PreflightEvidence(rollout)
    this.#aggregator = new Aggregator(rollout)
    this.#memberOf = memberOf
  }

  /** Applies a new trust state in which the resume number is the same. */
  setRollout(trustState: TrustState, rollout: Rollout): void {
    this.rollout = rollout
    this.preflight.setRollout(trustState, rollout)
  }

  /** Returns null unless an enrolment or outcome has a rank among the k of its set. */
  readReport(evidence: Evidence, hex: string, member: PoolMember, nowMs: number): Candidate | null {
    const { body, stage, signer: key } = evidence
    if (body.tag !== 'enrol' && body.tag !== 'outcome') return null
    const { arm, stratum } = body.tag === 'enrol' ? body.enrol : body.outcome
    const { stagePlan, draw } = this.rollout
    const place = positionOf(this.rollout, key, member, stratum)
    // Recompute the arm, so that a node cannot report out of turn.
    const set = armOf(stagePlan, stage, place) === arm ? this.#setFor(stage, arm, stratum) : null
    if (set === null) return null
    const rank = reporterRank(draw, stage, key)
    if (!set.canStore(rank, hex)) return null
    const existing = set.reporters.get(hex)
    const newReporter = (report: StageReport): Reporter => ({
      hex,
      key,
      arm,
      stage,
      stratum,
      rank,
      ownStage: arm === 'canary' ? 0 : (stageOf(stagePlan, place) ?? Infinity),
      operator: member.operator,
      receivedMs: nowMs,
      reports: [report],
      live: report,
      result: report.result,
      conflict: false
    })
    return {
      ref: set.options.ref,
      spread: 'lazy',
      has: (idHex) => existing?.reports.some((report) => report.idHex === idHex) ?? false,
      add: (id) => {
        const report = toStageReport(evidence, id)
        if (report === null) return false
        const isNew = existing ? recordReport(existing, report) : set.insert(newReporter(report))
        if (isNew) this.#touch(set)
        return isNew
      }
    }
  }

  /** Returns null unless the signer of a verdict is a drawn voter whose rank is low enough. */
  readVerdict(evidence: Evidence, hex: string): Candidate | null {
    if (evidence.body.tag !== 'verdict') return null
    const { word } = evidence.body.verdict
    const { rollout, verdicts } = this
    const rank = verdictRank(rollout.draw, evidence.signer)
    // The cutoff uses the signed fleet size, so nodes that join late compute the same one.
    if (rank >= verdictCutoff(rollout.stagePlan.nodes) || !verdicts.canStore(word, rank, hex))
      return null
    return {
      ref: this.#ref(35, verdictKindIndex(word), 0),
      spread: 'eager',
      has: (idHex) => verdicts.holds(idHex, hex),
      add: (id) => verdicts.add(evidence, id, rank)
    }
  }

  aggregate(): Aggregate {
    return this.#aggregateCache.get(this.#version, () =>
      this.#aggregator.aggregate([...this.#sets.values()])
    )
  }

  /** All reporters. In a small plan, that is every enrolled node. */
  reporters(): readonly Reporter[] {
    return this.#reporterCache.get(this.#version, () =>
      [...this.#sets.values()].flatMap((set) => set.byRank())
    )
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
      this.forgetReports()
      this.#isEvicted = true
    }
    return { bytes, drop }
  }

  forgetReports(): void {
    if (this.#sets.size === 0) return
    this.#sets.clear()
    this.#reporterCache.clear()
    this.#version++
  }

  /** Removes the records of nodes whose membership is unknown, contested or revoked. */
  dropNonMembers(): void {
    for (const set of this.#sets.values()) {
      const before = set.version
      set.retain((node) => this.#memberOf(node) !== null)
      if (set.version !== before) this.#version++
    }
    this.#verdictCache.clear()
    this.preflight.retain((node) => this.#memberOf(node) !== null)
  }

  /** The majority verdict of the drawn voters, without the halt of the voter `expired`. */
  reading(expired?: string): MajorityVerdict {
    const { stagePlan, rules, votersBeforeMs } = this.rollout
    const read = (): MajorityVerdict =>
      this.verdicts.read(
        { nodes: stagePlan.nodes, haltReplacesCompletion: rules.isWatched },
        (voter) => (this.#memberOf(voter)?.issuedMs ?? Infinity) < votersBeforeMs,
        expired
      )
    return expired === undefined ? this.#verdictCache.get(this.verdicts.version, read) : read()
  }

  views(): readonly SetView[] {
    return [...[...this.#sets.values()].map((set) => set.view()), ...this.verdictViews()]
  }

  verdictViews(): readonly SetView[] {
    return this.verdicts.views(this.#ref(35, 0, 0))
  }

  finalVerdictSets(): readonly SetRef[] {
    return (['completed', 'halted'] as const).map((kind) =>
      this.#ref(35, verdictKindIndex(kind), 0)
    )
  }

  #sizes(): readonly ReturnType<StageSet['size']>[] {
    return [...this.#sets.values()].map((set) => set.size())
  }

  #touch(set: StageSet): void {
    set.version++
    this.#version++
  }

  #setFor(stage: number, arm: Arm, stratum: number): StageSet | null {
    if (this.#isEvicted) return null
    const key = setKey(stage, arm, stratum)
    const existing = this.#sets.get(key)
    if (existing !== undefined) return existing
    const planned = this.rollout.stagePlan.list[stage - 1]
    // Do not create sets for stages or strata that cannot exist.
    if (planned === undefined || !isValidStratum(this.rollout, stratum)) return null
    const set = new StageSet({
      ref: this.#ref(32, 2 * stage + (arm === 'canary' ? 1 : 0), stratum),
      stage,
      arm,
      stratum,
      k: arm === 'canary' ? planned.maxCanaries : planned.maxBaseline,
      more: arm === 'canary' ? planned.maxCanariesWhenBlocked : planned.maxBaselineWhenBlocked,
      line: arm === 'canary' ? planned.canaryCutoff : planned.baselineCutoff,
      inBake: checkpointsInBake(this.rollout, planned.bakeMs),
      measuredPassEndsBake: this.rollout.rules.isPaced
    })
    this.#sets.set(key, set)
    return set
  }

  #ref(type: number, b: number, c: number): SetRef {
    return { type, subject: this.rollout.id.slice(0, 8), a: this.rollout.resume, b, c }
  }
}

/** How many report times fall into the first three quarters of a stage's observation time; at least one. */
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
