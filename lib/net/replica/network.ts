/**
 * Creates a peer's gossip network from its statements, evidence and identity. Also tests whether peers have
 * the same statements, and keeps a file of known peers' addresses.
 */

import { feedKey } from '../../core/artifact/core-hasher.ts'
import type { Authority } from '../../core/authority/authority.ts'
import { equal, fromText, toText } from '../../core/base/bytes.ts'
import type { Clock, Disk, Log, Random } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import { newestCompleted } from '../../core/rollout/outcome/in-service.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { variablesDigest } from '../../core/trust/state/variable-changes.ts'
import type { PeerCacheStore } from '../gossip/discovery/peer-cache.ts'
import { GossipNetwork } from '../gossip/gossip-network.ts'
import type { GossipOptions, PeerView } from '../gossip/options.ts'
import type { Identity } from './identity.ts'

interface ReplicaState {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly authority: Authority
  readonly pool: Pool
  readonly identity: Identity | null
  /** The channel whose newest release sets the gossip intervals; null for all channels. */
  readonly channel: string | null
}

type Derived = 'network' | 'membership' | 'nodePair' | 'settleMs' | 'fleetSize' | 'newest'

/** Creates the gossip endpoint of a daemon, seeder, publisher or subscription, not yet open. */
export function createNetwork(
  { clock, random, log, authority, pool, identity, channel }: ReplicaState,
  options: Omit<GossipOptions, Derived>
): GossipNetwork {
  const member = identity?.membership === null ? null : identity
  return new GossipNetwork(clock, random, log, {
    authority,
    pool,
    options: {
      ...options,
      exchangesAddresses: true,
      feedKeyOf: feedKey,
      network: authority.trustState.network,
      membership: member?.membership ?? null,
      nodePair: member?.pair ?? null,
      settleMs: () => gossipSettleMs(authority.trustState, channel),
      // A publisher starts rounds when it needs them. Frequent ones would keep idle nodes busy.
      scalesRounds: channel !== null,
      fleetSize: () => pool.census(clock.wallMs()).nodes,
      newest: (name) =>
        newestCompleted({ trustState: authority.trustState, pool, nowMs: clock.wallMs() }, name)
    }
  })
}

/** A publisher may be its nodes' only peer, so its rate limits must suit the fastest channel. */
export function gossipSettleMs(trustState: TrustState, channel: string | null): number {
  const channels =
    channel === null ? trustState.releases.map(({ body }) => body.channel) : [channel]
  const times = [...new Set(channels)].map(
    (name) => admittedReleases(trustState, name)[0]?.body.policy.gate.settleMs ?? MINUTE
  )
  return Math.min(MINUTE, ...times)
}

/** For each ready peer, whether it has the same statements. */
export function peerAgreement(
  gossip: Pick<GossipNetwork, 'peers'>,
  trustState: TrustState
): readonly boolean[] {
  return gossip
    .peers()
    .filter(({ ready }) => ready)
    .map(hasStatementsOf(trustState))
}

/** Returns a test of whether a peer's digests equal these. An older peer has none for variables. */
export function hasStatementsOf(
  trustState: TrustState
): (peer: Pick<PeerView, 'digest' | 'variables'>) => boolean {
  const own = authorityDigest(trustState)
  return ({ digest, variables }) =>
    digest !== null &&
    equal(digest, own) &&
    (!variables || equal(variables, variablesDigest(trustState)))
}

/** Far more than 256 addresses need. A larger file is ignored. */
const bytesMax = 65_536

/**
 * Opens the cache of known peers, one `HOST:PORT#KEY` per line. Read and write errors are only
 * logged, because the node can start without it.
 */
export async function openPeerCache(disk: Disk, log: Log, path: string): Promise<PeerCacheStore> {
  const logError = (error: unknown): void => log('peers-file', { path, error: String(error) })
  const bytes = await disk.read(path).catch((error: unknown) => {
    logError(error)
    return null
  })
  const text = bytes === null || bytes.byteLength > bytesMax ? '' : toText(bytes)
  const queue = new SerialQueue()
  return {
    saved: text.split('\n').filter((line) => line !== ''),
    keep: (peers) => {
      const content = fromText(peers.map((peer) => `${peer}\n`).join(''))
      queue.run(() => disk.writeDurable(path, content)).catch(logError)
    }
  }
}
