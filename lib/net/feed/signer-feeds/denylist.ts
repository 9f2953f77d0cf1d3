import { fromText, toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'

export type DenyReason = 'fork' | 'junk'

/**
 * Feeds that must never be reopened, each stored as a file with its proof. Needed because hypercore
 * forgets on restart that it froze a core (S26, S29).
 */
export class FeedDenylist {
  readonly #disk: Disk
  readonly #folder: string
  readonly #feeds = new Map<string, DenyReason>()

  private constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  static async open(disk: Disk, folder: string): Promise<FeedDenylist> {
    const denylist = new FeedDenylist(disk, folder)
    for (const name of await disk.list(folder)) {
      const match = /^([0-9a-f]{64})\.(fork|junk)$/.exec(name)
      const [, feed, reason] = match ?? []
      if (feed !== undefined) denylist.#feeds.set(feed, reason === 'fork' ? 'fork' : 'junk')
    }
    return denylist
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
