import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import { toHex } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { fetchPeersMax } from '../../../core/base/limits.ts'
import type { Clock, Random, Log } from '../../../core/base/ports.ts'
import { KIB, MINUTE, SECOND } from '../../../core/base/units.ts'
import { isStoreCorrupt, isStoreFull, translateStoreError } from '../store-errors.ts'
import { RateMeter } from './rate-meter.ts'

/** A download starts with one peer per `bytesPerPeer` missing, but at least this many. */
const minPeers = 2
const bytesPerPeer = 512 * KIB
/** While blocks are missing, one more peer is added at this interval. */
const addPeerEveryMs = 10 * SECOND
/** A peer that has not advertised the core by then no longer counts towards the target. */
const answerWithinMs = SECOND
/** Add a peer after this long without a block: the current ones may lack the missing blocks. */
const idleMs = 2 * SECOND
/**
 * Bytes per second below which a peer may be replaced. Kept low, because many concurrent
 * downloaders each contribute a little.
 */
const slowBytes = 2 * KIB
/** Measurement period before a peer can count as slow. */
const slowAfterMs = 10 * SECOND
/** How much faster another peer must be for a slow one to be dropped. */
const fasterFactor = 4
/** A peer with pending requests is dropped after this long without a block. */
const silentAfterMs = 15 * SECOND
const cooldownMs: Readonly<Record<DropReason, number>> = {
  slow: 10 * MINUTE,
  silent: MINUTE,
  lied: 60 * MINUTE
}
const invalidProofCodes = ['INVALID_CHECKSUM', 'INVALID_PROOF', 'INVALID_SIGNATURE']

type DropReason = 'slow' | 'silent' | 'lied'

/** Peer misbehaviour to report to the operator. */
export interface PeerAlarm {
  readonly code: Extract<Code, 'SLOW_PEER' | 'HASH_MISMATCH'>
  readonly peer: string
  readonly text: string
}

/** Peers that are temporarily skipped, by hex key. Shared by all downloads of a store. */
export class PeerCooldowns {
  readonly #until = new Map<string, number>()

  add(peer: string, untilMs: number): void {
    this.#until.set(peer, Math.max(untilMs, this.#until.get(peer) ?? 0))
  }

  has(peer: string | null, nowMs: number): boolean {
    if (peer === null) return false
    const untilMs = this.#until.get(peer) ?? 0
    if (untilMs <= nowMs) this.#until.delete(peer)
    return untilMs > nowMs
  }
}

export interface PeerSelectorDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly cooldowns: PeerCooldowns
  readonly streams: () => readonly object[]
  readonly dataOf: (stream: object) => object | null
  readonly onAlarm: ((alarm: PeerAlarm) => void) | undefined
  /** A valid block could not be stored. */
  readonly onBroken: (error: unknown) => void
}

interface PeerStats {
  readonly meter: RateMeter
  /** Since when the peer has continuously had pending requests. Null while idle. */
  sinceMs: number | null
  blockMs: number
}

/** Chooses the peers for one download: starts with a few, adds more over time, drops bad ones. */
export class PeerSelector {
  readonly #deps: PeerSelectorDeps
  readonly #core: Hypercore
  readonly #migration: ConnectionMigration
  readonly #triedAtMs = new Map<object, number>()
  readonly #stats = new Map<HypercorePeer, PeerStats>()
  #startedMs: number
  /** When a block last arrived, or a peer was last added because none did. */
  #lastMs: number
  #hadPeer = false

  constructor(deps: PeerSelectorDeps, core: Hypercore) {
    this.#deps = deps
    this.#core = core
    this.#migration = new ConnectionMigration(core, deps.dataOf)
    this.#startedMs = deps.clock.steadyMs()
    this.#lastMs = this.#startedMs
    core.on('verification-error', (error, request, _data, from) => {
      const storeError = translateStoreError(error, 'store a block')
      if (isInvalidProof(error)) this.#dropForInvalidProof(from, request?.block?.index ?? null)
      // A local storage failure is not the peer's fault.
      else if (isStoreFull(storeError) || isStoreCorrupt(error)) deps.onBroken(storeError)
      else deps.log('block-refused', { text: error.message })
    })
  }

  /** Restarts the timers when the download begins. */
  start(): void {
    this.#startedMs = this.#deps.clock.steadyMs()
    this.#lastMs = this.#startedMs
  }

  /** Whether any peer has advertised the core so far. */
  get hadPeer(): boolean {
    return this.#hadPeer
  }

