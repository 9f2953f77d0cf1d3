import { PPM } from '../base/units.ts'
import type { DecideInput } from '../rollout/decide/input.ts'
import type { Agent } from './agent.ts'
import { labelsOf } from './fate.ts'
import { simChannel, simPlatform, type SimNetwork } from './network.ts'
import type { WorldOptions } from './options.ts'
import type { Side } from './side.ts'
import { awayFor } from './weather.ts'

/** What is the same for all nodes at all times. */
export interface Scene {
  readonly network: SimNetwork
  readonly options: WorldOptions
  readonly tickMs: number
  /** Nodes have labels, since the plan asks for some. */
  readonly isDivided: boolean
}

/** What a node decides by, but for what its machine tells it. */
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
      // who is cut off lists what it has, and cannot know what it lacks
      coverage: () => PPM,
      clockSkewMs: null,
      trustSettled: true
    },
    memory: agent.memory
  }
}
