/** Counts the stored and remaining bytes of a release for the download budget. */
import { equal } from '../../../core/base/bytes.ts'
import type { PatchIndexItem } from '../../../core/artifact/patch/core-index.ts'
import type { DownloadRoute } from '../../../core/artifact/download-routes.ts'
import type { Artifact, CoreRef } from '../../../core/records/authority/release.ts'
import type { CoreDownload } from './core-download.ts'
import { routeBlocks, bytesOfBlocks, type PatchLocation } from './patch-reader.ts'

type OpenDownload = (ref: CoreRef) => Promise<CoreDownload>

/** Bytes stored locally from the release's tree core and patch core. */
export async function storedBytes(
  open: OpenDownload,
  artifact: Artifact,
  items: readonly PatchIndexItem[]
): Promise<number> {
  const { tree, patch } = artifact
  let bytes = tree.bytes - (await missingTreeBytes(open, tree))
  for (const item of items) {
    if (item.kind === 'base' || patch === null) continue
    bytes += item.place.bytes - (await missingRouteBytes(open, patch, item.place))
  }
  return bytes
}

/** Bytes still to download for a route. */
export async function remainingBytes(
  open: OpenDownload,
  artifact: Artifact,
  route: DownloadRoute
): Promise<number> {
  const { tree, patch } = artifact
  if (route.tag === 'chunks') return Math.min(route.cost, await missingTreeBytes(open, tree))
  if (route.tag !== 'chain') {
    return patch === null ? 0 : await missingRouteBytes(open, patch, route.place)
  }
  let bytes = 0
  let { from } = route
  for (const step of route.steps) {
    const item = step.items.find((entry) => entry.kind === 'patch' && equal(entry.from, from))
    if (item?.kind === 'patch' && step.artifact.patch !== null) {
      bytes += await missingRouteBytes(open, step.artifact.patch, item.place)
    }
    from = step.artifact.treeDigest
  }
  return bytes
}

/** An estimate based on the average block size. */
async function missingTreeBytes(open: OpenDownload, tree: CoreRef): Promise<number> {
  const all = Array.from({ length: tree.blocks }, (_, index) => index)
  const missing = await (await open(tree)).missing(all)
  return Math.round((tree.bytes * missing.length) / tree.blocks)
}

async function missingRouteBytes(
  open: OpenDownload,
  patch: CoreRef,
  location: PatchLocation
): Promise<number> {
  const missing = await (await open(patch)).missing(routeBlocks(location))
  return bytesOfBlocks(location, missing)
}
