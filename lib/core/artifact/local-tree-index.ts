import { hashKey, toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { hash } from '../trust/hash.ts'
import { scanTree } from './scan.ts'
import {
  chunkTree,
  readSequence,
  buildContentSequence,
  type ContentSequence
} from './content-sequence.ts'
import type { Chunk } from './tree-head.ts'
import type { Pack } from './pack.ts'

interface LocalTree {
  readonly folder: string
  readonly sequence: ContentSequence
}

interface ChunkLocation {
  readonly tree: LocalTree
  readonly start: number
}

export interface PackedFolder {
  readonly folder: string
  readonly pack: Pick<Pack, 'manifest' | 'chunks' | 'order'>
}

/** A file in a local tree, hashed during this run. */
export interface LocalFile {
  readonly path: string
  readonly size: number
}

/**
 * Indexes the files and chunks of local trees by hash so they can be reused. Chunks match on only
 * eight bytes of hash, so callers must verify the hash of the assembled file.
 */
export class LocalTreeIndex {
  readonly #disk: Disk
  readonly #trees: LocalTree[] = []
  readonly #contents = new Map<string, LocalFile>()
  #chunks: Map<string, ChunkLocation> | null = null

  private constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Hashes every file in `folders`. Skips missing or invalid folders, since reuse is optional. */
  static async open(disk: Disk, folders: readonly string[]): Promise<LocalTreeIndex> {
    const trees = new LocalTreeIndex(disk)
    for (const folder of folders) await trees.#add(folder)
    return trees
  }

  /** Reads nothing, since the pack lists the chunks of its folder. `findFile` finds no file. */
  static ofPack(disk: Disk, { folder, pack }: PackedFolder): LocalTreeIndex {
    const index = new LocalTreeIndex(disk)
    const tree = { folder, sequence: buildContentSequence(pack.manifest) }
    index.#chunks = new Map()
    let start = 0
    for (const chunk of pack.order.flatMap((at) => pack.chunks[at] ?? [])) {
      index.#chunks.set(chunkKey(chunk.rawSize, chunk.hash8), { tree, start })
      start += chunk.rawSize
    }
    return index
  }

  async #add(folder: string): Promise<void> {
    const manifest = await nullIfUnusable(scanTree(this.#disk, folder))
    if (manifest === null) return
    this.#trees.push({ folder, sequence: buildContentSequence(manifest) })
    for (const entry of manifest.entries) {
      if (entry.tag !== 'file') continue
      const file = { path: `${folder}/${entry.path}`, size: entry.size }
      this.#contents.set(hashKey(entry.hash), file)
    }
  }

  findFile(contentHash: Bytes): LocalFile | null {
    return this.#contents.get(hashKey(contentHash)) ?? null
  }

  /** Chunks the local trees as a publisher would. Call before `has` or `readChunk`. */
  async indexChunks(): Promise<void> {
    if (this.#chunks !== null) return
    this.#chunks = new Map()
    for (const tree of this.#trees) await nullIfUnusable(this.#indexTree(tree, this.#chunks))
  }

  async #indexTree(tree: LocalTree, chunks: Map<string, ChunkLocation>): Promise<void> {
    const { folder, sequence } = tree
    for await (const { start, raw } of chunkTree(this.#disk, folder, sequence)) {
      chunks.set(chunkKey(raw.byteLength, hash([raw])), { tree, start })
    }
  }

  has(chunk: Chunk): boolean {
    return this.#chunks?.has(chunkKey(chunk.rawSize, chunk.hash8)) ?? false
  }

  async readChunk(chunk: Chunk): Promise<Bytes | null> {
    const location = this.#chunks?.get(chunkKey(chunk.rawSize, chunk.hash8))
    if (location === undefined) return null
    const { tree, start } = location
    const range = { start, size: chunk.rawSize }
    return await nullIfUnusable(readSequence(this.#disk, tree.folder, tree.sequence, range))
  }
}

export function chunkKey(size: number, contentHash: Bytes): string {
  return `${size}:${toHex(contentHash.subarray(0, 8))}`
}

/** Returns null if a local tree is invalid or unreadable. Rethrows other errors. */
async function nullIfUnusable<T>(operation: Promise<T>): Promise<T | null> {
  try {
    return await operation
  } catch (error) {
    const ignoredCodes = ['BAD_TREE', 'HASH_MISMATCH', 'NO_PERMISSION', 'INTERNAL'] as const
    if (ignoredCodes.some((code) => isOtaError(error, code))) return null
    throw error
  }
}
