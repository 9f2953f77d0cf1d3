import { toHex, type Bytes } from '../base/bytes.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { compareOrder } from '../trust/state/release-order.ts'
import { authorityDigest } from '../trust/queries/state-digest.ts'
import type { StatementStore, ChannelHeight } from './statement-store.ts'

/** Enough for a day of changes, which is the maximum age of a beacon. */
const maxDigests = 64

/** Durable history of the trust state: recent digests and the height of each channel. */
export class TrustStateHistory {
  readonly #files: Pick<StatementStore, 'writeSeen' | 'writeDigests'>
  #heights: ReadonlyMap<string, ChannelHeight>
  /** Oldest first. */
  #digests: readonly string[]

  constructor(
    files: Pick<StatementStore, 'writeSeen' | 'writeDigests'>,
    heights: ReadonlyMap<string, ChannelHeight>,
    digests: readonly string[]
  ) {
    this.#files = files
    this.#heights = heights
    this.#digests = digests
  }

  /** Whether `digest` matches one of the last 64 trust states. */
  hadDigest(digest: Bytes): boolean {
    return this.#digests.includes(toHex(digest))
  }

  /** The highest (epoch, seq) that was ever admitted in a channel. */
  height(channel: string): ChannelHeight | null {
    return this.#heights.get(channel) ?? null
  }

  /** Records the state's digest. A repeated digest moves to the end. */
  async recordDigest(trustState: TrustState): Promise<void> {
    const digest = toHex(authorityDigest(trustState))
    if (this.#digests.at(-1) === digest) return
    const others = this.#digests.filter((other) => other !== digest)
    const digests = [...others, digest].slice(-maxDigests)
    await this.#files.writeDigests(digests)
    this.#digests = digests
  }

  /** Raises the heights. `adoptedChanged` forces a write, as the file also holds that trust. */
  async recordHeights(trustState: TrustState, adoptedChanged: boolean): Promise<void> {
    const heights = new Map(this.#heights)
    for (const { body } of trustState.releases) {
      const current = heights.get(body.channel)
      if (current !== undefined && compareOrder(body, current) <= 0) continue
      heights.set(body.channel, { epoch: body.epoch, seq: body.seq })
    }
    const hasRisen = [...heights].some(([channel, height]) => this.#heights.get(channel) !== height)
    if (!hasRisen && !adoptedChanged) return
    await this.#files.writeSeen(trustState, heights)
    this.#heights = heights
  }
}
