/** Reads the plaintext blocks of a tree that was packed in this home. */
import { viewInput } from '../../core/artifact/input-view.ts'
import { PackCache } from '../../core/artifact/work-cache.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { PublisherContext } from '../context.ts'
import { loadExcludePatterns } from './exclusions.ts'
import { packWithCache, workCache } from './pack-work.ts'
import { packedFolder } from './pack.ts'

type Blocks = () => AsyncIterable<Bytes>

/** Calls `use` with the blocks in the cache, and again with those of the folder if that fails. */
export async function withPackedBlocks<T>(
  publisher: PublisherContext,
  artifact: Artifact,
  use: (blocks: Blocks) => Promise<T>
): Promise<T> {
  try {
    const cache = new PackCache(workCache(publisher, { dryRun: true }))
    const blocks = await cache.getCore(artifact.tree)
    if (blocks !== null) return await use(blocks)
  } catch (error) {
    if (!isOtaError(error, 'INCOMPLETE') && !isOtaError(error, 'HASH_MISMATCH')) throw error
  }
  return await use(await blocksOfFolder(publisher, artifact))
}

async function blocksOfFolder(publisher: PublisherContext, artifact: Artifact): Promise<Blocks> {
  const { platform, treeDigest, tree } = artifact
  const folder = await packedFolder(publisher, treeDigest)
  if (folder === null) {
    throw new OtaError('INCOMPLETE', `the tree for ${platform} is not on this machine`, {
      hint: 'pack the same folder here first: ota-publish pack DIR'
    })
  }
  const exclude = await loadExcludePatterns(publisher, treeDigest)
  const { disk } = await viewInput(publisher.disk, folder, exclude)
  const pack = await packWithCache({ ...publisher, disk }, { folder, platform }, { dryRun: false })
  if (!equal(pack.treeDigest, treeDigest)) {
    throw new OtaError('HASH_MISMATCH', `${folder} has changed since it was packed`, {
      hint: 'restore its files, or propose it again'
    })
  }
  if (equal(pack.core.key, tree.key)) return pack.blocks
  throw new OtaError('INCOMPLETE', `the tree for ${platform} was encoded on another machine`, {
    hint: 'commit where it was proposed, or pack and propose it again here'
  })
}
