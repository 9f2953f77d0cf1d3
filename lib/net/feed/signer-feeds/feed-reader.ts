import type Hypercore from 'hypercore'
import type Corestore from 'corestore'
import { copy, type Bytes } from '../../../core/base/bytes.ts'
import {
  feedBlockBytesMax,
  feedBlocksKept,
  feedBlocksRead,
  feedJunkBlocksMax
} from '../../../core/base/limits.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { noop } from '../../../core/base/noop.ts'
import { translateStoreError } from '../store-errors.ts'

export interface FeedAlarm {
  readonly code: Extract<Code, 'FEED_FORK' | 'FEED_JUNK' | 'FEED_DEAD'>
  readonly feed: Bytes
  /** Human-readable description. `FeedSet` prefixes it with the feed's name. */
  readonly text: string
}

type FatalAlarm = FeedAlarm & { readonly code: 'FEED_FORK' | 'FEED_JUNK' }

export interface FeedReaderEvents {
  /** Returns whether the block was useful. Too many useless blocks end the feed. */
  block(feed: Bytes, index: number, bytes: Bytes): Promise<boolean>
  /** The feed was rejected permanently. `proof` should be stored. */
  ended(alarm: FatalAlarm, proof: unknown): Promise<void>
  /** Called on each poll. `hasResponded` is true if the feed is available from peers. */
  polled(feed: Bytes, hasResponded: boolean): Promise<void>
}

export interface FeedReaderOptions {
  readonly key: Bytes
  /** Time after which an unavailable block is skipped. Also the fork check interval. */
  readonly withinMs: number
}

type State = 'reading' | 'forked' | 'junk' | 'closed'

/** Null if no peer delivered the block in time. */
type Usefulness = boolean | null

/** Old blocks are deleted this many at a time. */
const clearStep = 64

/**
 * Reads the newest blocks of one feed, and those that are appended. Peers exchange older statements
 * by id. Stops at a fork, an oversized block or 4,096 useless blocks in a row; blocks already
 * delivered remain valid. Forks are never followed, because hypercore would silently rewrite the
 * local copy.
 */
export class FeedReader {
  readonly key: Bytes
  readonly #clock: Clock
  readonly #store: Corestore
  readonly #events: FeedReaderEvents
  readonly #timeoutMs: number
  #core: Hypercore
  #state: State = 'reading'
  #nextIndex = 0
  /** The start of the blocks that were read last, if earlier ones were skipped. */
  #skippedEnd = 0
  #wantsEarlier: () => boolean = () => false
  /** Useless blocks at the end of the feed. */
  #useless = 0
  #pumping: Promise<void> | null = null
  #needsDrain = false
  #cancelPoll: () => void = noop
  #hasRead = false

  constructor(clock: Clock, store: Corestore, events: FeedReaderEvents, feed: FeedReaderOptions) {
    this.key = feed.key
    this.#timeoutMs = feed.withinMs
    this.#clock = clock
    this.#store = store
    this.#events = events
    this.#core = store.get({ key: feed.key, allowFork: false })
  }

  get state(): State {
    return this.#state
  }

  get length(): number {
    return this.#core.length
  }

  get peers(): number {
    return this.#core.peers.length
  }

