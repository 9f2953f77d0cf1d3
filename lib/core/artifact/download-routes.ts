/**
 * Ranks the routes for downloading a tree: a patch, a chain of patches, chunks or the solid stream.
 */
import { equal, type Bytes } from '../base/bytes.ts'
import type { Artifact } from '../records/authority/release.ts'
import { routeBlockCount, type PatchIndexItem, type RouteLocation } from './patch/core-index.ts'

/** Overhead of one sparse block on the wire, in bytes: request, proof, bitfield (measured). */
const blockOverheadBytes = 350
/** Average stored size of a chunk block, used for estimates before the head is available. */
const chunkBlockBytes = 24 * 1_024
/** Longer chains cost more in time than they save in bytes. */
export const maxChainLength = 4

/** A known release: its artifact and the index of its patch core. */
export interface ChainStep {
  readonly artifact: Artifact
  readonly items: readonly PatchIndexItem[]
}

/** A way to download a tree, with its cost in bytes on the wire. */
export type DownloadRoute = { readonly cost: number } & (
  | { readonly tag: 'patch'; readonly from: Bytes; readonly place: RouteLocation }
  /** Patches from a local tree via other releases. The last step produces the requested tree. */
  | { readonly tag: 'chain'; readonly from: Bytes; readonly steps: readonly ChainStep[] }
  | { readonly tag: 'chunks' }
  | { readonly tag: 'solid'; readonly place: RouteLocation }
)

export interface RouteInput {
  readonly artifact: Artifact
  /** The index of the artifact's patch core. Empty if it has none. */
  readonly items: readonly PatchIndexItem[]
  /** Digests of verified trees on this machine. */
  readonly local: readonly Bytes[]
  /** Other known releases for this platform. */
  readonly others: readonly ChainStep[]
  /** Largest decoder window allowed on this machine, in bits. */
  readonly lgwinMax: number
}

/**
 * Returns all routes, cheapest first. Ties are ordered patch, chain, chunks, solid. Chunks are
 * always included as the fallback. Deterministic, so similar nodes choose the same route.
 */
export function rankRoutes(input: RouteInput): readonly DownloadRoute[] {
  const routes: DownloadRoute[] = [
    ...patchRoutes(input),
    ...chainRoutes(input),
    chunkRoute(input),
    ...solidRoutes(input)
  ]
  return routes.toSorted((a, b) => a.cost - b.cost)
}

function patchRoutes({ items, local, lgwinMax }: RouteInput): readonly DownloadRoute[] {
  return items.flatMap((item): DownloadRoute[] => {
    if (item.kind !== 'patch' || item.place.lgwin > lgwinMax || !includesDigest(local, item.from))
      return []
    return [{ tag: 'patch', from: item.from, place: item.place, cost: wireCost(item.place) }]
  })
}

function solidRoutes({ items, lgwinMax }: RouteInput): readonly DownloadRoute[] {
  return items.flatMap((item): DownloadRoute[] =>
    item.kind === 'solid' && item.place.lgwin <= lgwinMax
      ? [{ tag: 'solid', place: item.place, cost: wireCost(item.place) }]
      : []
  )
}

/** Uses the index's estimate if it lists a local base, otherwise the size of the whole core. */
function chunkRoute({ artifact, items, local }: RouteInput): DownloadRoute {
  const estimates = items.flatMap((item) =>
    item.kind !== 'solid' && includesDigest(local, item.from) ? [item.chunkBytes] : []
  )
  const bytes = Math.min(artifact.tree.bytes, ...estimates)
  const blocks = Math.min(artifact.tree.blocks, Math.ceil(bytes / chunkBlockBytes))
  return { tag: 'chunks', cost: bytes + blocks * blockOverheadBytes }
}

/** The cheapest chain of two to four patches that starts from a local tree. */
function chainRoutes(input: RouteInput): readonly DownloadRoute[] {
  const { artifact, items, local, others, lgwinMax } = input
  let frontier = [{ steps: [{ artifact, items }], cost: 0 }]
  const candidates: DownloadRoute[] = []
  for (let length = 1; length <= maxChainLength; length += 1) {
    const next: typeof frontier = []
    for (const path of frontier) {
      const [first] = path.steps
      for (const item of first?.items ?? []) {
        if (item.kind !== 'patch' || item.place.lgwin > lgwinMax) continue
        const cost = path.cost + wireCost(item.place)
        if (includesDigest(local, item.from) && length > 1) {
          candidates.push({ tag: 'chain', from: item.from, steps: path.steps, cost })
        }
        const previous = others.find((step) => equal(step.artifact.treeDigest, item.from))
        const isCycle = path.steps.some((step) => equal(step.artifact.treeDigest, item.from))
        if (previous === undefined || isCycle) continue
        next.push({ steps: [previous, ...path.steps], cost })
      }
    }
    frontier = next
  }
  const [best] = candidates.toSorted((a, b) => a.cost - b.cost)
  return best === undefined ? [] : [best]
}

function wireCost({ bytes }: RouteLocation): number {
  return bytes + routeBlockCount(bytes) * blockOverheadBytes
}

function includesDigest(digests: readonly Bytes[], digest: Bytes): boolean {
  return digests.some((candidate) => equal(candidate, digest))
}
