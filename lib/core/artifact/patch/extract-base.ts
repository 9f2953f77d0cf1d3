import type { Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import type { Artifact } from '../../records/authority/release.ts'
import { CoreFiles } from '../core-files.ts'
import { LocalTreeIndex } from '../local-tree-index.ts'
import { totalFileBytes } from '../manifest.ts'
import type { PackLayout } from '../pack.ts'
import { chunkDownloadBytes, type BaseTree } from './chunk-download.ts'
import { contentHashes, deltaSources } from './tree-delta.ts'

/** What an update from an earlier tree involves. */
export interface UpdateSize {
  /** The earlier files that the next tree lacks. Making a patch reads them several times. */
  readonly replacedBytes: number
  /** The download without a patch. */
  readonly chunkBytes: number
}

export interface ExtractBaseOptions {
  readonly artifact: Artifact
  readonly readBlock: (index: number) => Promise<Bytes>
  /** The tree that the patch will produce. Chunks that it shares are copied from its files. */
  readonly next: { readonly folder: string; readonly pack: PackLayout }
  readonly into: string
  readonly signal: AbortSignal
  /** False skips the tree. */
  readonly isWorthPatching?: (update: UpdateSize) => boolean
}

/** Writes those files of an earlier tree that the next one lacks: a patch reads no others. */
export async function extractBase(disk: Disk, options: ExtractBaseOptions): Promise<BaseTree> {
  const { artifact, readBlock, next, into, signal, isWorthPatching = () => true } = options
  const files = await CoreFiles.open(artifact, readBlock, LocalTreeIndex.ofPack(disk, next))
  const { manifest, chunks } = files.head
  const sources = deltaSources(manifest.entries, contentHashes(next.pack.manifest))
  const tree = { folder: into, manifest, treeDigest: artifact.treeDigest, chunks }
  const replacedBytes = totalFileBytes({ entries: sources })
  const chunkBytes = await chunkDownloadBytes(disk, next.pack, tree)
  if (!isWorthPatching({ replacedBytes, chunkBytes })) return { ...tree, isSkipped: true }
  await files.extract(disk, into, sources, signal)
  return { ...tree, isVerified: true }
}
