/** Reads what a command needs of a tree in the home's store, without unpacking the tree. */
import { CoreFiles } from '../../core/artifact/core-files.ts'
import { leafHash } from '../../core/artifact/core-hasher.ts'
import type { FileEntry } from '../../core/artifact/manifest.ts'
import { PackCache, type ChunkId } from '../../core/artifact/work-cache.ts'
import type { PackLayout } from '../../core/artifact/pack.ts'
import { plainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import type { TreeHead } from '../../core/artifact/tree-head.ts'
import { concat, type Bytes } from '../../core/base/bytes.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { imageMetadataFile } from '../../core/records/image/metadata.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { cryptBlock } from '../../core/trust/private/core-cipher.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { Operation, PublisherContext } from '../context.ts'
import { workCache } from './pack-work.ts'
import { cachedOtaJson, cachePack, paramsFile, readOtaJson } from './pack.ts'
import { decodePublishedOtaJson } from './published-ota-json.ts'

/** A tree that the store has in full, and a temporary folder for some of its files. */
export interface StoredFolder {
  readonly publisher: PublisherContext
  readonly store: ReleaseStore
  readonly artifact: Artifact
  readonly folder: string
}

interface Metadata {
  readonly otaJson: OtaJson
  /** The keys of `ota.json` that this version does not know. */
  readonly ignored: readonly string[]
  /** Whether this version would publish `ota.json` with the same bytes. */
  readonly isPlain: boolean
}

/** Throws `NO_KEY` if the tree is private and cannot be read here. */
export async function withStoredFiles<T>(
  { store, artifact }: Pick<StoredFolder, 'store' | 'artifact'>,
  use: (files: CoreFiles) => Promise<T>
): Promise<T> {
  const cipher = await store.cipherOf(artifact.tree)
  return await store.withBlocks(artifact.tree, async (readStored) => {
    const readBlock: typeof readStored = async (i) => cryptBlock(cipher, i, await readStored(i))
    return await use(await CoreFiles.open(artifact, readBlock))
  })
}

/** Extracts the files that describe the tree, and caches them for reviews. */
export async function extractMetadata(
  { signal, dryRun }: Operation,
  { publisher, artifact, folder }: StoredFolder,
  files: CoreFiles
): Promise<Metadata> {
  const names = new Set(['ota.json', paramsFile, imageMetadataFile])
  const wanted = files.head.manifest.entries.filter(
    (entry): entry is FileEntry => entry.tag === 'file' && names.has(entry.path)
  )
  // The files are temporary, so they are never flushed.
  await files.extract(batchDisk(), folder, wanted, signal)
  let rest: Omit<Metadata, 'otaJson'> = { ignored: [], isPlain: true }
  const otaJson = await readOtaJson(publisher, folder, (bytes) => {
    const decoded = decodePublishedOtaJson(bytes)
    rest = { ignored: decoded.ignored, isPlain: plainOtaJson(bytes) === bytes }
    return decoded.otaJson
  })
  if (!dryRun && (await cachedOtaJson(publisher, artifact.treeDigest)) === null)
    await cachePack(publisher, { artifact, folder }, files.head)
  return { otaJson, ...rest }
}

/** Puts the plaintext blocks into the home's cache, as packing the tree would. */
export async function cacheBlocks(
  operation: Operation,
  { publisher, store, artifact }: StoredFolder,
  { manifest, chunks, order, blocks: headBlocks }: TreeHead
): Promise<PackLayout> {
  const entries = workCache(publisher, operation)
  const cache = new PackCache(entries)
  const headParts: Bytes[] = []
  const ids: ChunkId[] = []
  const blockSizes: number[] = []
  for await (const bytes of store.plainBlocks(artifact.tree)) {
    operation.signal.throwIfAborted()
    const chunk = chunks[blockSizes.push(bytes.byteLength) - 1 - headBlocks]
    if (chunk === undefined) headParts.push(bytes)
    else {
      // The usual id is the hash of the raw chunk, for which the block would be decompressed.
      const id = leafHash(bytes)
      ids.push({ id, rawSize: chunk.rawSize })
      await cache.putBlock(id, { codec: chunk.codec, bytes })
    }
  }
  const core = (await store.cipherOf(artifact.tree))?.plain ?? artifact.tree
  const head = concat(headParts)
  await cache.putCore(core, head, ids)
  entries.prune()
  return { ...artifact, manifest, core, head, chunks, order, blockSizes }
}
