import type { TrafficCounters } from '../../../lib/net/gossip/context.ts'

/** An IPC command from the parent to a swarm node. */
export type SwarmCommand = 'look' | 'release' | 'brake' | 'end'

/** An IPC message from a swarm node to the parent. */
export type SwarmMessage =
  | { readonly tag: 'up' }
  | { readonly tag: 'has'; readonly what: string; readonly atMs: number }
  | SwarmNodeSnapshot

export interface SwarmNodeSnapshot {
  readonly tag: 'seen'
  readonly key: string
  readonly peers: readonly { readonly key: string; readonly outbound: boolean }[]
  readonly rssBytes: number
  readonly cpuMs: number
  readonly traffic: TrafficCounters
  readonly rejects: number
}
