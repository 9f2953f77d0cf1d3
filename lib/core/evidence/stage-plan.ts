/**
 * Maps the stages of a plan to ranges of the rollout order, and nodes to stages and arms.
 *
 * Each node has a random position between 0 and 2⁶⁴, and each stage covers the next range of
 * positions. In a stage, the nodes in that range are the canary arm, and the nodes beyond it are
 * the baseline arm. The nodes before the range have already upgraded, and belong to neither arm.
 */
import { PPM } from '../base/units.ts'
import type { Policy, Stage } from '../records/authority/policy.ts'
import { reporterCutoff, shareBound, type U64, rankSpace } from './draws.ts'
import { planRules } from './modes.ts'

export type Arm = 'canary' | 'baseline'

/** One stage of the plan as a range of positions. Stages count from 1; 0 is the test start before them. */
export interface PlannedStage extends Omit<Stage, 'sharePpm'> {
  readonly stage: number
  /** Index among the stages with the same population, from 1. */
  readonly step: number
  /** Fleet shares in ppm: this stage alone, and all stages up to and including it. */
  readonly widthPpm: number
  readonly reachPpm: number
  /** Canary and baseline nodes report if their rank is below these cutoffs. */
  readonly canaryCutoff: U64
  readonly baselineCutoff: U64
  /** Reporter counts and cutoffs while the rollout is blocked, which may double the sample. */
  readonly maxCanariesWhenBlocked: number
  readonly maxBaselineWhenBlocked: number
  readonly canaryCutoffWhenBlocked: U64
  readonly baselineCutoffWhenBlocked: U64
}

/** The stages of a release. Every node derives the same ones from the signed plan. */
export interface StagePlan {
  readonly hasStages: boolean
  /** Fleet size as signed. */
  readonly nodes: number
  readonly list: readonly PlannedStage[]
  /** Boundaries T(step), indexed by `population`: T(0) = 0, then the end of each stage. */
  readonly ends: readonly (readonly U64[])[]
}

/** The most reporters in a plan without stages, in which every node reports. */
const smallReportersMax = 256
/** Maximum reporters per stage, and maximum extra reporters over a whole rollout. */
const stageReportersMax = 3_200
const extraReportersMax = 7_200

/**
 * Computes the stages of a plan. The last stage leaves out the share `holdBack`, whose nodes serve
 * as its baseline and upgrade when the rollout completes.
 */
export function planStages(policy: Policy): StagePlan {
  const { plan } = policy
  const { nodes, holdBackPpm } = plan
  const { hasStages } = planRules(policy)
  const ends: U64[][] = [[0n], [0n]]
  const steps = [0, 0]
  const reachedPpm = [0, 0]
  let extraReporters = 0
  const list = plan.stages.map((stage, i): PlannedStage => {
    const population = stage.population === 1 ? 1 : 0
    const previousPpm = reachedPpm[population] ?? 0
    const limitPpm = PPM - holdBackPpm
    const isLast = stage.sharePpm === PPM
    // Without the hold-back, the last stage would have no baseline nodes to compare with.
    const holdsBack = hasStages && isLast && nodes * holdBackPpm >= PPM && limitPpm > previousPpm
    const reachPpm = holdsBack ? limitPpm : stage.sharePpm
    reachedPpm[population] = stage.sharePpm
    const step = (steps[population] = (steps[population] ?? 0) + 1)
    ends[population]?.push(reachPpm === PPM ? rankSpace : shareBound(reachPpm))
    const widthPpm = reachPpm - previousPpm
    const reporters = stage.maxCanaries + stage.maxBaseline
    const canDouble =
      hasStages &&
      2 * reporters <= stageReportersMax &&
      extraReporters + reporters <= extraReportersMax
    if (canDouble) extraReporters += reporters
    const factor = canDouble ? 2 : 1
    return {
      stage: i + 1,
      population,
      step,
      bakeMs: stage.bakeMs,
      maxCanaries: hasStages ? stage.maxCanaries : smallReportersMax,
      maxBaseline: stage.maxBaseline,
      minCanaries: stage.minCanaries,
      minBaseline: stage.minBaseline,
      approve: stage.approve,
      widthPpm,
      reachPpm,
      canaryCutoff: hasStages ? reporterCutoff(stage.maxCanaries, nodes, widthPpm) : rankSpace,
      baselineCutoff: reporterCutoff(stage.maxBaseline, nodes, PPM - reachPpm),
      maxCanariesWhenBlocked: hasStages ? factor * stage.maxCanaries : smallReportersMax,
      maxBaselineWhenBlocked: factor * stage.maxBaseline,
      canaryCutoffWhenBlocked: hasStages
        ? reporterCutoff(factor * stage.maxCanaries, nodes, widthPpm)
        : rankSpace,
      baselineCutoffWhenBlocked: reporterCutoff(factor * stage.maxBaseline, nodes, PPM - reachPpm)
    }
  })
  return { hasStages, nodes, list, ends }
}

/**
 * A stratum is a comparison group, whose low four bits say what its nodes ran before. Returns 1 for nodes on
 * the release that this one `fixes`, which upgrade first in their own stages, and 0 for all others.
 */
export function populationOf(stratum: number): number {
  return (stratum & 0x0f) === 2 ? 1 : 0
}

export interface NodePosition {
  readonly u: U64
  readonly population: number
  /** Stages of delay for the node's tier: 0 leaf, 1 normal, 2 critical. */
  readonly lag: number
}

/**
 * A node's arm in step s, given its position u and lag L: canary if T(s−1−L) ≤ u < T(s−L), baseline
 * if u ≥ T(s−L). Null if it was a canary earlier or is in another population.
 */
export function armOf(
  stagePlan: StagePlan,
  stage: number,
  { u, population, lag }: NodePosition
): Arm | null {
  const planned = stagePlan.list[stage - 1]
  if (planned === undefined || planned.population !== population) return null
  if (!stagePlan.hasStages) return 'canary'
  const ends = stagePlan.ends[population] ?? []
  const boundary = (step: number) => (step <= 0 ? 0n : (ends[step] ?? rankSpace))
  if (u >= boundary(planned.step - lag)) return 'baseline'
  return u >= boundary(planned.step - 1 - lag) ? 'canary' : null
}

/** Relative numbers of leaf, normal and critical nodes. */
export type Tiers = readonly [number, number, number]

export const noTiers: Tiers = [1, 0, 0]

/**
 * The fleet share of each arm of a stage, in ppm, allowing for tier delays. These can leave a stage
 * with few canaries, or none.
 */
export function armShares(
  { list }: StagePlan,
  { population, step }: PlannedStage,
  tiers: Tiers
): { readonly canariesPpm: number; readonly baselinePpm: number } {
  const populationStages = list.filter((planned) => planned.population === population)
  const reach = (at: number) => (at <= 0 ? 0 : (populationStages[at - 1]?.reachPpm ?? PPM))
  const total = tiers.reduce((sum, count) => sum + count, 0)
  const mean = (share: (lag: number) => number) =>
    tiers.reduce((sum, count, lag) => sum + count * share(lag), 0) / Math.max(1, total)
  return {
    canariesPpm: mean((lag) => reach(step - lag) - reach(step - 1 - lag)),
    baselinePpm: mean((lag) => PPM - reach(step - lag))
  }
}

/** The stage in which a node is a canary, or null if it upgrades only on completion. */
export function stageOf(stagePlan: StagePlan, place: NodePosition): number | null {
  for (const { stage } of stagePlan.list) {
    if (armOf(stagePlan, stage, place) === 'canary') return stage
  }
  return null
}
