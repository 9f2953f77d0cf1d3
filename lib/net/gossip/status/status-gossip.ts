import { alloc, equal, fromHex, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND } from '../../../core/base/units.ts'
import { FRAME, type FrameNumber } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import {
  statusBatchMax,
  statusFrame,
  statusHaveFrame,
  statusPollFrame,
  statusRecordsMax,
  statusWantFrame,
  type StatusOffer,
  type StatusRecord
} from '../../../core/records/frames/status.ts'
import { isCrashStep } from '../../../core/records/node-faults.ts'
import { evictOldest, sampleItems } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import type { Peer } from '../peer.ts'
import { TimerGroup } from '../timer-group.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { StatusReporter, type StatusSource } from './status-reporter.ts'
import { StatusTable } from './status-table.ts'

const offerIntervalMs = 30 * SECOND
/** How long after a poll new records are forwarded to the peer that it came from. */
const forwardForMs = 60 * SECOND
const flushDelayMs = 100
const requestTimeoutMs = 2 * SECOND
/** How long a server that stops waits while no peer at all has confirmed its last record. */
const confirmTimeoutMs = 5 * SECOND
/** Peers that receive a change of this node's status at once. */
const fanout = 4
/** Small fleets announce a new node to all peers, so that `why` can name it. */
const announceNodesMax = 200
const announceDelayMs = 2 * SECOND
const knownPollsMax = 256

/** The frames that carry a table's records, and the peers that get them. */
interface RecordRouting {
  readonly feature: number
  readonly frames: Readonly<Record<'records' | 'have' | 'want', FrameNumber>>
  readonly mayReceive: (peer: Peer) => boolean
}

const publicRouting: RecordRouting = {
  feature: HELLO_FEATURE.status,
  frames: { records: FRAME.status, have: FRAME.statusHave, want: FRAME.statusWant },
  mayReceive: () => true
}

interface Link {
  /** The table version up to which records were offered. */
  offered: number
  forwardUntilMs: number
  /** The node whose record last came from this peer, usually the peer itself. */
  lastId?: string
  readonly outbox: Set<string>
  /** Limits records received and requested. */
  readonly records: TokenBucket
  readonly polls: TokenBucket
}

/**
 * Exchanges node status records. An idle node only offers its changes to one peer every 30 seconds.
 * An observer floods a poll; each node then signs a new record, which travels back along the path
 * of the poll, as do later changes.
 */
export class StatusGossip {
  readonly table: StatusTable
  readonly #context: GossipContext
  readonly #routing: RecordRouting
  readonly #timers: TimerGroup
  readonly #links = new Map<Peer, Link>()
  readonly #requested = new Map<string, number>()
  readonly #knownPolls = new Set<string>()
  readonly #pollLimit: TokenBucket
  readonly #verifyLimit: TokenBucket
  #lastPoll: { readonly id: Bytes; readonly untilMs: number } | null = null
  #reporter: StatusReporter | null = null
  #ownId: string | null = null
  /** This node's last record, and the peers that have not sent it back. */
  #final: { readonly record: StatusRecord; readonly unconfirmed: Set<Peer> } | null = null

  constructor(context: GossipContext, routing = publicRouting) {
    const { clock, network, pool } = context
    this.#context = context
    this.#routing = routing
    this.#timers = new TimerGroup(clock)
    this.#pollLimit = new TokenBucket(clock, 32, 2)
    this.#verifyLimit = new TokenBucket(clock, 4 * statusRecordsMax, 500)
    this.table = new StatusTable(clock, network, (key) => pool.memberOf?.(key) !== null)
  }

  /** Starts to publish this node's status. Call `refresh` whenever it may have changed. */
  report(source: StatusSource): void {
    this.#reporter = new StatusReporter(this.#context, source, (record, isChanged) => {
      if (this.table.add(record) !== 'accepted') return
      const id = this.table.idOf(record.key)
      this.#forward(id, null)
      if (!isChanged) return
      for (const peer of this.#sample(fanout)) this.#enqueue(peer, id)
    })
    this.#ownId = this.table.idOf(source.pair.key)
    const earlier = this.table.get(this.#ownId)
    if (earlier !== null) this.#reporter.observe(earlier)
  }

  /** Whether another machine uses this node's key. */
  get hasClone(): boolean {
    return this.#reporter?.hasClone === true
  }

