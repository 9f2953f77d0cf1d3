/**
 * Subclasses of HyperDHT, through which peers find each other, and keep-alives for idle connections.
 * `DirectDialDht` dials known addresses and sends little while idle. `RendezvousDht` can be a DHT's only
 * node.
 */

import { isIPv4 } from 'node:net'
import HyperDHT, {
  type ConnectOptions,
  type DhtAddress,
  type DhtReply,
  type DhtRequest,
  type DialledStream,
  type QueryOptions
} from 'hyperdht'
import type { Connection } from 'hyperswarm'
import { proxyAddress } from '../../../core/base/container-addresses.ts'
import { copy, equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { hash } from '../../../core/trust/hash.ts'
import { TimerGroup } from '../timer-group.ts'
import { DialFailures } from './dial-failures.ts'
import { isOwnAddress, withoutBridges } from './local-addresses.ts'
import { dialFailureOf } from './no-peers.ts'
import type { StaticPeer } from './peer-address.ts'

/** A NAT may forget an idle UDP mapping after 30 seconds. */
const keepAliveMs = 20 * SECOND
const ticksPerKeepAlive = 4

type IdleConnection = Pick<Connection, 'sendKeepAlive' | 'rawBytesRead'>

/**
 * Sends keep-alives on all connections at once, since waking up is most of an idle node's work. A
 * packet and its acknowledgement refresh both NATs, so a connection on which something has arrived
 * is left out, and only one of its ends sends. The other takes over when that one falls silent.
 */
export class KeepAlive {
  readonly #timers: TimerGroup
  readonly #connections: () => Iterable<IdleConnection>
  readonly #states = new WeakMap<IdleConnection, { bytes: number; idleTicks: number }>()

  constructor(clock: Clock, connections: () => Iterable<IdleConnection>) {
    this.#timers = new TimerGroup(clock)
    this.#connections = connections
  }

  start(): void {
    this.#timers.once('tick', keepAliveMs / ticksPerKeepAlive, () => {
      this.start()
      for (const connection of this.#connections()) this.#check(connection)
    })
  }

  close(): void {
    this.#timers.close()
  }

  #check(connection: IdleConnection): void {
    const bytes = connection.rawBytesRead
    const before = this.#states.get(connection)
    const idleTicks = before?.bytes === bytes ? before.idleTicks + 1 : 0
    if (idleTicks === ticksPerKeepAlive) connection.sendKeepAlive()
    this.#states.set(connection, { bytes, idleTicks: idleTicks % ticksPerKeepAlive })
  }
}

/* oxlint-disable no-underscore-dangle -- names defined by dht-rpc */

/** Asks for a node's swarm key. Far above the command numbers that hyperdht uses. */
const keyCommand = 4_096

/** hyperdht pings its relays every three seconds. One in this time is sent. */
const relayPingMs = keepAliveMs - 2 * SECOND
/** hyperdht checks its routing table every 40 seconds. Queries do that too, so one in this many is made. */
const tableChecksPerPing = 15
/**
 * Every five minutes hyperdht queries 20 nodes to update that table, and as many to choose its
 * relays. Of each kind, one in this many is made while nothing has changed.
 */
const roundsPerQuery = 6
const relaysMax = 3
/**
 * hyperdht punches through a symmetric NAT for one peer at a time, and then pauses for 20 seconds.
 * One peer that is out of reach would then block all others. Each punch holds up to 256 sockets.
 */
const symmetricPunchesMax = 4
/** A connection that has received nothing for this long has no path, although it counts as open. */
const noPathMs = 5 * SECOND
/** The interval of dht-rpc's own timer. */
const drainMs = 750

/**
 * A DHT node that dials peers at known addresses directly, and sends little while it is idle. It
 * relies on internals of the pinned dht-rpc version.
 */
