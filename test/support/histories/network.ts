/**
 * Machines with their own disk, statements and evidence, and a model of the gossip between them.
 * As in the real protocol, statements reach a new peer seconds before the evidence about them.
 */
import { Authority } from '../../../lib/core/authority/authority.ts'
import { equal, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { PPM, SECOND } from '../../../lib/core/base/units.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import type { OfferResult, SetView } from '../../../lib/core/evidence/gossip-interface.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import { decodeEvidence } from '../../../lib/core/records/evidence/envelope.ts'
import type { Evidence } from '../../../lib/core/records/evidence/types.ts'
import { cached } from '../../../lib/core/base/memoize.ts'
import { BYE } from '../../../lib/core/records/frames/connection.ts'
import type { Contact } from '../../../lib/core/rollout/analysis/checks/cut-off.ts'
import { ContactTracker } from '../../../lib/net/gossip/contact-tracker.ts'
import { scaleInterval } from '../../../lib/net/gossip/context.ts'
import { gossipSettleMs } from '../../../lib/net/replica/network.ts'
import type { SyncRound } from '../../../lib/net/gossip/evidence/anti-entropy.ts'
import type { PeerView } from '../../../lib/net/gossip/options.ts'
import type { Peer } from '../../../lib/net/gossip/peer.ts'
import { hasSettled, medianSkewMs } from '../../../lib/net/gossip/sync-metrics.ts'
import { BoundedClock } from '../../../lib/net/replica/bounded-clock.ts'
import { SimClock } from '../../../lib/publisher/sim/tick-scheduler.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import type { HardHistory } from './hardships.ts'
import { MemoryDisk } from '../core/memory-disk.ts'
import { foundNetwork, testNowMs } from '../core/statements.ts'

export const founded = foundNetwork()
const foundedOpen = foundNetwork({ membership: 'open' })
const latencyMs = 200
/** Timers fire at multiples of this, so that a node decides once on all that arrives together. */
const tickMs = 1_000
/** A node that has more peers syncs with this many at a time. */
const syncPeersMax = 12
/** The interval of the periodic rounds, which a plan with a short `settle` reduces. */
const roundMs = 30 * SECOND
const fastRoundMsMax = 3 * SECOND
/** A dozen releases exceed the first, and their reports from a dozen servers the second. */
const smallLimits = { statementsMax: 10, evidenceBytesMax: 640 * 1_024 }

/** Every machine would decode a record in the same way. */
const decoded = new WeakMap<Bytes, Evidence>()

export class Network {
  readonly clock = new SimClock(testNowMs)
  readonly random: SeededRandom
  readonly hosts: Host[] = []
  /** While positive, timers fire only at multiples of it, so that days pass quickly. */
  gridMs = 0
  /** The DHT answers every machine that is not cut off. */
  hasDht = true

  readonly founded: typeof founded
  readonly isStar: boolean
  readonly limits: Partial<typeof smallLimits>
  /** When messages were last lost. */
  lossEndMs = -Infinity
  #lossShare = 0

  constructor({ seed, isStar = false, hasSmallLimits = false, isOpen = false }: HardHistory) {
    this.founded = isOpen ? foundedOpen : founded
    this.random = new SeededRandom(seed)
    this.isStar = isStar
    this.limits = hasSmallLimits ? smallLimits : {}
  }

  setLoss(share: number): void {
    this.#lossShare = share
    this.lossEndMs = share > 0 ? Infinity : this.nowMs
  }

  losesMessage(): boolean {
    return this.#lossShare > 0 && this.random.next() < this.#lossShare
  }

  get nowMs(): number {
    return this.clock.wallMs()
  }

  after(delayMs: number, fn: () => void): () => void {
    const { gridMs, nowMs } = this
    const stepMs = gridMs > 0 && delayMs >= SECOND ? gridMs : tickMs
    const atMs = Math.ceil((nowMs + delayMs) / stepMs) * stepMs
    return this.clock.after(atMs - nowMs, fn)
  }

  async run(ms: number): Promise<void> {
    const endMs = this.nowMs + ms
    this.clock.after(ms, noop)
    do {
      while (this.clock.step(this.nowMs));
      await new Promise(setImmediate)
    } while (this.clock.step(endMs))
  }

  /** Connects and disconnects after machines have started, stopped or changed sides. */
  rewire(): void {
    for (const host of this.hosts) {
      for (const other of this.hosts) {
        const [ours, theirs] = [host.process, other.process]
        if (host === other || ours === null) continue
        const link = ours.links.get(other)
        const isBetweenServers = host.role === 'server' && other.role === 'server'
        const isBlocked = (this.isStar && isBetweenServers) || host.isCutOff || other.isCutOff
        const isReachable = theirs !== null && host.side === other.side && !isBlocked
        if (link !== undefined && (!isReachable || link.peer !== theirs)) ours.disconnect(other)
        if (!isReachable || ours.links.has(other)) continue
        ours.connect(theirs, this.#dials(host, other))
      }
    }
  }

  /** Nodes dial a publisher only if they have to, since that is the easier case for them. */
  #dials(host: Host, other: Host): boolean {
    if (this.isStar && (host.role === 'server' || other.role === 'server'))
      return host.role === 'server'
    return host.role === 'publisher' || (other.role !== 'publisher' && host.id > other.id)
  }
}

export class Host {
  readonly network: Network
  readonly id: number
  readonly name: string
  readonly role: 'server' | 'follower' | 'seeder' | 'publisher'
  readonly disk = new MemoryDisk()
  /** Hex keys of the trees that it can supply. */
  readonly trees = new Set<string>()
  side = 0
  /** It runs, but has no connection. */
  isCutOff = false
  /** Its peers hear of it when it stops. */
  saysGoodbye = false
  sharesStatus = true
  process: Process | null = null
  key: Bytes | null = null
  clockOffsetMs = 0
  /** Since when its clock has been right. */
  rightClockMs = -Infinity

  constructor(network: Network, role: Host['role'], kind: string = role) {
    this.network = network
    this.id = network.hosts.push(this)
    this.name = `${kind}-${this.id}`
    this.role = role
  }

  protected async spawn(): Promise<Process> {
    const { id } = this.network.founded
    const authority = await Authority.open(this.disk, noop, {
      folder: 'home/statements',
      join: formatJoin(id, { version: 1, id }),
      nowMs: () => this.network.nowMs + this.clockOffsetMs,
      statementsMax: this.network.limits.statementsMax
    })
    return new Process(this, authority)
  }

  setClock(offsetMs: number): void {
    // What it signed while its clock was ahead is refused until that date.
    if (this.clockOffsetMs > 0) this.network.after(this.clockOffsetMs, () => this.#syncAgain())
    this.clockOffsetMs = offsetMs
    this.rightClockMs = offsetMs === 0 ? this.network.nowMs : Infinity
    this.#syncAgain()
  }

  #syncAgain(): void {
    for (const host of [this, ...this.peers]) host.process?.onClockChange()
  }

  /** Ends the process without warning. */
  kill(): void {
    if (this.process !== null) this.process.isAlive = false
    this.process = null
    this.network.rewire()
  }

  get peers(): readonly Host[] {
    return [...(this.process?.links.keys() ?? [])]
  }
}

interface Link {
  readonly peer: Process
  readonly outbound: boolean
  readonly sinceMs: number
  /** The receiver's statements and connections when it last got all evidence. */
  syncedAt: number
  /** A periodic round is due, to fetch what was lost. */
  isRepairing?: boolean
}

const noResponsibilities: ReadonlyMap<string, number> = new Map()

/** One run of a program, and its end of the gossip. */
export class Process {
  readonly host: Host
  readonly authority: Authority
  readonly pool: Pool
  readonly clock: Clock
  readonly links = new Map<Host, Link>()
  /** Status reports are not modelled, except that every node has this version. */
  readonly status = {
    table: {
      nameOf: () => null,
      blockReasonOf: () => null,
      suspendersOf: () => [],
      versionOf: (key: Bytes) => (this.#isSilent(key) ? null : VERSION),
      list: () => [],
      responsibilities: () => noResponsibilities,
      countFollowers: () => 0
    }
  }
  isAlive = true
  readonly #listeners = new Set<(change: 'peers' | 'evidence') => void>()
  readonly #contact = new ContactTracker(() => this.clock.steadyMs())
  #rounds: SyncRound[] = []
  #version = 0

  constructor(host: Host, authority: Authority) {
    const { network } = host
    this.host = host
    this.authority = authority
    const { evidenceBytesMax: bytesMax } = network.limits
    this.pool = new Pool(authority.trustState, {
      verify: () => true,
      ...(bytesMax && { bytesMax })
    })
    // As in the programs, no part of a process believes a time before the newest signed date.
    this.clock = new BoundedClock({
      wallMs: () => network.nowMs + host.clockOffsetMs,
      steadyMs: () => network.clock.steadyMs(),
      after: (delayMs, fn) => network.after(delayMs, () => this.isAlive && fn())
    }).follow(authority)
    authority.onChange(() => {
      this.#version++
      this.clock.after(latencyMs, () => {
        for (const { peer } of this.links.values()) {
          if (network.losesMessage()) peer.#repair(this)
          else peer.#pullStatements(this)
          this.#pullStatements(peer)
        }
      })
      this.clock.after(2 * SECOND, () => this.startSyncRound())
    })
  }

  connect(peer: Process, outbound: boolean): void {
    const { network } = this.host
    const link = { peer, outbound, sinceMs: network.nowMs, syncedAt: -1 }
    this.links.set(peer.host, link)
    this.#emit('peers')
    this.clock.after(latencyMs, () => this.#isLinked(link) && this.#pullStatements(peer))
    this.clock.after((1 + 4 * network.random.next()) * SECOND, () => this.#round(link))
  }

  disconnect(host: Host): void {
    this.links.delete(host)
    this.#contact.peerLeft(host.saysGoodbye && !this.host.isCutOff ? BYE.leaving : null)
    this.#emit('peers')
  }

  contact(): Contact {
    const { network, isCutOff } = this.host
    return this.#contact.read(this.links.size > 0 || (network.hasDht && !isCutOff))
  }

  publish(wire: Bytes): OfferResult {
    const offer = this.#offer(wire)
    if (offer.answer === 'accepted') this.#push(wire)
    return offer
  }

  startSyncRound(): void {
    const { random } = this.host.network
    const share = syncPeersMax / this.links.size
    for (const link of this.links.values())
      if (share >= 1 || random.next() < share) this.#round(link)
    // Under the plan `fast`, the periodic rounds then follow within seconds.
    const everyMs = scaleInterval(roundMs, gossipSettleMs(this.authority.trustState, null))
    if (everyMs > fastRoundMsMax) return
    this.clock.after(everyMs, () => {
      for (const link of [...this.links.values()].slice(0, syncPeersMax)) this.#round(link)
    })
  }

  /** Records that were refused because of their dates may be accepted now. */
  onClockChange(): void {
    for (const { peer } of this.links.values()) this.#repair(peer)
  }

  settled(sinceSteadyMs: number, { anyPeer = false } = {}): boolean {
    const peers = [...this.links.values()].map((link) => ({
      counted: isCounted(link),
      acceptsEvidence: true
    }))
    const nowMs = this.clock.steadyMs()
    return hasSettled(peers, this.#rounds, {
      sinceSteadyMs,
      nowMs,
      isOpen: anyPeer || this.pool.isOpen
    })
  }

  peers(): readonly PeerView[] {
    return [...this.links.values()].map(({ peer: { host }, outbound }) => ({
      key: Uint8Array.of(host.id),
      outbound,
      running: null,
      verdict: 'none',
      protoLow: 1,
      protoHigh: 2,
      trustVersion: 1,
      digest: null,
      skewMs: host.clockOffsetMs - this.host.clockOffsetMs,
      member: host.role === 'server' ? host.key : null,
      ready: true
    }))
  }

  onChange(listener: (change: 'peers' | 'evidence') => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  readonly onStream = (): (() => void) => noop
  readonly address = (): null => null
  readonly coverage = (): number => PPM
  readonly clockSkewMs = (): number | null =>
    this.host.clockOffsetMs === 0 ? null : medianSkewMs(this.peers() as unknown as readonly Peer[])
  readonly search = noop

  #isSilent(key: Bytes): boolean {
    return this.host.network.hosts.some((host) => !host.sharesStatus && equal(host.key!, key))
  }

  #isLinked(link: Link): boolean {
    return this.links.get(link.peer.host) === link
  }

  /** In a full mesh every peer gets a record from its author, so only a hub passes it on. */
  #push(wire: Bytes): void {
    const { network } = this.host
    const peers = [...this.links.values()].map(({ peer }) => peer)
    network.after(latencyMs, () => {
      for (const peer of peers) {
        if (peer.isAlive && network.losesMessage()) peer.#repair(this)
        else if (peer.isAlive) peer.#receive(wire)
      }
    })
  }

  #receive(wire: Bytes): void {
    const isHub = this.host.network.isStar && this.host.role !== 'server'
    if (isHub) this.publish(wire)
    else this.#offer(wire)
  }

  /** Stands for the periodic rounds, which are simulated only when they have something to do. */
  #repair({ host }: Process): void {
    const link = this.links.get(host)
    if (link === undefined) return
    link.syncedAt = -1
    if (link.isRepairing === true) return
    link.isRepairing = true
    this.clock.after((20 + 20 * host.network.random.next()) * SECOND, () => {
      link.isRepairing = false
      this.#round(link)
    })
  }

  #round(link: Link): void {
    const startedMs = this.clock.steadyMs()
    this.clock.after(4 * latencyMs, () => {
      const { peer } = link
      if (!this.#isLinked(link)) return
      const version = this.#version + peer.#version
      if (link.syncedAt === -1) this.#pullStatements(peer)
      if (link.syncedAt !== version) this.#pullEvidence(peer)
      link.syncedAt = version
      const doneMs = this.clock.steadyMs()
      const round = { peer: peer.host.name, startedMs, doneMs, counted: isCounted(link) }
      this.#rounds = [...this.#rounds.slice(-63), round]
    })
  }

  #pullStatements({ authority }: Process): void {
    for (const id of this.authority.wants(
      authority.list(this.authority.trustState.trust?.body.version)
    )) {
      const bytes = authority.read(id)
      if (bytes !== null) void this.authority.intake(bytes, 'peer')
    }
  }

  #pullEvidence({ pool }: Process): void {
    const held = new Set(this.pool.sets().flatMap(idsOf))
    for (const set of pool.sets()) {
      idsOf(set).forEach((id, index) => held.has(id) || this.#receive(set.members[index]!.wire))
    }
  }

  #offer(wire: Bytes): OfferResult {
    const nowMs = this.clock.wallMs()
    const decode = (): Evidence => decodeEvidence(wire, this.host.network.founded.id)
    const offer =
      wire[0] === membershipPrefix
        ? this.pool.offer(wire, nowMs)
        : this.pool.add(cached(decoded, wire, decode), nowMs)
    if (offer.answer === 'accepted' && offer.isRoutine !== true) this.#emit('evidence')
    return offer
  }

  #emit(change: 'peers' | 'evidence'): void {
    for (const listener of this.#listeners) listener(change)
  }
}

function isCounted({ outbound, peer }: Link): boolean {
  return outbound || peer.host.role === 'server'
}

const membershipPrefix = 0x75
/** The pool reuses a list of members while it is unchanged. */
const memberIds = new WeakMap<SetView['members'], readonly string[]>()

function idsOf({ members }: SetView): readonly string[] {
  const known = memberIds.get(members)
  if (known?.length === members.length) return known
  const ids = members.map(({ id }) => toHex(id))
  memberIds.set(members, ids)
  return ids
}
