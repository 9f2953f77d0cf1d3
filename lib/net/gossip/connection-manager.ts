import type { Connection } from 'hyperswarm'
import { copy, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import { frameBytesMax, waitingPeersMax } from '../../core/base/limits.ts'
import { HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import {
  decodeHello,
  encodeHello,
  HELLO_ROLE,
  type Hello
} from '../../core/records/frames/hello.ts'
import { FRAME, type FrameNumber } from '../../core/records/frames/frame-numbers.ts'
import * as frames from '../../core/records/frames/connection.ts'
import { ChannelOpener } from './channel-opener.ts'
import { GossipChannel } from './channel.ts'
import { TimerGroup } from './timer-group.ts'
import { Peer } from './peer.ts'
import { sampleItems } from '../../core/base/collections.ts'
import { BanList, keepsExisting, outboundLimit, pickPeerToRotate } from './admission/peer-choice.ts'
import {
  guestTurnMs,
  hasRoomForMember,
  hasRoomForNonMember,
  originOf,
  pickPendingToDrop
} from './admission/inbound-limits.ts'
import { explainRefusal, type NoPeersCause } from './discovery/no-peers.ts'
import { keysToPassOn } from './discovery/peer-exchange.ts'
import { RedialDelays } from './admission/redial-delays.ts'
import type { GossipContext } from './context.ts'
import {
  acceptedKey,
  isSigner,
  keepsAccess,
  offersProof,
  readCertificate,
  recheckMembership,
  sendGrounds,
  sendProofs,
  takeEarlyStatement,
  type Credentials
} from './membership-proof.ts'
import { acceptSignerProof } from './signer-proof.ts'

/** Longer than the longest wait before a peer that has refused is dialled again. */
const refusalLastsMs = HOUR / 4
/** Seconds that a refused peer should wait. A member may return sooner, to say that it needs us. */
const retryAfterS = { member: 5, nonMember: 60 }
/** With fewer peers, this node asks one that refused it to make room. */
const enoughPeers = 4
const helloTimeoutMs = 10 * SECOND
const proofTimeoutMs = 5 * SECOND
/** An app's connection is not redialled after a refusal or a timeout, so its channel is reopened. */
const rejoinMs = MINUTE
const flushDelayMs = 200
const expelDelayMs = SECOND
/** Time for a burst of channels to be paired. */
const backlogGraceMs = 500
/** Limit on unpaired channels per peer, which protomux would otherwise queue without bound. */
const backlogMax = 256

export interface ConnectionOptions {
  /** Range of supported protocol versions. */
  readonly low: number
  readonly high: number
  readonly inboundMax: number
  /** The connections belong to an app, so only the gossip channel may be closed. */
  readonly guest: boolean
  readonly hello: () => Hello
  readonly credentials: Credentials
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

/** An open connection, which can carry one gossip channel after another. */
interface Link {
  readonly opener: ChannelOpener
  /** The peer of the latest channel. */
  peer: Peer | null
  /** Stops watching the connection. */
  readonly release: () => void
}

/** Manages the lifecycle of connections: admission, HELLO, membership proof and disconnection. */
export class ConnectionManager {
  readonly #context: GossipContext
  readonly #options: ConnectionOptions
  readonly #events: ConnectionEvents
  readonly #peers = new Map<string, { peer: Peer; stream: Connection; sinceMs: number }>()
  /** Streams that were given to replication. They can outlive their gossip channel. */
  readonly #replicating = new Map<Connection, Peer>()
  /** Inbound peers that found no room unless they prove a membership, with their origins. */
  readonly #waiting = new Map<Peer, string>()
  readonly #links = new Map<Connection, Link>()
  /** Each function cancels a timer. */
  readonly #deadlines = new Map<Peer, () => void>()
  readonly #bans: BanList
  readonly #redialDelays: RedialDelays
  #refusal: { readonly cause: NoPeersCause; readonly atMs: number } | null = null
  readonly #timers: TimerGroup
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
    this.#redialDelays = new RedialDelays(context.clock, context.random)
    this.#timers = new TimerGroup(context.clock)
  }

  get peers(): readonly Peer[] {
    return [...this.#peers.values()].map(({ peer }) => peer)
  }

  /** The streams currently allowed to replicate. */
  get streams(): readonly { readonly peer: Peer; readonly stream: Connection }[] {
    return [...this.#peers.values()].filter(({ peer }) => this.#mayReplicate(peer))
  }

  /** The connected peer with this swarm key, or null. */
  peerWith(key: Bytes): Peer | null {
    return this.#peers.get(toHex(key))?.peer ?? null
  }

  /** The time until a peer that refused this node may be dialled again, or 0. */
  redialDelayMs(key: Bytes): number {
    return this.#redialDelays.remainingMs(key)
  }

  /** The last refusal by a peer, unless a peer has accepted this node since. */
  get refusal(): NoPeersCause | null {
    const { cause = null, atMs = -Infinity } = this.#refusal ?? {}
    return this.#context.clock.steadyMs() - atMs < refusalLastsMs ? cause : null
  }

  close(): void {
    this.#closed = true
    this.#timers.close()
    for (const peer of this.#deadlines.keys()) this.#cancelDeadline(peer)
    for (const peer of this.#waiting.keys()) peer.destroy()
    for (const { peer } of this.#peers.values()) {
      // Protomux holds back an app's messages while frames wait for a channel that has not opened.
      if (peer.hello !== null || !this.#options.guest)
        peer.bye(frames.BYE.leaving, 0, this.#options)
      peer.phase = 'closed'
      if (this.#options.guest) this.#detach(peer)
    }
    for (const { release } of this.#links.values()) release()
  }

  /** Handles a new authenticated connection, from the swarm or over TCP. */
  accept(stream: Connection, { tcpHost }: { readonly tcpHost?: string } = {}): void {
    const { clock, network, log } = this.#context
    const { guest } = this.#options
    const onError = ({ message, code }: NodeJS.ErrnoException): void => {
      const peer = this.#links.get(stream)?.peer
      // Over UDP only the peer itself can reset a connection, and that can overtake its frames.BYE.
      if (code === 'ECONNRESET' && peer?.isTcp === false) peer.byeReason ??= frames.BYE.leaving
      log('gossip-connection', { error: message })
    }
    if (guest && (this.#closed || this.#links.has(stream))) return
    stream.on('error', onError)
    if (!guest && !this.#mayKeep(stream, tcpHost !== undefined)) return stream.destroy()
    const opener = new ChannelOpener(clock, stream, network, () => this.#begin(stream, tcpHost))
    const link: Link = {
      opener,
      peer: null,
      release: () => {
        opener.close()
        this.#links.delete(stream)
        if (!guest) return
        stream.off('error', onError)
        stream.off('close', onClose)
      }
    }
    const onClose = (): void => {
      link.release()
      this.#replicating.delete(stream)
      if (link.peer !== null) this.#remove(link.peer)
    }
    this.#links.set(stream, link)
    stream.on('close', onClose)
    // On an app's connection the unpaired channels are the app's.
    if (!guest) stream.on('data', () => link.peer && this.#checkBacklog(link.peer))
    opener.open()
  }

  #mayKeep(stream: Connection, isTcp: boolean): boolean {
    if (this.#closed || this.#bans.has(stream.remotePublicKey)) return false
    const existing = this.#peers.get(toHex(stream.remotePublicKey))
    if (existing === undefined || !keepsExisting(existing.peer, stream, isTcp)) return true
    // If the peer has lost that connection, this makes it fail now.
    existing.stream.sendKeepAlive()
    return false
  }

  /** Begins gossip on a connection, for the first time or again. */
  #begin(stream: Connection, tcpHost: string | undefined): void {
    const { guest } = this.#options
    const key = copy(stream.remotePublicKey)
    const link = this.#links.get(stream)
    if (link === undefined || (!guest && link.peer?.phase === 'closed')) return
    if (this.#bans.has(key)) return link.opener.openAfter(rejoinMs)
    if (link.peer !== null) this.#remove(link.peer)
    const name = toHex(key)
    this.#peers.get(name)?.peer.destroy()
    this.#peers.delete(name)
    const channel = GossipChannel.open(stream, this.#context.network, {
      opened: (hello) => this.#onHello(stream, peer, hello),
      frame: (number, bytes) => this.#onFrame(stream, peer, number, bytes),
      sent: (bytes) => {
        this.#context.traffic.framesOut += 1
        this.#context.traffic.bytesOut += bytes
      },
      closed: () => {
        if (!guest) return this.#onChannelEnd(peer)
        this.#remove(peer)
        link.opener.openAfter(Math.max(rejoinMs, this.redialDelayMs(key)))
      },
      broken: (reason) => this.#abort(peer, reason)
    })
    const isTcp = tcpHost !== undefined
    const host = tcpHost ?? stream.rawStream?.remoteHost ?? ''
    const port = isTcp ? 0 : (stream.rawStream?.remotePort ?? 0)
    const { isInitiator: outbound, handshakeHash } = stream
    const peer = new Peer(
      { key, outbound, host, port, isTcp, handshakeHash: copy(handshakeHash) },
      channel,
      () => (guest ? this.#detach(peer) : stream.destroy())
    )
    link.peer = peer
    const isAdmitted = outbound || this.#hasRoomForNonMember(peer)
    if (isAdmitted) this.#admit(stream, peer)
    else this.#wait(peer)
    channel.sendHello(encodeHello(this.#helloFor(peer)))
    const isOpenToAll = !guest && this.#context.authority.access() === 'any'
    if (isAdmitted && isOpenToAll) this.#replicate(stream, peer)
    this.#setDeadline(peer, helloTimeoutMs, () => this.#abort(peer, 'no hello'))
  }

  /**
   * Disconnects a random half of the inbound peers, rounded up, in case an eclipse attacker has
   * filled those slots.
   */
  shedInbound(): number {
    const inbound = this.peers.filter(({ outbound, phase }) => !outbound && phase !== 'closed')
    const dropped = sampleItems(this.#context.random, inbound, Math.ceil(inbound.length / 2))
    for (const peer of dropped) this.#disconnect(peer, frames.BYE.full, retryAfterS.nonMember)
    return dropped.length
  }

  /** May disconnect one outbound peer; see `pickPeerToRotate`. Does nothing on an app's swarm. */
  rotateOutbound(isDue: boolean): void {
    const { guest, credentials } = this.#options
    const hasSlot = credentials.membership !== null
    const peer = guest
      ? null
      : pickPeerToRotate(this.#context.random, this.peers, { isDue, hasSlot })
    if (peer === null) return
    this.#context.log('gossip-turn', { peer: peer.label, isMember: peer.member !== null })
    this.#disconnect(peer, frames.BYE.leaving, HOUR / SECOND)
  }

  /**
   * Lets inbound peers count as outbound if this node would have dialled them, and has no other that
   * counts. Two peers keep one connection, so which of them dialled is often chance.
   */
  chooseInbound(wouldDial: (key: Bytes) => boolean): void {
    const peers = this.peers.filter(({ acceptsEvidence }) => acceptsEvidence)
    if (peers.some(({ outbound, member }) => outbound || member !== null)) return
    const candidates = peers.filter(({ key, isChosen }) => !isChosen && wouldDial(key))
    const places = outboundLimit - peers.filter(({ isChosen }) => isChosen).length
    for (const peer of sampleItems(this.#context.random, candidates, places)) peer.isChosen = true
  }

  /** Disconnects peers that know this node by a swarm key it is giving up. */
  leave(peers: readonly Peer[], reason: number = frames.BYE.leaving): void {
    for (const peer of peers) this.#disconnect(peer, reason, 0)
  }

  /** Checks all memberships again, and in a members-only network cuts off whoever has lost access. */
  reviewMemberships(): void {
    const { authority } = this.#context
    const [previous, rules] = [this.#membershipRules, authority.membershipRules()]
    if (rules === previous) return
    this.#membershipRules = rules
    this.expelledWithTrust = 0
    for (const peer of new Set([...this.peers, ...this.#replicating.values()])) {
      recheckMembership(this.#context, peer)
    }
    for (const [stream, { peer }] of this.#links) if (peer !== null) this.#admitProven(stream, peer)
    if (authority.access() === 'any') return
    for (const [stream, peer] of this.#replicating) {
      if (keepsAccess(this.#context, peer, this.#options.credentials)) continue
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
    this.#disconnect(peer, frames.BYE.banned, HOUR / SECOND)
  }

  #replicate(stream: Connection, peer: Peer): void {
    this.#replicating.set(stream, peer)
    peer.detachListeners.push(() => this.#replicating.delete(stream))
    this.#events.stream(stream, peer)
  }

  /** Ends replication at once, which a daemon can do only by ending the connection. */
  #expel(stream: Connection, peer: Peer): void {
    this.#context.log('gossip-cut', { peer: peer.label, why: 'not a member' })
    if (this.#options.guest)
      return this.#disconnect(peer, frames.BYE.members, HOUR / SECOND, expelDelayMs)
    this.#replicating.delete(stream)
    peer.bye(frames.BYE.members, HOUR / SECOND, this.#options)
    // What is already written is delivered, and nothing after it.
    stream.end()
    this.#onChannelEnd(peer)
    peer.phase = 'closed'
    this.#timers.after(expelDelayMs, () => stream.destroy())
  }

  /** Ends gossip on an app's connection and leaves the connection open. */
  #detach(peer: Peer): void {
    this.#remove(peer)
    peer.channel.close()
  }

  #remove(peer: Peer): void {
    this.#onChannelEnd(peer)
    peer.phase = 'closed'
    this.#cancelDeadline(peer)
    this.#waiting.delete(peer)
    const name = toHex(peer.key)
    if (this.#peers.get(name)?.peer === peer) this.#peers.delete(name)
  }

  #admit(stream: Connection, peer: Peer): void {
    this.#waiting.delete(peer)
    this.#peers.get(toHex(peer.key))?.peer.destroy()
    this.#peers.set(toHex(peer.key), { peer, stream, sinceMs: this.#context.clock.steadyMs() })
  }

  #wait(peer: Peer): void {
    this.#waiting.set(peer, originOf(peer.host))
    const dropped = this.#waiting.size > waitingPeersMax && pickPendingToDrop(this.#waiting)
    if (!dropped) return
    this.#remove(dropped)
    dropped.destroy()
  }

  #othersThan(peer: Peer): readonly Peer[] {
    return this.peers.filter((other) => other !== peer && other.phase !== 'closed')
  }

  #hasRoomForNonMember(peer: Peer): boolean {
    return hasRoomForNonMember(this.#othersThan(peer), peer.host, this.#options.inboundMax)
  }

  #hasRoomForMember(peer: Peer, key: Bytes): boolean {
    const member = { key, hasAlternative: !peer.isTcp && !peer.hasRole(HELLO_ROLE.needsPeer) }
    return hasRoomForMember(this.#othersThan(peer), member, this.#options.inboundMax)
  }

  #helloFor(peer: Peer): Hello {
    const hello = this.#options.hello()
    const hasFewPeers = this.peers.filter(({ ready }) => ready).length < enoughPeers
    const needsPeer = hasFewPeers && this.#redialDelays.hasRefused(peer.key)
    const asksForProof = this.#waiting.has(peer) || (peer.isTcp && !peer.outbound)
    const roles = (needsPeer ? HELLO_ROLE.needsPeer : 0) | (asksForProof ? HELLO_ROLE.certified : 0)
    return { ...hello, roles: hello.roles | roles }
  }

  /** Calls `fn` unless the peer has left its current phase by then. A peer has one deadline. */
  #setDeadline(peer: Peer, delayMs: number, fn: () => void): void {
    const { phase } = peer
    this.#cancelDeadline(peer)
    const cancel = this.#context.clock.after(delayMs, () => {
      if (peer.phase === phase) fn()
    })
    this.#deadlines.set(peer, cancel)
  }

  #cancelDeadline(peer: Peer): void {
    this.#deadlines.get(peer)?.()
    this.#deadlines.delete(peer)
  }

  /** Suggests other peers, reports that this node is full, and disconnects. */
  #refuse(peer: Peer, delayS: number): void {
    const keys = keysToPassOn(this.#context.random, this.#othersThan(peer))
    peer.send(FRAME.exchange, frames.encodeExchange(keys))
    this.#events.refusing(peer)
    this.#disconnect(peer, frames.BYE.full, delayS, 5 * flushDelayMs)
  }

  #onHello(stream: Connection, peer: Peer, bytes: Bytes): void {
    if (peer.phase !== 'greeting') return
    const { low, high, credentials } = this.#options
    const hello = attempt(() => decodeHello(bytes))
    if (isOtaError(hello)) return this.#abort(peer, hello.message)
    if (hello.low > hello.high) return this.#abort(peer, 'hello: lowest version above highest')
    peer.hello = hello
    peer.heads = { trustVersion: hello.trustVersion, digest: hello.digest }
    peer.setRemoteTime(hello.clockS * SECOND, this.#context.clock)
    peer.running = hello.running
    peer.version = Math.min(high, hello.high)
    if (peer.version < Math.max(low, hello.low)) return this.#onVersionMismatch(peer, hello)
    const isCertified = peer.hasRole(HELLO_ROLE.certified)
    if (peer.outbound && isCertified) sendProofs(this.#context, peer, credentials)
    const isWaiting = this.#waiting.has(peer)
    // Without a trust, we cannot know whether the peer drops all frames until our proof arrives.
    const mayBeClosed = this.#context.catchingUp() || peer.hasRole(HELLO_ROLE.needsProof)
    const mustAnswer =
      !peer.outbound && isCertified && mayBeClosed && offersProof(this.#context, credentials)
    if (!isWaiting && !mustAnswer && this.#context.authority.access() === 'any')
      return this.#markReady(stream, peer)
    peer.phase = 'proving'
    if (isWaiting && !isCertified) return this.#onNoProof(stream, peer)
    this.#setDeadline(peer, proofTimeoutMs, () => this.#onNoProof(stream, peer))
  }

  #onNoProof(stream: Connection, peer: Peer): void {
    const isOpenToAll = this.#context.authority.access() === 'any'
    if (!isOpenToAll) return this.#disconnect(peer, frames.BYE.members, HOUR / SECOND)
    // The peers that took the places may have proven their memberships since.
    if (!this.#hasRoomForNonMember(peer) && !this.#makeRoomFor(peer))
      return this.#refuse(peer, retryAfterS.nonMember)
    this.#admit(stream, peer)
    this.#markReady(stream, peer)
  }

  /** A peer on an app's swarm never leaves by itself, and another may need this node's files. */
  #makeRoomFor(peer: Peer): boolean {
    const { guest, inboundMax } = this.#options
    if (guest || !peer.hasRole(HELLO_ROLE.sharesSwarm)) return false
    const others = this.#othersThan(peer)
    const oldest = others.find(
      (other) => !other.outbound && other.member === null && other.hasRole(HELLO_ROLE.sharesSwarm)
    )
    const sinceMs = oldest && this.#peers.get(toHex(oldest.key))?.sinceMs
    if (!oldest || this.#context.clock.steadyMs() < (sinceMs ?? 0) + guestTurnMs) return false
    const rest = others.filter((other) => other !== oldest)
    if (!hasRoomForNonMember(rest, peer.host, inboundMax)) return false
    this.#disconnect(oldest, frames.BYE.full, retryAfterS.nonMember)
    return true
  }

  /** Without a common version only the gossip channel closes; replication continues. */
  #onVersionMismatch(peer: Peer, hello: Hello): void {
    const { low, high } = this.#options
    const { low: peerLow, high: peerHigh } = hello
    const code: Code = 'PROTOCOL_RANGE'
    this.#context.log('gossip-version', { code, peer: peer.label, low, high, peerLow, peerHigh })
    peer.bye(frames.BYE.version, HOUR / SECOND, this.#options)
    peer.phase = 'apart'
    this.#timers.after(flushDelayMs, () => peer.channel.close())
    if (this.#context.authority.access() === 'members')
      this.#disconnect(peer, frames.BYE.members, 0)
    else if (this.#waiting.has(peer)) this.#disconnect(peer, frames.BYE.full, retryAfterS.nonMember)
  }

  #markReady(stream: Connection, peer: Peer): void {
    const proven = peer.phase === 'proving'
    peer.phase = 'ready'
    this.#refusal = null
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
      if (number === FRAME.proof) return this.#onCertificate(stream, peer, bytes)
      if (peer.phase === 'proving') this.#onEarlyFrame(stream, peer, number, bytes)
      else if (peer.ready) this.#events.frame(peer, number, bytes)
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.penalize(peer, error.message)
    }
  }

  #onEarlyFrame(stream: Connection, peer: Peer, number: FrameNumber, bytes: Bytes): void {
    // A full peer names others and hangs up, before any proofs are exchanged.
    if (number === FRAME.addresses && peer.outbound) return this.#events.frame(peer, number, bytes)
    if (number === FRAME.auth) return takeEarlyStatement(this.#context, peer, bytes)
    const proof = number === FRAME.signer ? frames.signerFrame.decode(bytes) : null
    if (proof?.kind !== 'delegate') return
    acceptSignerProof(peer, proof, { key: proof.key, swarmPair: null })
    this.#admitProven(stream, peer)
  }

  #onCertificate(stream: Connection, peer: Peer, bytes: Bytes): void {
    if ((!peer.ready && peer.phase !== 'proving') || peer.member !== null) return
    const isFirst = peer.unacceptedMembership === null
    peer.unacceptedMembership = readCertificate(peer, bytes)
    this.#admitProven(stream, peer)
    const { unacceptedMembership } = peer
    if (peer.phase !== 'proving' || unacceptedMembership === null) return
    const { authority } = this.#context
    if (authority.access() === 'any') return this.#onNoProof(stream, peer)
    // A node that was revoked while it was offline can learn of that in no other way.
    if (isFirst && authority.isFormerMember(unacceptedMembership)) sendGrounds(this.#context, peer)
  }

  /** Lets in a peer if the trust accepts what it has proven. */
  #admitProven(stream: Connection, peer: Peer): void {
    if (!peer.ready && peer.phase !== 'proving') return
    const membership = peer.unacceptedMembership
    const key = membership && acceptedKey(this.#context, membership)
    if (key !== null) {
      if (this.#bans.has(key)) return this.#disconnect(peer, frames.BYE.banned, HOUR / SECOND)
      if (!peer.outbound && !this.#hasRoomForMember(peer, key))
        return this.#refuse(peer, retryAfterS.member)
      Object.assign(peer, { member: key, membership, unacceptedMembership: null })
    } else if (peer.ready || !isSigner(this.#context, peer)) return
    if (this.#waiting.has(peer)) this.#admit(stream, peer)
    // Reveal our proofs only after the peer has presented its own.
    if (key === null || peer.hasRole(HELLO_ROLE.certified))
      sendProofs(this.#context, peer, this.#options.credentials)
    const isAccepted = peer.proofSent || this.#context.authority.access() === 'any'
    if (peer.phase === 'proving' && isAccepted) this.#markReady(stream, peer)
    if (key !== null && membership !== null) this.#events.member(peer, membership)
  }

  #onBye(peer: Peer, bytes: Bytes): void {
    const bye = frames.decodeBye(bytes)
    const { reason, low, high } = bye
    peer.byeReason = reason
    this.#context.log('gossip-bye', { peer: peer.label, reason, low, high })
    const cause = explainRefusal(reason)
    if (cause !== null) this.#refusal = { cause, atMs: this.#context.clock.steadyMs() }
    if (reason === frames.BYE.version) return this.#onChannelEnd(peer)
    this.#redialDelays.add(peer.key, bye)
    peer.destroy()
  }

  /** Marks the channel as ended. The connection may still be open. */
  #onChannelEnd(peer: Peer): void {
    if (this.#options.guest) for (const listener of peer.detachListeners.splice(0)) listener()
    if (peer.phase === 'closed' || peer.phase === 'apart') return
    const wasReady = peer.ready
    peer.phase = 'apart'
    if (wasReady) this.#events.left(peer)
  }

  #disconnect(peer: Peer, reason: number, delayS: number, flushMs = flushDelayMs): void {
    peer.bye(reason, delayS, this.#options)
    this.#onChannelEnd(peer)
    peer.phase = 'closed'
    this.#setDeadline(peer, flushMs, () => peer.destroy())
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