  /** Peers in use that advertise the core. */
  get activePeers(): readonly HypercorePeer[] {
    return this.#core.peers.filter(
      (peer) => peer.remoteLength > 0 && !peer.paused && !this.isMigrated(peer)
    )
  }

  /** Whether this channel was superseded by the peer's data connection. */
  isMigrated(peer: HypercorePeer): boolean {
    return this.#migration.isMigrated(peer)
  }

  recordBlock(from: HypercorePeer, bytes: number): void {
    const nowMs = this.#deps.clock.steadyMs()
    this.#lastMs = nowMs
    const stats = this.#statsFor(from, nowMs)
    stats.meter.add(bytes, nowMs)
    stats.blockMs = nowMs
  }

  /**
   * Whether all connected peers were tried and none advertises any of these blocks. False for an
   * empty set.
   */
  isUnavailable(missing: ReadonlySet<number>): boolean {
    if (missing.size === 0 || this.#untriedStreams(this.#deps.clock.steadyMs()).length > 0)
      return false
    return !this.activePeers.some((peer) => advertisesAny(peer, missing))
  }

  /** Drops bad peers and adds new ones. `bytesLeft` is the size of the missing blocks. */
  poll(missing: ReadonlySet<number>, bytesLeft: number, isWaiting: boolean): void {
    const nowMs = this.#deps.clock.steadyMs()
    for (const peer of this.#core.peers.slice()) {
      if (this.#isOnCooldown(peer, nowMs)) this.#close(peer)
    }
    for (const peer of this.#migration.poll(this.#deps.streams())) this.#close(peer)
    this.#dropBad(nowMs)
    if (this.activePeers.length >= fetchPeersMax && nowMs - this.#lastMs >= idleMs) {
      this.#dropUnhelpful(missing, nowMs)
    }
    const activeCount = this.activePeers.length
    if (activeCount > 0) this.#hadPeer = true
    const wanted = Math.max(minPeers, Math.ceil(bytesLeft / bytesPerPeer))
    const target = this.#targetPeerCount(nowMs, activeCount, wanted, isWaiting || missing.size > 0)
    this.#addPeers(nowMs, activeCount, target)
  }

  /** Frees the slots of peers that have none of the missing blocks. */
  #dropUnhelpful(missing: ReadonlySet<number>, nowMs: number): void {
    if (missing.size === 0 || this.#untriedStreams(nowMs).length === 0) return
    for (const peer of this.activePeers) if (!advertisesAny(peer, missing)) this.#close(peer)
  }

  #addPeers(nowMs: number, activeCount: number, wanted: number): void {
    let waiting = 0
    const open = new Set(this.#deps.streams())
    for (const [stream, triedMs] of this.#triedAtMs) {
      if (!open.has(stream)) this.#triedAtMs.delete(stream)
      else if (nowMs - triedMs < answerWithinMs) waiting += 1
    }
    const untried = this.#untriedStreams(nowMs)
    for (
      let free = wanted - Math.max(activeCount, waiting);
      free > 0 && untried.length > 0;
      free--
    ) {
      const [stream] = untried.splice(Math.floor(this.#deps.random.next() * untried.length), 1)
      if (stream === undefined) break
      this.#triedAtMs.set(stream, nowMs)
      this.#migration.attach(stream)
    }
  }

  #untriedStreams(nowMs: number): object[] {
    const { cooldowns, streams } = this.#deps
    return streams().filter(
      (stream) => !this.#triedAtMs.has(stream) && !cooldowns.has(remoteKey(stream), nowMs)
    )
  }

  /**
   * The number of peers to use. While none has answered, try the maximum: asking a peer that lacks
   * the core costs almost nothing.
   */
  #targetPeerCount(nowMs: number, activeCount: number, needed: number, isMore: boolean): number {
    if (activeCount === 0 && nowMs - this.#startedMs >= answerWithinMs) return fetchPeersMax
    const more = Math.floor((nowMs - this.#startedMs) / addPeerEveryMs)
    const wanted = Math.min(fetchPeersMax, needed + more)
    if (!isMore || nowMs - this.#lastMs < idleMs) return wanted
    this.#lastMs = nowMs
    return Math.min(fetchPeersMax, Math.max(wanted, activeCount + 1))
  }

  /** Drops slow peers if there is a better option, and silent peers if there is any other. */
  #dropBad(nowMs: number): void {
    const peers = this.activePeers
    const open = new Set(peers)
    for (const peer of this.#stats.keys()) if (!open.has(peer)) this.#stats.delete(peer)
    for (const peer of peers) {
      const stats = this.#statsFor(peer, nowMs)
      if (peer.inflight === 0) stats.sinceMs = null
      else stats.sinceMs ??= nowMs
    }
    const isFull = peers.length >= fetchPeersMax && this.#untriedStreams(nowMs).length > 0
    for (const peer of peers) {
      const { sinceMs, blockMs, meter } = this.#statsFor(peer, nowMs)
      if (sinceMs === null || this.activePeers.length < 2) continue
      const rate = meter.rate(nowMs)
      const others = this.activePeers.filter((other) => other !== peer)
      const best = Math.max(
        ...others.map((other) => this.#statsFor(other, nowMs).meter.rate(nowMs))
      )
      const isSlow = nowMs - sinceMs >= slowAfterMs && rate < slowBytes
      if (isSlow && (isFull || best > fasterFactor * Math.max(rate, 1))) {
        this.#dropSlow(peer, rate, best)
      } else if (nowMs - Math.max(sinceMs, blockMs) >= silentAfterMs) {
        this.#startCooldown(peer, 'silent')
      }
    }
  }

  #dropSlow(peer: HypercorePeer, rate: number, best: number): void {
    const name = this.#startCooldown(peer, 'slow')
    const text = `peer ${name} sends ${rate} bytes/s, another ${best}; skipping it for now`
    this.#deps.log('SLOW_PEER', { peer: name, rate, best, core: toHex(this.#core.key) })
    this.#deps.onAlarm?.({ code: 'SLOW_PEER', peer: name, text })
  }

  /** An invalid proof is blamed on the peer, never on the release. */
  #dropForInvalidProof(peer: HypercorePeer, block: number | null): void {
    // Ignore further bad blocks that were already in flight.
    if (this.#isOnCooldown(peer, this.#deps.clock.steadyMs())) return
    const name = this.#startCooldown(peer, 'lied')
    const text = `peer ${name} sent a block that does not match the signed core; skipping it`
    this.#deps.log('HASH_MISMATCH', { peer: name, block, core: toHex(this.#core.key) })
    this.#deps.onAlarm?.({ code: 'HASH_MISMATCH', peer: name, text })
  }

  #startCooldown(peer: HypercorePeer, reason: DropReason): string {
    const name = toHex(peer.remotePublicKey)
    const nowMs = this.#deps.clock.steadyMs()
    this.#deps.cooldowns.add(name, nowMs + cooldownMs[reason])
    this.#deps.log('peer-dropped', { peer: name, why: reason, core: toHex(this.#core.key) })
    this.#close(peer)
    return name
  }

  #isOnCooldown(peer: HypercorePeer, nowMs: number): boolean {
    return this.#deps.cooldowns.has(toHex(peer.remotePublicKey), nowMs)
  }

  /** Closes this core's channel and leaves the connection open. */
  #close(peer: HypercorePeer): void {
    this.#stats.delete(peer)
    this.#core.core.replicator.detachFrom(peer.protomux)
    peer.channel.close()
  }

  #statsFor(peer: HypercorePeer, nowMs: number): PeerStats {
    const existing = this.#stats.get(peer)
    if (existing !== undefined) return existing
    const stats = { meter: new RateMeter(nowMs, slowAfterMs), sinceMs: null, blockMs: nowMs }
    this.#stats.set(peer, stats)
    return stats
  }
}

/** Any other verification error is a local failure. */
function isInvalidProof(error: Error): boolean {
  return 'code' in error && invalidProofCodes.includes(String(error.code))
}

/** Whether the peer has advertised any of these blocks. */
function advertisesAny(peer: HypercorePeer, blocks: ReadonlySet<number>): boolean {
  const contiguous = peer.remoteContiguousLength
  for (const block of blocks) if (block < contiguous || peer.remoteBitfield.get(block)) return true
  return false
}

/** The remote public key in hex, or null before the handshake. */
function remoteKey(stream: object): string | null {
  // Swarm streams expose the key directly; hypercore's streams wrap a Noise stream.
  const { remotePublicKey, noiseStream } = stream as KeyedStream
  const key = noiseStream?.remotePublicKey ?? remotePublicKey ?? null
  return key === null ? null : toHex(key)
}

interface KeyedStream {
  readonly remotePublicKey?: Uint8Array | null
  readonly noiseStream?: { readonly remotePublicKey: Uint8Array | null }
}

/**
 * Moves a download from a peer's swarm connection to its data connection once the core is available
 * there. Pending requests complete on the old connection and are not repeated. If the data
 * connection fails, the download moves back.
 */
class ConnectionMigration {
  readonly #core: Hypercore
  readonly #getDataStream: (stream: object) => object | null
  /** Data connections on which the core was opened, by swarm stream. */
  readonly #dataStreams = new Map<object, object>()
  #migrated: ReadonlySet<HypercorePeer> = new Set()

  constructor(core: Hypercore, getDataStream: (stream: object) => object | null) {
    this.#core = core
    this.#getDataStream = getDataStream
  }

  isMigrated(peer: HypercorePeer): boolean {
    return this.#migrated.has(peer)
  }

  /** Opens the core to a peer, on its data connection if there is one. */
  attach(stream: object): void {
    const data = this.#getDataStream(stream)
    if (data !== null) this.#dataStreams.set(stream, data)
    this.#core.replicate(data ?? stream)
  }

  /** Advances migrations. Returns the swarm channels that are drained and can be closed. */
  poll(streams: readonly object[]): readonly HypercorePeer[] {
    for (const [stream, data] of this.#dataStreams) {
      if (this.#getDataStream(stream) === data) continue
      this.#dataStreams.delete(stream)
      if (streams.includes(stream)) this.attach(stream)
    }
    const { peers } = this.#core
    const migrated = peers.slice().filter(({ stream }) => {
      const data = this.#getDataStream(stream)
      if (data === null) return false
      this.#dataStreams.set(stream, data)
      this.#core.replicate(data)
      return peers.some((other) => other.stream === data && other.remoteLength > 0)
    })
    this.#migrated = new Set(migrated)
    return migrated.filter(({ inflight }) => inflight === 0)
  }
}
