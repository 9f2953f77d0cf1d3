import { toHex, fromText, toText, type Bytes, equal } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { feedsMax } from '../../../core/base/limits.ts'
import type { Clock, Disk, Log } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { HOUR, DAY, MINUTE } from '../../../core/base/units.ts'
import * as json from '../../../core/records/json-format.ts'
import type { CoreManager } from '../core-manager.ts'
import { withStoreErrors } from '../store-errors.ts'
import { markPath, OwnFeed } from './own-feed.ts'
import { FeedReader, type FeedAlarm, type FeedReaderEvents } from './feed-reader.ts'

/** Connected time for which a feed must be unavailable. */
const deadAfterMs = 7 * DAY
/** Caps each interval, so that time spent suspended is not counted. */
const maxIntervalMs = MINUTE
/** A crash loses at most this much accumulated silence. */
const saveIntervalMs = HOUR

/**
 * Called for each block that is read from a feed: a statement, or an attestation (first byte 0x01).
 * Returns whether the block was useful. Junk detection relies on this, because a stolen feed key
 * can write blocks that look well-formed.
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

export type AlarmListener = (alarm: FeedAlarm) => void

/** Owned by the store, so that they outlast a reopening. */
export interface FeedListeners {
  readonly blockListeners: Set<BlockListener>
  readonly alarmListeners: Set<AlarmListener>
}

interface FeedSetDeps extends FeedListeners {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
  readonly cores: CoreManager
  /** Holds the denylist, high-water marks and liveness records. */
  readonly folder: string
  /** Block timeout for `FeedReader`. */
  readonly withinMs: number
  readonly hasPeers: () => boolean
}

/** Reads the feeds listed in the trust as one combined source, and opens a signer's own feed. */
export class FeedSet {
  readonly denylist: FeedDenylist
  readonly #deps: FeedSetDeps
  readonly #liveness: FeedLivenessStore
  readonly #readers = new Map<string, FeedReader>()
  readonly #ownFeeds = new Map<string, OwnFeed>()
  /** Feeds in the trust that are on the denylist. */
  #deniedKeys: readonly Bytes[] = []
  /** Feeds that have raised an alarm since startup, so a new trust does not repeat it. */
  readonly #alarmed = new Set<string>()
  readonly #lastPollMs = new Map<string, number>()

  constructor(deps: FeedSetDeps) {
    this.#deps = deps
    this.denylist = new FeedDenylist(deps.disk, deps.folder)
    this.#liveness = new FeedLivenessStore(deps.disk, deps.folder)
  }

  async open(): Promise<void> {
    await this.denylist.load()
    await this.#liveness.load()
  }