export class DirectDialDht extends HyperDHT {
  /** Called when a relay sees this node at another address than before. */
  onNewAddress: () => void = noop
  readonly dialFailures = new DialFailures(() => performance.now())
  protected override _randomPunchLimit = symmetricPunchesMax
  protected override _randomPunchInterval = 0
  readonly #relayReplies = new Map<string, { readonly atMs: number; readonly reply: DhtReply }>()
  /** Topics whose last announcement went to all 20 of their nodes. */
  readonly #fullyAnnounced = new Set<string>()
  #tableChecks = 0
  #tableRefreshes = 0
  #renewals = 0
  readonly #addresses = new Map<string, DhtAddress>()
  /** By key: the peers that are known by a host name, and whether a lookup is under way. */
  readonly #named = new Map<string, { readonly peer: StaticPeer; isResolving: boolean }>()
  #served: { readonly topic: Bytes; readonly key: Bytes } | null = null

  constructor(...options: ConstructorParameters<typeof HyperDHT>) {
    super(...options)
    this.#drainOnDemand()
  }

  /** dht-rpc's timer would wake the process 80 times a minute. It runs only while it has work. */
  #drainOnDemand(): void {
    const { io } = this
    const [drain, token] = [io._drain.bind(io), io.token.bind(io)]
    const send = io.congestion.send.bind(io.congestion)
    const start = (): void => {
      if (!this.destroyed) io._drainInterval ??= setInterval(() => io._drain(), drainMs).unref()
    }
    io._drain = () => {
      drain()
      if (io._secrets !== null || io.congestion._total > 0 || io._pending.length > 0) return
      clearInterval(io._drainInterval ?? undefined)
      io._drainInterval = null
    }
    io.congestion.send = () => {
      start()
      send()
    }
    io.token = (address, secret) => {
      start()
      return token(address, secret)
    }
  }

  /** Records a peer's address. Host names are resolved on every call, since they may change. */
  async addAddress(peer: StaticPeer): Promise<void> {
    const { key, host, port } = peer
    if (isIPv4(host)) return void this.#addresses.set(toHex(key), { host, port })
    this.#named.set(toHex(key), { peer, isResolving: false })
    await this.#resolve(peer)
  }

  async #resolve({ key, host, port }: StaticPeer): Promise<void> {
    const resolved = await this.udx.lookup(host, { family: 4 })
    const before = this.#addresses.get(toHex(key))
    if (before !== undefined && before.host !== resolved.host) this.dialFailures.delete(key)
    this.#addresses.set(toHex(key), { host: resolved.host, port })
  }

  removeAddress(key: Bytes): void {
    this.#addresses.delete(toHex(key))
    this.#named.delete(toHex(key))
  }

  /** A peer that stops answering may have moved. If the lookup fails, its old address stays. */
  #resolveAgain(key: Bytes): void {
    const named = this.#named.get(toHex(key))
    if (named === undefined || named.isResolving || this.destroyed) return
    named.isResolving = true
    const end = (): void => void (named.isResolving = false)
    this.#resolve(named.peer).then(end, end)
  }

  /** Tells whoever knows `topic` the swarm key, as a DHT would. */
  serveKey(topic: Bytes, key: Bytes): void {
    this.#served = { topic, key }
  }

  /**
   * The current swarm key at a peer's address, or null if nothing answers. A node that does not
   * know the request may still have the key it was last seen with.
   */
  async requestKey(topic: Bytes, peer: StaticPeer): Promise<Bytes | null> {
    // It rejects only on a timeout or once this node is suspended or closed.
    const [reply] = await Promise.allSettled([
      this.request({ command: keyCommand, target: topic }, peer)
    ])
    if (reply.status === 'rejected') return null
    const { error, value } = reply.value
    return error === 0 && value?.byteLength === peer.key.byteLength ? copy(value) : peer.key
  }

  protected override onrequest(request: DhtRequest): boolean {
    if (request.command !== keyCommand) return super.onrequest(request)
    const served = this.#served
    if (served === null || request.target === null || !equal(request.target, served.topic))
      return false
    request.reply(served.key, { token: false, closerNodes: false })
    return true
  }

  /**
   * Tests whether the port is reachable. dht-rpc does so only if a probe returns before its first
   * query ends, which never happens with one DHT node. Hole punching needs several too.
   */
  async detectOpenPort(): Promise<void> {
    await this.fullyBootstrapped()
    if (this.destroyed || !(await this._updateNetworkState(true))) return
    for (const server of this.listening) server.refresh()
  }

  override connect(key: Uint8Array, options: ConnectOptions = {}): DialledStream {
    const address = this.#addresses.get(toHex(key))
    // Using the peer as its own relay makes it answer the handshake directly.
    const direct = address ? { relayAddresses: [address] } : {}
    const stream = super.connect(key, { ...options, ...direct, relayKeepAlive: keepAliveMs })
    let openedMs: number | null = null
    stream.once('open', () => (openedMs = performance.now()))
    stream.once('error', ({ code }) => {
      if (openedMs === null) this.dialFailures.add(key, dialFailureOf(code))
    })
    stream.once('close', () => {
      this.#resolveAgain(key)
      const isLate = openedMs !== null && performance.now() >= openedMs + noPathMs
      if (isLate && stream.rawBytesRead === 0) this.dialFailures.add(key, 'blocked')
    })
    return stream
  }

  override createServer(
    ...[options, onConnection]: Parameters<HyperDHT['createServer']>
  ): ReturnType<HyperDHT['createServer']> {
    return super.createServer({ ...options, relayKeepAlive: keepAliveMs }, onConnection)
  }

  override async ping(to: DhtAddress, options?: object): Promise<DhtReply> {
    if (options !== undefined) return await super.ping(to, options)
    // An older neighbour may offer the address of its Docker bridge, which is this host's too.
    if (to.port === this.localAddress()?.port && !this.#isRelay(to) && isOwnAddress(to.host))
      throw new Error(`${to.host} is an address of this machine`)
    return this.#isRelay(to) ? await this.#pingRelay(to) : await super.ping(to)
  }

  /** Relays pass on the handshakes of peers, so they must know this node's address. */
  #isRelay(to: DhtAddress): boolean {
    return [...this.listening].some(({ relayAddresses }) =>
      relayAddresses.some((relay) => isSameAddress(relay, to))
    )
  }

  async #pingRelay(to: DhtAddress): Promise<DhtReply> {
    const name = `${to.host}:${to.port}`
    const last = this.#relayReplies.get(name)
    const atMs = performance.now()
    if (last !== undefined && atMs < last.atMs + relayPingMs) return last.reply
    const reply = await super.ping(to)
    // Another relay may have shown the same change meanwhile.
    const hasMoved =
      this.#relayReplies.has(name) && !isSameAddress(last?.reply.to ?? reply.to, reply.to)
    for (const [other, entry] of this.#relayReplies)
      if (hasMoved || entry.atMs < atMs - 2 * keepAliveMs) this.#relayReplies.delete(other)
    this.#relayReplies.set(name, { atMs, reply })
    if (hasMoved) this.#announceNewAddress()
    return reply
  }

  #announceNewAddress(): void {
    // Makes dht-rpc learn its public address anew.
    this._onwakeup()
    this.dialFailures.clear()
    for (const server of this.listening) server.refresh()
    this.onNewAddress()
  }

  /** Whether the routing table works, and serves only this node. */
  get #mayIdle(): boolean {
    return this.ephemeral && this.online && this.toArray({ limit: 1 }).length > 0
  }

  protected override _pingSome(): void {
    if (!this.#mayIdle || ++this.#tableChecks % tableChecksPerPing === 0) super._pingSome()
  }

  override refresh(): void {
    if (!this.#mayIdle || ++this.#tableRefreshes % roundsPerQuery === 0) super.refresh()
  }

  /** Called after a sleep or a change of address, and followed by a refresh that must be made. */
  protected override _onwakeup(): void {
    this.#tableRefreshes = roundsPerQuery - 1
    this.widenAnnouncements()
    super._onwakeup()
  }

  /** To renew this node's announcement with relays that still answer, it asks only those. */
  override findPeer(target: Uint8Array, options: QueryOptions = {}): unknown {
    const relays = options.nodes?.slice(0, relaysMax) ?? []
    const isRenewal = [...this.listening].some(
      (server) => server.target === target && server._announcer?._refreshing === false
    )
    const isRoutine = isRenewal && this.#mayIdle && relays.length === relaysMax
    return isRoutine && ++this.#renewals % roundsPerQuery !== 0
      ? super.findPeer(target, { ...options, nodes: relays, onlyClosestNodes: true })
      : super.findPeer(target, options)
  }

  /**
   * hyperswarm announces a topic every ten minutes, and a record lasts for 20. Every other time, the
   * closest few nodes are therefore enough.
   */
  override announce(
    ...[topic, keyPair, relays, options]: Parameters<HyperDHT['announce']>
  ): ReturnType<HyperDHT['announce']> {
    const nodes = options?.closestNodes?.slice(0, relaysMax) ?? []
    if (this.#fullyAnnounced.delete(toHex(topic)) && this.#mayIdle && nodes.length === relaysMax)
      return super.announce(topic, keyPair, relays, { ...options, nodes, onlyClosestNodes: true })
    this.#fullyAnnounced.add(toHex(topic))
    return super.announce(topic, keyPair, relays, options)
  }

  /** Call before looking for more peers, so that the next announcements ask all nodes. */
  widenAnnouncements(): void {
    this.#fullyAnnounced.clear()
  }

  /** Every host with a container has the proxy's address, so a peer would dial itself. */
  override async validateLocalAddresses(addresses: readonly DhtAddress[]): Promise<DhtAddress[]> {
    const usable = addresses.filter(({ host }) => host !== proxyAddress)
    return await super.validateLocalAddresses(withoutBridges(usable))
  }

  /** dht-rpc never binds again after a failure. This leaves it suspended, so that it can. */
  override async resume(): Promise<void> {
    try {
      await super.resume()
    } catch (error) {
      this.io._binding = Promise.resolve()
      await this.suspend()
      throw error
    }
  }

  /** After a failed bind dht-rpc leaves its interface watcher open, and the process cannot exit. */
  override async destroy(options?: { readonly force?: boolean }): Promise<void> {
    try {
      await super.destroy(options)
    } finally {
      await this.io.networkInterfaces.destroy()
    }
  }
}

/** A DHT node that works as the only one. It relies on internals of the pinned dht-rpc version. */
export class RendezvousDht extends DirectDialDht {
  #requestId: Bytes | null = null

  /**
   * dht-rpc stores no announcements until other DHT nodes have told it its address. If none has,
   * this uses the local address. The node also queries itself, so that it is announced too.
   */
  async becomePersistent(boundHost: string | null): Promise<void> {
    await this.fullyBootstrapped()
    const local = this.destroyed ? null : this.localAddress()
    if (local === null || !this.ephemeral) return
    const host = boundHost === null || boundHost === '0.0.0.0' ? local.host : boundHost
    this._natAdd(host, local.port)
    await this._updateNetworkState()
    this.bootstrapNodes.push({ host, port: local.port })
  }

  override get id(): Bytes | null {
    return this.#requestId ?? super.id
  }

  /**
   * Clients ignore a node whose id is not the hash of the address they dialled. With several
   * interfaces or a forwarded port that address varies, so each reply uses the matching id.
   */
  protected override _onrequest(request: DhtRequest, isExternal: boolean): void {
    if (this.ephemeral) return super._onrequest(request, isExternal)
    const { table } = this.io
    const { target } = request
    const route = target === null ? null : this._router.get(target)
    const id = (this.#requestId = nodeId(request.to))
    this.io.table = { id, closest: (key) => table.closest(key) }
    try {
      super._onrequest(request, isExternal)
    } finally {
      this.io.table = table
      this.#requestId = null
      // Unannouncing from itself, once closer nodes exist, would delete the route to its own server.
      if (target !== null && route?.onpeerhandshake !== undefined) this._router.set(target, route)
    }
  }
}

function nodeId({ host, port }: DhtAddress): Bytes {
  return hash([Uint8Array.of(...host.split('.').map(Number), port & 0xff, port >> 8)])
}

function isSameAddress(a: DhtAddress, b: DhtAddress): boolean {
  return a.host === b.host && a.port === b.port
}
