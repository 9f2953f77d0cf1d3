/**
 * Turns a rollout's reports into the counts for the gate, the statistical test of whether canaries (upgraded
 * nodes) fail more often than baseline nodes. These are the two arms. A node enrols in a stage, then reports
 * at checkpoints (fixed ages) during its bake (observation time). A stratum is a group of similar nodes.
 */

import { lowerBound } from '../../base/collections.ts'
import type { Rollout } from '../rollouts.ts'
import { collectReadings, type MetricReadings } from './metric-readings.ts'
import type { Reporter } from './reporter.ts'
import type { ReportDeadlines, TallyExclusions, StageSet, StageTally } from './stage-set.ts'
import { byRank } from '../draws.ts'

/** Enrolled and failed nodes of one operator, in both arms of a rollout. */
interface OperatorCount {
  readonly label: string
  readonly canaries: number
  readonly canariesFailed: number
  readonly baseline: number
  readonly baselineFailed: number
}

/** Maximum failures counted for one operator, per arm. */
interface OperatorCap {
  readonly canaries: number
  readonly baseline: number
}

/** Caps apply only when there are at least this many operators to compare. */
const operatorsMin = 5

/**
 * Caps each operator's failures at the signed share, or at the median operator's failure rate if
 * that is higher. Without the median, a 1% cap would count a total failure across five operators as
 * only 5%.
 */
export function operatorCaps(
  operators: readonly OperatorCount[],
  capPpm: number
): ReadonlyMap<string, OperatorCap> {
  const sum = (pick: (operator: OperatorCount) => number) =>
    operators.reduce((total, operator) => total + pick(operator), 0)
  const n = sum((operator) => operator.canaries)
  const nC = sum((operator) => operator.baseline)
  const floor = Math.max(1, Math.floor((n * capPpm) / 1_000_000))
  const median = medianRate(operators)
  const caps = new Map<string, OperatorCap>()
  for (const { label, canaries, baseline } of operators) {
    const typical = (size: number) =>
      median === null ? 0 : Math.ceil((median.canariesFailed * size) / median.canaries)
    caps.set(label, {
      canaries: Math.max(floor, typical(canaries)),
      baseline: Math.max(n === 0 ? 0 : Math.ceil((floor * nC) / n), typical(baseline))
    })
  }
  return caps
}

/** The operator with the lower-median canary failure rate. Ties are broken by label. */
function medianRate(operators: readonly OperatorCount[]): OperatorCount | null {
  const rated = operators
    .filter((operator) => operator.canaries > 0)
    .toSorted(
      (a, b) =>
        a.canariesFailed * b.canaries - b.canariesFailed * a.canaries ||
        (a.label < b.label ? -1 : 1)
    )
  return rated[Math.floor((rated.length - 1) / 2)] ?? null
}

/** Integer counts of one block: failed and enrolled, canary (x, nT) and baseline (y, nC). */
export interface AggregateBlock {
  readonly stage: number
  readonly checkpoint: number
  readonly stratum: number
  readonly x: number
  readonly y: number
  readonly nT: number
  readonly nC: number
}

/** The counts of one stage, over all strata. */
export interface StageCount {
  readonly stage: number
  readonly canaries: number
  readonly baseline: number
  readonly canariesFailed: number
  /** Canaries that failed, or passed the last checkpoint of the bake. */
  readonly canariesDone: number
  /** Canaries that passed on real traffic, and those that have no result yet. */
  readonly measured: number
  readonly pending: number
}

/** Canaries of one stratum: `x` failed (after the operator cap) out of `n` enrolled. */
export interface StratumCount {
  readonly stratum: number
  readonly x: number
  readonly n: number
}

/** Number of nodes with overdue reports, per arm. */
export interface OverdueCounts {
  readonly canaries: number
  readonly baseline: number
}

/**
 * A rollout's evidence as integer counts. They do not depend on arrival order, reporters' clocks or
 * local state, so the same records give identical counts on every node.
 */
