/** Creates a subscription's store and gossip network from its options. */
import type { Clock, Random, Disk, Log } from '../base/ports.ts'
import type { Authority } from '../authority/authority.ts'
import type { Pool } from '../evidence/pool.ts'
import { ReleaseStore } from '../feed/release-store.ts'
import { parseHostPort } from '../gossip/discovery/peer-address.ts'
import type { GossipOptions } from '../gossip/options.ts'
import { describeRunningRelease } from '../gossip/versions/running-release.ts'
import type { GossipNetwork } from '../gossip/gossip-network.ts'
import type { Identity } from '../replica/identity.ts'
import { createNetwork } from '../replica/network.ts'
import type { SubscribeOptions } from './subscribe-types.ts'

/** Injected I/O. */
export interface SubscriptionIo {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly log: Log
}

/** Uses the app's corestore, or creates one in `folder`. */
export function createSubscriptionStore(
  { clock, random, disk, log }: SubscriptionIo,
  { folder, store }: SubscribeOptions
): ReleaseStore {
  const shared = store === undefined ? {} : { corestore: store }
  const options = { disk, folder: `${folder}/store`, cache: true, ...shared }
  return new ReleaseStore(clock, random, log, options)
}

interface ReplicaState {
  readonly authority: Authority
  readonly pool: Pool
  readonly identity: Identity
  /** The z32 id of the release that the app reports running. */
  readonly running: () => string | null
}

/** Uses the app's hyperswarm, or creates one. The result is not yet open. */
export function createSubscriptionNetwork(
  io: SubscriptionIo,
  { channel = 'stable', bootstrap, peers, host, port, swarm }: SubscribeOptions,
  { authority, pool, identity, running }: ReplicaState
): GossipNetwork {
  const state = { authority, pool, identity, channel }
  return createNetwork(io, state, {
    keyPair: null,
    port: port ?? null,
    host: host ?? null,
    peers: peers ?? [],
    bootstrap: parseBootstrap(bootstrap),
    rendezvous: false,
    running: () => describeRunningRelease(authority.trustState, running()),
    ...(swarm === undefined ? {} : { swarm })
  })
}

/** An empty list disables the DHT, leaving only the configured peers. */
function parseBootstrap(bootstrap: readonly string[] | undefined): GossipOptions['bootstrap'] {
  if (bootstrap === undefined) return 'public'
  return bootstrap.length === 0 ? 'none' : bootstrap.map(parseHostPort)
}
