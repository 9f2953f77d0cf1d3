import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { feedsMax } from '../../../core/base/limits.ts'
import type { Clock, Disk, Log } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { CoreManager } from '../core-manager.ts'
import { FeedDenylist } from './denylist.ts'
import { withStoreErrors } from '../store-errors.ts'
import { OwnFeed } from './own-feed.ts'
import { FeedLivenessStore } from './liveness-store.ts'
import { FeedReader, type FeedAlarm, type FeedReaderEvents } from './feed-reader.ts'

/**
 * Called in order for each block of a feed: a statement, or an attestation (first byte 0x01).
 * Returns whether the block was useful. Junk detection relies on this, because a stolen feed key
 * can write blocks that look well-formed (S27).
 */
export type BlockListener = (feed: Bytes, index: number, bytes: Bytes) => Promise<boolean> | boolean

export interface FeedView {
  readonly key: Bytes
  /** Forked and junk feeds stay closed permanently, across restarts. */
  readonly state: 'reading' | 'forked' | 'junk'
  /** No peer has served the feed in seven days of connected time. It is still followed. */
  readonly isDead: boolean
  readonly length: number
  /** Number of connections that replicate it. */
  readonly peers: number
}

export interface FeedSetOptions {
  readonly disk: Disk
  /** Holds the denylist, high-water marks and liveness records. */
  readonly folder: string
  /** Block timeout for `FeedReader`. */
  readonly withinMs: number
  readonly hasPeers: () => boolean
}

/** Reads the feeds listed in the trust as one combined source, and opens a signer's own feed. */
export class FeedSet {
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Log
  readonly #cores: CoreManager
  readonly #folder: string
  readonly #withinMs: number
  readonly #hasPeers: () => boolean
  readonly #readers = new Map<string, FeedReader>()
  readonly #ownFeeds = new Map<string, OwnFeed>()
  readonly #blockListeners = new Set<BlockListener>()
  readonly #alarmListeners = new Set<(alarm: FeedAlarm) => void>()
  /** Feeds in the trust that are on the denylist. */
  #deniedKeys: readonly Bytes[] = []
  /** Feeds that have raised an alarm since startup, so a new trust does not repeat it. */
  readonly #alarmed = new Set<string>()
  readonly #lastPollMs = new Map<string, number>()
  #denylist: FeedDenylist | null = null
  #liveness: FeedLivenessStore | null = null

  constructor(clock: Clock, log: Log, cores: CoreManager, options: FeedSetOptions) {
    this.#clock = clock
    this.#log = log
    this.#cores = cores
    this.#disk = options.disk
    this.#folder = options.folder
    this.#withinMs = options.withinMs
    this.#hasPeers = options.hasPeers
  }

  async open(): Promise<void> {
    this.#denylist = await FeedDenylist.open(this.#disk, this.#folder)
    this.#liveness = await FeedLivenessStore.open(this.#disk, this.#folder)
  }

