/**
 * Each node talks to a few peers, and information spreads from peer to peer until every node has
 * it. Two kinds of information spread in different ways.
 *
 * - Statements, such as releases, are few and must all arrive. Peers compare a digest of their
 *   statements, and pull what they lack. The code calls the store of statements the authority.
 * - Evidence, such as reports, is frequent. A new record is pushed to a few peers, and
 *   anti-entropy, a periodic comparison with a random peer, fills the gaps.
 *
 * spec/gossip.md has the protocol.
 */
import type { Connection } from 'hyperswarm'
import { alloc, type Bytes } from '../../core/base/bytes.ts'
import { errorMessage } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { peersInMax } from '../../core/base/limits.ts'
import type { Clock, Random, Log } from '../../core/base/ports.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { Resource } from '../../core/base/resource.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import { BYE, wireVersions } from '../../core/records/frames/connection.ts'
import { keyPairFromSeed, type KeyPair } from '../../core/trust/keys.ts'
import type { Contact } from '../../core/rollout/analysis/checks/cut-off.ts'
import type { SetRef } from '../../core/records/frames/set-ref.ts'
import { splitPeers } from '../../core/records/authority/invite-addresses.ts'
import {
  formatTcpPeer,
  parsePeer,
  parseTcpPeer,
  type StaticPeer
} from './discovery/peer-address.ts'
import { reachableHost } from './discovery/local-addresses.ts'
import type { TcpPeerFailure } from './tcp/tcp-dialler.ts'
import { TcpPeers } from './tcp/tcp-peers.ts'
import { savedPort, withOwnPort, AddressExchange } from './discovery/address-exchange.ts'
import { LanSearch } from './discovery/lan-search.ts'
import { dispatchFrame, type FrameHandlers } from './frame-dispatch.ts'
import { TimerGroup } from './timer-group.ts'
import { TokenBucket } from '../../core/base/token-bucket.ts'
import { ConnectionManager } from './connection-manager.ts'
import { ContactTracker } from './contact-tracker.ts'
import { LookupRetry, SwarmMaintenance } from './discovery/swarm-maintenance.ts'
import { noPeerStore, PeerCache } from './discovery/peer-cache.ts'
import type { Peer } from './peer.ts'
import { toPeerView, toStreamInfo, type StreamInfo } from './peer-view.ts'
import {
  scaleInterval,
  createTrafficCounters,
  type GossipContext,
  type TrafficCounters
} from './context.ts'
import { FailureExchange } from './status/failure-exchange.ts'
import { NameGossip } from './status/name-gossip.ts'
import { StatusGossip } from './status/status-gossip.ts'
import { beaconSet, knowsNewerBeacon } from './search/newest-beacon.ts'
import { StatementSearch, BeaconDigestTracker } from './search/statement-search.ts'
import { learnsAddresses, type PeerView, type GossipOptions, type GossipDeps } from './options.ts'
import { buildHello } from './versions/hello.ts'
import { evidenceCoverage, hasSettled, medianSkewMs } from './sync-metrics.ts'
import { SharedSwarm } from './discovery/shared-swarm.ts'
import { OwnedSwarm, type SwarmAdapter } from './discovery/swarm.ts'
import { createAuthoritySource } from './authority-source.ts'
import { DataConnections } from './data/data-connections.ts'
import { PeerExchange } from './discovery/peer-exchange.ts'
import { AntiEntropy } from './evidence/anti-entropy.ts'
import { Broadcast } from './evidence/broadcast.ts'
import { StatementSync } from './statement-sync.ts'
import { VersionExchange } from './versions/version-exchange.ts'
import { explainTcpFailure, type NoPeersCause } from './discovery/no-peers.ts'
import { RemoteExchange } from './status/remote-exchange.ts'
import { PeerPorts } from './peer-ports.ts'

const membershipDelayMs = 50
/** Cached peers dialled at startup, in addition to the twelve found by lookup. */
const cachedPeerDials = 4
/** Losing more connections than this is a sign that another machine has the same swarm key. */
const usualLosses = { burst: 2, perSecond: 1 / 120 }
/** Reports, census and presence come from every node, and each notification costs a decision. */
const frequentTypes: ReadonlySet<number> = new Set([32, 34, 37])

export type GossipChange = 'peers' | 'evidence'