export interface Aggregate {
  /** Only the blocks that contain a failure; the others do not affect the test. */
  readonly blocks: readonly AggregateBlock[]
  /** Canaries: `x` failed (after the operator cap) out of `n` enrolled. */
  readonly x: number
  readonly n: number
  /**
   * Canaries that failed, uncapped; `done` counts those that finished the bake's checkpoints.
   */
  readonly failed: number
  readonly done: number
  /** Of `x`, the nodes that failed twice. */
  readonly confirmed: number
  /** Canaries that passed on real traffic, and those that report a rise in resource use. */
  readonly measured: number
  readonly held: number
  readonly baselineEnrolled: number
  /** Canaries by previous version and platform. */
  readonly strata: readonly StratumCount[]
  readonly stages: readonly StageCount[]
  /** One metric's buckets, for each stage and stratum in which nearly all nodes reported. */
  readings(metric: number): readonly MetricReadings[]
  /** Baseline counts, with each node counted once across all stages. */
  distinctBaseline(): { readonly failed: number; readonly enrolled: number }
  silence(nowMs: number): OverdueCounts
}

export const emptyAggregate: Aggregate = buildAggregate(new Map(), new Map(), new Set())

/** Aggregates one rollout, recounting only the sets that changed. */
export class Aggregator {
  readonly #rollout: Rollout
  readonly #tallies = new Map<
    StageSet,
    { version: number; exclusions: TallyExclusions; tally: StageTally }
  >()
  #conflicts: ReadonlySet<string> = new Set()

  constructor(rollout: Rollout) {
    this.#rollout = rollout
  }

