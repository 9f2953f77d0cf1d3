/** The dependencies, options and peer snapshot of `GossipNetwork`. */
import type { Bytes } from '../../core/base/bytes.ts'
import type { Environment } from '../../core/base/proxy-settings.ts'
import type { EvidencePool } from '../../core/evidence/gossip-interface.ts'
import type { AuthId } from '../../core/records/frames/authority.ts'
import type { Running } from '../../core/records/frames/hello.ts'
import type { Delegate } from '../../core/trust/delegation.ts'
import type { KeyPair } from '../../core/trust/keys.ts'
import type { PeerCacheStore } from './discovery/peer-cache.ts'
import type { GossipAuthority } from './authority-source.ts'
import type { PeerVerdict } from './versions/peer-verdict.ts'
import type { SwarmSettings } from './discovery/swarm.ts'
import type { VersionExchangeOptions } from './versions/version-exchange.ts'

export interface GossipDeps {
  readonly authority: GossipAuthority
  readonly pool: EvidencePool
  readonly options: GossipOptions
}

export interface GossipOptions extends SwarmSettings, VersionExchangeOptions {
  /** Static peers as `HOST:PORT#KEY` or `tcp://HOST:PORT#KEY`, redialled indefinitely. */
  readonly peers: readonly string[]
  /** The TCP port on which to accept peers; 0 is any. By default there is none. */
  readonly tcp?: number | null
  /** Whether to open without a configured port that cannot be bound, and to keep trying it. */
  readonly retriesPorts?: boolean
  /** Replaces the process's `HTTPS_PROXY` and `NO_PROXY` for TCP peers. */
  readonly proxyEnv?: Environment
  /** The encoded invite and certificate. `nodePair` is the reporting key they certify. */
  readonly membership: Bytes | null
  readonly nodePair: KeyPair | null
  /** The delegates of this publisher's signing keys, with which it needs no invite. */
  readonly delegates?: readonly Delegate[]
  /** Without a fixed port, the port to try first instead of the last or the default one. */
  readonly preferredPort?: number
  /** The feeds that this publisher can write. They identify it as a signer's in a private network. */
  readonly feedPairs?: readonly KeyPair[]
  /** The key of the feed that a public key writes. Without it, no such proof is accepted. */
  readonly feedKeyOf?: (publicKey: Bytes) => Bytes
  /** `settle` of the current rollout. Values below 60 s shorten the gossip intervals. */
  readonly settleMs?: () => number
  /** False keeps the default interval between periodic anti-entropy rounds. */
  readonly scalesRounds?: boolean
  /** Fleet size from the census, or 0 if unknown. Above 2,048 the topic is sharded. */
  readonly fleetSize?: () => number
  /** Whether to synchronise the memberships of departed nodes too, as older versions do. */
  readonly syncsDeparted?: boolean
  /** Whether peers may count on this node to serve release data. Defaults to true. */
  readonly servesBytes?: boolean
  /** Overrides the supported protocol versions, for tests. */
  readonly versions?: { readonly low: number; readonly high: number }
  readonly inboundMax?: number
  /** Whether to learn the addresses of further peers when there is no DHT. */
  readonly exchangesAddresses?: boolean
  /**
   * Without a DHT, the local subnets to search while no peer answers: those in which a peer is
   * `known`, or `all`. By default none is searched.
   */
  readonly searchesLan?: 'known' | 'all'
  /** Storage for the peer cache. Without it, peers are forgotten on restart. */
  readonly passive?: PeerCacheStore
  /**
   * TCP port for data connections: a number, `any` (default) or `off`. Unused on an app's swarm.
   */
  readonly dataPort?: number | 'any' | 'off'
  /** A hyperswarm shared with the app and left open. `port`, `host` and `peers` do not apply. */
  readonly swarm?: object
  /** On a shared swarm, the key of the tree core whose files this node offers, if any. */
  readonly offeredTree?: () => Bytes | null
}

/** Whether the node finds peers through the addresses that other peers pass on. */
export function learnsAddresses(options: GossipOptions): boolean {
  const { exchangesAddresses = false, bootstrap, rendezvous, swarm } = options
  return exchangesAddresses && bootstrap === 'none' && !rendezvous && swarm === undefined
}

/** A snapshot of a peer for use outside this module. */
export interface PeerView {
  readonly key: Bytes
  readonly outbound: boolean
  readonly running: Running | null
  /** Classification of `running`. It never blocks access to statements or release data. */
  readonly verdict: PeerVerdict
  readonly protoLow: number
  readonly protoHigh: number
  readonly trustVersion: number
  /** The peer's authority digest, or null before HELLO. Equal digests mean equal trust states. */
  readonly digest: Bytes | null
  /** The digest of its changes of variables; null or absent for an older peer. */
  readonly variables?: Bytes | null
  /** The statements the peer last listed, if any. */
  readonly offers?: readonly AuthId[]
  /** Whether it may be of a version that serves only a few statements at a time. */
  readonly isSlow?: boolean
  /** The peer's clock minus ours, as of its last frame. 0 before HELLO. */
  readonly skewMs: number
  /** The peer's verified reporting key. */
  readonly member: Bytes | null
  /** False if the handshake is incomplete or there is no common protocol version. */
  readonly ready: boolean
}
