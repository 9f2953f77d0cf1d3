import { PPM } from '../../core/base/units.ts'
import type { DecideInput } from '../../core/rollout/decide/input.ts'
import type { Agent } from './agent.ts'
import { simulatedLabels } from './failure-model.ts'
import { simChannel, simPlatform, type SimNetwork } from './network.ts'
import type { SimulationOptions } from './options.ts'
import type { PartitionSide } from './partition-side.ts'
import { absentHours } from './downtime.ts'

/** Settings shared by all nodes for the whole simulation. */
export interface SimContext {
  readonly network: SimNetwork
  readonly options: SimulationOptions
  readonly tickMs: number
  /** Whether the plan stratifies by label, so nodes need labels. */
  readonly hasLabels: boolean
}

/** Builds the input to `decide` for a simulated node, except for its machine's facts. */
export function buildDecideInput(
  { network, options, tickMs, hasLabels }: SimContext,
  agent: Agent,
  side: PartitionSide,
  nowMs: number
): Omit<DecideInput, 'node'> {
  const isWatcher = agent === side.watcher
  return {
    nowMs,
    trustState: network.trustState,
    pool: side.shared,
    self: {
      nodeKey: agent.key,
      member: !isWatcher,
      platform: simPlatform,
      channel: simChannel,
      tier: 0,
      level: isWatcher ? 'notify' : 'auto',
      hold: false,
      pinned: null,
      skipped: [],
      applied: [],
      absentFor: absentHours(options, agent),
      ...(hasLabels ? { labels: simulatedLabels(options.seed, agent.index) } : {})
    },
    network: {
      peers: options.nodes - 1,
      settledSince: (sinceMs) => nowMs >= sinceMs + 2 * tickMs,
      // A partitioned node cannot tell that evidence is missing.
      coverage: () => PPM,
      clockSkewMs: null,
      trustSettled: true
    },
    memory: agent.memory
  }
}