  aggregate(sets: readonly StageSet[]): Aggregate {
    this.#updateConflicts(sets)
    const opened = this.#lastOpenStage(sets)
    const exclusions: TallyExclusions = { nodes: this.#conflicts, failures: none, opened }
    const uncapped = new Map(sets.map((set) => [set, this.#tally(set, exclusions)]))
    const excess = this.#overCap(uncapped)
    const tallies =
      excess.size === 0
        ? uncapped
        : new Map(
            sets.map((set) => [
              set,
              set.tally({ ...exclusions, failures: excess }, this.#deadlines(set))
            ])
          )
    return buildAggregate(tallies, uncapped, this.#conflicts)
  }

  /** A node that equivocates in one stage is excluded from all stages of the release. */
  #updateConflicts(sets: readonly StageSet[]): void {
    const found = new Set(sets.flatMap((set) => set.conflicts()))
    for (const hex of inMultipleStrata(sets)) found.add(hex)
    const cached = this.#conflicts
    const same = found.size === cached.size && [...found].every((hex) => cached.has(hex))
    if (!same) this.#conflicts = found
  }

  #tally(set: StageSet, exclusions: TallyExclusions): StageTally {
    const cached = this.#tallies.get(set)
    const isSame =
      cached?.exclusions.nodes === exclusions.nodes &&
      cached.exclusions.opened === exclusions.opened
    if (isSame && cached.version === set.version) return cached.tally
    const tally = set.tally(exclusions, this.#deadlines(set))
    this.#tallies.set(set, { version: set.version, exclusions, tally })
    return tally
  }

  /** The last stage with a quarter of its canary quota, so that one key alone cannot open it. */
  #lastOpenStage(sets: readonly StageSet[]): number {
    const canaries = new Map<number, number>()
    for (const { options, reporters } of sets) {
      if (options.arm === 'baseline') continue
      canaries.set(options.stage, (canaries.get(options.stage) ?? 0) + reporters.size)
    }
    let opened = 0
    for (const { stage, minCanaries } of this.#rollout.stagePlan.list) {
      if ((canaries.get(stage) ?? 0) >= Math.max(1, Math.floor(minCanaries / 4))) opened = stage
    }
    return opened
  }

  #deadlines(set: StageSet): ReportDeadlines {
    const { gate, mode, time } = this.#rollout.policy
    // A node that starts a process also gets the plan's time to migrate, start and shadow.
    const startsProcess = set.options.arm === 'canary' || mode.control === 'sham-restart'
    const startupMs = startsProcess ? time.migrateMs + time.startMs + time.shadowMs : 0
    return { checkpointsMs: gate.checkpointsMs, graceMs: time.reportMs + startupMs }
  }

  /** Failed reporters above their operator's cap: the smallest ranks are kept. */
  #overCap(tallies: ReadonlyMap<StageSet, StageTally>): ReadonlySet<Reporter> {
    const counts = countOperators(tallies)
    if (counts.length < operatorsMin) return none
    const caps = operatorCaps(counts, this.#rollout.policy.gate.operatorCapPpm)
    const excess = new Set<Reporter>()
    for (const count of counts) {
      const cap = caps.get(count.label)
      if (cap === undefined) continue
      for (const arm of ['canary', 'baseline'] as const) {
        const max = arm === 'canary' ? cap.canaries : cap.baseline
        const have = arm === 'canary' ? count.canariesFailed : count.baselineFailed
        if (have <= max) continue
        const failed = failedReporters([...tallies.keys()], arm, count.label)
        for (const reporter of failed.filter(({ hex }) => !this.#conflicts.has(hex)).slice(max)) {
          excess.add(reporter)
        }
      }
    }
    return excess
  }
}

const none: ReadonlySet<Reporter> = new Set()

/** Nodes that reported in two different strata of one stage. */
function inMultipleStrata(sets: readonly StageSet[]): readonly string[] {
  const out: string[] = []
  sets.forEach((a, i) => {
    for (const b of sets.slice(i + 1)) {
      if (a.options.stage !== b.options.stage || a.options.stratum === b.options.stratum) continue
      for (const hex of a.reporters.keys()) if (b.reporters.has(hex)) out.push(hex)
    }
  })
  return out
}

function failedReporters(
  sets: readonly StageSet[],
  arm: 'canary' | 'baseline',
  operator: string
): readonly Reporter[] {
  return sets
    .filter((set) => set.options.arm === arm)
    .flatMap((set) => set.counted().filter((reporter) => reporter.operator === operator))
    .filter(({ result }) => result.kind === 'failed')
    .toSorted(byRank)
}

function countOperators(tallies: ReadonlyMap<StageSet, StageTally>): readonly OperatorCount[] {
  const counts = new Map<
    string,
    Record<'canaries' | 'canariesFailed' | 'baseline' | 'baselineFailed', number>
  >()
  for (const [{ options }, { operators }] of tallies) {
    for (const [label, { n, failed }] of operators) {
      const count = counts.get(label) ?? {
        canaries: 0,
        canariesFailed: 0,
        baseline: 0,
        baselineFailed: 0
      }
      if (options.arm === 'canary') {
        count.canaries += n
        count.canariesFailed += failed
      } else {
        count.baseline += n
        count.baselineFailed += failed
      }
      counts.set(label, count)
    }
  }
  return [...counts].map(([label, count]) => ({ label, ...count }))
}

function buildAggregate(
  tallies: ReadonlyMap<StageSet, StageTally>,
  uncapped: ReadonlyMap<StageSet, StageTally>,
  conflicts: ReadonlySet<string>
): Aggregate {
  const sum = (arm: 'canary' | 'baseline', pick: (tally: StageTally) => number, from = tallies) => {
    let total = 0
    for (const [{ options }, tally] of from) if (options.arm === arm) total += pick(tally)
    return total
  }
  let baseline: ReturnType<typeof countDistinctBaseline> | null = null
  const readings = new Map<number, readonly MetricReadings[]>()
  return {
    blocks: buildBlocks(tallies),
    x: sum('canary', (tally) => tally.failed),
    n: sum('canary', (tally) => tally.enrolled),
    failed: sum('canary', (tally) => tally.failed, uncapped),
    done: sum('canary', (tally) => tally.done),
    confirmed: sum('canary', (tally) => tally.confirmed),
    measured: sum('canary', (tally) => tally.measured),
    held: sum('canary', (tally) => tally.held),
    baselineEnrolled: sum('baseline', (tally) => tally.enrolled),
    strata: countStrata(tallies),
    stages: countStages(uncapped),
    readings: (metric) => {
      const cached = readings.get(metric) ?? collectReadings([...tallies.keys()], metric, conflicts)
      readings.set(metric, cached)
      return cached
    },
    distinctBaseline: () => (baseline ??= countDistinctBaseline([...tallies.keys()], conflicts)),
    silence: (nowMs) => ({
      canaries: sum('canary', ({ silentFrom }) => countBelow(silentFrom, nowMs)),
      baseline: sum('baseline', ({ silentFrom }) => countBelow(silentFrom, nowMs))
    })
  }
}

/** Pairs the arms of each (stage, stratum) into blocks, one per checkpoint with a failure. */
function buildBlocks(tallies: ReadonlyMap<StageSet, StageTally>): readonly AggregateBlock[] {
  const pairs = new Map<string, { set: StageSet; canary?: StageTally; baseline?: StageTally }>()
  for (const [set, tally] of tallies) {
    const key = `${set.options.stage} ${set.options.stratum}`
    const pair = pairs.get(key) ?? { set }
    pair[set.options.arm] = tally
    pairs.set(key, pair)
  }
  const blocks: AggregateBlock[] = []
  for (const { set, canary, baseline } of pairs.values()) {
    const { stage, stratum, inBake, measuredPassEndsBake } = set.options
    for (let checkpoint = 0; checkpoint < 5; checkpoint++) {
      const x = canary?.failedAt[checkpoint] ?? 0
      const y = baseline?.failedAt[checkpoint] ?? 0
      if (x + y === 0) continue
      // During the bake every enrolled node is observed. Afterwards, a baseline node that may have
      // upgraded counts only for the checkpoints it reported, which errs in favour of the release.
      const count = checkpoint < inBake && !measuredPassEndsBake ? survivorCount : atRiskCount
      const nT = survivorCount(canary, checkpoint)
      blocks.push({ stage, checkpoint, stratum, x, y, nT, nC: count(baseline, checkpoint) })
    }
  }
  return blocks.toSorted(
    (a, b) => a.stage - b.stage || a.stratum - b.stratum || a.checkpoint - b.checkpoint
  )
}

/** Enrolled nodes that had not failed before the checkpoint, including silent ones. */
function survivorCount(tally: StageTally | undefined, checkpoint: number): number {
  if (tally === undefined) return 0
  return tally.failedAt.slice(0, checkpoint).reduce((left, failed) => left - failed, tally.enrolled)
}

function atRiskCount(tally: StageTally | undefined, checkpoint: number): number {
  return tally?.atRisk[checkpoint] ?? 0
}

function countStrata(tallies: ReadonlyMap<StageSet, StageTally>): readonly StratumCount[] {
  const out = new Map<number, { stratum: number; x: number; n: number }>()
  for (const [{ options }, tally] of tallies) {
    if (options.arm === 'baseline') continue
    const { stratum } = options
    const count = out.get(stratum) ?? { stratum, x: 0, n: 0 }
    count.x += tally.failed
    count.n += tally.enrolled
    out.set(stratum, count)
  }
  return [...out.values()].toSorted((a, b) => a.stratum - b.stratum)
}

function countStages(tallies: ReadonlyMap<StageSet, StageTally>): readonly StageCount[] {
  const out: { -readonly [K in keyof StageCount]: StageCount[K] }[] = []
  for (const [{ options }, tally] of tallies) {
    const { stage } = options
    const count = (out[stage] ??= {
      stage,
      canaries: 0,
      baseline: 0,
      canariesFailed: 0,
      canariesDone: 0,
      measured: 0,
      pending: 0
    })
    if (options.arm === 'baseline') {
      count.baseline += tally.enrolled
      continue
    }
    count.canaries += tally.enrolled
    count.canariesFailed += tally.failed
    count.canariesDone += tally.done
    count.measured += tally.measured
    count.pending += tally.pending
  }
  return out
}

function countDistinctBaseline(
  sets: readonly StageSet[],
  conflicts: ReadonlySet<string>
): { readonly failed: number; readonly enrolled: number } {
  const enrolled = new Set<string>()
  const failed = new Set<string>()
  for (const set of sets) {
    if (set.options.arm !== 'baseline') continue
    for (const { hex, result } of set.counted()) {
      if (conflicts.has(hex)) continue
      enrolled.add(hex)
      if (result.kind === 'failed') failed.add(hex)
    }
  }
  return { failed: failed.size, enrolled: enrolled.size }
}

/** Number of elements of an ascending list that are below `value`. */
function countBelow(sorted: readonly number[], value: number): number {
  return lowerBound(sorted, (element) => element < value)
}
