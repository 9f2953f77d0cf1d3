/**
 * The canary analyses of several first nodes under one modelled workload, with default settings.
 * Traffic is random, so the rule is about most nodes: they fail a bad release, and keep a good one.
 */
import { DAY } from '../../../lib/core/base/units.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { SimulatedAnalysis } from '../../../lib/publisher/sim/simulated-analysis.ts'
import { defaultRequestRate, TrafficModel } from '../../../lib/publisher/sim/traffic-model.ts'
import {
  badWorkloads,
  goodWorkloads,
  scaledWorkload
} from '../../../lib/publisher/sim/workloads.ts'

const nodes = 7
const bad = {
  ...badWorkloads,
  'five times the errors': scaledWorkload(5, 1),
  'twice the latency': scaledWorkload(1, 2)
}
const good = { ...goodWorkloads, unchanged: scaledWorkload(1, 1) }
const workloads = Object.entries({ ...bad, ...good })

/** So many consecutive seeds play every workload. */
export const workloadCount = workloads.length

export function playAnalysis(seed: number): { violation: string | null; trace: string[] } {
  const [name, workload] = workloads[seed % workloadCount]!
  const settings = analysisSettings(compilePlan('auto', { nodes }))
  const trace = Array.from({ length: nodes }, (_, node) => {
    // A seed of its own keeps one outage from reaching every node.
    const traffic = new TrafficModel(seed * nodes + node, node, defaultRequestRate)
    const events = new SimulatedAnalysis(traffic, workload, settings).attempt(DAY, {
      isFirstNode: true,
      isFirstStage: true
    })
    return events.map(({ state }) => state).join(', ')
  })
  const regressed = trace.filter((states) => states.includes('regressed')).length
  const isRight = 2 * regressed > nodes === Object.hasOwn(bad, name)
  const violation = `${regressed} of ${nodes} nodes rolled back under the workload "${name}"`
  return { violation: isRight ? null : violation, trace }
}
