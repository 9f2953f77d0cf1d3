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

/** The machine, as the shell hands it in. */
export interface Machine {
  readonly clock: Clock
  readonly dice: Dice
  readonly disk: Disk
  readonly log: Log
}

/** The app's corestore, or one in `folder`. */
export function makeStore(
  { clock, dice, disk, log }: Machine,
  { folder, store }: SubscribeOptions
): Store {
  const own = store === undefined ? {} : { corestore: store }
  const options = { disk, folder: `${folder}/store`, cache: true, ...own }
  return new Store(clock, dice, log, options)
}

interface Known {
  readonly authority: Authority
  readonly pool: Pool
  readonly identity: Identity
  /** What the app says that it runs, as z32. */
  readonly running: () => string | null
}

/** The app's hyperswarm, or one of its own; not open yet. */
export function makeWire(
  machine: Machine,
  { channel = 'stable', bootstrap, peers, host, port, swarm }: SubscribeOptions,
  { authority, pool, identity, running }: Known
): Wire {
  const state = { authority, pool, identity, channel }
  return createNetwork(machine, state, {
    keyPair: null,
    port: port ?? null,
    host: host ?? null,
    peers: peers ?? [],
    bootstrap: entriesOf(bootstrap),
    rendezvous: false,
    running: () => runningOf(authority.believed, running()),
    ...(swarm === undefined ? {} : { swarm })
  })
}

/** An empty list: no DHT at all, only the peers that were named. */
function entriesOf(bootstrap: readonly string[] | undefined): WireOptions['bootstrap'] {
  if (bootstrap === undefined) return 'public'
  return bootstrap.length === 0 ? 'none' : bootstrap.map(parseHostPort)
}
