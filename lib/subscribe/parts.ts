/** Creates a subscription's store and gossip network from its options. */
import type { Clock, Dice, Disk, Log } from '../base/ports.ts'
import type { Authority } from '../authority/authority.ts'
import type { Pool } from '../crowd/pool.ts'
import { Store } from '../feed/store.ts'
import { parseHostPort } from '../gossip/door/address.ts'
import type { WireOptions } from '../gossip/options.ts'
import { runningOf } from '../gossip/versions/running.ts'
import type { Wire } from '../gossip/wire.ts'
import type { Identity } from '../replica/identity.ts'
import { createNetwork } from '../replica/network.ts'
import type { SubscribeOptions } from './subscription.ts'

/** Injected I/O. */
export interface Machine {
  readonly clock: Clock
  readonly dice: Dice
  readonly disk: Disk
  readonly log: Log
}

/** Uses the app's corestore, or creates one in `folder`. */
export function makeStore(
  { clock, dice, disk, log }: Machine,
  { folder, store }: SubscribeOptions
): Store {
  const shared = store === undefined ? {} : { corestore: store }
  const options = { disk, folder: `${folder}/store`, cache: true, ...shared }
  return new Store(clock, dice, log, options)
}

interface ReplicaState {
  readonly authority: Authority
  readonly pool: Pool
  readonly identity: Identity
  /** The z32 id of the release that the app reports running. */
  readonly running: () => string | null
}

/** Uses the app's hyperswarm, or creates one. The result is not yet open. */
export function makeWire(
  io: Machine,
  { channel = 'stable', bootstrap, peers, host, port, swarm }: SubscribeOptions,
  { authority, pool, identity, running }: ReplicaState
): Wire {
  const state = { authority, pool, identity, channel }
  return createNetwork(io, state, {
    keyPair: null,
    port: port ?? null,
    host: host ?? null,
    peers: peers ?? [],
    bootstrap: parseBootstrap(bootstrap),
    rendezvous: false,
    running: () => runningOf(authority.believed, running()),
    ...(swarm === undefined ? {} : { swarm })
  })
}

/** An empty list disables the DHT, leaving only the configured peers. */
function parseBootstrap(bootstrap: readonly string[] | undefined): WireOptions['bootstrap'] {
  if (bootstrap === undefined) return 'public'
  return bootstrap.length === 0 ? 'none' : bootstrap.map(parseHostPort)
}
