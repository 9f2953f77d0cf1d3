/** Computes what an update costs without a patch. */
import { hashKey } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { hash } from '../../trust/hash.ts'
import type { Chunk } from '../tree-head.ts'
import { buildContentSequence, chunkTree } from '../content-sequence.ts'
import { chunkKey } from '../local-tree-index.ts'
import type { Pack } from '../pack.ts'
import type { TreeOnDisk } from './make-patch.ts'
import { contentHashes } from './tree-delta.ts'

export interface BaseTree extends TreeOnDisk {
  /** From the head of its tree core. Without them, the folder must be complete. */
  readonly chunks?: readonly Chunk[]
  /** It gets no patch, and its folder has no files. */
  readonly isSkipped?: boolean
}

/** Tree core bytes that a node with `base` must fetch, including the head. */
export async function chunkDownloadBytes(
  disk: Disk,
  pack: Pick<Pack, 'manifest' | 'head' | 'chunks' | 'order' | 'blockSizes'>,
  base: BaseTree
): Promise<number> {
  const files = contentHashes(base.manifest)
  const { contents } = buildContentSequence(pack.manifest)
  const missing = contents.filter((content) => !files.has(hashKey(content.hash)))
  const local = missing.length === 0 ? new Set() : await chunkKeysOf(disk, base)
  const sizes = pack.blockSizes.slice(pack.blockSizes.length - pack.chunks.length)
  const needed = new Set<number>()
  let end = 0
  let next = 0
  for (const index of pack.order) {
    const chunk = pack.chunks[index]
    if (chunk === undefined) continue
    while (endOf(missing[next]) <= end) next += 1
    end += chunk.rawSize
    const isUsed = (missing[next]?.start ?? Infinity) < end
    if (isUsed && !local.has(chunkKey(chunk.rawSize, chunk.hash8))) needed.add(index)
  }
  return [...needed].reduce((sum, index) => sum + (sizes[index] ?? 0), pack.head.byteLength)
}

function endOf(content: { readonly start: number; readonly size: number } | undefined): number {
  return content === undefined ? Infinity : content.start + content.size
}

async function chunkKeysOf(disk: Disk, base: BaseTree): Promise<ReadonlySet<string>> {
  const keys = new Set(base.chunks?.map(({ rawSize, hash8 }) => chunkKey(rawSize, hash8)))
  if (base.chunks !== undefined) return keys
  const sequence = buildContentSequence(base.manifest)
  for await (const { raw } of chunkTree(disk, base.folder, sequence)) {
    keys.add(chunkKey(raw.byteLength, hash([raw])))
  }
  return keys
}
