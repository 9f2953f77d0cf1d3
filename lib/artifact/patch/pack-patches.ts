/**
 * Builds the patch core of a release: patches from earlier releases, plus a solid stream (a patch
 * from the empty tree) for first installs.
 */
import type { Bytes } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB } from '../../base/units.ts'
import type { Artifact, CoreRef } from '../../records/authority/release.ts'
import { ContentReader } from '../content-reader.ts'
import { CoreHasher } from '../core-hasher.ts'
import { decodeHead } from '../tree-head.ts'
import { LocalTreeIndex } from '../local-tree-index.ts'
import { encodeManifest, treeDigest } from '../manifest.ts'
import type { Pack } from '../pack.ts'
import { unpackPatch } from '../unpack-patch.ts'
import {
  routeBlockCount,
  encodePatchIndex,
  routeBlockBytes,
  type PatchIndexItem
} from './core-index.ts'
import { makePatch, type MakePatchOptions, type Patch, type TreeOnDisk } from './make-patch.ts'

/** Maximum number of earlier releases per patch core. Most of the gain is from the last three. */
export const maxPatchBases = 8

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

export interface PatchPackOptions {
  /** The new tree and its `packTree` result. */
  readonly to: { readonly folder: string; readonly pack: Pack; readonly platform: string }
  /** Earlier trees, newest first. */
  readonly bases: readonly TreeOnDisk[]
  /** Temporary folder for verifying patches. Created and removed as needed. */
  readonly scratch: string
  readonly memoryBytes?: number
  /** See `makePatch`. */
  readonly quality?: number
  /** Larger trees get no solid stream. Defaults to 512 MiB. */
  readonly solidMax?: number
  readonly onStep?: (step: PackStep) => void
  /** Called after each base, even if no patch core results. */
  readonly onCost?: (cost: BaseCost) => void
}

/** Progress on the patch from base `index`, or on the solid stream. */
export interface PackStep {
  readonly what: 'patch' | 'solid'
  readonly index: number
  /** Windows completed, out of `of`. */
  readonly done: number
  readonly of: number
}

/** A patch is included if it is below this percentage of the chunk download. */
const maxPatchPercent = 80
/**
 * The solid stream is included if it is within this fraction of the tree core. Few peers seed it,
 * so small trees need a larger saving.
 */
const maxSolidPerMille = { small: 900, large: 997 } as const
const largeTreeMinBytes = 8 * MIB
/** Bounds compression time: brotli quality 11 processes about 1 MB per second. */
const solidBytesMax = 512 * MIB

/**
 * Generates the patches, verifies each by applying it, and lays them out as a static core: the
 * index, then the routes in 256 KiB blocks. Returns null if no patch saves enough, in which case
 * nodes download chunks.
 */
