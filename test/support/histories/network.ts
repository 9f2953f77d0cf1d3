/**
 * Machines with their own disk, statements and evidence, and a model of the gossip between them.
 * As in the real protocol, statements reach a new peer seconds before the evidence about them.
 */
import { Authority } from '../../../lib/core/authority/authority.ts'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { PPM, SECOND } from '../../../lib/core/base/units.ts'
import type { OfferResult } from '../../../lib/core/evidence/gossip-interface.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { SyncRound } from '../../../lib/net/gossip/evidence/anti-entropy.ts'
import type { PeerView } from '../../../lib/net/gossip/options.ts'
import { hasSettled } from '../../../lib/net/gossip/sync-metrics.ts'
import { SimClock } from '../../../lib/publisher/sim/tick-scheduler.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import { MemoryDisk } from '../core/memory-disk.ts'
import { foundNetwork, testNowMs } from '../core/statements.ts'

export const founded = foundNetwork()
const latencyMs = 200

export class Network {
  readonly clock = new SimClock(testNowMs)
  readonly random: SeededRandom
  readonly hosts: Host[] = []
  /** While positive, timers fire only at multiples of it, so that days pass quickly. */
  gridMs = 0

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
  }

  get nowMs(): number {
    return this.clock.wallMs()
  }

  after(delayMs: number, fn: () => void): () => void {
    const { gridMs, nowMs } = this
    const isCoarse = gridMs > 0 && delayMs >= SECOND
    const atMs = isCoarse ? Math.ceil((nowMs + delayMs) / gridMs) * gridMs : nowMs + delayMs
    return this.clock.after(atMs - nowMs, fn)
  }

  async run(ms: number): Promise<void> {
    const endMs = this.nowMs + ms
    this.clock.after(ms, noop)
    do await new Promise(setImmediate)
    while (this.clock.step(endMs))
  }

  /** Connects and disconnects after machines have started, stopped or changed sides. */
  rewire(): void {
    for (const host of this.hosts) {
      for (const other of this.hosts) {
        const [ours, theirs] = [host.process, other.process]
        if (host === other || ours === null) continue
        const link = ours.links.get(other)
        const isReachable = theirs !== null && host.side === other.side
        if (link !== undefined && (!isReachable || link.peer !== theirs)) ours.disconnect(other)
        if (!isReachable || ours.links.has(other)) continue
        // Nodes never dial a publisher, which is the harder case for them.
        const dials =
          host.role === 'publisher' || (other.role !== 'publisher' && host.id > other.id)
        ours.connect(theirs, dials)
      }
    }
  }
}

export class Host {
  readonly network: Network
  readonly id: number
  readonly name: string
  readonly role: 'server' | 'seeder' | 'publisher'
  readonly disk = new MemoryDisk()
  /** Hex keys of the trees that it can supply. */
  readonly trees = new Set<string>()
  side = 0
  process: Process | null = null
  key: Bytes | null = null

  constructor(network: Network, role: Host['role']) {
    this.network = network
    this.id = network.hosts.push(this)
    this.name = `${role}-${this.id}`
    this.role = role
  }

  protected async spawn(): Promise<Process> {
    const authority = await Authority.open(this.disk, noop, {
      folder: 'home/statements',
      join: formatJoin(founded.id, { version: 1, id: founded.id }),
      nowMs: () => this.network.nowMs
    })
    return new Process(this, authority)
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
}

/** One run of a program, and its end of the gossip. */
export class Process {
  readonly host: Host
  readonly authority: Authority
  readonly pool: Pool
  readonly clock: Clock
  readonly links = new Map<Host, Link>()
  isAlive = true
  readonly #listeners = new Set<(change: 'peers' | 'evidence') => void>()
  #rounds: SyncRound[] = []
  #version = 0

  constructor(host: Host, authority: Authority) {
    const { network } = host
    this.host = host
    this.authority = authority
    this.pool = new Pool(authority.trustState, { verify: () => true })
    this.clock = {
      wallMs: () => network.nowMs,
      steadyMs: () => network.clock.steadyMs(),
      after: (delayMs, fn) => network.after(delayMs, () => this.isAlive && fn())
    }
    authority.onChange(() => {
      this.#version++
      this.clock.after(latencyMs, () => {
        for (const { peer } of this.links.values()) {
          peer.#pullStatements(this)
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
    this.#emit('peers')
  }

  publish(wire: Bytes): OfferResult {
    const offer = this.#offer(wire)
    const peers = [...this.links.values()].map(({ peer }) => peer)
    if (offer.answer !== 'accepted') return offer
    this.host.network.after(latencyMs, () => {
      for (const peer of peers) if (peer.isAlive) peer.#offer(wire)
    })
    return offer
  }

  startSyncRound(): void {
    for (const link of this.links.values()) this.#round(link)
  }

  settled(sinceSteadyMs: number, { anyPeer = false } = {}): boolean {
    const peers = [...this.links.values()].map((link) => ({
      counted: isCounted(link),
      acceptsEvidence: true
    }))
    const nowMs = this.clock.steadyMs()
    return hasSettled(peers, this.#rounds, { sinceSteadyMs, nowMs, isOpen: anyPeer })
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
      skewMs: 0,
      member: host.key,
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
  readonly clockSkewMs = (): null => null
  readonly search = noop

  #isLinked(link: Link): boolean {
    return this.links.get(link.peer.host) === link
  }

  #round(link: Link): void {
    const startedMs = this.clock.steadyMs()
    this.clock.after(4 * latencyMs, () => {
      const { peer } = link
      if (!this.#isLinked(link)) return
      const version = this.#version + peer.#version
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
    const held = new Set(
      this.pool.sets().flatMap(({ members }) => members.map(({ id }) => toHex(id)))
    )
    for (const { members } of pool.sets()) {
      for (const member of members) if (!held.has(toHex(member.id))) this.publish(member.wire)
    }
  }

  #offer(wire: Bytes): OfferResult {
    const offer = this.pool.offer(wire, this.clock.wallMs())
    if (offer.answer === 'accepted' && offer.isRoutine !== true) this.#emit('evidence')
    return offer
  }

  #emit(change: 'peers' | 'evidence'): void {
    for (const listener of this.#listeners) listener(change)
  }
}

function isCounted({ outbound, peer }: Link): boolean {
  return outbound || peer.host.key !== null
}
