/**
 * The gate: evaluates a rollout's aggregated reports against the halt, block and safety thresholds.
 *
 * Crashes, each of the app's metrics, and silent nodes each give an e-value, which measures the
 * evidence that the release is worse (see `e-process.ts`). Their weighted mean is Ē. By default, Ē
 * ≥ 10 blocks the rollout and Ē ≥ 100 halts it. A lack of evidence for harm is not enough to widen,
 * so a separate test must show that the next step is safe. Names ending in `Lg` are logarithms.
 */
import type { Policy } from '../../records/authority/policy.ts'
import { log2q, mixq, thresholdq, meanq, type Lg } from '../../evidence/fixed-point.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import type { Aggregate, OverdueCounts } from '../../evidence/reports/aggregator.ts'
import { metricsOf } from '../plan/gate-extensions.ts'
import { absolute, liarBudget, relative, share, type Block } from './e-process.ts'
import { metricEvidenceLg } from './quantile-test.ts'
import { cached } from '../../base/memoize.ts'

type Gate = Policy['gate']

/** The gate's e-values. Nodes with the same evidence get the same result. */
export interface GateEvaluation {
  /** Logarithm of Ē without silent nodes. Silence cannot be proven, so it never halts. */
  readonly haltLg: Lg
  readonly crashLg: Lg
  /** Crashes and the metrics of the policy, with their weights. */
  readonly parts: readonly Weighted[]
  /** Absolute evidence against the hard ceiling. Guards against baseline nodes that fake failures. */
  readonly ceilingLg: Lg
}

/** A policy's thresholds, as logarithms. */
export interface Thresholds {
  readonly halt: Lg
  readonly hold: Lg
  /** A block ends below this value, a third of `hold`. */
  readonly holdExit: Lg
  readonly safe: Lg
  readonly ceiling: Lg
}

/** Evaluates aggregated reports. They are immutable, so the result is cached. */
export function evaluateGate(aggregate: Aggregate, rollout: Rollout): GateEvaluation {
  return cached(evaluationCache, aggregate, () => {
    const { gate } = rollout.policy
    const crashLg = crashEvidence(aggregate, gate)
    const parts = weighted(crashLg, aggregate, rollout)
    const ceilingLg = absolute(aggregate.x, aggregate.n, share(gate.hardCeilingPpm, 1_000_000))
    return { crashLg, parts, haltLg: combine(parts), ceilingLg }
  })
}

/**
 * Evidence that canaries fail too often. Half the weight goes to the whole fleet and half to
 * the individual strata, so that a crash on one platform is not diluted by the others.
 */
function crashEvidence(aggregate: Aggregate, gate: Gate): Lg {
  const overall = compareArms(aggregate.blocks, aggregate, gate)
  const large = aggregate.strata.filter(({ n }) => n >= stratumMin)
  if (aggregate.strata.length < 2 || large.length === 0) return overall
  const parts = large.map((group) =>
    compareArms(
      aggregate.blocks.filter(({ stratum }) => stratum === group.stratum),
      group,
      gate
    )
  )
  const count = BigInt(parts.length)
  return mixq([count, ...parts.map(() => 1n)], [overall, ...parts], 2n * count)
}

/** Crashes weigh 900, or 500 if there are metrics, which then share 400 evenly. */
function weighted(crashLg: Lg, aggregate: Aggregate, { policy }: Rollout): readonly Weighted[] {
  const metrics = metricsOf(policy) ?? []
  if (metrics.length === 0) return [{ weight: crashWeight, lg: crashLg }]
  const metricWeight = (1_000n - crashWeightWithMetrics - silenceWeight) / BigInt(metrics.length)
  return [
    { weight: crashWeightWithMetrics, lg: crashLg },
    ...metrics.map(({ margin }, i) => ({
      weight: metricWeight,
      lg: metricEvidenceLg(aggregate.readings(i), margin)
    }))
  ]
}

/** Minimum number of canaries for a stratum to be evaluated separately. */
const stratumMin = 20

