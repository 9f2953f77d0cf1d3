/**
 * Stores and counts the reports of one arm (upgraded canaries, or baseline nodes) in one stage of a rollout.
 * Nodes report at five checkpoints, which are fixed ages; the bake is the stage's observation time. A rank is
 * a hash of a node's key. To equivocate is to sign reports that contradict each other.
 */

import { VersionCache } from '../../base/memoize.ts'
import { setView } from '../set-view-index.ts'
import { insertSorted } from '../../base/collections.ts'
import type { Arm } from '../stage-plan.ts'
import { type U64, byRank, type Ranked } from '../draws.ts'
import type { SetRef, SetView } from '../gossip-interface.ts'
import { OVERHEAD_BYTES } from '../evidence-budget.ts'
import { advertisedReports, isWithdrawn, type Reporter } from './reporter.ts'

/** The identity and size limits of a stage set. */
export interface StageSetOptions {
  readonly ref: SetRef
  readonly stage: number
  readonly arm: Arm
  readonly stratum: number
  readonly k: number
  /** Reporters to store: the plan's sample size `k`, plus those added while the rollout is blocked. */
  readonly more: number
  /** Nodes at or above this rank report only while the rollout is blocked. */
  readonly line: U64
  /** Number of checkpoints evaluated during the bake. */
  readonly inBake: number
  readonly measuredPassEndsBake: boolean
}

/** The counts of one set. `failedAt` and `atRisk` are indexed by checkpoint. */
export interface StageTally {
  readonly enrolled: number
  readonly failedAt: readonly number[]
  /** Nodes that failed at the checkpoint, passed it, or may still report on it. */
  readonly atRisk: readonly number[]
  /** Failed, or passed the last checkpoint of the bake. */
  readonly done: number
  readonly failed: number
  /** Of `failed`, those that failed twice. */
  readonly confirmed: number
  /** Nodes that passed on real traffic, that report a rise in resource use, or have no result. */
  readonly measured: number
  readonly held: number
  readonly pending: number
  /** Deadlines of the outstanding reports, ascending, in ms. */
  readonly silentFrom: readonly number[]
  readonly operators: ReadonlyMap<string, { n: number; failed: number }>
}

/** Left out of a tally: nodes that equivocated, and failures above an operator's cap. */
export interface TallyExclusions {
  readonly nodes: ReadonlySet<string>
  readonly failures: ReadonlySet<Reporter>
  /** The last stage that has opened, according to the evidence. */
  readonly opened: number
}

/** A report is due at its checkpoint's age plus the grace period. */
export interface ReportDeadlines {
  readonly checkpointsMs: readonly number[]
  readonly graceMs: number
}

const checkpoints = 5

/**
 * The reports of one arm of one stage. Only the k nodes with the smallest ranks are kept, which
 * gives every node the same random sample.
 */
export class StageSet {
  readonly options: StageSetOptions
  readonly reporters = new Map<string, Reporter>()
  /** Incremented on every change, to invalidate caches. */
  version = 0
  readonly #order: Reporter[] = []
  readonly #conflicts = new VersionCache<readonly string[]>()
  readonly #view = new VersionCache<SetView>()

  constructor(options: StageSetOptions) {
    this.options = options
  }

  /** Whether a rank would be among those that are kept. */
  canStore(rank: bigint, hex: string): boolean {
    return this.isAmong(this.options.more, { rank, hex })
  }

  /** Whether a rank would be among the k smallest. */
  isAmong(k: number, candidate: Ranked): boolean {
    const worst = this.#order[k - 1]
    return worst === undefined || byRank(candidate, worst) < 0 || worst.hex === candidate.hex
  }

  /** Adds a reporter. Returns false if the set is full of lower ranks. */
  insert(reporter: Reporter): boolean {
    this.reporters.set(reporter.hex, reporter)
    insertSorted(this.#order, reporter, byRank)
    const dropped = this.#order.length > this.options.more ? this.#order.pop() : undefined
    if (dropped !== undefined) this.reporters.delete(dropped.hex)
    return dropped !== reporter
  }

  /** Hex keys of the reporters that equivocated. */
  conflicts(): readonly string[] {
    return this.#conflicts.get(this.version, () =>
      this.#order.filter(({ conflict }) => conflict).map(({ hex }) => hex)
    )
  }

