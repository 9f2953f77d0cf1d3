/**
 * A fast model of a rollout under modelled traffic. Every node runs the production analysis, and
 * takes its turn as the plan says, but without the decisions, gossip and crashes of `rehearse`.
 */
import { DAY, MINUTE, PPM, SECOND } from '../../../lib/core/base/units.ts'
import { planStages } from '../../../lib/core/evidence/stage-plan.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { Precedent } from '../../../lib/core/rollout/analysis/analysis.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { smallSteps } from '../../../lib/core/rollout/plan/small-steps.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import {
  SimulatedAnalysis,
  type AnalysisEvent
} from '../../../lib/publisher/sim/simulated-analysis.ts'
import { defaultRequestRate, TrafficModel } from '../../../lib/publisher/sim/traffic-model.ts'
import type { Workload } from '../../../lib/publisher/sim/workloads.ts'

export interface TrafficRun {
  readonly ending: string
  /** The step or stage in which it ended. */
  readonly stage: number
  readonly exposed: number
  readonly minutes: number
  /** The nodes that rolled back at least once; null if that is not known. */
  readonly rolledBack: number | null
}

interface ModelOptions {
  readonly seed: number
  readonly failuresToHalt: number
  readonly requestRate?: number
}

const retryDelayMs = 30 * SECOND
const stepOverheadMs = 90 * SECOND
/** Leaves room for a baseline. */
const releaseMs = DAY + DAY / 4

/** The rollout halts when `failuresToHalt` nodes have failed the release. */
export function modelRollout(
  policy: Policy,
  workload: Workload,
  { seed, failuresToHalt, requestRate = defaultRequestRate }: ModelOptions
): TrafficRun {
  const random = new SeededRandom(seed)
  const settings = analysisSettings(policy)
  const nodes: (readonly AnalysisEvent[])[] = []
  const haltMs = (): number =>
    nodes
      .flatMap((events) => events.find(({ state }) => state === 'failed')?.atMs ?? [])
      .toSorted((a, b) => a - b)[failuresToHalt - 1] ?? Infinity
  let [nowMs, stage] = [releaseMs, 0]
  for (const size of stepSizes(policy, random)) {
    if (haltMs() <= nowMs || nodes.some(isAsking)) break
    stage++
    const states = new Set(nodes.flat().map(({ state }) => state))
    const isFirstStage = !states.has('passed')
    const precedent = { isFirstStage, isFirstNode: isFirstStage && !states.has('not-measured') }
    const step = Array.from({ length: size }, (_, i) => {
      const traffic = new TrafficModel(seed, nodes.length + i, requestRate)
      const node = new SimulatedAnalysis(traffic, workload, settings)
      return allAttempts(node, nowMs + stepOverheadMs * random.next(), precedent)
    })
    nodes.push(...step)
    nowMs = Math.max(nowMs, ...step.map(firstResultMs))
  }
  const isHalted = haltMs() < Infinity
  return {
    ending: isHalted ? 'halted' : nodes.some(isAsking) ? 'blocked' : 'completed',
    stage,
    exposed: nodes.length,
    minutes: Math.round(((isHalted ? haltMs() : nowMs) - releaseMs) / MINUTE),
    rolledBack: nodes.filter((events) => events.some(({ state }) => state === 'regressed')).length
  }
}

function stepSizes(policy: Policy, random: SeededRandom): readonly number[] {
  if (policy.plan.small) return smallSteps(policy, { isMeasured: true })
  const { nodes, list } = planStages(policy)
  const positions = Array.from({ length: nodes }, () => random.next() * PPM)
  const reached = list.map(({ stage, reachPpm }) =>
    stage === list.length ? nodes : positions.filter((position) => position < reachPpm).length
  )
  return reached.map((count, i) => count - (reached[i - 1] ?? 0))
}

function allAttempts(
  node: SimulatedAnalysis,
  startMs: number,
  precedent: Precedent
): readonly AnalysisEvent[] {
  const events = [...node.attempt(startMs, precedent)]
  for (let last = events.at(-1); last?.state === 'retrying'; last = events.at(-1)) {
    events.push(...node.attempt(last.atMs + retryDelayMs, precedent))
  }
  return events
}

/** The node has kept a release that regressed, and no signer answers. */
function isAsking(events: readonly AnalysisEvent[]): boolean {
  return events.at(-1)?.state === 'measuring'
}

function firstResultMs(events: readonly AnalysisEvent[]): number {
  const results = ['passed', 'not-measured', 'failed', 'inconclusive']
  return events.find(({ state }) => results.includes(state))?.atMs ?? 0
}
