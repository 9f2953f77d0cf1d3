import ipaddr from 'ipaddr.js'
import { backoffMs } from '../../../core/base/backoff.ts'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import {
  encodeAddresses,
  exchangeMax,
  type Addresses
} from '../../../core/records/frames/connection.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import { sampleItems, evictOldest } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import type { Peer } from '../peer.ts'
import { TimerGroup } from '../timer-group.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { formatPeer, tryParsePeer, type StaticPeer, type HostPort } from './peer-address.ts'
import type { PeerCacheStore } from './peer-cache.ts'
import type { SwarmAdapter } from './swarm.ts'

/** Outbound connections to keep, and the limit up to which urgent addresses are dialled. */
const targetOutbound = 6
const maxOutbound = 12
const maxConcurrentDials = 4
const dialTimeoutMs = 10 * SECOND
/** The number of peers that are told of a new one. */
const introductions = 3
/** Gives a new peer time to dial first, since two dials at once cost a connection. */
const introductionDelayMs = SECOND
/** A connection that ends sooner, such as a refused one, counts as a failed dial. */
const stableAfterMs = MINUTE
const saveDelayMs = 200

export const maxConfirmed = 64
export const maxClaimed = 128
/** A claim is dropped after this many failed dials. A confirmed address is retried indefinitely. */
const claimAttempts = 3
const retryBackoff = { leastMs: 2 * SECOND, mostMs: 10 * MINUTE, factor: 1.5 }

export interface AddressExchangeOptions {
  readonly peers: () => readonly Peer[]
  /** False with a DHT. The node then only passes addresses between peers that have none. */
  readonly learns: boolean
  readonly store: PeerCacheStore
}

type Context = Pick<GossipContext, 'clock' | 'random'>
type Dialler = Pick<SwarmAdapter, 'key' | 'port' | 'requestKey' | 'dialAddress' | 'forget'>

/**
 * Connects nodes that have no DHT to each other, so that none depends on its static peers. Peers
 * pass on the addresses that they see packets come from, which also works for a wildcard host.
 */
export class AddressExchange {
  readonly #context: Context
  readonly #swarm: Dialler
  readonly #options: AddressExchangeOptions
  readonly #timers: TimerGroup
  readonly #book = new AddressBook()
  /** The key being dialled, by address; null while it is being requested. */
  readonly #dialling = new Map<string, Bytes | null>()
  readonly #joinedMs = new WeakMap<Peer, number>()
  readonly #buckets = new WeakMap<Peer, TokenBucket>()
  #saved: string
  #isRunning = false

  constructor(context: Context, swarm: Dialler, options: AddressExchangeOptions) {
    this.#context = context
    this.#swarm = swarm
    this.#options = options
    this.#timers = new TimerGroup(context.clock)
    this.#saved = options.store.saved.join()
    for (const peer of options.learns ? options.store.saved.map(tryParsePeer) : []) {
      if (peer !== null && isIpv4(peer.host)) this.#book.confirm(peer)
    }
  }

  /** Starts or resumes dialling, with every address due. */
  start(): void {
    this.#isRunning = this.#options.learns
    this.#book.retryAll()
    this.#dialDue()
  }

