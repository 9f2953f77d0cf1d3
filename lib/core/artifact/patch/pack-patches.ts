/**
 * Builds the patch core of a release: patches from earlier releases, plus a solid stream (a patch
 * from the empty tree) for first installs.
 */
import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { KIB, MIB } from '../../base/units.ts'
import type { CoreRef } from '../../records/authority/release.ts'
import { CoreHasher } from '../core-hasher.ts'
import type { PackLayout } from '../pack.ts'
import { chunkDownloadBytes, type BaseTree } from './chunk-download.ts'
import { encodePatchIndex, routeBlockBytes, type PatchIndexItem } from './core-index.ts'
import type { WindowEncoder, WindowStreams } from './encode-window.ts'
import {
  digestOf,
  inTurn,
  makePatch,
  type Compression,
  type MakePatchOptions,
  type Patch
} from './make-patch.ts'

/** Maximum number of earlier releases per patch core. Most of the gain is from the last three. */
export const maxPatchBases = 8

/** A download of chunks below this size takes about a second on a slow link, so a patch gains little. */
export const smallDownloadBytes = 1_000_000

/** Download size of an update from one earlier release. */
export interface BaseCost {
  readonly treeDigest: Bytes
  /** Size of the patch, or null if it saves too little to be included. */
  readonly patchBytes: number | null
  /** Size of the generated patch, included or not. Null if none could be generated. */
  readonly madeBytes: number | null
  /** Tree core bytes that a node with that release lacks, including the head. */
  readonly chunkBytes: number
}

/** A patch core ready to publish. */
export interface PatchPack {
  readonly core: CoreRef
  readonly costs: readonly BaseCost[]
  /** Size of the solid stream, or null if it is no better than chunks. */
  readonly solidBytes: number | null
  blocks(): AsyncIterable<Bytes>
}

export interface PatchPackOptions extends MakePatchOptions {
  /** The new tree and its `packTree` result. */
  readonly to: { readonly folder: string; readonly pack: PackLayout }
  /** Earlier trees, newest first. */
  readonly bases: readonly BaseTree[]
  /** Larger trees get no solid stream. By default, `compression` decides. */
  readonly solidMax?: number
  /** Called for each base in order, even if no patch core results. */
  readonly onCost?: (cost: BaseCost) => void
}

/** A patch is included if it is below this percentage of the chunk download. */
const maxPatchPercent = 80
/**
 * The solid stream is included if it is within this fraction of the tree core. Few peers seed it,
 * so small trees need a larger saving.
 */
const maxSolidPerMille = { small: 900, large: 997 } as const
const largeTreeMinBytes = 8 * MIB
/**
 * `best` bounds memory, since a patch core is assembled in it. A solid stream compresses and stores
 * the whole tree a second time at every release, so `fast` makes one only where that costs nothing.
 */
const solidBytesMax = { best: 512 * MIB, fast: 256 * KIB, urgent: 256 * KIB }

/** Whether `packPatches` tries a solid stream, for which it reads every file. */
export function hasSolidStream(
  { bytes }: PackLayout,
  compression: Compression,
  solidMax = solidBytesMax[compression]
): boolean {
  return bytes <= solidMax
}

/**
 * Generates the patches, verifies each by applying it, and lays them out as a static core: the
 * index, then the routes in 256 KiB blocks. Returns null if no patch saves enough, in which case
 * nodes download chunks.
 */