type StreamListener = (stream: object, info: StreamInfo) => void

/**
 * The entry point of the gossip module. It connects to peers from the DHT and to static addresses.
 * `close` notifies the peers and releases the sockets.
 */
export class GossipNetwork extends Resource {
  readonly status: StatusGossip
  readonly names: NameGossip
  readonly failures: FailureExchange
  readonly remote: RemoteExchange
  readonly ports: PeerPorts
  readonly #context: GossipContext
  readonly #options: GossipOptions
  readonly #swarm: SwarmAdapter
  readonly #connections: ConnectionManager
  readonly #tcp: TcpPeers
  readonly #handlers: FrameHandlers
  readonly #search: StatementSearch
  readonly #peerCache: PeerCache
  readonly #maintenance: SwarmMaintenance
  readonly #lookups: LookupRetry
  readonly #lan: LanSearch
  readonly #savePort: () => void
  readonly #usualLosses: TokenBucket
  readonly #timers: TimerGroup
  readonly #contact = new ContactTracker(() => this.#context.clock.steadyMs())
  readonly #streamListeners = new Set<StreamListener>()
  readonly #listeners = new Set<(change: GossipChange) => void>()

  /** Throws `USAGE` for an invalid peer address. */
  constructor(clock: Clock, random: Random, log: Log, deps: GossipDeps) {
    super()
    const { options, pool } = deps
    const { network, settleMs } = options
    const authority = createAuthoritySource(deps.authority)
    const beaconDigests = new BeaconDigestTracker(network, authority)
    this.#options = options
    this.#context = {
      clock,
      random,
      log,
      authority,
      pool,
      network,
      traffic: createTrafficCounters(),
      scaled: (ms) => scaleInterval(ms, settleMs?.()),
      catchingUp: () => authority.heads().trustVersion === 0,
      searching: () => this.#search.isRunning,
      statusKeys: options.syncsDeparted === true ? undefined : () => this.status.table.keys(),
      changed: () => this.#emit('peers'),
      accepted: (item, ref) => this.#onAccepted(ref, beaconDigests.isNew(item, ref))
    }
    const { udp, tcp } = splitPeers(options.peers)
    const [udpPeers, tcpPeers] = [udp.map(parsePeer), tcp.map(parseTcpPeer)]
    this.#swarm = this.#createSwarm(udpPeers)
    this.#connections = this.#createConnectionManager()
    const swarmPair = () => this.#swarm.pair
    const tcpDeps = { peers: tcpPeers, pair: swarmPair, connections: this.#connections }
    this.#tcp = new TcpPeers(this.#context, options, tcpDeps)
    this.status = new StatusGossip(this.#context)
    this.names = new NameGossip(this.#context, { status: this.status, options, swarmPair })
    this.failures = new FailureExchange(this.#context)
    this.remote = new RemoteExchange(this.#context)
    this.ports = new PeerPorts(this.#context)
    this.#handlers = this.#createHandlers()
    const store = withOwnPort(options.passive ?? noPeerStore, () => this.#swarm.port())
    this.#savePort = options.firstPair === undefined ? noop : store.savePort
    const cache = learnsAddresses(options) ? noPeerStore : store
    this.#lan = this.#createLanSearch(udpPeers)
    this.#peerCache = new PeerCache(this.#context, cache, this.#swarm)
    this.#search = new StatementSearch(this.#context, {
      ...this.#handlers,
      swarm: this.#swarm,
      links: this.#connections,
      peerCache: this.#peerCache,
      failed: (step) => this.#errorLogger(step)
    })
    this.#maintenance = new SwarmMaintenance(this.#context, this.#swarm, {
      network,
      fleetSize: options.fleetSize ?? (() => 0),
      report: this.#errorLogger('tending'),
      rotatePeer: (isDue) => this.#connections.rotateOutbound(isDue)
    })
    this.#lookups = new LookupRetry(this.#context, {
      lookUp: () => this.#swarm.refresh(this.#errorLogger('refresh')),
      peerCount: () => this.#connections.peers.filter(({ ready }) => ready).length
    })
    this.#timers = new TimerGroup(clock)
    this.#usualLosses = new TokenBucket(clock, usualLosses.burst, usualLosses.perSecond)
    const parts = [
      this.#swarm,
      this.#tcp,
      this.#timers,
      this.#peerCache,
      this.#maintenance,
      this.#lookups
    ]
    for (const part of [...parts, this.#lan, this.#search, this.#connections]) this.own(part)
    for (const handler of Object.values(this.#handlers)) this.own(handler)
  }

  /** Listens and dials. Throws `CONFIG_INVALID` if a port is taken, unless `retriesPorts` is set. */
  protected override async start(): Promise<void> {
    this.own({ close: this.#context.authority.onChange(() => this.#onAuthorityChange()) })
    // Listen first, because the data port is sent to each peer as it connects.
    await this.#handlers.data.listen()
    await this.own(this.ports).bind(this.#options, {
      swarm: this.#swarm,
      tcp: this.#tcp,
      onError: this.#errorLogger('listen'),
      onLeaving: () => this.#connections.leave(this.#connections.peers.filter((p) => !p.isTcp))
    })
    this.#tcp.dial()
    this.#peerCache.dial(cachedPeerDials)
    this.#handlers.addresses.start()
    this.#savePort()
    this.#lan.start()
    this.#maintenance.start()
    this.#publishMembership()
    this.#lookups.start()
  }

  /**
   * Calls `fn` for every existing and future stream that may replicate: each peer's swarm
   * connection and any data connection.
   */
  onStream(fn: StreamListener): () => void {
    this.#streamListeners.add(fn)
    for (const { stream, peer } of this.#connections.streams)
      fn(stream, this.#describe(peer, false))
    for (const { stream, peer } of this.#handlers.data.open) fn(stream, this.#describe(peer, true))
    return () => this.#streamListeners.delete(fn)
  }

  /** Calls `fn` when peers change or evidence is accepted. */
  onChange(fn: (change: GossipChange) => void): () => void {
    this.#listeners.add(fn)
    return () => this.#listeners.delete(fn)
  }

  /** Offers this node's own evidence to the pool and, if accepted, pushes it to eight peers. */
  publish(wire: Bytes): OfferResult {
    return this.#handlers.broadcast.publish(wire)
  }

  peers(): readonly PeerView[] {
    return this.#connections.peers.filter(({ phase }) => phase !== 'closed').map(toPeerView)
  }

  /** Counts the peers that accept these statements under our trust, and asks the others again. */
  pollCopies(ids: readonly Bytes[]): number {
    return this.#handlers.statements.pollCopies(ids)
  }

  /** Peers that were sent the current trust as it ended their access. */
  get expelledWithTrust(): number {
    return this.#connections.expelledWithTrust
  }

  /** Gossip traffic since startup. */
  get traffic(): Readonly<TrafficCounters> {
    return { ...this.#context.traffic }
  }

  /** This node's `HOST:PORT#KEY`, or null before it is open. */
  address(): string | null {
    return this.#swarm.address()
  }

  /** This node's `tcp://HOST:PORT#KEY`, or null if it accepts no peers over TCP. */
  tcpAddress(): string | null {
    const [{ port }, address] = [this.#tcp, this.address()]
    if (port === null || address === null) return null
    return formatTcpPeer({ host: reachableHost(this.#options.host, address), port, key: this.key })
  }

  /** The configured TCP peers that cannot be reached. */
  tcpFailures(): readonly TcpPeerFailure[] {
    return this.#tcp.failures
  }

  /** Whether a configured TCP peer is connected. */
  hasTcpPeer(): boolean {
    return this.#connections.peers.some(({ ready, isTcp, outbound }) => ready && isTcp && outbound)
  }

  reachesDht(): boolean | null | undefined {
    return this.#swarm.reachesDht?.()
  }

  contact(): Contact {
    return this.#contact.read(this.peers().some(({ ready }) => ready) || this.reachesDht() === true)
  }

  /** Without a peer, looks for one now instead of after the growing pauses. */
  reconnect(): void {
    if (this.peers().length === 0) this.#maintenance.reconnect()
  }

  /** Call it before `close`, if this machine is about to return. */
  announcePause(): void {
    this.#connections.leave(this.#connections.peers, BYE.pausing)
  }

  /** Null if a peer is connected, or the attempts so far show no cause. */
  whyNoPeers(): NoPeersCause | null {
    if (this.peers().some(({ ready }) => ready)) return null
    const { refusal } = this.#connections
    if (refusal !== null) return refusal
    const [failure] = this.tcpFailures()
    return failure ? explainTcpFailure(failure) : (this.#swarm.whyNoPeers?.() ?? null)
  }

  relayAddress(): string | null {
    return this.#swarm.relayAddress?.() ?? null
  }

  /** The swarm key in use. */
  get key(): Bytes {
    return this.#swarm.key
  }

  /**
   * Starts or stops the search for withheld statements. The search queries all peers immediately,
   * then escalates every five minutes.
   */
  search(on: boolean): void {
    if (on && this.closing === null) this.#search.start()
    else this.#search.stop()
  }

  /** Looks for a peer that has the files of the tree with this core key. Call it repeatedly. */
  findSource(tree: Bytes): void {
    this.#swarm.findSource?.(tree)
  }

  /** The current search step, 1 to 6, or 0 if no search is running. */
  get searchStep(): number {
    return this.#search.step
  }

  /** Closes all connections and stays offline until `resume`, for example to save power. */
  async suspend(): Promise<void> {
    this.#handlers.data.close()
    this.#handlers.addresses.close()
    this.#tcp.close()
    this.#lan.close()
    await this.#swarm.suspend()
  }

  /** Listens and dials again. Throws `CONFIG_INVALID` and stays suspended if the port is taken. */
  async resume(): Promise<void> {
    await this.#handlers.data.listen()
    try {
      await this.#swarm.resume()
    } catch (error) {
      this.#handlers.data.close()
      throw error
    }
    await this.#tcp.listen()
    this.#tcp.dial()
    this.#peerCache.dial(cachedPeerDials)
    this.#handlers.addresses.start()
    this.#lan.start()
    this.#maintenance.reconnect()
  }

  /** Runs anti-entropy with all peers now, so that an imminent halt uses all available evidence. */
  startSyncRound(): void {
    this.#handlers.antiEntropy.startAll()
  }

  /**
   * Whether two anti-entropy rounds that began after `sinceSteadyMs` have completed with two
   * different outbound or member peers. With only one such peer, both may be with that peer. With
   * `anyPeer`, or in an open network, inbound peers count if there are no others.
   */
  settled(sinceSteadyMs: number, { anyPeer = false } = {}): boolean {
    const nowMs = this.#context.clock.steadyMs()
    const query = { sinceSteadyMs, nowMs, isOpen: anyPeer || this.#context.authority.isOpen() }
    const { antiEntropy } = this.#handlers
    const isSettled = hasSettled(this.#connections.peers, antiEntropy.rounds, query)
    if (isSettled) return true
    this.#connections.chooseInbound(
      (key) => this.#swarm.wouldDial?.(key) || this.#tcp.wouldDial(key)
    )
    antiEntropy.hurry()
    return false
  }

  /** Whether this node has met every peer that it looks for, and holds the evidence of each. */
  hasHeardAllPeers(): boolean {
    const { addresses, antiEntropy } = this.#handlers
    const { peers } = this.#connections
    if (this.#swarm.expectsPeers?.() !== false || this.#tcp.expectsPeers) return false
    if (addresses.isDialling || peers.length === 0) return false
    return peers.every((peer) => peer.ready && antiEntropy.hasEvidenceOf(peer))
  }

  /**
   * The lowest fraction held locally of any stage set of a release and resume number, in ppm. Items
   * count as missing if at least three counted peers announced but did not deliver them.
   */
  coverage(release: Bytes, resume: number): number {
    const sets = this.#context.pool.sets()
    const peers = this.#connections.peers.filter(({ counted }) => counted)
    return evidenceCoverage(sets, { release, resume }, (set) =>
      peers.map((peer) => this.#handlers.broadcast.wantList.unanswered(peer, set))
    )
  }

  /**
   * The newer release that most peers claim the fleet has completed, with their count, or null. The
   * claim is unverified until the signed release statement arrives.
   */
  behind(): { readonly release: Bytes; readonly by: number } | null {
    return this.#handlers.versions.claimed()
  }

  /** Median of (their clock − ours) over at least 5 outbound peers, else null. */
  clockSkewMs(): number | null {
    return medianSkewMs(this.#connections.peers)
  }

  #createSwarm(peers: readonly StaticPeer[]): SwarmAdapter {
    const [options, { clock, random }] = [this.#options, this.#context]
    if (options.swarm !== undefined) {
      return new SharedSwarm(this.#context, options, {
        onConnection: (stream) => this.#connections.accept(stream),
        gossiping: () => this.#connections.peers.flatMap(({ ready, key }) => (ready ? [key] : []))
      })
    }
    const accept = (stream: Connection): void => {
      this.#connections.accept(stream)
      stream.on('close', () => this.#tcp.connectionClosed(stream.remotePublicKey))
    }
    const freshPair = (): KeyPair => keyPairFromSeed(random.fill(alloc(32)))
    const isFoundByAddress = learnsAddresses(options)
    const store = options.passive ?? noPeerStore
    const keepsPort = isFoundByAddress || options.firstPair !== undefined
    const preferredPort = options.preferredPort ?? (keepsPort ? savedPort(store) : null)
    // A new key helps against an eclipse in a DHT. Elsewhere it only outdates the printed address.
    const keepsAddress = (): boolean =>
      options.firstPair !== undefined && options.bootstrap === 'none' && !this.status.hasClone
    const mayDial = (key: Bytes): boolean =>
      this.#connections.redialDelayMs(key) === 0 && this.#connections.peerWith(key)?.isTcp !== true
    const own = { ...options, freshPair, peers, isFoundByAddress, preferredPort, mayDial }
    return new OwnedSwarm(clock, { ...own, keepsAddress }, accept)
  }

  #createLanSearch(peers: readonly StaticPeer[]): LanSearch {
    const { host, searchesLan } = this.#options
    const isEnabled = searchesLan !== undefined && learnsAddresses(this.#options)
    const isAlone = (): boolean => !this.#connections.peers.some(({ ready }) => ready)
    return new LanSearch(this.#context, {
      host,
      searchesAll: searchesLan === 'all',
      known: () => [...peers, ...this.#handlers.addresses.confirmed],
      // Two new servers may find only each other at first.
      needsPeers: () => isEnabled && (isAlone() || this.#context.catchingUp()),
      found: (peer) => this.#handlers.addresses.add(peer)
    })
  }

  /**
   * Call after losing a peer. A copy of this machine may have the same first key. Peers keep one
   * connection for each key, so the two would keep displacing each other.
   */
  #leaveSharedKey(): void {
    if (this.#usualLosses.take() || !this.status.hasClone || !this.#usesFirstKey()) return
    const oldPeers = this.#connections.peers
    const onError = this.#errorLogger('renew')
    this.#swarm.renew(onError, () => this.#connections.leave(oldPeers)).catch(onError)
  }

  #usesFirstKey(): boolean {
    return this.#swarm.pair === this.#options.firstPair
  }

  /** Creates the components that handle the frames of ready peers. */
  #createHandlers(): FrameHandlers {
    const [context, options, swarm] = [this.#context, this.#options, this.#swarm]
    const penalize = (peer: Peer, reason: string): void => this.#connections.penalize(peer, reason)
    const peers = (): readonly Peer[] => this.#connections.peers
    const opened = (stream: object, peer: Peer): void => this.#onStream(stream, peer, true)
    const dials = options.bootstrap !== 'none' && options.swarm === undefined
    const broadcast = new Broadcast(context, penalize)
    return {
      statements: new StatementSync(context, penalize),
      broadcast,
      status: this.status,
      names: this.names,
      failures: this.failures.relay,
      remote: this.remote,
      antiEntropy: new AntiEntropy(context, broadcast, options.scalesRounds),
      versions: new VersionExchange(context, options),
      data: new DataConnections(context, options, { pair: () => swarm.pair, opened }),
      exchange: new PeerExchange(context, swarm, { peers, dials }),
      addresses: new AddressExchange(context, swarm, {
        peers,
        learns: learnsAddresses(options),
        store: options.passive ?? noPeerStore
      })
    }
  }

  #createConnectionManager(): ConnectionManager {
    const { versions, inboundMax, swarm } = this.#options
    return new ConnectionManager(
      this.#context,
      {
        ...(versions ?? wireVersions),
        inboundMax: inboundMax ?? peersInMax,
        guest: swarm !== undefined,
        hello: () => buildHello(this.#context, this.#options, this.#maintenance.shardBits),
        credentials: this.#options
      },
      {
        ready: (peer) => this.#onPeerReady(peer),
        left: (peer) => this.#onPeerLeft(peer),
        refusing: (peer) => this.#handlers.addresses.sendAddresses(peer),
        frame: (peer, number, bytes) => {
          dispatchFrame(this.#handlers, peer, { number, bytes })
          this.#startAntiEntropyIfInSync(peer)
        },
        member: (peer, membershipBytes) => {
          this.names.update(peer)
          this.#handlers.broadcast.ingest(membershipBytes)
          this.#emit('peers')
        },
        stream: (stream, peer) => this.#onStream(stream, peer, false)
      }
    )
  }

  #onStream(stream: object, peer: Peer, isData: boolean): void {
    const info = this.#describe(peer, isData)
    for (const fn of this.#streamListeners) fn(stream, info)
  }

  #describe(peer: Peer, isData: boolean): StreamInfo {
    const data = (): object | null => (isData ? null : this.#handlers.data.getOrDial(peer))
    return toStreamInfo(peer, { network: this.#context.network, isData, data })
  }

  /** A beacon can reveal statements that this node lacks. The caller decides whether to search. */
  #onAccepted(ref: SetRef | null, revealsStatements: boolean): void {
    if (revealsStatements) this.#handlers.statements.requestAllIds()
    this.#handlers.antiEntropy.noteActivity()
    const emit = (): void => this.#emit('evidence')
    if (ref === null || !frequentTypes.has(ref.type)) return emit()
    this.#timers.throttle('evidence', Math.min(SECOND, this.#context.scaled(MINUTE)), emit)
  }

  #onPeerReady(peer: Peer): void {
    const { data, versions, broadcast, antiEntropy, statements, ...rest } = this.#handlers
    const inOrder = [data, versions, broadcast, antiEntropy, statements, ...Object.values(rest)]
    for (const handler of [...inOrder, this.#peerCache]) handler.joined(peer)
    // Peers offer only newer records, and that of a copy which this node displaced may be older.
    if (this.#usesFirstKey() && this.#usualLosses.waitMs() > 0) this.status.requestOwn(peer)
    if (knowsNewerBeacon(this.#context, peer.hello)) antiEntropy.syncSet(peer, beaconSet)
    this.#startAntiEntropyIfInSync(peer)
    // Statements sync first, but start anti-entropy after a delay even if the digests differ.
    this.#timers.after(this.#context.scaled(2 * SECOND), () => antiEntropy.startInitial(peer))
    // A lookup shows whether this node would have dialled the peer itself.
    if (!this.#connections.peers.some(({ counted }) => counted)) this.#lookups.start()
    this.#emit('peers')
  }

  #onPeerLeft(peer: Peer): void {
    for (const handler of [...Object.values(this.#handlers), this.#peerCache]) handler.left(peer)
    this.#contact.peerLeft(peer.byeReason)
    this.#lookups.peerLeft()
    this.#lan.peerLeft()
    if (peer.outbound) this.#leaveSharedKey()
    this.#emit('peers')
  }

  #startAntiEntropyIfInSync(peer: Peer): void {
    if (this.#handlers.statements.isInSync(peer)) this.#handlers.antiEntropy.startInitial(peer)
  }

  /** A new trust state can end memberships and activate more evidence sets. */
  #onAuthorityChange(): void {
    this.#connections.reviewMemberships()
    this.names.review()
    this.#publishMembership()
    this.#handlers.broadcast.retryIgnored()
    this.#handlers.antiEntropy.hurry()
    this.#timers.once('resync', this.#context.scaled(2 * SECOND), () =>
      this.#handlers.antiEntropy.startSome(2)
    )
  }

  #publishMembership(): void {
    const { membership } = this.#options
    if (membership === null) return
    // Delayed, because the pool learns of the new trust state from the same event.
    this.#timers.once('membership', membershipDelayMs, () => {
      if (this.#context.authority.heads().trustVersion > 0)
        this.#handlers.broadcast.publish(membership)
    })
  }

  #errorLogger(what: string): (error: unknown) => void {
    return (error) => {
      if (!this.closing) this.#context.log('gossip-swarm', { what, error: errorMessage(error) })
    }
  }

  #emit(change: GossipChange): void {
    for (const fn of this.#listeners) fn(change)
  }
}