  close(): void {
    this.#isRunning = false
    this.#timers.close()
    for (const key of this.#dialling.values()) if (key !== null) this.#swarm.forget(key)
    this.#dialling.clear()
  }

  joined(peer: Peer): void {
    if (learnsAddresses(peer)) this.sendAddresses(peer)
    if (!this.#isShared(peer)) return
    if (!peer.outbound) this.#timers.after(introductionDelayMs, () => this.#introduce(peer))
    if (!this.#isRunning) return
    this.#joinedMs.set(peer, this.#context.clock.steadyMs())
    this.#book.confirm(addressOf(peer))
    for (const [name, key] of this.#dialling) {
      if (key !== null && equal(key, peer.key)) this.#endDial(name)
    }
    this.#timers.once('save', saveDelayMs, () => this.#save())
    this.#dialDue()
  }

  left(peer: Peer): void {
    const joinedMs = this.#joinedMs.get(peer)
    if (joinedMs === undefined) return
    const nowMs = this.#context.clock.steadyMs()
    this.#book.fail(peer, nowMs, nowMs - joinedMs >= stableAfterMs)
    this.#dialDue()
  }

  /** Also for a refused peer, which may know nobody else. Older versions ignore the frame. */
  sendAddresses(to: Peer): void {
    // A peer that uses TCP either cannot dial these addresses or wants to avoid their traffic.
    if (to.isTcp) return
    const others = this.#options.peers().filter((peer) => peer !== to && this.#isShared(peer))
    const peers = sampleItems(this.#context.random, others, exchangeMax).map(addressOf)
    if (peers.length > 0) to.send(FRAME.addresses, encodeAddresses({ cannotDial: false, peers }))
  }

  /** Handles ADDRS. Nothing in it is stored or passed on unless a connection confirms it. */
  handleAddresses(sender: Peer, { cannotDial, peers }: Addresses): void {
    if (!this.#isRunning) return
    const { clock } = this.#context
    const bucket = this.#buckets.get(sender) ?? new TokenBucket(clock, 64, 0.2)
    this.#buckets.set(sender, bucket)
    for (const peer of peers.slice(0, bucket.takeSome(peers.length))) {
      const host = hostToDial(peer.host, sender.host)
      if (host === null || equal(peer.key, this.#swarm.key)) continue
      this.#book.claim({ ...peer, host }, { dueMs: clock.steadyMs(), isUrgent: cannotDial })
    }
    this.#dialDue()
  }

  get isDialling(): boolean {
    return this.#dialling.size > 0
  }

  /** The addresses from which peers have been connected. */
  get confirmed(): readonly HostPort[] {
    return this.#book.confirmed
  }

  /** Dials a node that answered a search of the local network. */
  add(peer: StaticPeer): void {
    if (equal(peer.key, this.#swarm.key)) return
    this.#book.claim(peer, { dueMs: this.#context.clock.steadyMs(), isUrgent: false })
    this.#dialDue()
  }

  /** A node with a DHT reveals only peers that take part in the exchange. */
  #isShared(peer: Peer): boolean {
    const hasAddress = peer.ready && isIpv4(peer.host) && peer.port !== 0
    return hasAddress && (this.#options.learns || learnsAddresses(peer))
  }

  /** Lets existing peers dial a new one, which may be too old or unable to reach them. */
  #introduce(peer: Peer): void {
    if (!peer.ready) return
    const frame = encodeAddresses({ cannotDial: !learnsAddresses(peer), peers: [addressOf(peer)] })
    const others = this.#options
      .peers()
      .filter((p) => p !== peer && p.ready && !p.isTcp && learnsAddresses(p))
    for (const other of sampleItems(this.#context.random, others, introductions))
      other.send(FRAME.addresses, frame)
  }

  /** Dials what is wanted and due, and sets a timer for the rest. */
  #dialDue(): void {
    this.#timers.cancel('dial')
    if (!this.#isRunning) return
    const { clock, random } = this.#context
    const nowMs = clock.steadyMs()
    while (this.#dialling.size < maxConcurrentDials) {
      const wanted = this.#wanted()
      const due = wanted.filter(({ dueMs }) => dueMs <= nowMs)
      const fewestFailures = Math.min(...due.map(({ failures }) => failures))
      const best = due.filter(({ failures }) => failures === fewestFailures)
      const [entry] = sampleItems(random, best, 1)
      if (entry === undefined) {
        const nextMs = Math.min(...wanted.map(({ dueMs }) => dueMs))
        if (wanted.length > 0) this.#timers.once('dial', nextMs - nowMs, () => this.#dialDue())
        return
      }
      this.#dial(entry).catch(inBackground)
    }
  }

  #wanted(): readonly AddressEntry[] {
    const peers = this.#options.peers().filter(({ ready }) => ready)
    const outbound = peers.filter((peer) => peer.outbound).length + this.#dialling.size
    const busy = new Set([...peers.map(addressName), ...this.#dialling.keys()])
    return this.#book.entries.filter(
      (entry) =>
        outbound < (entry.isUrgent ? maxOutbound : targetOutbound) && !busy.has(addressName(entry))
    )
  }

  /** Swarm keys change at every start, so the address is first asked for its current one. */
  async #dial(entry: AddressEntry): Promise<void> {
    const name = addressName(entry)
    this.#dialling.set(name, null)
    const key = await this.#swarm.requestKey(entry)
    if (!this.#dialling.has(name)) return
    if (key === null) return this.#giveUp(entry)
    const connected = this.#options.peers().find((peer) => equal(peer.key, key))
    if (equal(key, this.#swarm.key)) this.#book.remove(entry)
    if (connected !== undefined || equal(key, this.#swarm.key)) return this.#giveUp(entry)
    this.#dialling.set(name, key)
    this.#swarm.dialAddress({ host: entry.host, port: entry.port, key })
    this.#timers.once(`timeout ${name}`, dialTimeoutMs, () => this.#giveUp(entry))
  }

  #giveUp(entry: AddressEntry): void {
    this.#endDial(addressName(entry))
    this.#book.fail(entry, this.#context.clock.steadyMs())
    this.#dialDue()
  }

  /** Stops the swarm's own redialling, and leaves an open connection alone. */
  #endDial(name: string): void {
    const key = this.#dialling.get(name) ?? null
    if (key !== null) this.#swarm.forget(key)
    this.#dialling.delete(name)
    this.#timers.cancel(`timeout ${name}`)
  }

  #save(): void {
    const lines = [portLine(this.#swarm.port()), ...this.#book.confirmed.map(formatPeer)]
    if (lines.join() !== this.#saved) this.#options.store.keep(lines)
    this.#saved = lines.join()
  }
}

function portLine(port: number): string {
  return `port ${port}`
}

/** A store that also keeps the node's own port. `savePort` writes it if it has changed. */
export function withOwnPort(
  store: PeerCacheStore,
  port: () => number
): PeerCacheStore & { readonly savePort: () => void } {
  const saved = store.saved.filter((line) => !line.startsWith('port '))
  const keep = (peers: readonly string[]): void => store.keep([portLine(port()), ...peers])
  return {
    saved,
    keep,
    savePort: () => (store.saved[0] === portLine(port()) ? undefined : keep(saved))
  }
}

/** The port that peers last saw this node at. Binding it again keeps their entries valid. */
export function savedPort({ saved }: PeerCacheStore): number | null {
  const port = Number(/^port (\d{1,5})$/.exec(saved[0] ?? '')?.[1])
  return port >= 1_024 && port <= 65_530 ? port : null
}

function learnsAddresses({ hello }: Peer): boolean {
  return ((hello?.features ?? 0) & HELLO_FEATURE.addresses) !== 0
}

function addressOf({ host, port, key }: Peer): StaticPeer {
  return { host, port, key }
}

interface AddressEntry extends StaticPeer {
  /** The key of the last connection from this address. `key` may be a newer one that a peer claims. */
  readonly seenKey?: Bytes
  readonly failures: number
  /** The earliest time for the next dial. */
  readonly dueMs: number
  /** Worth a dial even with enough peers, because that peer may otherwise be cut off. */
  readonly isUrgent: boolean
}

/**
 * The addresses that a node without a DHT can dial. An address is confirmed once a peer has been
 * connected from it. Claims by other peers are kept apart and never displace a confirmed address.
 */
export class AddressBook {
  readonly #confirmed = new Map<string, AddressEntry>()
  readonly #claimed = new Map<string, AddressEntry>()

  get confirmed(): readonly StaticPeer[] {
    return [...this.#confirmed.values()].map(({ host, port, key, seenKey = key }) => ({
      host,
      port,
      key: seenKey
    }))
  }

  get entries(): readonly AddressEntry[] {
    return [...this.#confirmed.values(), ...this.#claimed.values()]
  }

  /** Notes a peer's claim. For a known address it brings the next dial forward. */
  claim(peer: StaticPeer, { dueMs, isUrgent }: Pick<AddressEntry, 'dueMs' | 'isUrgent'>): void {
    const name = addressName(peer)
    const map = this.#confirmed.has(name) ? this.#confirmed : this.#claimed
    const known = map.get(name) ?? { failures: 0, dueMs, isUrgent }
    map.set(name, {
      ...known,
      ...peer,
      dueMs: Math.min(dueMs, known.dueMs),
      isUrgent: isUrgent || known.isUrgent
    })
    evictOldest(this.#claimed, maxClaimed)
  }

  confirm(peer: StaticPeer): void {
    const name = addressName(peer)
    const failures = (this.#confirmed.get(name) ?? this.#claimed.get(name))?.failures ?? 0
    this.#claimed.delete(name)
    if (!this.#confirmed.has(name) && this.#confirmed.size >= maxConfirmed) this.#evict()
    this.#confirmed.set(name, { ...peer, seenKey: peer.key, failures, dueMs: 0, isUrgent: false })
  }

  /** Delays the next dial after a failed one or a lost connection. `wasStable` resets the delay. */
  fail(address: HostPort, nowMs: number, wasStable = false): void {
    const name = addressName(address)
    const map = this.#confirmed.has(name) ? this.#confirmed : this.#claimed
    const entry = map.get(name)
    if (entry === undefined) return
    const failures = wasStable ? 1 : entry.failures + 1
    if (map === this.#claimed && failures >= claimAttempts) return void map.delete(name)
    const dueMs = nowMs + backoffMs(failures, retryBackoff)
    // A lost peer may be on the other side of a partition.
    map.set(name, { ...entry, failures, dueMs, isUrgent: entry.isUrgent || wasStable })
  }

  remove(address: HostPort): void {
    this.#confirmed.delete(addressName(address))
    this.#claimed.delete(addressName(address))
  }

  /** Makes every address due. */
  retryAll(): void {
    for (const [name, entry] of this.#confirmed) this.#confirmed.set(name, { ...entry, dueMs: 0 })
  }

  /** Evicts from the host with the most addresses, so that one machine cannot fill the book. */
  #evict(): void {
    const all = [...this.#confirmed.values()]
    const share = ({ host }: HostPort): number => all.filter((other) => other.host === host).length
    const [worst] = all.toSorted((a, b) => share(b) - share(a) || b.failures - a.failures)
    if (worst !== undefined) this.remove(worst)
  }
}

function addressName({ host, port }: HostPort): string {
  return `${host}:${port}`
}

/** Ranges that only some senders may name, with the ranges of those senders. */
const restricted: Readonly<Record<string, readonly string[]>> = {
  linkLocal: ['linkLocal'],
  private: ['loopback', 'linkLocal', 'private', 'carrierGradeNat'],
  carrierGradeNat: ['loopback', 'linkLocal', 'private', 'carrierGradeNat']
}
const unroutable: ReadonlySet<string> = new Set(['unspecified', 'broadcast', 'multicast'])

/**
 * The host to dial when the peer at `sender` names `claimed`, or null to ignore it. A peer on the
 * internet cannot point this node at its own private network, and a peer's loopback address means
 * that peer's machine.
 */
export function hostToDial(claimed: string, sender: string): string | null {
  if (!isIpv4(claimed) || !isIpv4(sender)) return null
  const [range, senderRange] = [ipaddr.parse(claimed).range(), ipaddr.parse(sender).range()]
  if (range === 'loopback') return senderRange === 'loopback' ? claimed : sender
  if (unroutable.has(range)) return null
  return (restricted[range]?.includes(senderRange) ?? true) ? claimed : null
}

function isIpv4(host: string): boolean {
  return ipaddr.IPv4.isValidFourPartDecimal(host)
}