export async function packPatches(
  disk: Disk,
  options: PatchPackOptions
): Promise<PatchPack | null> {
  const { pack, folder } = options.to
  const to: TreeOnDisk = { folder, manifest: pack.manifest }
  const routes: { item: PendingItem; bytes: Bytes | null }[] = []
  const costs: BaseCost[] = []
  for (const [index, base] of options.bases.slice(0, maxPatchBases).entries()) {
    const digest = treeDigest(encodeManifest(base.manifest))
    const chunkBytes = await chunkDownloadBytes(disk, options, base)
    const generated = await makePatch(disk, base, to, patchOptions(options, 'patch', index))
    const patch = await verifyPatch(disk, options, base, generated)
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
    if (isWorthwhile)
      routes.push({ item: { kind: 'patch', from: digest, chunkBytes, patch }, bytes: patch.bytes })
    else routes.push({ item: { kind: 'base', from: digest, chunkBytes }, bytes: null })
  }
  const solid = await makeSolidStream(disk, options, to)
  if (solid !== null) routes.push({ item: { kind: 'solid', patch: solid }, bytes: solid.bytes })
  if (!routes.some(({ bytes }) => bytes !== null)) return null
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

function patchOptions(
  { memoryBytes, quality, onStep }: PatchPackOptions,
  what: PackStep['what'],
  index: number
): MakePatchOptions {
  const onWindow = (done: number, of: number): void => onStep?.({ what, index, done, of })
  return {
    onWindow,
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(quality !== undefined && { quality })
  }
}

/** Returns the patch only if it reproduces the tree, so a generator bug cannot break a release. */
async function verifyPatch(
  disk: Disk,
  { to, scratch }: PatchPackOptions,
  from: TreeOnDisk | null,
  patch: Patch | null
): Promise<Patch | null> {
  if (patch === null) return null
  const { bytes } = patch
  const digest = from === null ? null : treeDigest(encodeManifest(from.manifest))
  try {
    await unpackPatch(disk, {
      artifact: toArtifact(to.pack, to.platform),
      patch: {
        size: bytes.byteLength,
        read: async (offset, size) => await Promise.resolve(bytes.subarray(offset, offset + size))
      },
      from: from === null || digest === null ? null : { folder: from.folder, treeDigest: digest },
      into: scratch
    })
    return patch
  } catch (error) {
    // The patch did not round-trip. Nodes with this base will download chunks.
    if (isOtaError(error, 'PATCH_FAILED') || isOtaError(error, 'HASH_MISMATCH')) return null
    throw error
  } finally {
    await disk.remove(scratch)
  }
}

async function makeSolidStream(
  disk: Disk,
  options: PatchPackOptions,
  to: TreeOnDisk
): Promise<Patch | null> {
  const { pack } = options.to
  if (pack.bytes > (options.solidMax ?? solidBytesMax)) return null
  const solid = await makePatch(disk, null, to, patchOptions(options, 'solid', 0))
  const share = maxSolidPerMille[pack.core.bytes < largeTreeMinBytes ? 'small' : 'large']
  if (solid === null || 1_000 * solid.bytes.byteLength > share * pack.core.bytes) return null
  return await verifyPatch(disk, options, null, solid)
}

async function rejectRead(): Promise<Bytes> {
  throw new OtaError('INTERNAL', 'cost estimation must not read blocks')
}

/** Tree core bytes that a node with `base` must fetch, including the head. */
export async function chunkDownloadBytes(
  disk: Disk,
  { to }: Pick<PatchPackOptions, 'to'>,
  base: TreeOnDisk
): Promise<number> {
  const { pack, platform } = to
  const artifact = toArtifact(pack, platform)
  const head = await decodeHead(pack.head, artifact)
  const local = await LocalTreeIndex.open(disk, [base.folder])
  const missing = head.sequence.contents.filter(({ hash }) => local.findFile(hash) === null)
  if (missing.length > 0) await local.indexChunks()
  const reader = new ContentReader({ artifact, head, local, readBlock: rejectRead })
  const blocks = reader.blocksFor(missing)
  return blocks.reduce((sum, index) => sum + (pack.blockSizes[index] ?? 0), pack.head.byteLength)
}

function toArtifact(pack: Pack, platform: string): Artifact {
  const { treeDigest: digest, entries, bytes, core } = pack
  return { component: '', platform, treeDigest: digest, entries, bytes, tree: core, patch: null }
}

/** Splits the index and routes into blocks. Each route starts a new block. */
function layOutBlocks(
  routes: readonly { readonly item: PendingItem; readonly bytes: Bytes | null }[]
): readonly Bytes[] {
  let nextBlock = 1
  const items = routes.map(({ item }): PatchIndexItem => {
    if (item.kind === 'base') return item
    const { bytes, lgwin } = item.patch
    const place = { startBlock: nextBlock, bytes: bytes.byteLength, lgwin }
    nextBlock += routeBlockCount(bytes.byteLength)
    if (item.kind === 'solid') return { kind: 'solid', place }
    return { kind: 'patch', from: item.from, chunkBytes: item.chunkBytes, place }
  })
  const blocks: Bytes[] = [encodePatchIndex(items)]
  for (const { bytes } of routes) {
    if (bytes === null) continue
    for (let at = 0; at < bytes.byteLength; at += routeBlockBytes) {
      blocks.push(bytes.subarray(at, at + routeBlockBytes))
    }
  }
  return blocks
}

async function* toAsyncIterable(blocks: readonly Bytes[]): AsyncGenerator<Bytes> {
  yield* await Promise.resolve(blocks)
}
