import Hypercore from 'hypercore'
import type Corestore from 'corestore'
import { equal, fromHex, fromText, toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { feedBlockBytesMax } from '../../../core/base/limits.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { sleep } from '../../../core/base/sleep.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'
import { withStoreErrors } from '../store-errors.ts'
import * as json from '../../../core/records/json-format.ts'

/** Poll interval while waiting for peers to report their lengths. */
const pollIntervalMs = 200

/** The greatest length this feed is known to have had. */
interface HighWaterMark {
  readonly length: number
  readonly treeHash: Bytes
}

const markFormat = json.object<HighWaterMark>({
  length: ['length', json.count],
  treeHash: ['treeHash', json.converted(json.matching(/^[0-9a-f]{64}$/), fromHex, toHex)]
})

/**
 * The feed that a signer writes. Its length is also synced to a file outside the store, because a
 * store can silently lose its tail or be restored from a backup. Appending to a shorter copy would
 * fork the feed permanently.
 */
export class OwnFeed {
  readonly key: Bytes
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #markFile: string
  readonly #core: Hypercore
  #mark: HighWaterMark | null = null
  readonly #queue = new SerialQueue()

  constructor(clock: Clock, disk: Disk, store: Corestore, own: { pair: KeyPair; folder: string }) {
    this.#clock = clock
    this.#disk = disk
    const { key, secret } = own.pair
    const manifest = { version: 1, signers: [{ publicKey: key }] }
    const keyPair = { publicKey: key, secretKey: secret }
    this.key = Hypercore.key(manifest)
    this.#markFile = markPath(own.folder, this.key)
    this.#core = store.get({ manifest, keyPair, allowFork: false })
  }

  get length(): number {
    return this.#core.length
  }

  async open(): Promise<void> {
    await withStoreErrors('open own feed', async () => await this.#core.ready())
    this.#mark = decodeMark(await this.#disk.read(this.#markFile))
  }

  async close(): Promise<void> {
    await this.#queue.idle()
    await this.#core.close()
  }

  /**
   * Waits up to `withinMs` for `peers` peers and catches up with the longest copy. Returns how many
   * answered. Call before the first append after an unclean stop, or if the key may be in use
   * elsewhere.
   */
  async settle(options: { readonly peers: number; readonly withinMs: number }): Promise<number> {
    const endMs = this.#clock.steadyMs() + options.withinMs
    for (;;) {
      const answered = this.#core.peers.filter((peer) => peer.remoteSynced).length
      const longest = this.#longestRemote()
      const behind = longest > this.#core.length
      if (behind) {
        await Promise.race([
          this.#core.update({ wait: true, force: true }),
          sleep(this.#clock, pollIntervalMs)
        ])
      }
      if (answered >= options.peers && this.#core.length >= longest) return answered
      if (this.#clock.steadyMs() >= endMs) return answered
      await sleep(this.#clock, pollIntervalMs)
    }
  }

  /**
   * Appends a block, persists the high-water mark and returns the block's index. Throws
   * `OVER_LIMIT` above 64 KiB. Throws `EQUIVOCATION` if the local copy is behind or differs from
   * the mark, or is shorter than a connected peer's.
   */
  async append(block: Bytes): Promise<number> {
    return await this.#queue.run(() => this.#appendNow(block))
  }

  async #appendNow(block: Bytes): Promise<number> {
    if (block.byteLength > feedBlockBytesMax) {
      const facts = { have: block.byteLength, max: feedBlockBytesMax }
      throw new OtaError('OVER_LIMIT', 'a feed block has more than 64 KiB', { facts })
    }
    const conflict = await this.#findConflict()
    if (conflict !== null) throw forkError(conflict)
    const { length } = await withStoreErrors('append', async () => await this.#core.append(block))
    const treeHash = await this.#core.treeHash(length)
    const text = `${json.stringify(markFormat, { length, treeHash })}\n`
    await this.#disk.writeDurable(this.#markFile, fromText(text))
    this.#mark = { length, treeHash }
    return length - 1
  }

  /** Whether the local copy includes every block known to exist, so that `append` is allowed. */
  async isCurrent(): Promise<boolean> {
    return (await this.#findConflict()) === null
  }

  async #findConflict(): Promise<string | null> {
    const have = this.#core.length
    const mark = this.#mark
    const need = Math.max(mark?.length ?? 0, this.#longestRemote())
    if (have < need) return `has ${have} blocks here but is known to have ${need}`
    if (mark === null || mark.length === 0) return null
    const isSame = equal(await this.#core.treeHash(mark.length), mark.treeHash)
    return isSame ? null : `differs from the ${mark.length} blocks written earlier`
  }

  #longestRemote(): number {
    return Math.max(0, ...this.#core.peers.map((peer) => peer.remoteLength))
  }
}

/** The file exists once this store has written the feed. */
export function markPath(folder: string, feed: Bytes): string {
  return `${folder}/${toHex(feed)}.mark`
}

function forkError(reason: string): OtaError {
  const hint = 'connect to peers that have the feed, or publish a trust with another feed key'
  return new OtaError('EQUIVOCATION', `your feed ${reason}: an append would fork it`, { hint })
}

function decodeMark(bytes: Bytes | null): HighWaterMark | null {
  if (bytes === null) return null
  const hint = 'ask peers for the length of the feed before anything is appended to it'
  return json.parse(markFormat, toText(bytes), 'the high-water mark of your feed', hint)
}
