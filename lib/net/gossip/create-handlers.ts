import type { ConnectionManager } from './connection-manager.ts'
import type { GossipContext } from './context.ts'
import { DataConnections, type DataConnectionsDeps } from './data/data-connections.ts'
import { AddressExchange } from './discovery/address-exchange.ts'
import { noPeerStore } from './discovery/peer-cache.ts'
import { PeerExchange } from './discovery/peer-exchange.ts'
import type { SwarmAdapter } from './discovery/swarm.ts'
import { AntiEntropy } from './evidence/anti-entropy.ts'
import { Broadcast } from './evidence/broadcast.ts'
import type { FrameHandlers } from './frame-dispatch.ts'
import { learnsAddresses, type GossipOptions } from './options.ts'
import type { Peer } from './peer.ts'
import { StatementSync } from './statements/statement-sync.ts'
import { FailureExchange } from './status/failure-exchange.ts'
import { NameGossip } from './status/name-gossip.ts'
import { StatusGossip } from './status/status-gossip.ts'
import { VersionExchange } from './versions/version-exchange.ts'

interface HandlerDeps {
  readonly swarm: SwarmAdapter
  readonly connections: Pick<ConnectionManager, 'peers' | 'penalize'>
  readonly onDataStream: DataConnectionsDeps['opened']
}

/** Creates the components that handle the frames of ready peers. */
export function createHandlers(
  context: GossipContext,
  options: GossipOptions,
  { swarm, connections, onDataStream }: HandlerDeps
): FrameHandlers {
  const penalize = (peer: Peer, reason: string): void => connections.penalize(peer, reason)
  const peers = (): readonly Peer[] => connections.peers
  const broadcast = new Broadcast(context, penalize)
  const status = new StatusGossip(context)
  return {
    statements: new StatementSync(context, penalize),
    broadcast,
    status,
    names: new NameGossip(context, { status, options, swarmPair: () => swarm.pair }),
    failures: new FailureExchange(context),
    antiEntropy: new AntiEntropy(context, broadcast, options.scalesRounds),
    versions: new VersionExchange(context, {
      running: () => options.running?.() ?? null,
      newest: (channel) => options.newest?.(channel) ?? null
    }),
    data: new DataConnections(context, options, { pair: () => swarm.pair, opened: onDataStream }),
    exchange: new PeerExchange(context, swarm, { peers, dials: options.bootstrap !== 'none' }),
    addresses: new AddressExchange(context, swarm, {
      peers,
      learns: learnsAddresses(options),
      store: options.passive ?? noPeerStore
    })
  }
}
