import { concat, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import type { Artifact } from '../../records/authority/release.ts'
import { Hasher } from '../../trust/hash.ts'
import { checkContentHash, ContentReader } from '../content-reader.ts'
import { LocalTreeIndex } from '../local-tree-index.ts'
import type { Manifest } from '../manifest.ts'
import { makeFolders, writeBufferBytes } from '../staging-folder.ts'
import { readHead } from '../tree-head.ts'
import type { BaseTree } from './chunk-download.ts'
import { contentHashes, deltaSources } from './tree-delta.ts'

export interface ExtractBaseOptions {
  readonly artifact: Artifact
  readonly readBlock: (index: number) => Promise<Bytes>
  /** The tree that the patch will produce. */
  readonly next: Manifest
  readonly into: string
  readonly signal: AbortSignal
}

/** Writes those files of an earlier tree that the next one lacks: a patch reads no others. */
export async function extractBase(disk: Disk, options: ExtractBaseOptions): Promise<BaseTree> {
  const { artifact, readBlock, next, into, signal } = options
  const head = await readHead(artifact, readBlock)
  const sources = deltaSources(head.manifest.entries, contentHashes(next))
  await makeFolders(disk, into, sources)
  const local = await LocalTreeIndex.open(disk, [])
  const reader = new ContentReader({ artifact, head, local, readBlock })
  // Both lists name the first path of each content.
  const paths = new Set(sources.map(({ path }) => path))
  for (const content of head.sequence.contents.filter(({ path }) => paths.has(path))) {
    const hasher = new Hasher()
    const parts: Bytes[] = []
    let [read, written] = [0, 0]
    for await (const part of reader.read(content, true)) {
      signal.throwIfAborted()
      hasher.update(part)
      parts.push(part)
      read += part.byteLength
      if (read < content.size && read - written < writeBufferBytes) continue
      await disk.append(`${into}/${content.path}`, concat(parts.splice(0)))
      written = read
    }
    checkContentHash(content, hasher.final())
  }
  const { manifest, chunks } = head
  return { folder: into, manifest, treeDigest: artifact.treeDigest, chunks }
}
