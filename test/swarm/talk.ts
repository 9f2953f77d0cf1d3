import type { Traffic } from '../../lib/gossip/traffic.ts'

/** An IPC command from the parent to a swarm node. */
export type Order = 'look' | 'release' | 'brake' | 'end'

/** An IPC message from a swarm node to the parent. */
export type Told =
  | { readonly tag: 'up' }
  | { readonly tag: 'has'; readonly what: string; readonly atMs: number }
  | Seen

export interface Seen {
  readonly tag: 'seen'
  readonly key: string
  readonly peers: readonly { readonly key: string; readonly outbound: boolean }[]
  readonly rssBytes: number
  readonly cpuMs: number
  readonly traffic: Traffic
  readonly rejects: number
}
