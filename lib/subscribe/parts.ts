import type { Clock, Dice, Disk, Log } from '../base/ports.ts'
import { MINUTE } from '../base/units.ts'
import type { Authority } from '../authority/authority.ts'
import type { Pool } from '../crowd/pool.ts'
import { Store } from '../feed/store.ts'
import { parseHostPort } from '../gossip/door/address.ts'
import type { WireOptions } from '../gossip/options.ts'
import { runningOf } from '../gossip/versions/running.ts'
import { Wire } from '../gossip/wire.ts'
import { newestCompleted } from '../rollout/decide/completed.ts'
import { admittedReleases } from '../trust/belief/order.ts'
import { parseJoin } from '../trust/join.ts'
import type { Identity } from './identity.ts'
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
  { clock, dice, log }: Machine,
  { network, channel, bootstrap, peers, host, port, swarm }: SubscribeOptions,
  { authority, pool, identity: { pair, membership }, running }: Known
): Wire {
  const newest = () => admittedReleases(authority.believed, channel ?? 'stable')[0]
  return new Wire(clock, dice, log, {
    authority,
    pool,
    options: {
      network: parseJoin(network).network,
      keyPair: null,
      port: port ?? null,
      host: host ?? null,
      peers: peers ?? [],
      bootstrap: entriesOf(bootstrap),
      rendezvous: false,
      membership,
      nodePair: membership === null ? null : pair,
      settleMs: () => newest()?.body.policy.gate.settleMs ?? MINUTE,
      fleetSize: () => pool.census(clock.wallMs()).nodes,
      running: () => runningOf(authority.believed, running()),
      newest: (name) =>
        newestCompleted({ believed: authority.believed, pool, nowMs: clock.wallMs() }, name),
      ...(swarm === undefined ? {} : { swarm })
    }
  })
}

/** An empty list: no DHT at all, only the peers that were named. */
function entriesOf(bootstrap: readonly string[] | undefined): WireOptions['bootstrap'] {
  if (bootstrap === undefined) return 'public'
  return bootstrap.length === 0 ? 'none' : bootstrap.map(parseHostPort)
}
