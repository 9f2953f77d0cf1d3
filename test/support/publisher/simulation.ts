/** Helpers for tests that run the fleet simulator. */
import process from 'node:process'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { compilePlan, presetFor } from '../../../lib/core/rollout/plan/presets.ts'
import type { Effect } from '../../../lib/publisher/sim/failure-model.ts'
import type { SimulationOptions } from '../../../lib/publisher/sim/options.ts'
import { Simulation } from '../../../lib/publisher/sim/simulation.ts'

/** The test's default seed, unless overridden as in `OTA_SEED=7 npm test`. */
export function seedFor(defaultSeed: number): number {
  const override = process.env['OTA_SEED']
  return override === undefined ? defaultSeed : Number(override)
}

/** An assertion message that explains how to reproduce a failure. */
export function replay(seed: number): string {
  return `replay with OTA_SEED=${seed}`
}

/** Test options for fleet simulations, which are slow on a loaded machine. */
export const longTimeout = { timeout: 280_000 }

export const crash = (times: number): Effect => ({ tag: 'crash', times })
const none: Effect = { tag: 'none' }

/** The plan for a fleet of this size, as `propose` would compile it. */
export function planFor(nodes: number): Policy {
  return compilePlan(presetFor(nodes), { nodes })
}

/** The standard plan with fewer reporters, which simulates four times faster. */
export function quickStandard(nodes: number): Policy {
  const policy = compilePlan('standard', { nodes })
  const stages = policy.plan.stages.map((stage) => ({
    ...stage,
    maxCanaries: 100,
    maxBaseline: 200,
    minCanaries: Math.min(stage.minCanaries, 50),
    minBaseline: Math.min(stage.minBaseline, 100)
  }))
  return { ...policy, plan: { ...policy.plan, stages } }
}

/** Creates a simulation with a base failure rate of 1 %. */
export function createSimulation(
  options: Partial<SimulationOptions> & { readonly seed: number }
): Simulation {
  const nodes = options.nodes ?? 2_000
  return new Simulation({
    nodes,
    policy: planFor(nodes),
    basePpm: 10_000,
    effect: none,
    ...options
  })
}
