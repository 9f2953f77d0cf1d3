import { equal, type Bytes } from '../../core/base/bytes.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { PublisherContext } from '../context.ts'
import { cachedPatchIndex } from '../home/patch-cache.ts'
import { cachedCipher } from '../private/cipher-cache.ts'

/** Download size of an update from an earlier tree. */
export interface Download {
  readonly treeDigest: Bytes
  /** A release with that tree; null where none is known here. */
  readonly release: KnownRelease | null
  /** Null if a patch would be no smaller than the chunks. */
  readonly patchBytes: number | null
  /** Size of the chunks missing from the earlier tree. */
  readonly chunkBytes: number
}

export interface Downloads {
  readonly updates: readonly Download[]
  /** Null if a solid stream would be no smaller than the tree core. */
  readonly solidBytes: number | null
}

/** Reads an artifact's download sizes from the cached patch index. */
export async function readDownloadSizes(
  publisher: PublisherContext,
  { patch }: Artifact,
  trustState: TrustState | null
): Promise<Downloads | null> {
  if (patch === null) return null
  const plain = (await cachedCipher(publisher, patch))?.plain ?? patch
  const items = await cachedPatchIndex(publisher, plain)
  if (items.length === 0) return null
  let solidBytes: number | null = null
  const updates: Download[] = []
  for (const item of items) {
    if (item.kind === 'solid') solidBytes = item.place.bytes
    else {
      updates.push({
        treeDigest: item.from,
        release: releaseWith(trustState, item.from),
        patchBytes: item.kind === 'patch' ? item.place.bytes : null,
        chunkBytes: item.chunkBytes
      })
    }
  }
  return { updates, solidBytes }
}

function releaseWith(trustState: TrustState | null, digest: Bytes): KnownRelease | null {
  const found = trustState?.releases.find(({ body }) =>
    body.artifacts.some(({ treeDigest }) => equal(treeDigest, digest))
  )
  return found ?? null
}
