import type { Connection } from 'hyperswarm'
import ipaddr from 'ipaddr.js'
import { copy, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import { frameBytesMax, peersOutMax } from '../../core/base/limits.ts'
import { HOUR, SECOND, MINUTE } from '../../core/base/units.ts'
import { decodeHello, encodeHello, type Hello } from '../../core/records/frames/hello.ts'
import { FRAME, type FrameNumber } from '../../core/records/frames/frame-numbers.ts'
import {
  BYE,
  decodeBye,
  encodeExchange,
  exchangeMax
} from '../../core/records/frames/connection.ts'
import type { Clock, Random } from '../../core/base/ports.ts'
import { GossipChannel } from './channel.ts'
import { TimerGroup } from './timer-group.ts'
import { Peer } from './peer.ts'
import { sampleItems, evictOldest } from './collections.ts'
import type { GossipContext } from './context.ts'
import {
  bothCertified,
  recheckMembership,
  sendGrounds,
  verifyMembershipProof,
  sendMembershipProof,
  type Credential
} from './membership-proof.ts'

/** Connection limit per public /24 or /48. */
const perSubnetMax = 4
/** Limit on concurrent graceful refusals. Further connections are simply closed. */
const refusingMax = 16
const helloTimeoutMs = 10 * SECOND
const proofTimeoutMs = 5 * SECOND
const flushDelayMs = 200
const expelDelayMs = SECOND
/** Time for a burst of channels to be paired. */
const backlogGraceMs = 500
/** Limit on unpaired channels per peer, which protomux would otherwise queue without bound. */
const backlogMax = 256

/** This many rejections within `windowMs` cause a ban. */
const rejectsMax = 3
const windowMs = 10 * MINUTE
const banMs = HOUR
/** The oldest key is evicted beyond this. An attacker can generate new keys anyway. */
const keysMax = 4_096

/** With this many outbound peers, hyperswarm stops dialling lookup results. */
const outboundLimit = peersOutMax - 4

export interface ConnectionOptions {
  /** Range of supported protocol versions. */
  readonly low: number
  readonly high: number
  readonly inboundMax: number
  /** The connections belong to an app, so only the gossip channel may be closed. */
  readonly guest: boolean
  readonly hello: () => Hello
  readonly credential: Credential | null
}

export interface ConnectionEvents {
  ready(peer: Peer): void
  left(peer: Peer): void
  /** The peer is being refused, and can still be told where else to go. */
  refusing(peer: Peer): void
  /** A frame from a ready peer. Throwing an `OtaError` counts as a rejection. */
  frame(peer: Peer, number: FrameNumber, bytes: Bytes): void
  /** The peer proved its membership. */
  member(peer: Peer, membership: Bytes): void
  /** The stream may replicate now. */
  stream(stream: Connection, peer: Peer): void
}

/** Manages the lifecycle of connections: admission, HELLO, membership proof and disconnection. */
export class ConnectionManager {
  readonly #context: GossipContext
  readonly #options: ConnectionOptions
  readonly #events: ConnectionEvents
  readonly #peers = new Map<string, { readonly peer: Peer; readonly stream: Connection }>()
  /** Streams that were given to replication. They can outlive their gossip channel. */
  readonly #replicating = new Map<Connection, Peer>()
  readonly #bans: BanList
  readonly #timers: TimerGroup
  #refusing = 0
  #closed = false
  #membershipRules: string
  /** Peers that were sent the current trust as it ended their access. */
  expelledWithTrust = 0

  constructor(context: GossipContext, options: ConnectionOptions, events: ConnectionEvents) {
    this.#context = context
    this.#options = options
    this.#events = events
    this.#membershipRules = context.authority.membershipRules()
    this.#bans = new BanList(context.clock)
    this.#timers = new TimerGroup(context.clock)
  }

  get peers(): readonly Peer[] {
    return [...this.#peers.values()].map(({ peer }) => peer)
  }

  /** The streams currently allowed to replicate. */
  get streams(): readonly { readonly peer: Peer; readonly stream: Connection }[] {
    return [...this.#peers.values()].filter(({ peer }) => this.#mayReplicate(peer))
  }

  close(): void {
    this.#closed = true
    this.#timers.close()
    for (const { peer } of this.#peers.values()) {
      peer.bye(BYE.leaving, 0, this.#options)
      peer.phase = 'closed'
      if (this.#options.guest) peer.channel.close()
    }
  }

  /** Handles a new authenticated swarm connection. */
  accept(stream: Connection): void {
    const key = copy(stream.remotePublicKey)
    stream.on('error', ({ message }) => this.#context.log('gossip-connection', { error: message }))
    if (this.#closed || this.#bans.has(key)) return this.#hangUp(stream)
    const host = stream.rawStream?.remoteHost ?? ''
    const port = stream.rawStream?.remotePort ?? 0
    const name = toHex(key)
    this.#peers.get(name)?.peer.destroy()
    this.#peers.delete(name)
    const refused = !stream.isInitiator && this.#isFull(host)
    const { guest } = this.#options
    if (refused && (guest || this.#refusing >= refusingMax)) return this.#hangUp(stream)
    const channel = GossipChannel.open(stream, this.#context.network, {
      opened: (hello) => this.#onHello(stream, peer, hello),
      frame: (number, bytes) => this.#onFrame(stream, peer, number, bytes),
      sent: (bytes) => {
        this.#context.traffic.framesOut += 1
        this.#context.traffic.bytesOut += bytes
      },
      closed: () => (guest ? this.#detach(peer) : this.#onChannelEnd(peer)),
      broken: (reason) => this.#abort(peer, reason)
    })
    const { isInitiator: outbound, handshakeHash } = stream
    const peer = new Peer(
      { key, outbound, host, port, handshakeHash: copy(handshakeHash) },
      channel,
      () => (guest ? this.#detach(peer) : stream.destroy())
    )
    if (refused) return this.#refuse(stream, peer)
    this.#peers.set(name, { peer, stream })
    stream.on('close', () => {
      this.#onChannelEnd(peer)
      peer.phase = 'closed'
      this.#replicating.delete(stream)
      if (this.#peers.get(name)?.peer === peer) this.#peers.delete(name)
    })
    stream.on('data', () => this.#checkBacklog(peer))
    channel.sendHello(encodeHello(this.#options.hello()))
    if (!guest && this.#context.authority.access() === 'any') this.#replicate(stream, peer)
    this.#timers.after(helloTimeoutMs, () => {
      if (peer.phase === 'greeting') this.#abort(peer, 'no hello')
    })
  }

  /**
   * Disconnects a random half of the inbound peers, rounded up, in case an eclipse attacker has
   * filled those slots.
   */
  shedInbound(): number {
    const inbound = this.peers.filter(({ outbound, phase }) => !outbound && phase !== 'closed')
    const dropped = sampleItems(this.#context.random, inbound, Math.ceil(inbound.length / 2))
    for (const peer of dropped) this.#disconnect(peer, BYE.full, 60)
    return dropped.length
  }

  /** May disconnect one outbound peer; see `pickPeerToRotate`. Does nothing on an app's swarm. */
  rotateOutbound(isDue: boolean): void {
    const { guest, credential } = this.#options
    const hasSlot = credential !== null
    const peer = guest
      ? null
      : pickPeerToRotate(this.#context.random, this.peers, { isDue, hasSlot })
    if (peer === null) return
    this.#context.log('gossip-turn', { peer: peer.label, isMember: peer.member !== null })
    this.#disconnect(peer, BYE.leaving, HOUR / SECOND)
  }

  /** Disconnects peers that know this node by a swarm key it is giving up. */
  leave(peers: readonly Peer[]): void {
    for (const peer of peers) this.#disconnect(peer, BYE.leaving, 0)
  }

  /** Checks all memberships again, and in a members-only network cuts off those without one. */
  reviewMemberships(): void {
    const { authority } = this.#context
    const [previous, rules] = [this.#membershipRules, authority.membershipRules()]
    if (rules === previous) return
    this.#membershipRules = rules
    this.expelledWithTrust = 0
    for (const peer of new Set([...this.peers, ...this.#replicating.values()])) {
      recheckMembership(this.#context, peer)
    }
    if (authority.access() === 'any') return
    for (const [stream, peer] of this.#replicating) {
      if (peer.member !== null) continue
      // A peer that was let in before the first trust arrived may never have had access.
      const isInformed = previous !== '' && peer.ready && sendGrounds(this.#context, peer)
      if (isInformed) this.expelledWithTrust += 1
      this.#expel(stream, peer)
    }
  }

  /** Records a rejection. The third in ten minutes bans the peer for an hour. */
  penalize(peer: Peer, reason: string): void {
    this.#context.log('gossip-reject', { peer: peer.label, why: reason })
    if (!this.#bans.reject(peer.key)) return
    if (peer.member !== null) this.#bans.ban(peer.member)
    this.#disconnect(peer, BYE.banned, HOUR / SECOND)
  }

  #replicate(stream: Connection, peer: Peer): void {
    this.#replicating.set(stream, peer)
    this.#events.stream(stream, peer)
  }

  /** Ends even an app's connection, since replication cannot be detached from a stream. */
  #expel(stream: Connection, peer: Peer): void {
    this.#context.log('gossip-cut', { peer: peer.label, why: 'not a member' })
    this.#replicating.delete(stream)
    peer.bye(BYE.members, HOUR / SECOND, this.#options)
    // What is already written is delivered, and nothing after it.
    stream.end()
    this.#onChannelEnd(peer)
    peer.phase = 'closed'
    this.#timers.after(expelDelayMs, () => stream.destroy())
  }

  /** Closes the connection unless it belongs to an app. */
  #hangUp(stream: Connection): void {
    if (!this.#options.guest) stream.destroy()
  }

  /** Ends gossip on an app's connection and leaves the connection open. */
  #detach(peer: Peer): void {
    this.#onChannelEnd(peer)
    peer.phase = 'closed'
    peer.channel.close()
    const name = toHex(peer.key)
    if (this.#peers.get(name)?.peer === peer) this.#peers.delete(name)
  }

  #isFull(host: string): boolean {
    const inbound = this.peers.filter(({ outbound }) => !outbound)
    if (inbound.length >= this.#options.inboundMax) return true
    const subnet = subnetOf(host)
    if (subnet === null) return false
    return this.peers.filter((peer) => subnetOf(peer.host) === subnet).length >= perSubnetMax
  }

  /** Suggests other peers, reports that this node is full, and disconnects. */
  #refuse(stream: Connection, peer: Peer): void {
    this.#refusing += 1
    stream.on('close', () => {
      this.#refusing -= 1
    })
    peer.phase = 'closed'
    peer.channel.sendHello(encodeHello(this.#options.hello()))
    const others = sampleItems(this.#context.random, this.peers, exchangeMax)
    peer.send(FRAME.exchange, encodeExchange(others.map(({ key }) => key)))
    this.#events.refusing(peer)
    peer.bye(BYE.full, 60, this.#options)
    this.#timers.after(5 * flushDelayMs, () => stream.destroy())
  }

  #onHello(stream: Connection, peer: Peer, bytes: Bytes): void {
    if (peer.phase !== 'greeting') return
    const { low, high, credential } = this.#options
    const hello = attempt(() => decodeHello(bytes))
    if (isOtaError(hello)) return this.#abort(peer, hello.message)
    if (hello.low > hello.high) return this.#abort(peer, 'hello: lowest version above highest')
    peer.hello = hello
    peer.heads = { trustVersion: hello.trustVersion, digest: hello.digest }
    peer.setRemoteTime(hello.clockS * SECOND, this.#context.clock)
    peer.running = hello.running
    peer.version = Math.min(high, hello.high)
    if (peer.version < Math.max(low, hello.low)) return this.#onVersionMismatch(peer, hello)
    if (peer.outbound && bothCertified(peer, credential)) sendMembershipProof(peer, credential)
    if (this.#context.authority.access() === 'any') return this.#markReady(stream, peer)
    peer.phase = 'proving'
    this.#timers.after(proofTimeoutMs, () => {
      if (peer.phase === 'proving') this.#disconnect(peer, BYE.members, HOUR / SECOND)
    })
  }

  /** Without a common version only the gossip channel closes; replication continues. */
  #onVersionMismatch(peer: Peer, hello: Hello): void {
    const { low, high } = this.#options
    const { low: peerLow, high: peerHigh } = hello
    const code: Code = 'PROTOCOL_RANGE'
    this.#context.log('gossip-version', { code, peer: peer.label, low, high, peerLow, peerHigh })
    peer.bye(BYE.version, HOUR / SECOND, this.#options)
    peer.phase = 'apart'
    this.#timers.after(flushDelayMs, () => peer.channel.close())
    if (this.#context.authority.access() === 'members') this.#disconnect(peer, BYE.members, 0)
  }

  #markReady(stream: Connection, peer: Peer): void {
    const proven = peer.phase === 'proving'
    peer.phase = 'ready'
    if (proven || this.#options.guest) this.#replicate(stream, peer)
    this.#events.ready(peer)
  }

  #onFrame(stream: Connection, peer: Peer, number: FrameNumber, bytes: Bytes): void {
    this.#context.traffic.framesIn += 1
    this.#context.traffic.bytesIn += bytes.byteLength
    peer.updateSkew(this.#context.clock)
    if (bytes.byteLength > frameBytesMax)
      return this.#abort(peer, `frame of ${bytes.byteLength} bytes`)
    try {
      if (number === FRAME.bye && peer.phase !== 'closed') return this.#onBye(peer, bytes)
      if (number === FRAME.proof) return this.#onProof(stream, peer, bytes)
      // A full peer names others and hangs up, before any certificates are exchanged.
      const isReferral = number === FRAME.addresses && peer.outbound && peer.phase === 'proving'
      if (peer.ready || isReferral) this.#events.frame(peer, number, bytes)
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.penalize(peer, error.message)
    }
  }

  #onProof(stream: Connection, peer: Peer, bytes: Bytes): void {
    if ((peer.phase !== 'ready' && peer.phase !== 'proving') || peer.member !== null) return
    const { credential } = this.#options
    const result = verifyMembershipProof(this.#context, peer, bytes)
    if (result.tag === 'false') return this.penalize(peer, `cert: ${result.why}`)
    if (result.tag === 'stranger') return
    if (this.#bans.has(result.key)) return this.#disconnect(peer, BYE.banned, HOUR / SECOND)
    peer.member = result.key
    peer.membership = result.membership
    // Reveal our certificate only after the peer has presented one.
    if (!peer.proofSent && bothCertified(peer, credential)) sendMembershipProof(peer, credential)
    if (peer.phase === 'proving' && peer.proofSent) this.#markReady(stream, peer)
    this.#events.member(peer, result.membership)
  }

  #onBye(peer: Peer, bytes: Bytes): void {
    const { reason, low, high } = decodeBye(bytes)
    this.#context.log('gossip-bye', { peer: peer.label, reason, low, high })
    if (reason !== BYE.version) return peer.destroy()
    this.#onChannelEnd(peer)
  }

  /** Marks the channel as ended. The connection may still be open. */
  #onChannelEnd(peer: Peer): void {
    if (peer.phase === 'closed' || peer.phase === 'apart') return
    const wasReady = peer.ready
    peer.phase = 'apart'
    if (wasReady) this.#events.left(peer)
  }

  #disconnect(peer: Peer, reason: number, retryAfterS: number): void {
    peer.bye(reason, retryAfterS, this.#options)
    this.#onChannelEnd(peer)
    peer.phase = 'closed'
    this.#timers.after(flushDelayMs, () => peer.destroy())
  }

  #abort(peer: Peer, reason: string): void {
    this.#context.log('gossip-cut', { peer: peer.label, why: reason })
    peer.destroy()
  }

  #mayReplicate({ phase }: Peer): boolean {
    if (phase === 'ready' || this.#options.guest) return phase === 'ready'
    return phase !== 'closed' && this.#context.authority.access() === 'any'
  }

  #checkBacklog(peer: Peer): void {
    const isExceeded = (): boolean => peer.phase !== 'closed' && peer.channel.backlog > backlogMax
    if (this.#closed || !isExceeded()) return
    this.#timers.once(`backlog ${toHex(peer.key)}`, backlogGraceMs, () => {
      if (isExceeded()) this.#abort(peer, 'too many unpaired channels')
    })
  }
}

/**
 * Bans a peer for an hour after three rejected messages in ten minutes. Bans apply to swarm
 * keys and reporting keys and affect only connections, never relayed statements. Hyperswarm's
 * `firewall` is not used because its bans are permanent.
 */
export class BanList {
  readonly #clock: Clock
  readonly #rejects = new Map<string, readonly number[]>()
  readonly #bannedUntilMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Records a rejection. Returns true if it caused a ban. */
  reject(key: Bytes): boolean {
    const hexKey = toHex(key)
    const nowMs = this.#clock.steadyMs()
    const recent = (this.#rejects.get(hexKey) ?? []).filter((atMs) => atMs > nowMs - windowMs)
    setBounded(this.#rejects, hexKey, [...recent, nowMs])
    if (recent.length + 1 < rejectsMax) return false
    this.#rejects.delete(hexKey)
    this.ban(key)
    return true
  }

  ban(key: Bytes): void {
    setBounded(this.#bannedUntilMs, toHex(key), this.#clock.steadyMs() + banMs)
  }

  has(key: Bytes): boolean {
    const untilMs = this.#bannedUntilMs.get(toHex(key))
    return untilMs !== undefined && untilMs > this.#clock.steadyMs()
  }
}

function setBounded<T>(map: Map<string, T>, hexKey: string, value: T): void {
  map.delete(hexKey)
  map.set(hexKey, value)
  evictOldest(map, keysMax)
}

interface Candidate {
  readonly outbound: boolean
  readonly ready: boolean
  readonly member: unknown
}

/**
 * Picks an outbound peer to disconnect, or null. Without rotation, an attacker who floods the topic
 * once could keep all outbound connections forever, so one is dropped each hour (`isDue`). If
 * this node is a member (`hasSlot`), each call drops a non-member until at least half of the
 * outbound peers are members.
 */
export function pickPeerToRotate<P extends Candidate>(
  random: Random,
  peers: readonly P[],
  { isDue, hasSlot }: { readonly isDue: boolean; readonly hasSlot: boolean }
): P | null {
  const dialled = peers.filter(({ outbound, ready }) => outbound && ready)
  if (dialled.length < outboundLimit) return null
  const nonMembers = dialled.filter(({ member }) => member === null)
  const hasTooFewMembers = hasSlot && 2 * nonMembers.length > dialled.length
  const [selected] = sampleItems(random, hasTooFewMembers ? nonMembers : isDue ? dialled : [], 1)
  return selected ?? null
}

const localRanges: ReadonlySet<string> = new Set([
  'unspecified',
  'loopback',
  'linkLocal',
  'private',
  'uniqueLocal',
  'carrierGradeNat'
])

/**
 * The /24 (IPv6: /48) of a public address, used to stop one address range from taking all
 * connections. Null for local addresses, because one site may run many nodes.
 */
export function subnetOf(host: string): string | null {
  if (!ipaddr.isValid(host)) return null
  const address = ipaddr.process(host)
  if (localRanges.has(address.range())) return null
  const prefixBytes = address.kind() === 'ipv4' ? 3 : 6
  return address.toByteArray().slice(0, prefixBytes).join('.')
}