export async function packPatches(
  disk: Disk,
  options: PatchPackOptions
): Promise<PatchPack | null> {
  const { pack } = options.to
  const bases = options.bases.slice(0, maxPatchBases)
  const hasSolid = hasSolidStream(pack, options.compression ?? 'best', options.solidMax)
  const patches = await makeAll(disk, hasSolid ? [...bases, null] : bases, options)
  const routes: PendingItem[] = []
  const costs: BaseCost[] = []
  for (const [index, base] of bases.entries()) {
    const digest = digestOf(base)
    const chunkBytes = await chunkDownloadBytes(disk, pack, base)
    const patch = patches[index] ?? null
    const madeBytes = patch?.bytes.byteLength ?? null
    const isWorthwhile =
      patch !== null && 100 * patch.bytes.byteLength < maxPatchPercent * chunkBytes
    const cost = {
      treeDigest: digest,
      patchBytes: isWorthwhile ? madeBytes : null,
      madeBytes,
      chunkBytes
    }
    costs.push(cost)
    options.onCost?.(cost)
    if (isWorthwhile) routes.push({ kind: 'patch', from: digest, chunkBytes, patch })
    else routes.push({ kind: 'base', from: digest, chunkBytes })
  }
  const solid = worthwhileSolid(patches[bases.length] ?? null, pack)
  if (solid !== null) routes.push({ kind: 'solid', patch: solid })
  // If chunks are left as the better way, the index still tells nodes and signers how few they are.
  const hasFewChunks = costs.some(
    ({ chunkBytes }, index) => bases[index]?.isSkipped === true && chunkBytes < smallDownloadBytes
  )
  if (routes.every(({ kind }) => kind === 'base') && !hasFewChunks) return null
  const blocks = layOutBlocks(routes)
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  return {
    core: hasher.core(),
    costs,
    solidBytes: solid?.bytes.byteLength ?? null,
    blocks: () => toAsyncIterable(blocks)
  }
}

type PendingItem =
  | { kind: 'patch'; from: Bytes; chunkBytes: number; patch: Patch }
  | { kind: 'solid'; patch: Patch }
  | { kind: 'base'; from: Bytes; chunkBytes: number }

/** Makes all patches at once, so that `encode` can use every core. A null base is the solid stream. */
async function makeAll(
  disk: Disk,
  bases: readonly (BaseTree | null)[],
  { to: { folder, pack }, encode = inTurn(disk), ...options }: PatchPackOptions
): Promise<readonly (Patch | null)[]> {
  const to = { folder, manifest: pack.manifest, treeDigest: pack.treeDigest }
  // Several bases often contain the same large file.
  const started = new Map<string, Promise<WindowStreams>>()
  const encodeOnce: WindowEncoder = async (job, onProgress) => {
    const streams = started.get(toHex(job.key)) ?? encode(job, onProgress)
    started.set(toHex(job.key), streams)
    return await streams
  }
  const sum = { bytes: 0, total: 0 }
  return await Promise.all(
    bases.map(async (base) => {
      if (base?.isSkipped === true) return null
      let own = { bytes: 0, total: 0 }
      const onProgress = (bytes: number, total: number): void => {
        sum.bytes += bytes - own.bytes
        sum.total += total - own.total
        own = { bytes, total }
        options.onProgress?.(sum.bytes, sum.total)
      }
      return await makePatch(disk, base, to, { ...options, encode: encodeOnce, onProgress })
    })
  )
}

function worthwhileSolid(solid: Patch | null, { core }: PackLayout): Patch | null {
  const share = maxSolidPerMille[core.bytes < largeTreeMinBytes ? 'small' : 'large']
  return solid !== null && 1_000 * solid.bytes.byteLength <= share * core.bytes ? solid : null
}

/** Splits the index and routes into blocks. Each route starts a new block. */
function layOutBlocks(routes: readonly PendingItem[]): readonly Bytes[] {
  const blocks: Bytes[] = []
  const items = routes.map((item): PatchIndexItem => {
    if (item.kind === 'base') return item
    const { patch, ...fields } = item
    const { bytes, lgwin } = patch
    const place = { startBlock: 1 + blocks.length, bytes: bytes.byteLength, lgwin }
    for (let at = 0; at < bytes.byteLength; at += routeBlockBytes) {
      blocks.push(bytes.subarray(at, at + routeBlockBytes))
    }
    return { ...fields, place }
  })
  return [encodePatchIndex(items), ...blocks]
}

async function* toAsyncIterable(blocks: readonly Bytes[]): AsyncGenerator<Bytes> {
  yield* await Promise.resolve(blocks)
}
