/** Turns an image that a user names into one folder for each platform. */
import { basename, dirname, join, resolve } from 'node:path'
import { OtaError, isOtaError, attempt } from '../../core/base/errors.ts'
import { discardStagedInput, markStagedInput } from '../../host/builder/staged-inputs.ts'
import { fromText, type Bytes } from '../../core/base/bytes.ts'
import { expandedOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { PublisherContext, Operation } from '../context.ts'
import type { SuggestedOtaJson } from '../suggest/suggest-ota-json.ts'
import { withWorkFolder } from '../home/work-folder.ts'
import { paramsFile } from '../pack/pack.ts'
import { rememberStaged } from '../pack/pack-work.ts'
import { readingImage, showPath } from './errors.ts'
import { archiveFiles, fileAt, folderFiles, type ImageFiles } from './image-files.ts'
import { pullImage } from './pull.ts'
import { holdsImage, selectImage, type Build, type SelectedImage } from './select.ts'
import type { Losses } from './tree-plan.ts'
import { readSmall } from './documents.ts'
import { stageBuild, type StagedBuild } from './stage-build.ts'
import { listFirst } from '../../core/base/format-text.ts'
import { FileError } from '../../core/records/ota-json/strict-json.ts'

const maxShownPaths = 20
const lossNames: Readonly<Record<keyof Losses, string>> = {
  setId: 'set-id bits',
  devices: 'devices and FIFOs',
  capabilities: 'file capabilities',
  attributes: 'extended attributes'
}

export interface ImageRequest {
  readonly input: string
  /** Null selects every platform that nodes can run. */
  readonly platform: string | null
  /** The options given that would change the files, which an image does not allow. */
  readonly changes: readonly string[]
  /** Writes a missing `ota.json` to `path`, or throws. */
  readonly offer?: (suggestion: SuggestedOtaJson, path: string) => Promise<void>
}

export interface ImageTree {
  readonly folder: string
  readonly platform: string
  /** The image's tag, if it can serve as the label of a release. */
  readonly label: string | null
  /** The paths that lost something, by the names of `Losses`. */
  readonly dropped: Readonly<Record<string, readonly string[]>>
}

/** Null if the input is not an image, or if its `ota.json` publishes it as ordinary files. */
export async function stageImage(
  operation: Operation,
  publisher: PublisherContext,
  request: ImageRequest
): Promise<readonly ImageTree[] | null> {
  const cached = new Set<string>()
  const stageAgain = async (): Promise<readonly ImageTree[] | null> => {
    operation.out.note('unpacking the image again, without the cache')
    for (const folder of cached) await discardStagedInput(publisher.disk, folder)
    return await stageTrees(operation, publisher, request, { cached, stageAgain })
  }
  try {
    return await stageTrees(operation, publisher, request, { cached, stageAgain })
  } catch (error) {
    if (!isOtaError(error, 'HASH_MISMATCH') || cached.size === 0) throw error
    return await stageAgain()
  }
}

interface Recovery {
  /** Collects the folders of the home on whose content the result depends. */
  readonly cached: Set<string>
  /** Discards those folders and starts over. */
  readonly stageAgain: () => Promise<unknown>
}

async function stageTrees(
  operation: Operation,
  publisher: PublisherContext,
  request: ImageRequest,
  { cached, stageAgain }: Recovery
): Promise<readonly ImageTree[] | null> {
  const { input, platform } = request
  const location = await locateImage(publisher.disk, input)
  if (location === null || !(await mayBeImage(location))) return null
  return await withWorkFolder(publisher, async (work) => {
    const local =
      location.tag === 'path'
        ? await readingImage(input, () => openLocal(operation, location.path, work))
        : null
    if (location.tag === 'path' && local === null)
      return location.isImage ? notAnImage(input, location.path) : null
    const found = await findOtaJson(local)
    if (found !== null && found.otaJson.image === undefined) {
      const problem = `${input} is a container image, but ${found.path} has no "image"`
      if (location.tag === 'reference' || location.isImage || !found.isOwn) {
        throw new OtaError('BAD_TREE', problem, {
          hint: 'add "image": {}, or move the file away to get a suggestion'
        })
      }
      operation.out.warn(`${problem}: its files are published as they are, and no container is run`)
      return null
    }
    refuseChanges(request)
    const { files, image } = await readingImage(input, () =>
      select(operation, publisher, { location, local, platform, work, cached })
    )
    const { files: written, otaJson } = found ?? (await offerOtaJson(request, image, local))
    const isIsolated = Boolean(otaJson.image?.isolation)
    if (found !== null) operation.out.detail(`using ${found.path}`)
    for (const text of image.skipped) operation.out.note(`left out of the release: ${text}`)
    const trees: ImageTree[] = []
    let lastLayer: string | undefined
    for (const [name, build] of image.builds) {
      const sidecars = withVolumesKnown(written, build)
      const stage = { files, build, sidecars, isIsolated, cached, scratch: `${work}/new` }
      const staged = await readingImage(input, () => stageBuild(operation, publisher, stage))
      rememberStaged(publisher, staged.folder, { ...staged.content, stageAgain })
      lastLayer = staged.layers.at(-1)
      trees.push({
        folder: staged.folder,
        platform: name,
        label: labelOf(image.name),
        dropped: reportLosses(operation, name, staged)
      })
    }
    if (lastLayer !== undefined) await markStagedInput(publisher.disk, lastLayer)
    return trees
  })
}

/** The short form of `ota.json` chooses its handover by the volumes that the image declares. */
function withVolumesKnown(files: FoundOtaJson['files'], { config }: Build): FoundOtaJson['files'] {
  const bytes = files.get('ota.json')
  const hasVolumes = config.config.Volumes.length > 0
  const text = bytes && hasVolumes ? expandedOtaJson(bytes, { hasVolumes }) : null
  return text === null ? files : new Map([...files, ['ota.json', fromText(text)]])
}

/** Spares an app's folder the work folder. */
async function mayBeImage(location: ImageLocation): Promise<boolean> {
  if (location.tag === 'reference' || location.isImage) return true
  const { path } = location
  return (await fileAt(path)) !== null || (await holdsImage(folderFiles(path)))
}

async function openLocal(
  { signal }: Operation,
  path: string,
  work: string
): Promise<LocalImage | null> {
  const file = await fileAt(path)
  const files =
    file === null ? folderFiles(path) : await archiveFiles(file, `${work}/expanded.tar`, signal)
  return files !== null && (await holdsImage(files))
    ? { path, files, isArchive: file !== null }
    : null
}

function notAnImage(input: string, path: string): never {
  throw new OtaError('USAGE', `${path} is neither an OCI layout nor an archive of "docker save"`, {
    hint: referenceHint(input.replace(/^(?:oci|oci-archive|docker-archive):/, ''))
  })
}

function refuseChanges({ changes: [name] }: ImageRequest): void {
  if (name === undefined) return
  throw new OtaError('USAGE', `${name} cannot change an image`, {
    hint: 'change its Dockerfile or .dockerignore'
  })
}

interface Source {
  readonly location: ImageLocation
  readonly local: LocalImage | null
  readonly platform: string | null
  readonly work: string
  readonly cached: Set<string>
}

async function select(
  operation: Operation,
  publisher: PublisherContext,
  { location, local, ...pull }: Source
): Promise<{ readonly files: ImageFiles; readonly image: SelectedImage }> {
  const { platform } = pull
  if (location.tag === 'path') {
    const { path, imageTag: tag } = location
    const files = local?.files ?? folderFiles(path)
    return { files, image: await selectImage(files, { path, tag, platform }) }
  }
  const { reference } = location
  const { files, skipped } = await pullImage(operation, publisher, { ...pull, reference })
  const image = await selectImage(files, { path: reference, tag: null, platform })
  const name = reference.replace(/^[a-z-]+:(?:\/\/)?/, '').replace(/@.*/, '')
  return {
    files,
    image: {
      ...image,
      name: /:[^/]*$/.test(name) ? name : `${name}:latest`,
      skipped: [...skipped, ...image.skipped]
    }
  }
}

async function offerOtaJson(
  { input, offer }: ImageRequest,
  image: SelectedImage,
  local: LocalImage | null
): Promise<FoundOtaJson> {
  const path = join(local === null ? process.cwd() : dirname(local.path), 'ota.json')
  const { suggestForImage } = await import('./suggest.ts')
  await offer?.(suggestForImage(image, local === null ? '' : basename(local.path)), path)
  const found = await findOtaJson(local)
  if (found !== null) return found
  throw new OtaError('BAD_TREE', `the image ${input} has no ota.json`, {
    hint: `put it at ${path} or in the current folder: "ota-publish release" suggests one, and signers need the author's`
  })
}

/** Stable channels refuse a label such as `1.27.0-alpine` as a pre-release. */
function labelOf(name: string): string | null {
  const tag = /(?:^|:)([\w.-]{1,64})$/.exec(name)?.[1]
  return tag === undefined || /^latest$|^\d+\.\d+\.\d+-/.test(tag) ? null : tag
}

function reportLosses(
  { out }: Operation,
  platform: string,
  { losses }: StagedBuild
): ImageTree['dropped'] {
  const dropped = Object.entries(losses).flatMap(([kind, paths]) =>
    paths.length === 0 ? [] : [[kind, paths.map(showPath)] as const]
  )
  for (const [kind, paths] of dropped) {
    const shown = listFirst(paths, maxShownPaths)
    out.warn(`${lossNames[kind as keyof Losses]} are dropped from the ${platform} image: ${shown}`)
  }
  return Object.fromEntries(dropped)
}

interface FoundOtaJson {
  readonly path: string
  readonly otaJson: OtaJson
  /** It and `params.json`, by name. */
  readonly files: ReadonlyMap<string, Bytes>
  /** Whether it would also describe the input as ordinary files. */
  readonly isOwn: boolean
}

interface LocalImage {
  readonly path: string
  readonly files: ImageFiles
  readonly isArchive: boolean
}

/** Looks inside a layout or archive, then beside it, then in the current folder. */
async function findOtaJson(image: LocalImage | null): Promise<FoundOtaJson | null> {
  const places =
    image === null
      ? []
      : [
          { folder: image.path, files: image.files, isOwn: true },
          inFolder(dirname(image.path), image.isArchive)
        ]
  places.push(inFolder(process.cwd(), false))
  let other: FoundOtaJson | null = null
  for (const { folder, files, isOwn } of places) {
    const found = await readOtaJsonFrom(files, join(folder, 'ota.json'), isOwn)
    if (found !== null && (isOwn || found.otaJson.image !== undefined)) return found
    other ??= found
  }
  return other
}

function inFolder(folder: string, isOwn: boolean) {
  return { folder, files: folderFiles(folder), isOwn }
}

async function readOtaJsonFrom(
  from: ImageFiles,
  path: string,
  isOwn: boolean
): Promise<FoundOtaJson | null> {
  const range = await from('ota.json')
  if (range === null) return null
  const bytes = await readSmall(range, path)
  const otaJson = attempt(() => decodeOtaJson(bytes))
  // Say which of the possible files it was.
  if (isOtaError(otaJson)) throw otaJson instanceof FileError ? otaJson.inFile(path) : otaJson
  const files = new Map([['ota.json', bytes]])
  const params = otaJson.params.size === 0 ? null : await from(paramsFile)
  if (params !== null) files.set(paramsFile, await readSmall(params, paramsFile))
  return { path, otaJson, files, isOwn }
}

type ImageLocation =
  /** `isImage`: the spelling leaves no doubt, whereas a plain path may be any app. */
  | {
      readonly tag: 'path'
      readonly path: string
      readonly imageTag: string | null
      readonly isImage: boolean
    }
  /** With skopeo's prefix. */
  | { readonly tag: 'reference'; readonly reference: string }

const localPrefix = /^(?:oci|oci-archive|docker-archive):/
const remotePrefix = /^(?:docker:\/\/|docker-daemon:|containers-storage:)./
/** A mistyped path must not be sent to a registry, so a host needs a port or the name a tag. */
const host = String.raw`(?:localhost|[a-z0-9-]+(?:\.[a-z0-9-]+)+)`
const version = String.raw`(?::[\w.-]+|(?::[\w.-]+)?@sha256:[0-9a-f]{64})`
const withHost = new RegExp(String.raw`^${host}(?::\d+/[\w./-]+${version}?|/[\w./-]+${version})$`)
const withoutHost = new RegExp(String.raw`^[a-z0-9][a-z0-9_./-]+${version}$`)

/** Null if `input` is neither an existing path nor a reference. A file of that name comes first. */
async function locateImage(disk: Disk, input: string): Promise<ImageLocation | null> {
  const exists = async (path: string): Promise<boolean> =>
    path !== '' && (await disk.stat(resolve(path))) !== null
  if (await exists(input))
    return { tag: 'path', path: resolve(input), imageTag: null, isImage: false }
  if (remotePrefix.test(input)) return { tag: 'reference', reference: input }
  const local = input.replace(localPrefix, '')
  const colons = [...local.matchAll(/:/g)].map(({ index }) => index)
  // Short of a prefix, `C:` is a drive, and the `localhost` of `localhost:5000/app` a host.
  const ends =
    local === input && withHost.test(input)
      ? []
      : [local.length, ...colons.filter((at) => at > 1 || disk.isWindows !== true)]
  for (const end of ends) {
    if (!(await exists(local.slice(0, end)))) continue
    return {
      tag: 'path',
      path: resolve(local.slice(0, end)),
      imageTag: local.slice(end + 1) || null,
      isImage: true
    }
  }
  if (local !== input) throw new OtaError('USAGE', `there is no folder or file ${local}`)
  if (withHost.test(input)) return { tag: 'reference', reference: `docker://${input}` }
  if (!withoutHost.test(input)) return null
  throw new OtaError('USAGE', `there is no folder or file ${input.replace(/[:@].*/, '')}`, {
    hint: referenceHint(input)
  })
}

function referenceHint(name: string): string {
  return `for an image, write docker-daemon:${name} if Docker has it here, or docker://${name} for Docker Hub`
}
