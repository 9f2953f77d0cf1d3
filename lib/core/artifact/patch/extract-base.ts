import type { Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import type { Artifact } from '../../records/authority/release.ts'
import { CoreFiles } from '../core-files.ts'
import { LocalTreeIndex, type PackedFolder } from '../local-tree-index.ts'
import { totalFileBytes } from '../manifest.ts'
import type { BaseTree } from './chunk-download.ts'
import { contentHashes, deltaSources } from './tree-delta.ts'

export interface ExtractBaseOptions {
  readonly artifact: Artifact
  readonly readBlock: (index: number) => Promise<Bytes>
  /** The tree that the patch will produce. Chunks that it shares are copied from its files. */
  readonly next: PackedFolder
  readonly into: string
  readonly signal: AbortSignal
  /** A tree with more replaced bytes is skipped. */
  readonly replacedBytesMax?: number | undefined
}

/** Writes those files of an earlier tree that the next one lacks: a patch reads no others. */
export async function extractBase(disk: Disk, options: ExtractBaseOptions): Promise<BaseTree> {
  const { artifact, readBlock, next, into, signal, replacedBytesMax = Infinity } = options
  const files = await CoreFiles.open(artifact, readBlock, LocalTreeIndex.ofPack(disk, next))
  const { manifest, chunks } = files.head
  const sources = deltaSources(manifest.entries, contentHashes(next.pack.manifest))
  const tree = { folder: into, manifest, treeDigest: artifact.treeDigest, chunks }
  if (totalFileBytes({ entries: sources }) > replacedBytesMax) return { ...tree, isSkipped: true }
  await files.extract(disk, into, sources, signal)
  return { ...tree, isVerified: true }
}
