import Hypercore from 'hypercore'
import type Corestore from 'corestore'
import { equal, fromHex, fromText, toHex, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { feedBlockBytesMax } from '../base/limits.ts'
import type { Clock, Disk } from '../base/ports.ts'
import { SerialQueue } from '../base/queue.ts'
import { sleep } from '../base/sleep.ts'
import type { KeyPair } from '../trust/keys.ts'
import { atDoor } from './failure.ts'
import * as json from '../records/json-format.ts'

/** How often peers are looked over while their lengths are asked for. */
const lookEveryMs = 200

/** The longest this feed ever was, as its writer knows it. */
interface Mark {
  readonly length: number
  readonly treeHash: Bytes
}

const markFormat = json.object<Mark>({
  length: ['length', json.count],
  treeHash: ['treeHash', json.converted(json.matching(/^[0-9a-f]{64}$/), fromHex, toHex)]
})

/**
 * The feed a signer writes. Its length is kept beside the store, synced, because a store can lose
 * its tail without a word, or be restored from yesterday: an append to a shorter copy would fork
 * the feed for everybody, for good.
 */
export class OwnFeed {
  readonly key: Bytes
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #markFile: string
  readonly #core: Hypercore
  #mark: Mark | null = null
  readonly #queue = new SerialQueue()

  constructor(clock: Clock, disk: Disk, store: Corestore, own: { pair: KeyPair; folder: string }) {
    this.#clock = clock
    this.#disk = disk
    const { key, secret } = own.pair
    const manifest = { version: 1, signers: [{ publicKey: key }] }
    const keyPair = { publicKey: key, secretKey: secret }
    this.key = Hypercore.key(manifest)
    this.#markFile = `${own.folder}/${toHex(this.key)}.mark`
    this.#core = store.get({ manifest, keyPair, allowFork: false })
  }

  get length(): number {
    return this.#core.length
  }

  async open(): Promise<void> {
    await atDoor('open own feed', async () => await this.#core.ready())
    this.#mark = decodeMark(await this.#disk.read(this.#markFile))
  }

  async close(): Promise<void> {
    await this.#queue.idle()
    await this.#core.close()
  }

  /**
   * Asks up to `peers` peers for their copy, at most `withinMs`, and takes what they have more.
   * Returns how many answered. To be called before the first append after an unclean stop, or where
   * the key may be in use elsewhere.
   */
  async settle(options: { readonly peers: number; readonly withinMs: number }): Promise<number> {
    const endMs = this.#clock.steadyMs() + options.withinMs
    for (;;) {
      const answered = this.#core.peers.length
      const longest = this.#longestRemote()
      const behind = longest > this.#core.length
      if (behind) {
        await Promise.race([
          this.#core.update({ wait: true, force: true }),
          sleep(this.#clock, lookEveryMs)
        ])
      }
      if (answered >= options.peers && this.#core.length >= longest) return answered
      if (this.#clock.steadyMs() >= endMs) return answered
      await sleep(this.#clock, lookEveryMs)
    }
  }

  /**
   * Appends one block and returns its index; the high-water mark is on disk before that. Throws
   * `OVER_LIMIT` for more than 64 KiB, `EQUIVOCATION` where this copy is shorter than the feed once
   * was, other than it was, or shorter than a connected peer's.
   */
  async append(block: Bytes): Promise<number> {
    return await this.#queue.run(() => this.#appendNow(block))
  }

  async #appendNow(block: Bytes): Promise<number> {
    if (block.byteLength > feedBlockBytesMax) {
      const facts = { have: block.byteLength, max: feedBlockBytesMax }
      throw new OtaError('OVER_LIMIT', 'a feed block has more than 64 KiB', { facts })
    }
    await this.#checkMark()
    const { length } = await atDoor('append', async () => await this.#core.append(block))
    const treeHash = await this.#core.treeHash(length)
    const text = `${json.stringify(markFormat, { length, treeHash })}\n`
    await this.#disk.writeDurable(this.#markFile, fromText(text))
    this.#mark = { length, treeHash }
    return length - 1
  }

  async #checkMark(): Promise<void> {
    const have = this.#core.length
    const mark = this.#mark
    const need = Math.max(mark?.length ?? 0, this.#longestRemote())
    if (have < need) throw wouldFork(`has ${have} blocks here and ${need} elsewhere or before`)
    if (mark === null || mark.length === 0) return
    if (!equal(await this.#core.treeHash(mark.length), mark.treeHash)) {
      throw wouldFork(`has other blocks than the ${mark.length} it once had`)
    }
  }

  #longestRemote(): number {
    return Math.max(0, ...this.#core.peers.map((peer) => peer.remoteLength))
  }
}

function wouldFork(why: string): OtaError {
  const hint = 'connect to peers that hold the feed, or let a new trust name another feed key'
  return new OtaError('EQUIVOCATION', `the own feed ${why}: an append would fork it`, { hint })
}

function decodeMark(bytes: Bytes | null): Mark | null {
  if (bytes === null) return null
  const hint = 'ask peers for the length of the feed before anything is appended to it'
  return json.parse(markFormat, toText(bytes), 'the high-water mark of the own feed', hint)
}
