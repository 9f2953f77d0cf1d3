/** Helpers for nodes that are instantiated mid-rollout or act after it has ended. */
import { MINUTE } from '../../core/base/units.ts'
import { prefetchMs } from '../../core/evidence/draws.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import { censusInterval } from '../../core/evidence/census/census-set.ts'
import type { RolloutMemory } from '../../core/rollout/decide/memory.ts'
import type { Agent } from './agent.ts'
import type { FailureModel } from './failure-model.ts'
import type { SimulationEnding } from './result.ts'

type Run = RolloutMemory['runs'][string]

/** Marks this hour's census as done, for a node that was not drawn for it. */
export function skipCensus(memory: RolloutMemory, rollout: Rollout, nowMs: number): RolloutMemory {
  const { hex } = rollout
  const interval = censusInterval(nowMs)
  const census = { anchor: hex, interval, dueMs: nowMs, isPublished: true, reportedAnchors: [hex] }
  return { ...memory, census }
}

/**
 * Time to simulate after the end, for rollbacks after a halt or the last upgrades on completion.
 */
export function windDownMs(
  { bands, policy }: Rollout,
  ending: SimulationEnding,
  tickMs: number
): number {
  const lastBakeMs = bands.list[bands.list.length - 1]?.bakeMs ?? 0
  if (ending === 'halted') return policy.halt.undoSpreadMs + 10 * tickMs
  return ending === 'completed' ? (lastBakeMs * policy.plan.jitter) / 1_000 + 30 * MINUTE : 0
}

interface PrefetchContext {
  readonly rollout: Rollout
  readonly model: FailureModel
  readonly run: Run
  readonly roundToTick: (atMs: number) => number
  readonly nowMs: number
}

/** Backdates the prefetch that the node would have started before it was instantiated. */
export function backdatePrefetch(
  agent: Agent,
  { rollout, model, run, roundToTick, nowMs }: PrefetchContext
): void {
  if (agent.starts > 0) return
  const { policy, id } = rollout
  const requestedMs = roundToTick(run.seenMs + prefetchMs(id, agent.key, policy.plan.prefetchMs))
  if (requestedMs >= nowMs) return
  agent.fetched(id, requestedMs + model.fetchMs(agent.index, 0))
}