  /** Removes reporters whose slot is no longer valid. */
  retain(isMember: (reporter: Reporter) => boolean): void {
    const removed = this.#order.filter((reporter) => !isMember(reporter))
    for (const reporter of removed) {
      this.reporters.delete(reporter.hex)
      this.#order.splice(this.#order.indexOf(reporter), 1)
      this.version++
    }
  }

  /** Estimated memory use; `earlier` is the part taken by replaced reports. */
  size(): { readonly bytes: number; readonly earlier: number } {
    let [bytes, earlier] = [0, 0]
    for (const { reports, live, conflict } of this.#order) {
      bytes += OVERHEAD_BYTES.reporter
      for (const report of reports) {
        const size = OVERHEAD_BYTES.statement + report.chars.length
        bytes += size
        if (!conflict && report !== live) earlier += size
      }
    }
    return { bytes, earlier }
  }

  /**
   * Drops replaced reports. This node can then no longer detect a contradiction with them itself,
   * but still accepts a peer's proof of one.
   */
  dropReplaced(): void {
    for (const reporter of this.#order) if (!reporter.conflict) reporter.reports = [reporter.live]
  }

  /** Reporters by rank, best first. */
  byRank(): readonly Reporter[] {
    return this.#order
  }

  /**
   * The reporters that count: the k lowest ranks, or all stored ones once an extra reporter has
   * appeared. Ranks are random, so the sample can be enlarged at any time without bias.
   */
  counted(): readonly Reporter[] {
    const { k, line } = this.options
    const last = this.#order[this.#order.length - 1]
    const isEnlarged = last !== undefined && last.rank >= line
    return isEnlarged || this.#order.length <= k ? this.#order : this.#order.slice(0, k)
  }

  view(): SetView {
    const { ref, more } = this.options
    return this.#view.get(this.version, () =>
      setView(ref, this.#order.flatMap(advertisedReports), this.#order[more - 1]?.rank)
    )
  }

  tally(exclusions: TallyExclusions, deadlines: ReportDeadlines): StageTally {
    const failedAt = [0, 0, 0, 0, 0]
    const atRisk = [0, 0, 0, 0, 0]
    const silentFrom: number[] = []
    const operators = new Map<string, { n: number; failed: number }>()
    let enrolled = 0
    let done = 0
    let failed = 0
    const counts = { confirmed: 0, measured: 0, held: 0, pending: 0 }
    for (const reporter of this.counted()) {
      if (exclusions.nodes.has(reporter.hex) || isWithdrawn(reporter)) continue
      enrolled++
      const { result } = reporter
      const fails = result.kind === 'failed' && !exclusions.failures.has(reporter)
      const operator = operators.get(reporter.operator) ?? { n: 0, failed: 0 }
      operator.n++
      operators.set(reporter.operator, operator)
      for (let c = 0; c < checkpoints; c++) {
        if (isAtRisk(reporter, c, exclusions.opened)) atRisk[c] = (atRisk[c] ?? 0) + 1
      }
      if (result.finding === 'measured') counts.measured++
      if (result.kind === 'doubt') counts.held++
      if (result.age === 0 || result.kind === 'doubt' || result.kind === 'retrying')
        counts.pending++
      const isEarly = result.finding === 'measured' && this.options.measuredPassEndsBake
      const hasBaked = result.kind === 'passed' && (isEarly || result.age >= this.options.inBake)
      if (result.kind === 'failed' || hasBaked) done++
      else if (result.kind !== 'doubt') silentFrom.push(nextDeadline(reporter, deadlines))
      if (!fails) continue
      failed++
      if (result.failures >= 2) counts.confirmed++
      operator.failed++
      const index = Math.min(result.age, checkpoints) - 1
      failedAt[index] = (failedAt[index] ?? 0) + 1
    }
    silentFrom.sort((a, b) => a - b)
    return { enrolled, failedAt, atRisk, done, failed, ...counts, silentFrom, operators }
  }
}

/**
 * Whether a node passed checkpoint `c`, failed at it, or may still report on it. A baseline node whose
 * own stage has opened may have upgraded, so it counts only for what it has reported.
 */
function isAtRisk({ result, ownStage, arm }: Reporter, c: number, opened: number): boolean {
  if (result.age > c) return true
  return result.kind !== 'failed' && (arm === 'canary' || ownStage > opened)
}

function nextDeadline(
  { receivedMs, result }: Reporter,
  { checkpointsMs, graceMs }: ReportDeadlines
): number {
  return receivedMs + (checkpointsMs[result.age] ?? Infinity) + graceMs
}