function compareArms(
  blocks: readonly Block[],
  { x, n }: { readonly x: number; readonly n: number },
  gate: Gate
): Lg {
  // Discount possibly false reports. The operator cap has already been applied.
  const discounted = liarBudget(x, n, gate.liarBudgetPpm)
  const rel = relative(blocks, share(gate.rho0, 1_000), discounted)
  return minEvidence(rel, absolute(x - discounted, n, share(gate.epsilonPpm, 1_000_000)))
}

const evaluationCache = new WeakMap<Aggregate, GateEvaluation>()

/** The logarithm of Ē, including silent nodes. This value can block a rollout but never halt it. */
export function blockingLg(aggregate: Aggregate, rollout: Rollout, nowMs: number): Lg {
  const { parts, haltLg } = evaluateGate(aggregate, rollout)
  const silent = aggregate.silence(nowMs)
  if (silent.canaries === 0) return haltLg
  const known = silenceCache.get(aggregate)
  if (known?.canaries === silent.canaries && known.baseline === silent.baseline) return known.lg
  const { gate } = rollout.policy
  const block = {
    x: silent.canaries,
    y: silent.baseline,
    nT: aggregate.n,
    nC: aggregate.baselineEnrolled
  }
  // Deliberate silence is discounted in the same way as false failure reports.
  const discounted = liarBudget(block.x, block.nT, gate.liarBudgetPpm)
  const rel = relative([block], share(gate.rho0, 1_000), discounted)
  const enrolled = Math.max(block.x, block.nT)
  const abs = absolute(block.x - discounted, enrolled, share(gate.epsilonPpm, 1_000_000))
  const lg = combine([...parts, { weight: silenceWeight, lg: minEvidence(rel, abs) }])
  silenceCache.set(aggregate, { ...silent, lg })
  return lg
}

/** Caches the result for the latest silent counts, which rarely change. */
const silenceCache = new WeakMap<Aggregate, OverdueCounts & { readonly lg: Lg }>()

/** Whether a step of `stepPpm` stays within the risk budget, with 95 % confidence by default. */
export function isNextStepSafe(
  aggregate: Aggregate,
  rollout: Rollout,
  step: { readonly stepPpm: number; readonly nowMs: number }
): boolean {
  if (step.stepPpm <= 0) return true
  const { gate, plan } = rollout.policy
  const baseline = aggregate.distinctBaseline()
  const silent = aggregate.silence(step.nowMs)
  // Silence beyond the baseline nodes' rate counts as failure: widening is pessimistic, halting is not.
  const expected =
    aggregate.baselineEnrolled === 0
      ? 0
      : Math.ceil((silent.baseline * aggregate.n) / aggregate.baselineEnrolled)
  const missing = Math.max(0, silent.canaries - expected)
  return isSafe(
    {
      x: aggregate.failed + missing,
      n: aggregate.done + missing,
      y: baseline.failed,
      nC: baseline.enrolled,
      stepPpm: step.stepPpm,
      riskPpb: riskPpb(gate.riskPerStagePpm, plan.nodes),
      epsilonPpm: gate.epsilonPpm,
      rho0: gate.rho0
    },
    thresholds(rollout).safe
  )
}

/**
 * Whether the canaries fail more often than the old version did earlier in the rollout, for a time
 * when no node is left on it. They have been at risk `times` as long as its nodes were. An old
 * version that never failed explains no failure.
 */
export function exceedsEarlierRate(aggregate: Aggregate, rollout: Rollout, times: number): boolean {
  const { failed, enrolled } = aggregate.distinctBaseline()
  if (failed === 0) return true
  const { x, n } = aggregate
  const { rho0, liarBudgetPpm } = rollout.policy.gate
  const rate = Math.min(earlierRateMax, Math.ceil((rho0 * times * failed) / enrolled))
  const lg = absolute(x - liarBudget(x, n, liarBudgetPpm), n, share(rate, 1_000))
  return lg >= thresholds(rollout).halt
}

/** In thousandths. Baseline nodes that fake failures must not excuse a release that fails everywhere. */
const earlierRateMax = 333

