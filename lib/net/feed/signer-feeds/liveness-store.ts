import { fromText, toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { HOUR } from '../../../core/base/units.ts'
import {
  initialLiveness,
  updateLiveness,
  type FeedObservation,
  type FeedLiveness
} from './liveness.ts'
import * as json from '../../../core/records/json-format.ts'

/** A crash loses at most this much accumulated silence. */
const saveIntervalMs = HOUR

const fileFormat = json.object<FeedLiveness>({
  silentMs: ['silentMs', json.count],
  isDead: ['isDead', json.boolean]
})

/**
 * Persists the liveness of each feed, so that a node that restarts daily still detects a dead feed
 * after seven days (S35).
 */
export class FeedLivenessStore {
  readonly #disk: Disk
  readonly #folder: string
  readonly #states = new Map<string, FeedLiveness>()
  /** The `silentMs` last saved for each feed. */
  readonly #savedMs: Map<string, number>
  readonly #queue = new SerialQueue()

  private constructor(disk: Disk, folder: string, saved: ReadonlyMap<string, FeedLiveness>) {
    this.#disk = disk
    this.#folder = folder
    for (const [name, liveness] of saved) this.#states.set(name, liveness)
    this.#savedMs = new Map([...saved].map(([name, { silentMs }]) => [name, silentMs]))
  }

  static async open(disk: Disk, folder: string): Promise<FeedLivenessStore> {
    const saved = new Map<string, FeedLiveness>()
    for (const file of await disk.list(folder)) {
      const [, name] = /^([0-9a-f]{64})\.silent$/.exec(file) ?? []
      const bytes = name === undefined ? null : await disk.read(`${folder}/${file}`)
      // An unreadable file restarts the count, which only delays the alarm.
      const liveness = bytes === null ? null : json.parseOr(fileFormat, toText(bytes), () => null)
      if (name !== undefined && liveness !== null) saved.set(name, liveness)
    }
    return new FeedLivenessStore(disk, folder, saved)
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