  async close(): Promise<void> {
    for (const reader of this.#readers.values()) await reader.close()
    this.#readers.clear()
    for (const own of this.#ownFeeds.values()) await own.close()
    this.#ownFeeds.clear()
    await this.#liveness.close()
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
      state: this.denylist.reason(key) === 'fork' ? ('forked' as const) : ('junk' as const),
      isDead: false,
      length: 0,
      peers: 0
    }))
    return [...read, ...denied]
  }

  readEarlier(isWanted: () => boolean): void {
    for (const reader of this.#readers.values()) reader.readEarlier(isWanted)
  }

  /** Checks for truncated feeds now instead of at the next poll. */
  checkForForks(): void {
    for (const reader of this.#readers.values()) reader.checkForFork()
  }

  async ownFeed(pair: KeyPair): Promise<OwnFeed> {
    const name = toHex(pair.key)
    const existing = this.#ownFeeds.get(name)
    if (existing !== undefined) return existing
    const { clock, disk, cores, folder } = this.#deps
    await disk.makeFolder(folder)
    const own = new OwnFeed(clock, disk, cores.store, { pair, folder })
    this.#ownFeeds.set(name, own)
    await own.open()
    return own
  }

  #stateOf(reader: FeedReader): FeedView['state'] {
    const reason = this.denylist.reason(reader.key)
    if (reason !== null) return reason === 'fork' ? 'forked' : 'junk'
    return reader.state === 'closed' ? 'reading' : reader.state
  }

  /** Denylisted before it was opened. A feed denylisted while open keeps its reader. */
  #isDenied(key: Bytes): boolean {
    return !this.#readers.has(toHex(key)) && this.denylist.reason(key) !== null
  }

  #isDead(key: Bytes): boolean {
    return this.#liveness.get(key).isDead && !this.#isOwn(key)
  }

  /** The denylist survives a restart, so the alarm is raised again. */
  #reportDenied(key: Bytes): void {
    const name = toHex(key)
    if (this.#alarmed.has(name)) return
    this.#alarmed.add(name)
    const reason = this.denylist.reason(key) ?? 'junk'
    this.#deps.log('feed-shut', { feed: name, reason })
    const code = reason === 'fork' ? 'FEED_FORK' : 'FEED_JUNK'
    this.#raiseAlarm({ code, feed: key, text: 'was dropped earlier and stays closed' })
  }

  async #openReader(key: Bytes): Promise<void> {
    const name = toHex(key)
    if (this.#readers.has(name)) return
    const { clock, cores, withinMs } = this.#deps
    const reader = new FeedReader(clock, cores.store, this.#readerEvents(), { key, withinMs })
    this.#readers.set(name, reader)
    await withStoreErrors('open feed', async () => await reader.open())
  }

  /** Includes the feed's name, so the operator knows which one needs attention. */
  #raiseAlarm({ code, feed, text }: FeedAlarm): void {
    const alarm = { code, feed, text: `feed ${toZ32(feed)}: ${text}` }
    this.#deps.log(code, { feed: toHex(feed), text: alarm.text })
    for (const listener of this.#deps.alarmListeners) listener(alarm)
  }

  async #updateLiveness(feed: Bytes, hasResponded: boolean): Promise<void> {
    const name = toHex(feed)
    const nowMs = this.#deps.clock.steadyMs()
    const elapsedMs = nowMs - (this.#lastPollMs.get(name) ?? nowMs)
    this.#lastPollMs.set(name, nowMs)
    if (this.#isOwn(feed)) return
    const observation = { elapsedMs, hasPeers: this.#deps.hasPeers(), hasResponded }
    const { before, after } = await this.#liveness.observe(feed, observation)
    if (before.isDead && !after.isDead) {
      this.#deps.log('feed-back', { feed: name })
      this.#alarmed.delete(name)
    }
    if (after.isDead && !this.#alarmed.has(name)) {
      this.#alarmed.add(name)
      const text =
        'no peer has served it for seven days; replace it: ota-publish trust propose --new-feed'
      this.#raiseAlarm({ code: 'FEED_DEAD', feed, text })
    }
  }

  #readerEvents(): FeedReaderEvents {
    return {
      block: async (feed, index, bytes) => {
        let useful = this.#deps.blockListeners.size === 0
        for (const listener of this.#deps.blockListeners) {
          if (await listener(feed, index, bytes)) useful = true
        }
        return useful
      },
      ended: async (alarm, proof) => {
        const reason = alarm.code === 'FEED_FORK' ? 'fork' : 'junk'
        await this.denylist.add(alarm.feed, reason, proof)
        this.#alarmed.add(toHex(alarm.feed))
        this.#raiseAlarm(alarm)
        // Delete the local copy so that this node does not serve a forked branch.
        const mark = await this.#deps.disk.stat(markPath(this.#deps.folder, alarm.feed))
        if (mark === null && !this.#isOwn(alarm.feed))
          this.#deps.cores.erase(alarm.feed).catch(inBackground)
      },
      polled: async (feed, hasResponded) => await this.#updateLiveness(feed, hasResponded)
    }
  }

  #isOwn(feed: Bytes): boolean {
    return [...this.#ownFeeds.values()].some((own) => equal(own.key, feed))
  }
}

type DenyReason = 'fork' | 'junk'

/** Versions before 0.16.0 took a long history for junk, so such a feed is judged again. */
const outdatedJunkProof = /^\{"index":\d+\}$/m

/**
 * Feeds that must never be reopened, each stored as a file with its proof. Needed because hypercore
 * forgets on restart that it froze a core.
 */
class FeedDenylist {
  readonly #disk: Disk
  readonly #folder: string
  readonly #feeds = new Map<string, DenyReason>()

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  async load(): Promise<void> {
    for (const name of await this.#disk.list(this.#folder)) {
      const [, feed, reason] = /^([0-9a-f]{64})\.(fork|junk)$/.exec(name) ?? []
      if (feed === undefined) continue
      const path = `${this.#folder}/${name}`
      const proof = reason === 'junk' ? await this.#disk.read(path) : null
      if (proof !== null && outdatedJunkProof.test(toText(proof))) await this.#disk.remove(path)
      else this.#feeds.set(feed, reason === 'fork' ? 'fork' : 'junk')
    }
  }

  reason(feed: Bytes): DenyReason | null {
    return this.#feeds.get(toHex(feed)) ?? null
  }

  /** Persists the entry before returning. Does nothing if the feed is already listed. */
  async add(feed: Bytes, reason: DenyReason, proof: unknown): Promise<void> {
    const hex = toHex(feed)
    if (this.#feeds.has(hex)) return
    this.#feeds.set(hex, reason)
    await this.#disk.makeFolder(this.#folder)
    const text = `${JSON.stringify(proof, bytesAsHex)}\n`
    await this.#disk.writeDurable(`${this.#folder}/${hex}.${reason}`, fromText(text))
  }

  /** The stored proof as JSON text, or null. */
  async proof(feed: Bytes): Promise<string | null> {
    const reason = this.reason(feed)
    if (reason === null) return null
    const bytes = await this.#disk.read(`${this.#folder}/${toHex(feed)}.${reason}`)
    return bytes === null ? null : toText(bytes)
  }
}

/** JSON replacer. Also handles Buffers, which arrive as `{"type":"Buffer","data":[…]}`. */
function bytesAsHex(_name: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return toHex(value)
  if (typeof value !== 'object' || value === null || !('data' in value)) return value
  const { data } = value
  return Array.isArray(data) ? toHex(Uint8Array.from(data as number[])) : value
}

export interface FeedLiveness {
  /** Connected time since the feed was last available, accumulated across restarts. */
  readonly silentMs: number
  readonly isDead: boolean
}

export const initialLiveness: FeedLiveness = { silentMs: 0, isDead: false }

interface FeedObservation {
  /** Time since the previous observation. */
  readonly elapsedMs: number
  /** Without peers, silence says nothing about the feed. */
  readonly hasPeers: boolean
  /** A peer has the feed, and this node has read at least one of its blocks. */
  readonly hasResponded: boolean
}

/** Applies one observation. A dead feed recovers as soon as it is available again. */
export function updateLiveness(
  liveness: FeedLiveness,
  { elapsedMs, hasPeers, hasResponded }: FeedObservation
): FeedLiveness {
  if (hasResponded) return initialLiveness
  if (!hasPeers) return liveness
  const silentMs = Math.min(deadAfterMs, liveness.silentMs + Math.min(elapsedMs, maxIntervalMs))
  return { silentMs, isDead: silentMs >= deadAfterMs }
}

const fileFormat = json.object<FeedLiveness>({
  silentMs: ['silentMs', json.count],
  isDead: ['isDead', json.boolean]
})

/**
 * Persists the liveness of each feed, so that a node that restarts daily still detects a dead feed
 * after seven days.
 */
class FeedLivenessStore {
  readonly #disk: Disk
  readonly #folder: string
  readonly #states = new Map<string, FeedLiveness>()
  /** The `silentMs` last saved for each feed. */
  readonly #savedMs = new Map<string, number>()
  readonly #queue = new SerialQueue()

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  async load(): Promise<void> {
    for (const file of await this.#disk.list(this.#folder)) {
      const [, name] = /^([0-9a-f]{64})\.silent$/.exec(file) ?? []
      const bytes = name === undefined ? null : await this.#disk.read(`${this.#folder}/${file}`)
      // An unreadable file restarts the count, which only delays the alarm.
      const liveness = bytes === null ? null : json.parseOr(fileFormat, toText(bytes), () => null)
      if (name === undefined || liveness === null) continue
      this.#states.set(name, liveness)
      this.#savedMs.set(name, liveness.silentMs)
    }
  }

  get(feed: Bytes): FeedLiveness {
    return this.#states.get(toHex(feed)) ?? initialLiveness
  }

  /** Applies an observation. A change of state is saved before this returns. */
  async observe(
    feed: Bytes,
    observation: FeedObservation
  ): Promise<{ readonly before: FeedLiveness; readonly after: FeedLiveness }> {
    const name = toHex(feed)
    const before = this.get(feed)
    const after = updateLiveness(before, observation)
    this.#states.set(name, after)
    const saved = this.#savedMs.get(name) ?? 0
    const isDue = after.silentMs >= saved + saveIntervalMs || after.isDead !== before.isDead
    if (isDue || after.silentMs < saved) await this.#save(name)
    return { before, after }
  }

  /** Saves any unsaved silence. */
  async close(): Promise<void> {
    for (const [name, { silentMs }] of this.#states) {
      if (silentMs !== (this.#savedMs.get(name) ?? 0)) await this.#save(name)
    }
    await this.#queue.idle()
  }

  /** Writes are serialised and use the latest value, so a stale one cannot win. */
  async #save(name: string): Promise<void> {
    this.#savedMs.set(name, this.#states.get(name)?.silentMs ?? 0)
    await this.#queue.run(() => this.#writeFile(name))
  }

  async #writeFile(name: string): Promise<void> {
    const liveness = this.#states.get(name) ?? initialLiveness
    const file = `${this.#folder}/${name}.silent`
    if (liveness.silentMs === 0) return await this.#disk.remove(file)
    await this.#disk.makeFolder(this.#folder)
    await this.#disk.writeDurable(file, fromText(`${json.stringify(fileFormat, liveness)}\n`))
  }
}
