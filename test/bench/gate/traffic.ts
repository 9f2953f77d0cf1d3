/**
 * A fast model of a rollout under modelled traffic. Every node runs the production analysis, and
 * takes its turn as the plan says, but without the decisions, gossip and crashes of `rehearse`.
 */
import { DAY, MINUTE, PPM, SECOND } from '../../../lib/core/base/units.ts'
import { planStages } from '../../../lib/core/evidence/stage-plan.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { AnalysisState } from '../../../lib/core/rollout/analysis/types.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { smallSteps } from '../../../lib/core/rollout/plan/small-steps.ts'
import { AgentAnalysis } from '../../../lib/publisher/sim/agent-analysis.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { SimulatedAnalysis } from '../../../lib/publisher/sim/simulated-analysis.ts'
import { SimulatedMembers } from '../../../lib/publisher/sim/simulated-members.ts'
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

interface ModelNode {
  readonly analysis: AgentAnalysis
  /** When it begins its next attempt. */
  startMs: number
  /** When it has first entered each state. */
  readonly enteredMs: Map<AnalysisState, number>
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
  const members = new SimulatedMembers()
  const nodes: ModelNode[] = []
  const timesOf = (state: AnalysisState): number[] =>
    nodes.flatMap(({ enteredMs }) => enteredMs.get(state) ?? [])
  const haltMs = (): number =>
    timesOf('failed').toSorted((a, b) => a - b)[failuresToHalt - 1] ?? Infinity
  let [nowMs, stage] = [releaseMs, 0]
  for (const size of stepSizes(policy, random)) {
    if (haltMs() <= nowMs || nodes.some(isAsking)) break
    stage++
    const isFirstStage = timesOf('passed').length === 0
    const isFirstNode = isFirstStage && timesOf('not-measured').length === 0
    const step = Array.from({ length: size }, (_, i): ModelNode => {
      const traffic = new TrafficModel(seed, nodes.length + i, requestRate)
      const model = new SimulatedAnalysis(traffic, workload, settings)
      const analysis = new AgentAnalysis(model, () => ({ isFirstStage, isFirstNode }), members)
      return { analysis, startMs: nowMs + stepOverheadMs * random.next(), enteredMs: new Map() }
    })
    nodes.push(...step)
    while (!step.every(hasResult)) nowMs = advance(nodes)
  }
  while (advance(nodes) < Infinity);
  const isHalted = haltMs() < Infinity
  return {
    ending: isHalted ? 'halted' : nodes.some(isAsking) ? 'blocked' : 'completed',
    stage,
    exposed: nodes.length,
    minutes: Math.round(((isHalted ? haltMs() : nowMs) - releaseMs) / MINUTE),
    rolledBack: timesOf('regressed').length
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

const dueMs = ({ startMs, analysis }: ModelNode): number => Math.min(startMs, analysis.nextMs)

/** Plays the next event of any node, and returns its time. */
function advance(nodes: readonly ModelNode[]): number {
  const node = nodes.reduce((first, one) => (dueMs(one) < dueMs(first) ? one : first))
  const nowMs = dueMs(node)
  if (nowMs === Infinity) return nowMs
  if (node.startMs === nowMs) node.analysis.begin(nowMs)
  const state = node.analysis.advance(nowMs)
  node.startMs = state === 'retrying' ? nowMs + retryDelayMs : Infinity
  if (state !== null && !node.enteredMs.has(state)) node.enteredMs.set(state, nowMs)
  return nowMs
}

/** The node has kept a release that regressed, and no signer answers. */
function isAsking(node: ModelNode): boolean {
  return node.analysis.state === 'measuring' && dueMs(node) === Infinity
}

function hasResult(node: ModelNode): boolean {
  const results = ['passed', 'not-measured', 'failed', 'inconclusive'] as const
  return dueMs(node) === Infinity || results.some((state) => node.enteredMs.has(state))
}