  async open(): Promise<void> {
    this.#core.on('append', () => this.#pump())
    this.#core.on('peer-add', () => this.#pump())
    this.#core.on('conflict', (length, _fork, proof) => {
      this.#end('FEED_FORK', `two signed branches exist at length ${length}`, proof)
    })
    await this.#core.ready()
    this.#poll()
    this.#pump()
  }

  async close(): Promise<void> {
    if (this.#state === 'reading') this.#state = 'closed'
    this.#cancelPoll()
    await this.#core.close()
    await this.#pumping
  }

  /** Reads skipped blocks, newest first, for as long as `isWanted` returns true. */
  readEarlier(isWanted: () => boolean): void {
    this.#wantsEarlier = isWanted
    this.#pump()
  }

  /** Truncation emits no event, so the fork numbers of peers are polled. */
  #poll(): void {
    if (this.#state !== 'reading') return
    this.#cancelPoll = this.#clock.after(this.#timeoutMs, () => this.#poll())
    this.checkForFork()
    this.#pump()
    // An advertised length is not enough: a block must have been readable.
    const isAdvertised = this.#core.peers.some(({ remoteLength }) => remoteLength > 0)
    this.#events.polled(this.key, isAdvertised && this.#hasRead).catch(inBackground)
  }

  /** Ends the feed if a peer advertises a later fork. */
  checkForFork(): void {
    const forkedPeer = this.#core.peers.find((peer) => peer.remoteFork > this.#core.fork)
    if (forkedPeer === undefined || this.#state !== 'reading') return
    const text = `its owner truncated it and continued as fork ${forkedPeer.remoteFork}`
    const proof = { remoteFork: forkedPeer.remoteFork, peer: forkedPeer.remotePublicKey }
    this.#end('FEED_FORK', text, proof)
  }

  #pump(): void {
    this.#needsDrain = true
    if (this.#pumping !== null || this.#state !== 'reading') return
    this.#pumping = this.#drain()
      .catch(inBackground)
      .finally(() => {
        this.#pumping = null
      })
  }

  async #drain(): Promise<void> {
    while (this.#needsDrain && this.#state === 'reading') {
      this.#needsDrain = false
      if (this.#nextIndex < this.#core.length) await this.#readNew()
      if (this.#skippedEnd === 0 || !this.#wantsEarlier()) continue
      const results = await this.#readBefore(this.#skippedEnd, 0)
      if (results === null || results.includes(null)) continue
      this.#skippedEnd -= results.length
      this.#needsDrain = true
    }
  }

  /** Goes back from the end until enough blocks were useful, so that junk cannot hide them. */
  async #readNew(): Promise<void> {
    const [first, end] = [this.#nextIndex, this.#core.length]
    let [start, useful, trailing] = [end, 0, 0]
    while (start > first && useful < feedBlocksRead) {
      const results = await this.#readBefore(start, first)
      if (results === null) return
      start -= results.length
      for (const result of results.toReversed()) {
        if (result === true) useful++
        else if (result === false && useful === 0) trailing++
      }
      const isFarEnough = useful > 0 && end - start - trailing >= feedBlocksKept
      if (isFarEnough || results.includes(null) || trailing >= feedJunkBlocksMax) break
    }
    this.#nextIndex = end
    if (start > first) this.#skippedEnd = start
    this.#useless = trailing + (useful === 0 ? this.#useless : 0)
    if (this.#useless >= feedJunkBlocksMax)
      this.#end('FEED_JUNK', `${this.#useless} consecutive blocks were unusable`, {
        index: end - 1,
        useless: this.#useless
      })
    else await this.#clearOld()
  }

  /**
   * Delivers one batch of blocks in order, without waiting in between, so that their statements are
   * stored together. Returns null if it was interrupted.
   */
  async #readBefore(end: number, first: number): Promise<readonly Usefulness[] | null> {
    const start = Math.max(first, end - feedBlocksRead)
    const deliveries: Promise<Usefulness>[] = []
    for (let index = start; index < end && this.#state === 'reading'; index++) {
      // Without peers, wait. With peers, a missing block must not hold up later ones.
      if (this.#core.peers.length === 0 && !(await this.#core.has(index))) break
      const block = await this.#get(index)
      if (this.#core.closing !== null) break
      const delivery = this.#deliver(index, block)
      deliveries.push(delivery)
      if (block !== null && block.byteLength > feedBlockBytesMax) await delivery
      // Its error is thrown below.
      else delivery.catch(noop)
    }
    const results = await Promise.all(deliveries)
    return this.#state === 'reading' && results.length === end - start ? results : null
  }

  /** Block 0 stays: without it, hypercore also deletes the proofs that a shorter copy needs to grow. */
  async #clearOld(): Promise<void> {
    const end = this.#core.length - feedBlocksKept
    if (end > clearStep && (await this.#core.has(end - clearStep))) await this.#core.clear(1, end)
  }

  /**
   * Returns a block, or null on timeout or if a fork closed the session. A timed-out request stays
   * open, and its block is delivered if it arrives later.
   */
  async #get(index: number): Promise<Bytes | null> {
    const request = this.#request(index)
    let cancel = noop
    const timeout = new Promise<'late'>((resolve) => {
      cancel = this.#clock.after(this.#timeoutMs, () => resolve('late'))
    })
    const result = await Promise.race([request, timeout])
    cancel()
    if (result !== 'late') return result
    request
      .then(async (block) => {
        if (block !== null && this.#state === 'reading') await this.#deliver(index, block)
      })
      .catch(inBackground)
    return null
  }

  async #request(index: number): Promise<Bytes | null> {
    try {
      const block = await this.#core.get(index)
      return block === null ? null : copy(block)
    } catch (error) {
      if (this.#core.closing !== null) return null
      throw translateStoreError(error, 'read feed')
    }
  }

  async #deliver(index: number, block: Bytes | null): Promise<Usefulness> {
    if (block === null) return null
    if (block.byteLength > feedBlockBytesMax) {
      await this.#core.clear(index, index + 1)
      const text = `block ${index} has ${block.byteLength} bytes, at most ${feedBlockBytesMax}`
      this.#end('FEED_JUNK', text, { index, bytes: block.byteLength })
      return false
    }
    this.#hasRead = true
    return await this.#events.block(this.key, index, block)
  }

  #end(code: FatalAlarm['code'], text: string, proof: unknown): void {
    if (this.#state !== 'reading') return
    this.#state = code === 'FEED_FORK' ? 'forked' : 'junk'
    this.#cancelPoll()
    this.#finish({ code, feed: this.key, text }, proof).catch(inBackground)
  }

  async #finish(alarm: FatalAlarm, proof: unknown): Promise<void> {
    await this.#core.close()
    if (alarm.code === 'FEED_FORK') await this.#deliverStored()
    await this.#events.ended(alarm, proof)
  }

  /** Delivers the blocks stored before the fork, whose statements remain valid. */
  async #deliverStored(): Promise<void> {
    const passiveStore = this.#store.session({ active: false })
    const core = passiveStore.get({ key: this.key, allowFork: false, active: false })
    try {
      await core.ready()
      this.#nextIndex = Math.max(this.#nextIndex, core.length - feedBlocksKept)
      for (; this.#nextIndex < core.length; this.#nextIndex += 1) {
        const block = await core.get(this.#nextIndex, { wait: false })
        if (block === null || block.byteLength > feedBlockBytesMax) continue
        await this.#events.block(this.key, this.#nextIndex, copy(block))
      }
    } finally {
      await core.close()
    }
  }
}
