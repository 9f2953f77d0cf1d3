/** Turns an installed tree back into the blocks of its core, compressed or plain. */
import { alloc, concat, equal, toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import type { Compressed } from './compression.ts'
import { segmentsOf } from './content-sequence.ts'
import { leafHash } from './core-hasher.ts'
import { decodeIfSigned, encodeManifest, treeDigest, type StoredTree } from './manifest.ts'
import { hashesOf, packManifest, type Pack, type PackOptions } from './pack.ts'
import { withPlainOtaJson } from './plain-ota-json.ts'
import { scanTree } from './scan.ts'
import { withShippedFiles } from './shipped-files.ts'
import { readHead, type TreeHead } from './tree-head.ts'
import {
  noCache,
  PackCache,
  type ChunkId,
  type EncodedChunk,
  type WorkCache
} from './work-cache.ts'

export interface TreeToPack {
  readonly folder: string
  readonly platform: string
  /** Sum of file sizes. */
  readonly bytes: number
  readonly entries?: number
  /** With a manifest, the folder is not scanned. */
  readonly expected?: StoredTree
  /** Another release, whose stored blocks are reused. */
  readonly earlier?: { readonly artifact: Artifact; readonly readBlock: ReadBlock }
}

type ReadBlock = (index: number) => Promise<Bytes>

/** The caller must compare the core with the signed one. */
export async function repackTree(
  source: Disk,
  { folder, platform, expected, earlier }: Omit<TreeToPack, 'bytes'>,
  { cache = noCache, ...options }: PackOptions = {}
): Promise<Pack> {
  const disk = await withShippedFiles(source, [folder])
  const manifest = (expected && decodeIfSigned(expected)) ?? (await scanTree(disk, folder))
  // The earlier core may be deleted at any time. What cannot be read is compressed instead.
  const head = earlier && (await readHead(earlier.artifact, earlier.readBlock).catch(() => null))
  const known = head ? new EarlierCore(cache, head, earlier.readBlock) : new PackCache(cache)
  return await packManifest(disk, { folder, platform, manifest }, known, options)
}

/** Presents a stored tree core as if it had been packed with this cache. */
class EarlierCore extends PackCache {
  readonly #readBlock: ReadBlock
  readonly #blocks = new Map<
    string,
    { readonly index: number; readonly codec: Compressed['codec'] }
  >()
  readonly #segments = new Map<string, readonly ChunkId[]>()

  constructor(cache: WorkCache, head: TreeHead, readBlock: ReadBlock) {
    super(cache)
    this.#readBlock = readBlock
    const chunks = head.chunks.map(({ hash8, rawSize, codec }, index) => {
      const id = shortId(hash8)
      this.#blocks.set(toHex(id), { index: head.blocks + index, codec })
      return { id, rawSize }
    })
    const inOrder = head.order.flatMap((index) => chunks[index] ?? [])
    let next = 0
    for (const segment of segmentsOf(head.sequence)) {
      const first = next
      let left = segment.reduce((sum, { size }) => sum + size, 0)
      while (left > 0) left -= inOrder[next++]?.rawSize ?? left
      this.#segments.set(toHex(hashesOf(segment)), inOrder.slice(first, next))
    }
  }

  override idOf(raw: Bytes): Bytes {
    return shortId(super.idOf(raw))
  }

  override async getBlock(id: Bytes): Promise<Compressed | null> {
    const [cached, stored] = [await super.getBlock(id), this.#blocks.get(toHex(id))]
    if (cached !== null || stored === undefined) return cached
    const bytes = await this.#readBlock(stored.index).catch(() => null)
    // Reading it a second time costs less than keeping a whole core in memory.
    return bytes && { codec: stored.codec, bytes }
  }

  override async getSegment(hashes: Bytes): Promise<readonly EncodedChunk[] | null> {
    const chunks: EncodedChunk[] = []
    for (const chunk of this.#segments.get(toHex(hashes)) ?? []) {
      const block = await this.getBlock(chunk.id)
      if (block === null) return null
      const { codec, bytes } = block
      chunks.push({ ...chunk, codec, leaf: leafHash(bytes), size: bytes.byteLength })
    }
    return chunks.length === 0 ? null : chunks
  }
}

/** A head has only the first eight bytes of each chunk's hash. */
function shortId(id: Bytes): Bytes {
  return concat([id.subarray(0, 8), alloc(24)])
}

// A plain tree has the blocks of a tree core, but uncompressed. Any machine can read them from an
// installed folder, without the encoder that the signed core needs.

export interface PlainTree {
  readonly blocks: number
  /** Null beyond the last block. Throws `HASH_MISMATCH` if a file has changed. */
  readonly block: (index: number) => Promise<Bytes | null>
}

/** Reads every file. Throws `BAD_TREE` or `HASH_MISMATCH` if the folder is not the signed tree. */
export async function openPlainTree(
  source: Disk,
  folder: string,
  artifact: Artifact
): Promise<PlainTree> {
  const { platform } = artifact
  // An installer ships the folder that was packed, with the `ota.json` as its author wrote it.
  for (const disk of [source, withPlainOtaJson(source, folder)]) {
    const manifest = await scanTree(disk, folder)
    if (!equal(treeDigest(encodeManifest(manifest, platform)), artifact.treeDigest)) continue
    const pack = await packManifest(disk, { folder, platform, manifest }, new PackCache(noCache), {
      encode: async (bytes) => ({ codec: 0, bytes })
    })
    return { blocks: pack.core.blocks, block: pack.block }
  }
  throw new OtaError('HASH_MISMATCH', `"${folder}" is not the signed tree`)
}
