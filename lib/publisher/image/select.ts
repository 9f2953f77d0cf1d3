/** Finds the image that a user means in a layout or archive, and its build for each platform. */
import { OtaError, orNull } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import {
  blobOf,
  configSchema,
  dockerManifestSchema,
  manifestSchema,
  readDocument,
  type Blob,
  type ConfigDocument,
  type Descriptor
} from './documents.ts'
import { badImage } from './errors.ts'
import type { ImageFiles } from './image-files.ts'
import { choosePlatforms, isAttachment, type Target } from './platforms.ts'

const maxIndexDepth = 4
const maxManifests = 4_096

/** An image for one platform. */
export interface Build {
  readonly config: ConfigDocument
  readonly layers: readonly Blob[]
}

export interface SelectedImage {
  /** Such as `acme/app:1.2` or `1.2`; empty if it has none. */
  readonly name: string
  /** By platform, such as `linux-x64`. */
  readonly builds: ReadonlyMap<string, Build>
  /** The platforms left out, each with the reason. */
  readonly skipped: readonly string[]
}

interface Candidate {
  readonly names: readonly string[]
  /** Equal for two entries of one build. */
  readonly id: string
  readonly target: Target
  /** Null if only the index lists it, as after `docker save` of one platform. */
  readonly load: (() => Promise<Build>) | null
}

/** Whether the files are those of an image. An app may have a `manifest.json` too. */
export async function holdsImage(files: ImageFiles): Promise<boolean> {
  if ((await files('oci-layout')) !== null) return true
  if ((await files('manifest.json')) === null) return false
  const read = () => readDocument(files, named('manifest.json'), dockerManifestSchema)
  return ((await orNull(read, 'BAD_TREE')) ?? []).length > 0
}

/** Throws `USAGE` unless `tag` and `platform` leave one image that nodes can run. */
export async function selectImage(
  files: ImageFiles,
  { path, tag, platform }: { path: string; tag: string | null; platform: string | null }
): Promise<SelectedImage> {
  const all = await listCandidates(files)
  if (all.length === 0) throw badImage('it holds no image')
  const matches =
    tag === null ? all : all.filter(({ names }) => names.some((name) => hasTag(name, tag)))
  const images = new Map<string, Set<string>>()
  for (const { names, id } of matches)
    images.set(names[0] ?? '', (images.get(names[0] ?? '') ?? new Set()).add(id))
  if (new Set([...images.values()].map((ids) => [...ids].toSorted().join())).size !== 1) {
    const known = [...new Set(all.flatMap(({ names }) => names.slice(0, 1)))].map(escapeText)
    const problem = matches.length === 0 ? `has no image tagged "${tag}"` : 'holds several images'
    throw new OtaError('USAGE', `${path} ${problem}`, {
      hint:
        known.length === 0
          ? 'its image has no tag: leave it out'
          : `name one as ${path}:TAG; it has ${known.join(', ')}`
    })
  }
  const distinct = [...new Map(matches.map((item) => [item.id, item])).values()]
  const present = distinct.filter(({ load }) => load !== null)
  if (present.length === 0) throw badImage('the manifest that its index lists is missing')
  const { chosen, skipped } = choosePlatforms(distinct, platform, ({ load }) => load !== null)
  const builds = new Map<string, Build>()
  for (const [name, { load }] of chosen) if (load !== null) builds.set(name, await load())
  return { name: matches[0]?.names[0] ?? '', builds, skipped }
}

/** `docker.io/library/app:1` has the tags `1`, `app:1` and `library/app:1`. */
function hasTag(name: string, tag: string): boolean {
  return (
    name.endsWith(`:${tag}`) || [tag, `${tag}:latest`].some((end) => `/${name}`.endsWith(`/${end}`))
  )
}

async function listCandidates(files: ImageFiles): Promise<readonly Candidate[]> {
  const found: Candidate[] = []
  const isLayout = (await files('oci-layout')) !== null
  const index = isLayout ? await readDocument(files, named('index.json'), manifestSchema) : null
  const walk = { files, found, visited: 0 }
  for (const item of index?.manifests ?? []) {
    const names = ['io.containerd.image.name', 'org.opencontainers.image.ref.name'].flatMap(
      (key) => item.annotations[key] ?? []
    )
    await visit(walk, item, names, 0)
  }
  if (found.length > 0 || (await files('manifest.json')) === null) return found
  for (const item of await readDocument(files, named('manifest.json'), dockerManifestSchema)) {
    const config = await readDocument(files, named(item.Config, true), configSchema)
    const load = (): Promise<Build> =>
      Promise.resolve({ config, layers: item.Layers.map((name) => named(name)) })
    const tags = item.RepoTags.length === 0 ? [[]] : item.RepoTags.map((name) => [name])
    for (const names of tags) found.push({ names, id: item.Config, target: config, load })
  }
  return found
}

/** The configuration of a legacy archive is named after its digest. */
function named(name: string, isDigest = false): Blob {
  const hex = isDigest ? /([0-9a-f]{64})(?:\.json)?$/.exec(name)?.[1] : undefined
  return { name, digest: hex === undefined ? null : `sha256:${hex}` }
}

async function visit(
  walk: { readonly files: ImageFiles; readonly found: Candidate[]; visited: number },
  descriptor: Descriptor,
  names: readonly string[],
  depth: number
): Promise<void> {
  const { files, found } = walk
  walk.visited += 1
  if (depth > maxIndexDepth || walk.visited > maxManifests) throw badImage('its index is too large')
  if (isAttachment(descriptor)) return
  const { digest: id, platform } = descriptor
  if (platform !== null && (await files(blobOf(descriptor).name)) === null) {
    found.push({ names, id, target: platform, load: null })
    return
  }
  const { manifests, config, layers } = await readDocument(
    files,
    blobOf(descriptor),
    manifestSchema
  )
  for (const item of manifests) await visit(walk, item, names, depth + 1)
  // Signatures and other artifacts have another type of configuration, or layers that are no tar.
  if (config === null || !/^$|image\.(?:config\.)?v1\+json$/.test(config.mediaType)) return
  if (layers.some(({ mediaType }) => mediaType.endsWith('json'))) return
  const load = async (): Promise<Build> => {
    if (layers.some(({ mediaType }) => mediaType.endsWith('+encrypted'))) {
      throw badImage('its layers are encrypted', 'decrypt them; private releases encrypt all files')
    }
    return {
      config: await readDocument(files, blobOf(config), configSchema),
      layers: layers.map(blobOf)
    }
  }
  const target = platform ?? (await readDocument(files, blobOf(config), configSchema))
  found.push({ names, id: config.digest, target, load })
}
