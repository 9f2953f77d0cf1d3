import { toHex, type Bytes } from '../base/bytes.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { compareOrder } from '../trust/belief/order.ts'
import { authorityDigest } from '../trust/views/digest.ts'
import type { Files, Height } from './files.ts'

/** Own beliefs remembered; a beacon is at most a day old, and a day has fewer changes. */
const digestsKept = 64

/** What this node has believed before, on disk before anybody hears of it. */
export class Past {
  readonly #files: Pick<Files, 'writeSeen' | 'writeDigests'>
  #heights: ReadonlyMap<string, Height>
  /** The newest last. */
  #digests: readonly string[]

  constructor(
    files: Pick<Files, 'writeSeen' | 'writeDigests'>,
    heights: ReadonlyMap<string, Height>,
    digests: readonly string[]
  ) {
    this.#files = files
    this.#heights = heights
    this.#digests = digests
  }

  /** Whether this was the digest of one of the last 64 beliefs. */
  hadDigest(digest: Bytes): boolean {
    return this.#digests.includes(toHex(digest))
  }

  /** The highest (epoch, seq) that was ever admitted in a channel. */
  height(channel: string): Height | null {
    return this.#heights.get(channel) ?? null
  }

  /** Remembers the digest; one that comes again counts as the newest. */
  async noteDigest(believed: Believed): Promise<void> {
    const digest = toHex(authorityDigest(believed))
    if (this.#digests.at(-1) === digest) return
    const others = this.#digests.filter((one) => one !== digest)
    const digests = [...others, digest].slice(-digestsKept)
    await this.#files.writeDigests(digests)
    this.#digests = digests
  }

  /** The heights never fall. `isMoved`: the checkpoint that lies beside them is another one. */
  async noteHeights(believed: Believed, isMoved: boolean): Promise<void> {
    const heights = new Map(this.#heights)
    for (const { body } of believed.releases) {
      const held = heights.get(body.channel)
      if (held !== undefined && compareOrder(body, held) <= 0) continue
      heights.set(body.channel, { epoch: body.epoch, seq: body.seq })
    }
    const hasRisen = [...heights].some(([channel, height]) => this.#heights.get(channel) !== height)
    if (!hasRisen && !isMoved) return
    await this.#files.writeSeen(believed, heights)
    this.#heights = heights
  }
}
