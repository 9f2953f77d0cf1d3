/** Lays out the files of one platform's layers as a folder that can be packed. */
import { copyFileSync, linkSync } from 'node:fs'
import { dirname } from 'node:path'
import { tooManyEntries, type TreeEntry } from '../../core/artifact/manifest.ts'
import { equal, fromText, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { treeEntriesMax } from '../../core/base/limits.ts'
import { encodeImageMetadata, imageMetadataFile } from '../../core/records/image/metadata.ts'
import { hash } from '../../core/trust/hash.ts'
import { markStagedInput } from '../../host/builder/staged-inputs.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import { errnoOf, onDisk } from '../../host/system/system-errors.ts'
import type { PublisherContext, Operation } from '../context.ts'
import type { StagedContent } from '../pack/pack-work.ts'
import { toImageConfig } from './documents.ts'
import { badImage, readingImage } from './errors.ts'
import { RootFileSystem } from './flatten.ts'
import type { ImageFiles } from './image-files.ts'
import { loadLayer, moveIntoPlace } from './layers.ts'
import type { Build } from './select.ts'
import { planTree, type Losses, type TreePlan } from './tree-plan.ts'

interface StageRequest {
  readonly files: ImageFiles
  readonly build: Build
  /** `ota.json` and `params.json`. */
  readonly sidecars: ReadonlyMap<string, Bytes>
  readonly isIsolated: boolean
  /** A path that does not exist, in the home. */
  readonly scratch: string
  /** Receives the folders of the home that are taken on trust. */
  readonly cached: Set<string>
}

export interface StagedBuild {
  readonly folder: string
  /** The folders of its layers. */
  readonly layers: readonly string[]
  readonly losses: Losses
  readonly content: StagedContent
}

/**
 * The folder is named after its content, and shares its files with the unpacked layers. Throws
 * `HASH_MISMATCH` if the image or one of the `cached` folders is damaged.
 */
export async function stageBuild(
  operation: Operation,
  publisher: PublisherContext,
  request: StageRequest
): Promise<StagedBuild> {
  const { disk, paths } = publisher
  const { build, sidecars, scratch } = request
  const { root, layers } = await applyLayers(operation, publisher, request)
  const plan = planTree(root.list(), request.isIsolated)
  if (plan.entries.length > treeEntriesMax) throw tooManyEntries(plan.entries.length)
  const metadata = encodeImageMetadata({
    config: toImageConfig(build.config),
    entries: plan.entries
  })
  const generated = new Map([...sidecars, [imageMetadataFile, metadata]])
  const parts = [...generated.values(), ...layers.map(fromText)].map((bytes) => hash([bytes]))
  const folder = `${paths.laid}/${toHex(hash(parts)).slice(0, 40)}`
  request.cached.add(folder)
  if ((await disk.stat(folder)) === null) {
    await writeTree(operation, scratch, generated, plan)
    await moveIntoPlace(disk, scratch, folder)
  }
  for (const [name, bytes] of generated) {
    const found = await disk.read(`${folder}/${name}`)
    if (found === null || !equal(found, bytes)) throw damaged(`${folder}/${name}`)
  }
  await markStagedInput(disk, folder)
  return { folder, layers, losses: plan.losses, content: contentOf(plan, generated) }
}

function contentOf({ files }: TreePlan, generated: ReadonlyMap<string, Bytes>): StagedContent {
  const nodes = new Map([...files].map(([node, path]) => [path, node]))
  const isExpected = (entry: TreeEntry): boolean =>
    entry.tag === 'file' &&
    !entry.exec &&
    (generated.has(entry.path) || nodes.get(entry.path)?.header.size === entry.size)
  return {
    hashes: {
      get(path, { size }) {
        const node = nodes.get(path)
        return node?.header.size === size ? node.hash : null
      }
    },
    matches: ({ entries }) =>
      entries.length === nodes.size + generated.size && entries.every(isExpected)
  }
}

function damaged(path: string): OtaError {
  return new OtaError('HASH_MISMATCH', `"${path}" is missing or damaged`)
}

async function applyLayers(
  operation: Operation,
  publisher: PublisherContext,
  { files, build, scratch, cached }: StageRequest
): Promise<{ readonly root: RootFileSystem; readonly layers: readonly string[] }> {
  const diffIds = build.config.rootfs.diff_ids
  if (diffIds.length !== build.layers.length) {
    throw badImage(
      `it has ${build.layers.length} layers, but its configuration lists ${diffIds.length}`
    )
  }
  const root = new RootFileSystem()
  const layers: string[] = []
  for (const [index, blob] of build.layers.entries()) {
    const name = `layer ${index + 1} of ${diffIds.length}`
    operation.signal.throwIfAborted()
    operation.out.progress('unpacking', name)
    await readingImage(name, async () => {
      const diffId = diffIds[index] ?? ''
      const layer = await loadLayer(operation, publisher, { files, blob }, { diffId, scratch })
      if (layer.isCached) cached.add(layer.folder)
      root.apply(layer)
      layers.push(layer.folder)
    })
  }
  return { root, layers }
}

async function writeTree(
  { signal }: Operation,
  into: string,
  generated: ReadonlyMap<string, Bytes>,
  { files }: TreePlan
): Promise<void> {
  const disk = batchDisk()
  await disk.makeFolder(into)
  for (const [name, bytes] of generated) await disk.create(`${into}/${name}`, bytes, 0o644)
  for (const folder of new Set([...files.values()].map(dirname))) {
    await disk.makeFolder(`${into}/${folder}`)
    await disk.syncFolder(`${into}/${folder}`)
  }
  for (const [{ source }, path] of files) {
    signal.throwIfAborted()
    await onDisk('create', `${into}/${path}`, () =>
      Promise.resolve(linkOrCopy(source, `${into}/${path}`))
    )
  }
  await disk.flush()
}

function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') throw damaged(from)
    if (!['EXDEV', 'EPERM', 'ENOTSUP', 'EMLINK', 'EISDIR'].includes(errnoOf(error) ?? ''))
      throw error
    copyFileSync(from, to)
  }
}
