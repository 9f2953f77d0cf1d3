import type { Connection } from 'hyperswarm'
import { equal, fromText, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { peersOutMax } from '../../../core/base/limits.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { keyPairFromSeed, type KeyPair } from '../../../core/trust/keys.ts'
import { hash } from '../../../core/trust/hash.ts'
import { parsePeer, formatPeer, type HostPort, type StaticPeer } from './peer-address.ts'
import { discoveryTopic, sourceTopic, type TopicSubscription } from './topic-shards.ts'
import { JoinedTopics, type OnError } from './joined-topics.ts'
import { DelayingSwarm } from './delaying-swarm.ts'
import { DirectDialDht, KeepAlive, RendezvousDht } from './dht-node.ts'
import { isIpv6Only } from './local-addresses.ts'
import { explainNoPeers, type NoPeersCause } from './no-peers.ts'
import { inBackground } from '../../../core/base/resource.ts'

/**
 * Hyperswarm counts inbound connections against `maxPeers`, up to fourfold with explicit peers, but
 * enforces it only on outbound dials. It must exceed four times all other limits, or inbound peers
 * could stop this node from dialling.
 */
const maxPeers = 2_048
/**
 * Limit on dials from topic lookups. Four slots are reserved for explicit peers, which hyperswarm
 * does not count: 32 nodes starting together reached up to 18 connections (npm run suite -- swarm).
 */
const maxLookupConnections = peersOutMax - 4
/** Redial delays. Static peers repeat the last one indefinitely. */
const backoffs = [SECOND, 2 * SECOND, 5 * SECOND, 10 * SECOND]
/** Retry interval for a failed DNS lookup. */
const dnsRetryMs = 30 * SECOND
/** Time allowed for unannouncing at shutdown. */
const unannounceTimeoutMs = 1_500

/** hyperdht's own timer on each connection. Without one, keep-alives would arrive as messages. */
const fallbackKeepAliveMs = 10 * MINUTE

export interface SwarmSettings {
  readonly network: Bytes
  /** A persistent swarm key, or null to generate one at start and on each `renew`. */
  readonly keyPair: KeyPair | null
  /** Without `keyPair`, the key to start with, so that the node's address outlasts a restart. */
  readonly firstPair?: KeyPair
  /** Address to bind, or null for all. With a loopback address no traffic leaves the machine. */
  readonly host: string | null
  /** UDP port to bind, or null for any. */
  readonly port: number | null
  readonly bootstrap: readonly HostPort[] | 'public' | 'none'
  /** Act as a persistent DHT node. Requires a fixed, reachable port. */
  readonly rendezvous: boolean
  /** Announce that this node has the files of releases, for installations that find no source. */
  readonly isSeeder?: boolean
  /** Relay connections for peers that cannot reach each other. Requires a reachable port. */
  readonly relay?: boolean
  /** Relays as `HOST:PORT#KEY`, used until a direct connection succeeds. */
  readonly relayThrough?: readonly string[]
}

interface SwarmOptions extends SwarmSettings {
  readonly freshPair: () => KeyPair
  readonly peers: readonly StaticPeer[]
  /** Whether peers find this node by its address, in place of a DHT. */
  readonly isFoundByAddress: boolean
  /** Without `port`, the one to try first. */
  readonly preferredPort: number | null
  /** Whether `renew` must keep the key and port, although neither is fixed. */
  readonly keepsAddress: () => boolean
  /** False postpones a dial. */
  readonly mayDial: (key: Bytes) => boolean
}

/** A DHT node and its swarm, for one key pair. */
interface SwarmInstance {
  readonly keyPair: KeyPair
  readonly dht: DirectDialDht
  readonly swarm: DelayingSwarm
  readonly topics: JoinedTopics
}

/** The swarm operations that gossip needs, on either its own swarm or an app's. */
export interface SwarmAdapter {
  /** The swarm key in use. */
  readonly key: Bytes
  /** Null if the key pair belongs to an app. */
  readonly pair: KeyPair | null
  open(onError: OnError): Promise<void>
  /** Repeats the topic lookup. */
  refresh(onError: OnError): void
  /** Replaces the set of joined topics. */
  setTopics(subscriptions: readonly TopicSubscription[], onError: OnError): void
  /** Closes all connections and stops dialling and listening until `resume`. */
  suspend(): Promise<void>
  resume(): Promise<void>
  /** Resolves and dials the static peers again. */
  redialStaticPeers(onError: OnError): void
  /**
   * Rejoins the network, with a new key and port unless either is fixed. Returns whether they
   * changed. `onLeaving` is called before the old swarm is closed.
   */
  renew(onError: OnError, onLeaving: () => void): Promise<boolean>
  /**
   * Moves to another UDP port, or to any for null, with the same key. Throws like `open`, and then
   * stays where it is. `onLeaving` is called before the old swarm is closed.
   */
  rebind?(port: number | null, onError: OnError, onLeaving: () => void): Promise<void>
  dial(key: Bytes): void
  /** Dials a peer at its last known address, without a DHT lookup. */
  dialAddress(peer: StaticPeer): void
  /** Asks an address for its current swarm key. Null if nothing answers. */
  requestKey(peer: StaticPeer): Promise<Bytes | null>
  /** Stops redialling a key, unless it belongs to a static peer. */
  forget(key: Bytes): void
  /** Dials a peer that has the files of a tree. Only a shared swarm has too few peers without that. */
  findSource?(tree: Bytes): void
  /** Whether this node dials a key of its own accord: it is configured, or a lookup returned it. */
  wouldDial?(key: Bytes): boolean
  /** Whether a first lookup or a dial is under way, or a configured peer is not connected. */
  expectsPeers?(): boolean
  /** The bound UDP port, or 0 if it is unknown. */
  port(): number
  address(): string | null
  /** `HOST:PORT#KEY` of the relay that this node runs, if any. */
  relayAddress?(): string | null
  /** Null while that is not known yet, and undefined without a DHT. */
  reachesDht?(): boolean | null | undefined
  /** Why no peer is connected, if the attempts so far show it. */
  whyNoPeers?(): NoPeersCause | null
  close(): Promise<void>
}

/** The node's own hyperswarm. Accepts connections and keeps redialling static peers. */
export class OwnedSwarm implements SwarmAdapter {
  readonly #clock: Clock
  readonly #options: SwarmOptions
  readonly #onConnection: (stream: Connection) => void
  readonly #relays: readonly StaticPeer[]
  readonly #keepAlive: KeepAlive
  #instance: SwarmInstance
  #subscriptions: readonly TopicSubscription[]
  #isClosed = false
  #renewal: Promise<boolean> | null = null

  constructor(clock: Clock, options: SwarmOptions, onConnection: (stream: Connection) => void) {
    this.#clock = clock
    this.#options = options
    this.#onConnection = onConnection
    this.#relays = (options.relayThrough ?? []).map(parsePeer)
    this.#subscriptions = [{ topic: discoveryTopic(options.network), announces: true }]
    this.#instance = this.#createInstance(
      options.keyPair ?? options.firstPair ?? options.freshPair()
    )
    this.#keepAlive = new KeepAlive(clock, () => this.#instance.swarm.connections)
  }

  get key(): Bytes {
    return this.#instance.keyPair.key
  }

  get pair(): KeyPair {
    return this.#instance.keyPair
  }

  /** Binds and begins to listen and to dial; throws `CONFIG_INVALID` if the port is taken. */
  async open(onError: OnError): Promise<void> {
    await this.#open(this.#instance, onError)
    if (!this.#isClosed) this.#keepAlive.start()
  }

  refresh(onError: OnError): void {
    this.#instance.dht.widenAnnouncements()
    this.#instance.topics.refresh(onError)
    this.#detectOpenPort(this.#instance, onError)
  }

  #detectOpenPort({ dht }: SwarmInstance, onError: OnError): void {
    if (this.#options.bootstrap !== 'none') dht.detectOpenPort().catch(onError)
  }

  setTopics(subscriptions: readonly TopicSubscription[], onError: OnError): void {
    this.#subscriptions = subscriptions
    this.#join(this.#instance, onError)
  }

  async suspend(): Promise<void> {
    this.#keepAlive.close()
    await this.#instance.swarm.suspend()
  }

  async resume(): Promise<void> {
    await this.#instance.swarm.resume().catch((cause: unknown) => {
      throw this.#bindError(cause)
    })
    if (!this.#isClosed) this.#keepAlive.start()
  }

  redialStaticPeers(onError: OnError): void {
    for (const peer of this.#options.peers) this.#dialStaticPeer(this.#instance, peer, onError)
  }

  /**
   * An eclipse attack targets a node's key and its DHT position, which derives from address and
   * port, so both are rotated. A persistent key or fixed port may be configured on other nodes; in
   * that case the topics are only rejoined.
   */
  async renew(onError: OnError, onLeaving: () => void): Promise<boolean> {
    if (this.#isClosed || this.#renewal !== null) return false
    this.#renewal = this.#renew(onError, onLeaving)
    try {
      return await this.#renewal
    } catch (error) {
      onError(error)
      return false
    } finally {
      this.#renewal = null
    }
  }

  async #renew(onError: OnError, onLeaving: () => void): Promise<boolean> {
    const { keyPair, port, freshPair } = this.#options
    const old = this.#instance
    if (keyPair !== null || port !== null || this.#options.keepsAddress()) {
      await old.topics.leave()
      this.#join(old, onError)
      return false
    }
    const fresh = this.#createInstance(freshPair())
    try {
      await this.#open(fresh, onError)
    } catch (error) {
      await this.#destroy(fresh).catch(noop)
      throw error
    }
    if (this.#isClosed) {
      await this.#destroy(fresh)
      return false
    }
    this.#instance = fresh
    onLeaving()
    await this.#destroy(old)
    return true
  }

  async rebind(port: number | null, onError: OnError, onLeaving: () => void): Promise<void> {
    await this.#renewal?.catch(noop)
    if (this.#isClosed) return
    this.#renewal = this.#rebind(port, onError, onLeaving).then(() => false)
    await this.#renewal.finally(() => (this.#renewal = null))
    if (!this.#isClosed) this.#keepAlive.start()
  }

  async #rebind(port: number | null, onError: OnError, onLeaving: () => void): Promise<void> {
    const fresh = this.#createInstance(this.pair, port)
    try {
      await fresh.dht.bind()
    } catch (cause) {
      await this.#destroy(fresh).catch(noop)
      throw this.#bindError(cause)
    }
    onLeaving()
    // The old swarm withdraws the announcement of the key, so it goes first.
    await this.#destroy(this.#instance).catch(onError)
    this.#instance = fresh
    await this.#open(fresh, onError)
  }

  /** Dials a key learned from a peer. It stays an explicit peer until `forget`. */
  dial(key: Bytes): void {
    this.#instance.swarm.joinPeer(key)
  }

  dialAddress(peer: StaticPeer): void {
    // What a peer claims must not replace a configured address.
    if (this.#isStatic(peer.key)) return
    const { dht, swarm } = this.#instance
    // Cached hosts are IP addresses, so there is no DNS lookup that could fail.
    const dial = (): void => void (this.#isClosed || swarm.destroyed || swarm.joinPeer(peer.key))
    dht.addAddress(peer).then(dial, noop)
  }

  async requestKey(peer: StaticPeer): Promise<Bytes | null> {
    return await this.#instance.dht.requestKey(discoveryTopic(this.#options.network), peer)
  }

  forget(key: Bytes): void {
    if (this.#isStatic(key)) return
    this.#instance.swarm.leavePeer(key)
    this.#instance.dht.removeAddress(key)
  }

  wouldDial(key: Bytes): boolean {
    return this.#isStatic(key) || this.#instance.swarm.hasFound(key)
  }

  expectsPeers(): boolean {
    const { swarm } = this.#instance
    const reached = [this.key, ...[...swarm.connections].map((one) => one.remotePublicKey)]
    const isMissing = ({ key }: StaticPeer): boolean => !reached.some((other) => equal(other, key))
    return swarm.isSearching || this.#options.peers.some(isMissing)
  }

  #isStatic(key: Bytes): boolean {
    return [...this.#options.peers, ...this.#relays].some((peer) => equal(peer.key, key))
  }

  port(): number {
    return this.#instance.dht.localAddress()?.port ?? 0
  }

  /** The best known `HOST:PORT#KEY` for this node. Null before `open`. */
  address(): string | null {
    const { dht, keyPair } = this.#instance
    const local = dht.localAddress()
    if (local === null) return null
    const host = this.#options.host ?? dht.host ?? local.host
    return formatPeer({ host, port: local.port, key: keyPair.key })
  }

  reachesDht(): boolean | null | undefined {
    const { dht } = this.#instance
    if (this.#options.bootstrap === 'none') return undefined
    if (!dht.bootstrapped) return null
    return dht.online && dht.toArray({ limit: 1 }).length > 0
  }

  whyNoPeers(): NoPeersCause | null {
    const { dht } = this.#instance
    return explainNoPeers({
      isIpv6Only: this.#options.host?.startsWith('127.') !== true && isIpv6Only(),
      reachesDht: this.reachesDht(),
      isSymmetric: dht.randomized,
      failures: dht.dialFailures.causes
    })
  }

  relayAddress(): string | null {
    const address = this.#options.relay === true ? this.address() : null
    return address === null
      ? null
      : formatPeer({ ...parsePeer(address), key: relayPair(this.pair).key })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#keepAlive.close()
    await this.#renewal?.catch(noop)
    await this.#destroy(this.#instance)
  }

  #createInstance(keyPair: KeyPair, port = this.#options.port): SwarmInstance {
    const { host, bootstrap, rendezvous, relay = false } = this.#options
    const { network, isFoundByAddress, preferredPort } = this.#options
    const relayKeys = this.#relays.map(({ key }) => key)
    const Dht = rendezvous ? RendezvousDht : DirectDialDht
    const dht = new Dht({
      connectionKeepAlive: fallbackKeepAliveMs,
      ...(bootstrap === 'public' ? {} : { bootstrap: bootstrap === 'none' ? [] : bootstrap }),
      ...(host === null ? {} : { host }),
      ...(preferredPort === null ? {} : { port: preferredPort }),
      ...(port === null ? {} : { port, anyPort: false }),
      // Otherwise a reachable node would route other people's queries after 20 minutes.
      ephemeral: !rendezvous,
      // Skips NAT detection and dials from the listening port, so that peers see where to dial.
      ...(rendezvous || relay || isFoundByAddress || host?.startsWith('127.')
        ? { firewalled: false }
        : {})
    })
    if (isFoundByAddress) dht.serveKey(discoveryTopic(network), keyPair.key)
    const swarm = new DelayingSwarm({
      dht,
      keyPair: { publicKey: keyPair.key, secretKey: keyPair.secret },
      maxPeers,
      maxClientConnections: maxLookupConnections,
      backoffs,
      // Always offered, because a small DHT has too few nodes to detect a symmetric NAT.
      ...(relayKeys.length > 0 ? { relayThrough: () => relayKeys } : {})
    })
    const isAlone = (): boolean => ![...swarm.connections].some(hasReceived)
    swarm.mayDial = (key) => this.#options.mayDial(key) && dht.dialFailures.mayDial(key, isAlone)
    swarm.on('connection', (stream) => {
      stream.on('close', () => {
        if (hasReceived(stream)) dht.dialFailures.delete(stream.remotePublicKey)
      })
      this.#onConnection(stream)
    })
    dht.onNewAddress = () => this.refresh(inBackground)
    const topics = new JoinedTopics({ join: (topic, roles) => swarm.joinTopic(topic, roles) })
    return { keyPair, dht, swarm, topics }
  }

  async #open(instance: SwarmInstance, onError: OnError): Promise<void> {
    try {
      await instance.dht.bind()
    } catch (cause) {
      throw this.#bindError(cause)
    }
    // Not awaited: announcing can be slow, and direct connections already work.
    instance.swarm.listen().catch(onError)
    for (const peer of this.#options.peers) this.#dialStaticPeer(instance, peer, onError)
    this.#join(instance, onError)
    for (const relay of this.#relays) instance.dht.addAddress(relay).catch(onError)
    this.#detectOpenPort(instance, onError)
    this.#startServices(instance, onError).catch(onError)
  }

  #bindError(cause: unknown): OtaError {
    const { host, port } = this.#options
    return new OtaError('CONFIG_INVALID', `cannot listen on ${host ?? '*'}:${port ?? 0} (UDP)`, {
      hint: 'use an address of this machine, and a port that no other program uses',
      cause
    })
  }

  /** Starts the rendezvous and relay roles, if configured. */
  async #startServices({ dht, topics, keyPair }: SwarmInstance, onError: OnError): Promise<void> {
    if (dht instanceof RendezvousDht) {
      await dht.becomePersistent(this.#options.host)
      if (!this.#isClosed) topics.refresh(onError)
    }
    if (this.#options.relay !== true) return
    const { serveRelay } = await import('./relay-server.ts')
    if (!this.#isClosed) await serveRelay(dht, relayPair(keyPair))
  }

  #join({ topics }: SwarmInstance, onError: OnError): void {
    const { bootstrap, rendezvous, network, isSeeder = false } = this.#options
    if (this.#isClosed || (bootstrap === 'none' && !rendezvous)) return
    const seeders = { topic: sourceTopic(network, null), announces: true, looksUp: false }
    topics.update([...this.#subscriptions, ...(isSeeder ? [seeders] : [])], onError)
  }

  /** Adds a static peer, retrying until its host name resolves. */
  #dialStaticPeer(instance: SwarmInstance, peer: StaticPeer, onError: OnError): void {
    const isClosed = (): boolean => this.#isClosed || instance.swarm.destroyed
    if (isClosed()) return
    instance.dht.addAddress(peer).then(
      () => {
        if (!isClosed()) instance.swarm.joinPeer(peer.key)
      },
      (error: unknown) => {
        onError(error)
        this.#clock.after(dnsRetryMs, () => this.#dialStaticPeer(instance, peer, onError))
      }
    )
  }

  async #destroy({ swarm }: SwarmInstance): Promise<void> {
    const graceful = swarm.destroy().then(
      () => true,
      () => false
    )
    const timer = { cancel: noop }
    const timeout = new Promise<false>((resolve) => {
      timer.cancel = this.#clock.after(unannounceTimeoutMs, () => resolve(false))
    })
    // Unannouncing can hang on dead DHT nodes and must not keep the sockets open.
    const isDestroyed = await Promise.race([graceful, timeout])
    timer.cancel()
    if (!isDestroyed) await swarm.destroy({ force: true })
  }
}

function hasReceived({ rawBytesRead }: Connection): boolean {
  return rawBytesRead > 0
}

/** The relay needs its own key, because hyperswarm allows one connection per peer on the node's. */
function relayPair({ secret }: KeyPair): KeyPair {
  return keyPairFromSeed(hash([fromText('upswell/relay/1'), secret]))
}
