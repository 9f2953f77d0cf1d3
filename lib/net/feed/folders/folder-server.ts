import { openPlainTree, type PlainTree } from '../../../core/artifact/repack.ts'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { evictOldest } from '../../../core/base/collections.ts'
import { attempt, isOtaError, orNull, OtaError } from '../../../core/base/errors.ts'
import type { Clock, Disk, Log, Random } from '../../../core/base/ports.ts'
import { KeyedMutex } from '../../../core/base/queue.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'
import type { CipherLookup } from '../../../core/trust/private/core-cipher.ts'
import { encodeBlockCount, sealBlock } from './folder-blocks.ts'
import type { FolderRequest } from './folder-link.ts'

/** A check of a folder holds for this long, and for `restFactor` times as long as it took. */
const checkLastsMs = 5 * SECOND
const restFactor = 20
const treesMax = 16

/** The artifact with this tree core, and the folders that may hold it. Null if it is unknown. */
export type FolderLookup = (
  tree: Bytes
) => Promise<{ readonly artifact: Artifact; readonly folders: readonly string[] } | null>

export interface FolderDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly disk: Disk
  readonly cipherOf: CipherLookup
}

interface CheckedTree {
  readonly artifact: Artifact
  readonly untilMs: number
  plain: PlainTree | null
}

/** Serves releases from their installed folders. It reads nothing until a peer asks. */
export class FolderServer {
  readonly #deps: FolderDeps
  readonly #lookUp: FolderLookup
  readonly #trees = new Map<string, CheckedTree>()
  readonly #mutex = new KeyedMutex()
  readonly #disk: Disk
  #isClosed = false

  constructor(deps: FolderDeps, lookUp: FolderLookup) {
    this.#deps = deps
    this.#lookUp = lookUp
    // A check must not keep a program alive that wants to end.
    const readAt: Disk['readAt'] = async (...range) => {
      if (this.#isClosed) throw new OtaError('INCOMPLETE', 'the store is closing')
      return await deps.disk.readAt(...range)
    }
    this.#disk = { ...deps.disk, readAt }
  }

  close(): void {
    this.#isClosed = true
  }

  /** Null unless a folder is the signed tree. */
  async serve({ tree, block }: FolderRequest): Promise<Bytes | null> {
    const name = toHex(tree)
    const known = block === null ? null : this.#trees.get(name)
    const checked = known ?? (await orNull(() => this.#mutex.run(name, () => this.#check(tree))))
    const plain = checked?.plain
    if (!plain) return null
    return await orNull(async () => {
      const cipher = await this.#deps.cipherOf(checked.artifact.tree)
      if (block === null) return encodeBlockCount(plain.blocks)
      const bytes = await plain.block(block).catch((error: unknown) => {
        checked.plain = null
        throw error
      })
      return bytes && sealBlock(bytes, cipher, this.#deps.random)
    })
  }

  async #check(tree: Bytes): Promise<CheckedTree | null> {
    const { clock, log } = this.#deps
    const [name, startedMs] = [toHex(tree), clock.steadyMs()]
    const before = this.#trees.get(name)
    if (before !== undefined && startedMs < before.untilMs) return before
    const found = await this.#lookUp(tree)
    if (found === null || found.folders.length === 0) {
      this.#trees.delete(name)
      return null
    }
    let plain: PlainTree | null = null
    for (const folder of found.folders) {
      const result = await attempt(() => openPlainTree(this.#disk, folder, found.artifact))
      if (!isOtaError(result)) plain = result
      else if (before?.plain !== null) log('folder-not-served', { folder, text: result.message })
      if (plain !== null) break
    }
    const nowMs = clock.steadyMs()
    const untilMs = nowMs + Math.max(checkLastsMs, restFactor * (nowMs - startedMs))
    const checked = { artifact: found.artifact, untilMs, plain }
    this.#trees.set(name, checked)
    evictOldest(this.#trees, treesMax)
    return checked
  }
}