/** Halt at 1/α, block at `holdAt`, safe at 1/β. Each is rounded up. */
export function thresholds(rollout: Rollout): Thresholds {
  const { gate } = rollout.policy
  return cached(thresholdCache, rollout, () => ({
    halt: thresholdq(1_000_000, gate.alphaPpm),
    hold: thresholdq(gate.holdAt, 1_000),
    holdExit: log2q(BigInt(gate.holdAt), 3_000n),
    safe: thresholdq(1_000_000, gate.betaPpm),
    ceiling: thresholdq(10, 1)
  }))
}

const thresholdCache = new WeakMap<Rollout, Thresholds>()

/** An e-process of one metric and its weight in thousandths. */
interface Weighted {
  readonly weight: bigint
  readonly lg: Lg
}

/** Weight of crashes when the policy has no other metrics, in thousandths. */
export const crashWeight = 900n
/** Weight of crashes when it has. The metrics share the remainder. */
const crashWeightWithMetrics = 500n
const silenceWeight = 100n

/** The weighted mean Ē. The divisor is fixed at 1000, so omitting a metric can only lower it. */
export function combine(parts: readonly Weighted[]): Lg {
  return mixq(
    parts.map((part) => part.weight),
    parts.map((part) => part.lg),
    1_000n
  )
}

/** The smaller e-value: harm must exceed both the relative margin and the absolute tolerance. */
export function minEvidence(rel: Lg, abs: Lg): Lg {
  return rel < abs ? rel : abs
}

/** Input of the test whether the next step is safe. Each node is counted once. */
interface SafeInput {
  /** Failed canaries, and canaries whose in-bake checkpoints are complete. */
  readonly x: number
  readonly n: number
  /** Failed baseline nodes, out of `nC`. */
  readonly y: number
  readonly nC: number
  /** Width of the next step. `riskPpb` is the share of the fleet it may break. */
  readonly stepPpm: number
  readonly riskPpb: number
  readonly epsilonPpm: number
  /** Margin in thousandths. */
  readonly rho0: number
}

const billion = 1_000_000_000n

/** Risk of one step: R = max(`riskPerStage`, 1/N, min(5 %, 10/N)), in parts per billion. */
export function riskPpb(riskPerStagePpm: number, nodes: number): number {
  const one = Math.floor(1_000_000_000 / nodes)
  const ten = Math.floor(10_000_000_000 / nodes)
  return Math.max(riskPerStagePpm * 1_000, one, Math.min(50_000_000, ten))
}

/**
 * The highest acceptable failure rate of the next step, in parts per billion. Null if even a total
 * failure stays within the risk budget.
 */
function safeBound(input: SafeInput): bigint | null {
  const delta = (BigInt(input.riskPpb) * 1_000_000n) / BigInt(Math.max(1, input.stepPpm))
  if (delta >= billion) return null
  const epsilon = BigInt(input.epsilonPpm) * 1_000n
  // ρ₀ · (Y + ½) / (n_C + 1), 0 without baseline nodes: a prior of ½ would make "no baseline nodes" easy
  const baselineRate =
    input.nC === 0
      ? 0n
      : (BigInt(input.rho0) * BigInt(2 * input.y + 1) * billion) /
        (1_000n * 2n * BigInt(input.nC + 1))
  const u = (baselineRate > epsilon ? baselineRate : epsilon) + delta
  const max = 999_000_000n
  return u > max ? max : u
}

/** Logarithm of the evidence that the next step is safe. */
export function safeLg(x: number, n: number, u: bigint): Lg {
  return meanq(
    [2n, 10n, 25n, 50n].map(
      (k) =>
        BigInt(x) * log2q(k, 100n) +
        BigInt(n - x) * log2q(100n * billion - k * u, 100n * (billion - u))
    )
  )
}

/** Whether the next step may be taken: "95 % sure" when `beta` is 5 %. */
export function isSafe(input: SafeInput, threshold: Lg): boolean {
  const u = safeBound(input)
  if (u === null) return true
  if (input.n === 0) return false
  const { x, n } = input
  if (last.x !== x || last.n !== n || last.u !== u) last = { x, n, u, lg: safeLg(x, n, u) }
  return last.lg >= threshold
}

/**
 * The last evidence computed, since a waiting node asks about the same counts in every decision.
 */
let last = { x: 0, n: 0, u: 0n, lg: 0n }