  async close(): Promise<void> {
    for (const reader of this.#readers.values()) await reader.close()
    this.#readers.clear()
    for (const own of this.#ownFeeds.values()) await own.close()
    this.#ownFeeds.clear()
    await this.#liveness?.close()
  }

  onBlock(listener: BlockListener): () => void {
    this.#blockListeners.add(listener)
    return () => this.#blockListeners.delete(listener)
  }

  onAlarm(listener: (alarm: FeedAlarm) => void): () => void {
    this.#alarmListeners.add(listener)
    return () => this.#alarmListeners.delete(listener)
  }

  /** Replaces the set of feeds being read. Denylisted feeds stay closed and raise an alarm. */
  async openFeeds(keys: readonly Bytes[]): Promise<void> {
    if (keys.length > feedsMax) {
      const facts = { have: keys.length, max: feedsMax }
      throw new OtaError('OVER_LIMIT', `a network has at most ${feedsMax} feeds`, { facts })
    }
    const wanted = new Set(keys.map(toHex))
    for (const [name, reader] of this.#readers) {
      if (wanted.has(name)) continue
      this.#readers.delete(name)
      this.#lastPollMs.delete(name)
      await reader.close()
    }
    this.#deniedKeys = keys.filter((key) => this.#isDenied(key))
    for (const key of keys) {
      if (this.#isDenied(key)) this.#reportDenied(key)
      else await this.#openReader(key)
    }
  }

  feeds(): FeedView[] {
    const read = [...this.#readers.values()].map((reader) => ({
      key: reader.key,
      state: this.#stateOf(reader),
      isDead: this.#isDead(reader.key),
      length: reader.length,
      peers: reader.peers
    }))
    const denied = this.#deniedKeys.map((key) => ({
      key,
      state: this.#denylist?.reason(key) === 'fork' ? ('forked' as const) : ('junk' as const),
      isDead: false,
      length: 0,
      peers: 0
    }))
    return [...read, ...denied]
  }

  /** Checks for truncated feeds now instead of at the next poll. */
  checkForForks(): void {
    for (const reader of this.#readers.values()) reader.checkForFork()
  }

  /** The proof stored when the feed was denylisted, or null. */
  async proofAgainst(feed: Bytes): Promise<string | null> {
    return (await this.#denylist?.proof(feed)) ?? null
  }

  async ownFeed(pair: KeyPair): Promise<OwnFeed> {
    const name = toHex(pair.key)
    const existing = this.#ownFeeds.get(name)
    if (existing !== undefined) return existing
    await this.#disk.makeFolder(this.#folder)
    const options = { pair, folder: this.#folder }
    const own = new OwnFeed(this.#clock, this.#disk, this.#cores.store, options)
    this.#ownFeeds.set(name, own)
    await own.open()
    return own
  }

  #stateOf(reader: FeedReader): FeedView['state'] {
    const reason = this.#denylist?.reason(reader.key) ?? null
    if (reason !== null) return reason === 'fork' ? 'forked' : 'junk'
    return reader.state === 'closed' ? 'reading' : reader.state
  }

  /** Denylisted before it was opened. A feed denylisted while open keeps its reader. */
  #isDenied(key: Bytes): boolean {
    return !this.#readers.has(toHex(key)) && (this.#denylist?.reason(key) ?? null) !== null
  }

  #isDead(key: Bytes): boolean {
    return this.#liveness?.get(key).isDead === true && !this.#isOwn(key)
  }

  /** The denylist survives a restart, so the alarm is raised again (S26). */
  #reportDenied(key: Bytes): void {
    const name = toHex(key)
    if (this.#alarmed.has(name)) return
    this.#alarmed.add(name)
    const reason = this.#denylist?.reason(key) ?? 'junk'
    this.#log('feed-shut', { feed: name, reason })
    const code = reason === 'fork' ? 'FEED_FORK' : 'FEED_JUNK'
    this.#raiseAlarm({ code, feed: key, text: 'was dropped earlier and stays closed' })
  }

  async #openReader(key: Bytes): Promise<void> {
    const name = toHex(key)
    if (this.#readers.has(name)) return
    const reader = new FeedReader(this.#clock, this.#cores.store, this.#readerEvents(), {
      key,
      withinMs: this.#withinMs
    })
    this.#readers.set(name, reader)
    await withStoreErrors('open feed', async () => await reader.open())
  }

  /** Includes the feed's name, so the operator knows which one needs attention. */
  #raiseAlarm({ code, feed, text }: FeedAlarm): void {
    const alarm = { code, feed, text: `feed ${toZ32(feed)}: ${text}` }
    this.#log(code, { feed: toHex(feed), text: alarm.text })
    for (const listener of this.#alarmListeners) listener(alarm)
  }

  async #updateLiveness(feed: Bytes, hasResponded: boolean): Promise<void> {
    const name = toHex(feed)
    const nowMs = this.#clock.steadyMs()
    const elapsedMs = nowMs - (this.#lastPollMs.get(name) ?? nowMs)
    this.#lastPollMs.set(name, nowMs)
    if (this.#liveness === null || this.#isOwn(feed)) return
    const observation = { elapsedMs, hasPeers: this.#hasPeers(), hasResponded }
    const { before, after } = await this.#liveness.observe(feed, observation)
    if (before.isDead && !after.isDead) {
      this.#log('feed-back', { feed: name })
      this.#alarmed.delete(name)
    }
    if (after.isDead && !this.#alarmed.has(name)) {
      this.#alarmed.add(name)
      const text = 'no peer has served it for seven days; publish a trust that lists another feed'
      this.#raiseAlarm({ code: 'FEED_DEAD', feed, text })
    }
  }

  #readerEvents(): FeedReaderEvents {
    return {
      block: async (feed, index, bytes) => {
        let useful = this.#blockListeners.size === 0
        for (const listener of this.#blockListeners) {
          if (await listener(feed, index, bytes)) useful = true
        }
        return useful
      },
      ended: async (alarm, proof) => {
        const reason = alarm.code === 'FEED_FORK' ? 'fork' : 'junk'
        await this.#denylist?.add(alarm.feed, reason, proof)
        this.#alarmed.add(toHex(alarm.feed))
        this.#raiseAlarm(alarm)
        // Delete the local copy so that this node does not serve a forked branch.
        if (!this.#isOwn(alarm.feed)) this.#cores.erase(alarm.feed).catch(inBackground)
      },
      polled: async (feed, hasResponded) => await this.#updateLiveness(feed, hasResponded)
    }
  }

  #isOwn(feed: Bytes): boolean {
    return [...this.#ownFeeds.values()].some((own) => toHex(own.key) === toHex(feed))
  }
}