  /** Asks a peer for the record that it holds of this node. */
  requestOwn(peer: Peer): void {
    if (this.#ownId === null || !this.#links.has(peer)) return
    peer.send(this.#routing.frames.want, statusWantFrame.encode([fromHex(this.#ownId)]))
  }

  refresh(): void {
    this.#reporter?.refresh()
  }

  /** Signs a new record now, changed or not. */
  async republish(): Promise<void> {
    await this.#reporter?.report(true)
  }

  /** Sends this node's status without delay, for a program that is about to exit. True if it is new. */
  async flush(): Promise<boolean> {
    const isChanged = (await this.#reporter?.report()) ?? false
    this.#sendOwnToAll()
    return isChanged
  }

  /**
   * Says that this server stops in good order, so that nobody takes it for lost. A busy peer drops
   * what it has not read when the connection closes, so each is asked to send the record back.
   */
  async leave(): Promise<void> {
    if (this.#ownId === null) return
    const earlier = this.table.get(this.#ownId)
    this.#reporter?.leave(earlier && this.table.reportOf(earlier.key))
    const own = this.table.get(this.#ownId)
    if (own === null) return
    this.#sendOwnToAll()
    const { clock } = this.#context
    const unconfirmed = new Set(this.#links.keys())
    this.#final = { record: own, unconfirmed }
    for (const peer of unconfirmed) this.requestOwn(peer)
    const [startMs, asked] = [clock.steadyMs(), unconfirmed.size]
    const isWaiting = (): boolean =>
      [...unconfirmed].some((peer) => this.#links.has(peer)) &&
      clock.steadyMs() - startMs < (unconfirmed.size < asked ? requestTimeoutMs : confirmTimeoutMs)
    while (isWaiting()) await sleep(clock, flushDelayMs / 5)
  }

  /** Most of its peers may be about to exit too, so a sample could miss the one that stays. */
  #sendOwnToAll(): void {
    if (this.#ownId !== null) for (const { outbox } of this.#links.values()) outbox.add(this.#ownId)
    this.#sendOutboxes()
  }

  /** Asks every reachable node for its current status, and for its changes in the next minute. */
  poll(): void {
    this.#relayPoll(this.#context.random.fill(alloc(8)), null)
  }

  joined(peer: Peer): void {
    if (((peer.hello?.features ?? 0) & this.#routing.feature) === 0) return
    this.#links.set(peer, {
      offered: 0,
      forwardUntilMs: -Infinity,
      outbox: new Set(),
      records: new TokenBucket(this.#context.clock, 3 * statusRecordsMax, 200),
      polls: new TokenBucket(this.#context.clock, 16, 1)
    })
    this.offer(peer)
    this.#scheduleOffer()
    if (this.#lastPoll !== null && this.#context.clock.steadyMs() < this.#lastPoll.untilMs) {
      peer.send(FRAME.statusPoll, statusPollFrame.encode(this.#lastPoll.id))
    }
  }

  left(peer: Peer): void {
    this.#links.delete(peer)
  }

  close(): void {
    this.#reporter?.close()
    this.#timers.close()
    this.#links.clear()
  }

  /** Throws `BAD_SIGNATURE`, because relays verify what they send. */
  handleRecords(peer: Peer, records: readonly StatusRecord[]): void {
    if (this.#links.get(peer)?.records.take(records.length) !== true) return
    const final = this.#final
    if (final && records.some(({ signature }) => equal(signature, final.record.signature)))
      final.unconfirmed.delete(peer)
    const sizeBefore = this.table.size
    for (const record of records) {
      const id = this.table.idOf(record.key)
      const isForeign = this.#reporter?.isForeign(record) === true
      if (!(isForeign || this.table.wants(id, record.seq)) || !this.#verifyLimit.take()) continue
      const isUpdate = this.table.get(id) !== null
      const turn = isUpdate ? this.#turnOf(record) : ''
      const result = this.table.add(record)
      if (result === 'rejected') throw new OtaError('BAD_SIGNATURE', 'invalid status signature')
      // The table ignores a clone's record unless it is the newest.
      if (isForeign && this.table.verifies(record)) this.#reporter?.observe(record)
      if (result === 'ignored') continue
      this.#forward(id, peer)
      if (!isUpdate) continue
      const hasStopped = this.table.reportOf(record.key)?.hasStopped === true
      if (hasStopped || turn !== this.#turnOf(record)) this.#passOn(id, peer)
    }
    if (this.table.size === sizeBefore || this.table.size > announceNodesMax) return
    this.#timers.once('announce', announceDelayMs, () => {
      for (const other of this.#links.keys()) this.offer(other)
    })
  }

  handleHave(peer: Peer, offers: readonly StatusOffer[]): void {
    if (!this.#links.has(peer)) return
    const wanted: Bytes[] = []
    for (const { id, seq } of offers) {
      const hex = toHex(id)
      if (this.#requested.get(hex) === seq || !this.table.wants(hex, seq)) continue
      this.#requested.set(hex, seq)
      evictOldest(this.#requested, statusRecordsMax)
      wanted.push(id)
    }
    if (wanted.length === 0) return
    peer.send(this.#routing.frames.want, statusWantFrame.encode(wanted))
    this.#timers.once('requests', requestTimeoutMs, () => this.#requested.clear())
  }

  handleWant(peer: Peer, ids: readonly Bytes[]): void {
    if (this.#links.get(peer)?.records.take(ids.length) === true) this.#send(peer, ids.map(toHex))
  }

  handlePoll(peer: Peer, id: Bytes): void {
    const link = this.#links.get(peer)
    if (link === undefined || this.#knownPolls.has(toHex(id))) return
    if (!link.polls.take() || !this.#pollLimit.take()) return
    link.forwardUntilMs = this.#context.clock.steadyMs() + forwardForMs
    this.#relayPoll(id, peer)
    this.#reporter?.renew()
  }

  /** For a table without polls of its own: the peer gets its changes as if it had polled. */
  followPoll(peer: Peer): void {
    const link = this.#links.get(peer)
    if (link?.polls.take() !== true) return
    link.forwardUntilMs = this.#context.clock.steadyMs() + forwardForMs
    this.offer(peer)
  }

  #relayPoll(id: Bytes, from: Peer | null): void {
    this.#knownPolls.add(toHex(id))
    evictOldest(this.#knownPolls, knownPollsMax)
    this.#lastPoll = { id, untilMs: this.#context.clock.steadyMs() + forwardForMs }
    const frame = statusPollFrame.encode(id)
    for (const peer of this.#links.keys()) if (peer !== from) peer.send(FRAME.statusPoll, frame)
  }

  #forward(id: string, from: Peer | null): void {
    const nowMs = this.#context.clock.steadyMs()
    for (const [peer, link] of this.#links) {
      if (peer === from) link.lastId = id
      // Two peers that send records of one key may be clones, and so learn of each other.
      else if (nowMs < link.forwardUntilMs || link.lastId === id) this.#enqueue(peer, id)
    }
  }

  /** Empty unless the node is a member that others may be waiting for. */
  #turnOf({ key }: StatusRecord): string {
    const turn = this.table.reportOf(key)?.faults?.turn
    const isAwaited = turn && turn.step !== 'failing' && this.#context.pool.memberOf?.(key)
    // The record of a crash needs no renewal.
    return isAwaited ? `${turn.step} ${isCrashStep(turn.step) ? 0 : turn.forMs}` : ''
  }

  /**
   * A server cannot repeat its final record, and its peers may be about to stop too. Whoever keeps
   * the record before it would tell a later reader that the server is lost. A member's step in a test
   * of the old version cannot wait for the next offer either.
   */
  #passOn(id: string, from: Peer): void {
    for (const peer of this.#sample(this.table.size > announceNodesMax ? fanout : Infinity))
      if (peer !== from) this.#enqueue(peer, id)
    if (this.#final !== null) this.#sendOutboxes()
  }

  #enqueue(peer: Peer, id: string): void {
    this.#links.get(peer)?.outbox.add(id)
    this.#timers.once('flush', flushDelayMs, () => this.#sendOutboxes())
  }

  #sendOutboxes(): void {
    for (const [receiver, { outbox }] of this.#links) {
      this.#send(receiver, [...outbox])
      outbox.clear()
    }
  }

  #send(peer: Peer, ids: readonly string[]): void {
    if (!this.#routing.mayReceive(peer)) return
    const records = ids.flatMap((id) => this.table.get(id) ?? [])
    for (let start = 0; start < records.length; start += statusBatchMax) {
      const batch = records.slice(start, start + statusBatchMax)
      peer.send(this.#routing.frames.records, statusFrame.encode(batch))
    }
  }

  /** Offers the records that have changed since the last offer to this peer. */
  offer(peer: Peer): void {
    const link = this.#links.get(peer)
    if (link === undefined || link.offered === this.table.version) return
    if (!this.#routing.mayReceive(peer)) return
    const changes = this.table.changesSince(link.offered)
    peer.send(this.#routing.frames.have, statusHaveFrame.encode(changes))
    link.offered = this.table.version
  }

  #scheduleOffer(): void {
    this.#timers.once('offer', offerIntervalMs, () => {
      this.table.prune()
      for (const peer of this.#sample(1)) this.offer(peer)
      if (this.#links.size > 0) this.#scheduleOffer()
    })
  }

  #sample(count: number): readonly Peer[] {
    const peers = [...this.#links.keys()].filter(this.#routing.mayReceive)
    return sampleItems(this.#context.random, peers, count)
  }
}
