import { alloc, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Clock } from '../../core/base/ports.ts'
import type { AuthId, Heads } from '../../core/records/frames/authority.ts'
import { type Hello, type Running, HELLO_FEATURE } from '../../core/records/frames/hello.ts'
import { FRAME, type FrameNumber } from '../../core/records/frames/frame-numbers.ts'
import { encodeBye } from '../../core/records/frames/connection.ts'
import { setKey } from '../../core/records/frames/set-ref.ts'
import { hash } from '../../core/trust/hash.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { linkKeyInput, type GossipChannel } from './channel.ts'
import type { SetView } from '../../core/evidence/gossip-interface.ts'
import type { PeerVerdict } from './versions/peer-verdict.ts'
import { EVIDENCE } from '../../core/records/evidence/types.ts'

/**
 * The state of a gossip connection.
 * - `greeting`: waiting for HELLO.
 * - `proving`: exchanging proofs, under `access: members`.
 * - `ready`: all frames are handled.
 * - `apart`: replication only, for example without a common protocol version.
 * - `closed`: disconnected.
 */
export type PeerPhase = 'greeting' | 'proving' | 'ready' | 'apart' | 'closed'

export interface ConnectionInfo {
  readonly key: Bytes
  readonly outbound: boolean
  readonly host: string
  /** Remote UDP port, or 0 if unknown. */
  readonly port: number
  readonly isTcp: boolean
  readonly handshakeHash: Bytes
}

/** Short ids are cached per peer: for this many sets of any size, and for more if they are small. */
const minCachedSets = 2
const maxCachedIds = 512
/** Reused for every short id, which is the first half of a 128-bit hash. */
const shortHash = alloc(16)
const shortId = shortHash.subarray(0, 8)

/** The state of one connected peer. */
export class Peer {
  readonly key: Bytes
  readonly outbound: boolean
  readonly host: string
  readonly port: number
  readonly isTcp: boolean
  /** Key of short ids and proofs on this connection. */
  readonly linkKey: Bytes
  readonly label: string
  readonly channel: GossipChannel
  phase: PeerPhase = 'greeting'
  hello: Hello | null = null
  /** Negotiated protocol version. 0 before HELLO. */
  version = 0
  /** The release the peer last reported. `verdict` classifies it. */
  running: Running | null = null
  verdict: PeerVerdict = 'none'
  /** The reason in the BYE that either side has sent, if one has. */
  byeReason: number | null = null
  /** The peer's protocol versions are all below the minimum in the trust. */
  isOutdated = false
  /** The trust version and authority digest the peer last reported. */
  heads: Heads | null = null
  /** The digest of its changes of variables. Null until it is sent, which older peers never do. */
  variables: Bytes | null = null
  /** The statements the peer last listed. It sends a list only if the digests differ. */
  offers: readonly AuthId[] = []
  /** The peer's clock minus ours, as of its last frame. */
  skewMs = 0
  /** The peer's clock minus our monotonic clock, which is unaffected by clock changes. */
  #clockOffsetMs: number | null = null
  /** The peer's verified reporting key, or null. */
  member: Bytes | null = null
  /** The invite and certificate of `member`. */
  membership: Bytes | null = null
  /** A membership that the peer holds and our trust does not accept. A newer trust may. */
  unacceptedMembership: Bytes | null = null
  /** Feed, reader and signing keys that the peer has proven. They count while the trust lists them. */
  readonly signerKeys: Bytes[] = []
  /** The peer dialled in, but counts as outbound because this node would have dialled it. */
  isChosen = false
  /** Whether our proofs have been sent to the peer. */
  proofSent = false
  /** The statements that the peer has sent before its proof. */
  earlyStatements = 0
  /** Called when gossip ends on an app's connection, which stays open. */
  readonly detachListeners: (() => void)[] = []
  readonly #disconnect: () => void
  readonly #shortIdCache = new Map<
    string,
    { readonly of: SetView['members']; sids: Map<string, Bytes> }
  >()

  constructor(info: ConnectionInfo, channel: GossipChannel, disconnect: () => void) {
    this.key = info.key
    this.outbound = info.outbound
    this.host = info.host
    this.port = info.port
    this.isTcp = info.isTcp
    this.linkKey = hash([linkKeyInput(info.handshakeHash)])
    this.label = toShortZ32(info.key)
    this.channel = channel
    this.#disconnect = disconnect
  }

