/** Turns an image that a user names into one folder for each platform. */
import { basename, dirname, join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { markStagedInput } from '../../host/builder/staged-inputs.ts'
import type { PublisherContext } from '../context.ts'
import type { Operation } from '../operation.ts'
import type { SuggestedOtaJson } from '../release/suggest-ota-json.ts'
import { withWorkFolder } from '../work-folder.ts'
import { readingImage, showPath } from './errors.ts'
import { findOtaJson, type FoundOtaJson, type LocalImage } from './find-ota-json.ts'
import { archiveFiles, fileAt, folderFiles, type ImageFiles } from './image-files.ts'
import { locateImage, referenceHint, type ImageLocation } from './locate.ts'
import { pullImage } from './pull.ts'
import { holdsImage, selectImage, type SelectedImage } from './select.ts'
import { stageBuild, type StagedBuild } from './stage.ts'
import type { Losses } from './tree-plan.ts'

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
      select(operation, publisher, { location, local, platform, work })
    )
    const { files: sidecars, otaJson } = found ?? (await offerOtaJson(request, image, local))
    const isIsolated = Boolean(otaJson.image?.isolation)
    if (found !== null) operation.out.detail(`using ${found.path}`)
    for (const text of image.skipped) operation.out.note(`left out of the release: ${text}`)
    const trees: ImageTree[] = []
    let lastLayer: string | undefined
    for (const [name, build] of image.builds) {
      const staged = await readingImage(input, () =>
        stageBuild(operation, publisher, {
          files,
          build,
          sidecars,
          isIsolated,
          scratch: `${work}/new`
        })
      )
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
}

async function select(
  operation: Operation,
  publisher: PublisherContext,
  { location, local, platform, work }: Source
): Promise<{ readonly files: ImageFiles; readonly image: SelectedImage }> {
  if (location.tag === 'path') {
    const { path, imageTag: tag } = location
    const files = local?.files ?? folderFiles(path)
    return { files, image: await selectImage(files, { path, tag, platform }) }
  }
  const { reference } = location
  const { files, skipped } = await pullImage(operation, publisher, { reference, platform, work })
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
  const { suggestForImage } = await import('../suggest/image.ts')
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
    const more = paths.length > maxShownPaths ? ` and ${paths.length - maxShownPaths} more` : ''
    out.warn(
      `${lossNames[kind as keyof Losses]} are dropped from the ${platform} image: ${paths.slice(0, maxShownPaths).join(', ')}${more}`
    )
  }
  return Object.fromEntries(dropped)
}
