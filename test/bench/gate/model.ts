/** A statistical model of a staged rollout. */
import { planStages, type PlannedStage } from '../../../lib/core/evidence/stage-plan.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { SeededRandom } from '../../../lib/publisher/sim/random.ts'

/** Failure rates of controls (`base`) and of nodes on the new release (`fresh`). */
export interface Rates {
  readonly base: number
  readonly fresh: number
  /** Share of canaries that always report failure. */
  readonly liars?: number
}

/** New reports: `x` failures of `nT` canaries, `y` of `nC` controls. */
export interface ReportBatch {
  readonly x: number
  readonly y: number
  readonly nT: number
  readonly nC: number
}

export interface Verdict {
  readonly word: 'go' | 'hold' | 'halt'
}

/** Consumes a rollout's report batches and returns a verdict after each. */
export interface CanaryAnalysis {
  /** Starts a stage; `again` repeats the bake with the same nodes. */
  begin(planned: PlannedStage, again: boolean): void
  hear(batch: ReportBatch): Verdict['word']
  /** Whether the next step may be taken, once the reports of the stage are in. */
  isSafe(stepPpm: number): boolean
}

export interface RolloutResult {
  readonly ending: 'completed' | 'halted' | 'stalled'
  readonly stage: number
  readonly exposedPpm: number
}

/** Batches per stage, and how often a held stage repeats before it stalls. */
const batches = 8
const repeatsMax = 3
/** Smaller fleets proceed instead of stalling if no failure was seen. */
const smallSampleNodes = 2_000

/**
 * Simulates one rollout. Each stage draws min(k, arm size) reports in eight batches, with a verdict
 * after each. A held stage is repeated.
 */
export function simulateRollout(
  policy: Policy,
  rates: Rates,
  analysis: CanaryAnalysis,
  random: SeededRandom
): RolloutResult {
  const { list, nodes } = planStages(policy)
  let failed = 0
  const counting: CanaryAnalysis = {
    begin: (planned, again) => analysis.begin(planned, again),
    hear: (batch) => {
      failed += batch.x
      return analysis.hear(batch)
    },
    isSafe: (stepPpm) => analysis.isSafe(stepPpm)
  }
  for (const planned of list) {
    const context = { nodes, rates, judge: counting, random, next: list[planned.stage] }
    const verdict = runStage(planned, context)
    const isQuiet = failed === 0 && nodes < smallSampleNodes
    const ended = verdict === 'stalled' && isQuiet ? 'go' : verdict
    const at = { stage: planned.stage, exposedPpm: planned.reachPpm }
    if (ended !== 'go') return { ending: ended, ...at }
  }
  return { ending: 'completed', stage: list.length, exposedPpm: 1_000_000 }
}

interface StageContext {
  readonly nodes: number
  readonly rates: Rates
  readonly judge: CanaryAnalysis
  readonly random: SeededRandom
  readonly next: PlannedStage | undefined
}

function runStage(planned: PlannedStage, context: StageContext): 'go' | 'halted' | 'stalled' {
  const { nodes, judge, next } = context
  const count = (ppm: number) => Math.round((nodes * ppm) / 1_000_000)
  const canaries = Math.min(planned.maxCanaries, count(planned.widthPpm))
  const controls = Math.min(planned.maxBaseline, nodes - count(planned.reachPpm))
  for (let time = 0; time <= repeatsMax; time++) {
    judge.begin(planned, time > 0)
    let verdict: Verdict['word'] = 'go'
    for (let i = 0; i < batches; i++) {
      verdict = judge.hear(drawBatch(context, part(canaries, i), part(controls, i)))
      if (verdict === 'halt') return 'halted'
    }
    const stepPpm = (next?.reachPpm ?? 1_000_000) - planned.reachPpm
    if (verdict === 'go' && judge.isSafe(stepPpm)) return 'go'
  }
  return 'stalled'
}

function part(whole: number, i: number): number {
  return Math.floor((whole * (i + 1)) / batches) - Math.floor((whole * i) / batches)
}

function drawBatch({ rates, random }: StageContext, nT: number, nC: number): ReportBatch {
  const liars = rates.liars ?? 0
  const fresh = liars + (1 - liars) * Math.min(1, rates.fresh)
  return { x: failures(nT, fresh, random), y: failures(nC, rates.base, random), nT, nC }
}

/** Samples a binomial from geometric gaps, using one random number per failure. */
function failures(n: number, rate: number, random: SeededRandom): number {
  if (rate <= 0) return 0
  if (rate >= 1) return n
  const well = Math.log1p(-rate)
  let out = 0
  let at = Math.floor(Math.log1p(-random.next()) / well)
  for (; at < n; at += 1 + Math.floor(Math.log1p(-random.next()) / well)) out++
  return out
}