  /** Records the Unix time from the peer's HELLO. */
  setRemoteTime(atMs: number, clock: Clock): void {
    this.#clockOffsetMs = atMs - clock.steadyMs()
    this.updateSkew(clock)
  }

  /**
   * Recomputes the skew on each frame, since our clock may have been set after HELLO. A suspend
   * does not distort it, because the old connections deliver no more frames.
   */
  updateSkew(clock: Clock): void {
    if (this.#clockOffsetMs !== null)
      this.skewMs = this.#clockOffsetMs + clock.steadyMs() - clock.wallMs()
  }

  /** Whether the peer's HELLO has this bit of `HELLO_ROLE`. */
  hasRole(role: number): boolean {
    return ((this.hello?.roles ?? 0) & role) !== 0
  }

  /** Whether the peer's HELLO has this bit of `HELLO_FEATURE`. */
  hasFeature(feature: number): boolean {
    return ((this.hello?.features ?? 0) & feature) !== 0
  }

  get ready(): boolean {
    return this.phase === 'ready'
  }

  /**
   * Whether the peer runs an old release or an outdated or incompatible protocol. Such peers get
   * statements and release data last, but are never refused.
   */
  get isBehind(): boolean {
    return this.verdict === 'behind' || this.isOutdated || this.phase === 'apart'
  }

  /** Only outbound peers and members count towards sync decisions, since anyone can dial in. */
  get counted(): boolean {
    return this.acceptsEvidence && (this.outbound || this.isChosen || this.member !== null)
  }

  /** Evidence is accepted from ready peers, unless they run a release that was never admitted. */
  get acceptsEvidence(): boolean {
    return this.ready && this.verdict !== 'unadmitted'
  }

  send(number: FrameNumber, bytes: Bytes): void {
    this.channel.send(number, bytes)
  }

  /** Sends BYE with a reason and a retry delay. */
  bye(reason: number, retryAfterS: number, versions: { low: number; high: number }): void {
    this.byeReason = reason
    this.send(FRAME.bye, encodeBye({ reason, retryAfterS, ...versions }))
  }

  /** Ends the connection, replication included. */
  destroy(): void {
    this.#disconnect()
  }

  /** Short id of `id` on this connection, as hex. */
  sid(id: Bytes): string {
    hash([id], this.linkKey, shortHash)
    return toHex(shortId)
  }

  /** Maps the short ids of a set's members to their full ids. */
  sids(view: SetView): ReadonlyMap<string, Bytes> {
    const name = setKey(view.ref)
    const cached = this.#shortIdCache.get(name)
    if (cached?.of === view.members && cached.sids.size === view.members.length) return cached.sids
    // A set usually grows by one member at a time, so the others need no new hash.
    const known = new Map<Bytes, string>()
    for (const [sid, id] of cached?.sids ?? []) known.set(id, sid)
    const sids = new Map(view.members.map(({ id }) => [known.get(id) ?? this.sid(id), id]))
    this.#shortIdCache.delete(name)
    this.#shortIdCache.set(name, { of: view.members, sids })
    this.#trimShortIdCache()
    return sids
  }

  #trimShortIdCache(): void {
    const cache = this.#shortIdCache
    let total = [...cache.values()].reduce((sum, { sids }) => sum + sids.size + 1, 0)
    for (const [name, { sids }] of cache) {
      if (cache.size <= minCachedSets || total <= maxCachedIds) return
      cache.delete(name)
      total -= sids.size + 1
    }
  }
}

const featureByType: ReadonlyMap<number | undefined, number> = new Map([
  [EVIDENCE.presence, HELLO_FEATURE.presence],
  [EVIDENCE.trial, HELLO_FEATURE.remote]
])

/**
 * Whether the peer stores evidence of this type. An older peer that does not know the type would
 * request the same records again in every round.
 */
export function storesEvidence({ hello }: Pick<Peer, 'hello'>, type: number | undefined): boolean {
  const feature = featureByType.get(type)
  return feature === undefined || ((hello?.features ?? 0) & feature) !== 0
}
