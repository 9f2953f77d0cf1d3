import type { Bytes } from '../base/bytes.ts'
import type { EvidencePool } from '../crowd/ports.ts'
import type { Running } from '../records/frames/hello.ts'
import type { KeyPair } from '../trust/keys.ts'
import type { HostPort } from './door/address.ts'
import type { PassiveStore } from './door/passive.ts'
import type { AuthorityRoom } from './source.ts'
import type { Newest } from './versions/advice.ts'
import type { PeerVerdict } from './versions/verdict.ts'

export interface WirePorts {
  readonly authority: AuthorityRoom
  readonly pool: EvidencePool
}

export interface WireOptions {
  readonly network: Bytes
  /** Swarm key to keep over restarts; null: a fresh one per boot. */
  readonly keyPair: KeyPair | null
  /** Fixed UDP port; null: any. */
  readonly port: number | null
  /** Address to bind; null: all interfaces. */
  readonly host: string | null
  /** `HOST:PORT#KEY`, dialled for ever. */
  readonly peers: readonly string[]
  readonly bootstrap: readonly HostPort[] | 'public' | 'none'
  /** Be a persistent DHT node for others; wants a fixed port that is reachable. */
  readonly rendezvous: boolean
  /** Invite and certificate on the wire, and the reporting key they name. */
  readonly membership: Bytes | null
  readonly nodePair: KeyPair | null
  /** `settle` of the live rollout; 60 s and more change nothing. */
  readonly settleMs?: () => number
  /** What runs here. */
  readonly running?: () => Running | null
  /** The newest release of a channel that the fleet has completed; older ones are told of it. */
  readonly newest?: (channel: string) => Newest | null
  /** Nodes of the fleet by its census; above 2,048 it meets in shards. 0 or absent: not known. */
  readonly fleetSize?: () => number
  /** Whether it gives bytes of releases to others; absent: it does. */
  readonly servesBytes?: boolean
  /** Versions of the channel to speak, for tests of other ranges. */
  readonly versions?: { readonly low: number; readonly high: number }
  readonly inboundMax?: number
  /** Peers kept from one start to the next; absent: none are. */
  readonly passive?: PassiveStore
  /**
   * TCP port for data connections, over which bytes of releases cost less: `any` free one, which
   * it is unless told, or `off`. There are none on an app's swarm.
   */
  readonly dataPort?: number | 'any' | 'off'
  /** A hyperswarm of an app, used beside it and left open; port, host and peers are its own. */
  readonly swarm?: object
}

/** A peer as others see it. */
export interface PeerView {
  readonly key: Bytes
  readonly outbound: boolean
  readonly running: Running | null
  /** What we make of that; nobody is cut off from statements or bytes for it. */
  readonly verdict: PeerVerdict
  readonly protoLow: number
  readonly protoHigh: number
  readonly trustVersion: number
  /** Its authority digest; null before its HELLO. Equal to ours: it believes all that we do. */
  readonly digest: Bytes | null
  /** Its clock minus ours when it was heard last, ms; 0 before its HELLO. */
  readonly skewMs: number
  /** Reporting key that it proved. */
  readonly member: Bytes | null
  /** Gossip passes; false: greeted only, or no common version. */
  readonly ready: boolean
}
