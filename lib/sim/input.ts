import { PPM } from '../base/units.ts'
import type { DecideInput } from '../rollout/decide/input.ts'
import type { Agent } from './agent.ts'
import { labelsOf } from './fate.ts'
import { simChannel, simPlatform, type SimNetwork } from './network.ts'
import type { WorldOptions } from './options.ts'
import type { Side } from './side.ts'
import { awayFor } from './weather.ts'

/** Settings shared by all nodes for the whole simulation. */
export interface Scene {
  readonly network: SimNetwork
  readonly options: WorldOptions
  readonly tickMs: number
  /** Whether the plan stratifies by label, so nodes need labels. */
  readonly isDivided: boolean
}

/** Builds the input to `decide` for a simulated node, except for its machine's facts. */
export function inputOf(
  { network, options, tickMs, isDivided }: Scene,
  agent: Agent,
  side: Side,
  nowMs: number
): Omit<DecideInput, 'node'> {
  const isWatcher = agent === side.watcher
  return {
    nowMs,
    believed: network.believed,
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
      absentFor: awayFor(options, agent),
      ...(isDivided ? { labels: labelsOf(options.seed, agent.index) } : {})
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
