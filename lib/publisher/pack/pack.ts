/** Packs a folder into an artifact and caches its metadata for review and commit. */
import { equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { orNull, OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import {
  decodeManifest,
  encodeManifest,
  treeDigest,
  type Manifest
} from '../../core/artifact/manifest.ts'
import type { Pack } from '../../core/artifact/pack.ts'
import { plainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { imageMetadataFile } from '../../core/records/image/metadata.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { metricCommands } from '../../core/records/ota-json/metrics-section.ts'
import { decodeParams } from '../../core/records/ota-json/params.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { Artifact, CoreRef } from '../../core/records/authority/release.ts'
import { hash } from '../../core/trust/hash.ts'
import { fromZ32, toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import type { CheckedImage } from './check-image-tree.ts'
import { isImageTree } from './image-tree-paths.ts'
import type { RequiredVersion } from '../../core/records/ota-json/shape.ts'
import { leastVersion } from './older-nodes.ts'
import type { PackOperation } from './pack-work.ts'
import { executableHint, mismatchNote } from './portability.ts'
import { decodePublishedOtaJson } from './published-ota-json.ts'
import * as json from '../../core/records/json-format.ts'
import { decodeText } from '../../core/base/user-text.ts'
import { otaJsonBytesMax } from '../../core/base/limits.ts'
import { anyPlatform } from '../../core/records/authority/platforms.ts'

/** An artifact and the folder it was packed from. */
export interface PackFile {
  readonly artifact: Artifact
  readonly folder: string
  /** The oldest Upswell that can install the tree; absent if all can. */
  readonly daemon?: string
}

export interface Packed {
  readonly file: PackFile
  readonly otaJson: OtaJson
  readonly pack: Pack
  /** Why a supported version cannot install the tree. */
  readonly required: RequiredVersion | null
  readonly image: CheckedImage | null
}

/** The file of parameter values, next to `ota.json`. */
export const paramsFile = 'params.json'
const HEAD = 'upswell/pack/1'
const PLATFORM = /^[a-z0-9]+-[a-z0-9]+$/

/**
 * Throws `BAD_TREE` for a disallowed entry or a missing or invalid `ota.json`. Uploads nothing:
 * `commit` builds the tree core from the cache, or else from the folder.
 */
export async function packFolder(
  publisher: PublisherContext,
  folder: string,
  platform: string,
  operation: PackOperation
): Promise<Packed> {
  checkPlatform(platform)
  await refuseOversized(publisher, `${folder}/ota.json`)
  // Packing reports a missing folder or file better.
  const declared = await orNull(() => readOtaJson(publisher, folder))
  if (declared?.params.size) await refuseOversized(publisher, `${folder}/${paramsFile}`)
  // Commands that only read a pack do not load the packer.
  const { packWithCache } = await import('./pack-work.ts')
  const pack = await packWithCache(publisher, { folder, platform }, operation)
  const otaJson = await readOtaJson(publisher, folder)
  const tree = { disk: publisher.disk, folder, entries: pack.manifest.entries }
  const image = await checkIfImage(publisher.disk, folder, { manifest: pack.manifest, otaJson })
  if (image === null) await checkProgram('start', otaJson.start[0] ?? '', tree)
  for (const { name, start } of image === null ? (otaJson.processes ?? []) : []) {
    await checkProgram(`processes.${name}.start`, start[0] ?? '', tree)
  }
  if (image === null) await checkProgram('verify.run', otaJson.verify?.run[0] ?? '', tree)
  for (const key of image === null ? (['address', 'run'] as const) : [])
    await checkProgram(`verify.peer.${key}`, otaJson.peerTest?.[key][0] ?? '', tree)
  for (const { name, run } of image === null ? metricCommands(otaJson.metrics) : [])
    await checkProgram(`metrics.read.${name}`, run[0] ?? '', tree)
  await checkProgram('validate.run', otaJson.validate?.run[0] ?? '', tree)
  await checkProgram('activate.run', otaJson.activate?.run[0] ?? '', tree)
  if (otaJson.writable !== undefined) {
    const { checkWritable } = await import('../../core/artifact/shipped-files.ts')
    checkWritable(pack.manifest, otaJson.writable)
  }
  // Catch invalid parameters before they reach nodes.
  if (otaJson.params.size > 0) decodeParams(await readParams(publisher, folder), otaJson.params)
  const artifact = artifactOf(pack, platform)
  const daemon = leastVersion(otaJson)
  const file = { artifact, folder, ...(daemon && { daemon }) }
  return { file, otaJson, pack, required: otaJson.newestField ?? null, image }
}

/** Null unless the tree is that of an image. Throws `BAD_TREE`. */
export async function checkIfImage(
  disk: Disk,
  folder: string,
  tree: { readonly manifest: Manifest; readonly otaJson: OtaJson }
): Promise<CheckedImage | null> {
  if (tree.otaJson.image === undefined) return null
  return await (await import('./check-image-tree.ts')).checkImageTree(disk, folder, tree)
}

/** Checks that the program named by `field` exists in the tree and is executable. */
async function checkProgram(
  field: string,
  program: string,
  { disk, folder, entries }: Manifest & Pick<PublisherContext, 'disk'> & Pick<PackFile, 'folder'>
): Promise<void> {
  const badProgram = (reason: string, hint: string): OtaError =>
    new OtaError('BAD_TREE', `ota.json: ${field}: ${reason}`, { hint, facts: { path: field } })
  // Bare names are resolved through PATH.
  if (!/[/ ]/.test(program)) return
  const path = program.replace(/^(?:\.\/)+/, '')
  const found = entries.find((item) => item.path === path)
  const isBehindLink = entries.some(
    (item) => item.tag === 'link' && path.startsWith(`${item.path}/`)
  )
  if (isBehindLink) return
  if (found === undefined) {
    const argv = JSON.stringify(program.split(' '))
    const hint = program.includes(' ') ? `list the arguments separately: ${argv}` : 'was it built?'
    throw badProgram(`the tree has no program "${program}"`, hint)
  }
  if (found.tag === 'file' && !found.exec) {
    throw badProgram(`"${program}" is not executable`, await executableHint(disk, folder, program))
  }
}

/** Caches a pack's metadata, so that `review` can list files and `commit` can build the core. */
export async function cachePack(
  publisher: PublisherContext,
  { artifact, folder }: PackFile,
  { manifest }: Pick<Pack, 'manifest'>
): Promise<void> {
  const { disk, paths } = publisher
  const base = `${paths.packs}/${toZ32(artifact.treeDigest)}`
  await disk.makeFolder(paths.packs, 0o700)
  await disk.writeDurable(`${base}.manifest`, encodeManifest(manifest, artifact.platform))
  rememberManifest(publisher, artifact.treeDigest, manifest)
  await disk.writeDurable(`${base}.folder`, fromText(folder))
  const otaJson = await disk.read(`${folder}/ota.json`)
  // Keep a copy: the folder will contain the next version by the time the two are compared.
  if (otaJson !== null) await disk.writeDurable(`${base}.ota`, plainOtaJson(otaJson))
  const params = await readParams(publisher, folder)
  if (params !== null) await disk.writeDurable(`${base}.params`, params)
  const image = isImageTree(manifest) ? await disk.read(`${folder}/${imageMetadataFile}`) : null
  if (image !== null) await disk.writeDurable(`${base}.image`, image)
}

/** Removes a tree's cached metadata. */
export async function removeCachedPack(
  { disk, paths }: PublisherContext,
  digest: Bytes
): Promise<void> {
  for (const end of ['manifest', 'folder', 'ota', 'params', 'image']) {
    await disk.remove(`${paths.packs}/${toZ32(digest)}.${end}`)
  }
}

/** Returns the cached manifest of a packed or reviewed tree, or null. */
export async function cachedManifest(
  publisher: PublisherContext,
  digest: Bytes
): Promise<Manifest | null> {
  const bytes = await publisher.disk.read(`${publisher.paths.packs}/${toZ32(digest)}.manifest`)
  if (bytes === null || !equal(treeDigest(bytes), digest)) return null
  const known = decoded.get(publisher.paths)?.find((item) => equal(item.digest, digest))
  return rememberManifest(publisher, digest, known?.manifest ?? decodeManifest(bytes))
}

/** The last two manifests of a home: a release looks at its own and the previous one many times. */
const decoded = new WeakMap<object, readonly { digest: Bytes; manifest: Manifest }[]>()

function rememberManifest(
  { paths }: PublisherContext,
  digest: Bytes,
  manifest: Manifest
): Manifest {
  const other = decoded.get(paths)?.find((item) => !equal(item.digest, digest))
  decoded.set(paths, [{ digest, manifest }, ...(other === undefined ? [] : [other])])
  return manifest
}

/** Returns the cached `ota.json`, verified against the manifest. */
export async function cachedOtaJson(
  publisher: PublisherContext,
  digest: Bytes
): Promise<OtaJson | null> {
  const bytes = await cachedFile(publisher, digest, 'ota')
  return bytes === null ? null : decodePublishedOtaJson(bytes).otaJson
}

/** Returns a cached file of a tree, verified against the manifest. */
export async function cachedFile(
  publisher: PublisherContext,
  digest: Bytes,
  extension: 'ota' | 'params' | 'image'
): Promise<Bytes | null> {
  const path = { ota: 'ota.json', params: paramsFile, image: imageMetadataFile }[extension]
  const manifest = await cachedManifest(publisher, digest)
  const entry = manifest?.entries.find((item) => item.path === path)
  const bytes = await publisher.disk.read(`${publisher.paths.packs}/${toZ32(digest)}.${extension}`)
  return bytes !== null && entry?.tag === 'file' && equal(hash([bytes]), entry.hash) ? bytes : null
}

/** The folder a tree was packed from on this machine; null if it never was, or was pruned. */
export async function packedFolder(
  publisher: PublisherContext,
  digest: Bytes
): Promise<string | null> {
  const bytes = await publisher.disk.read(`${publisher.paths.packs}/${toZ32(digest)}.folder`)
  if (bytes === null) return null
  const folder = toText(bytes)
  // Unpacked archives are inside the home, and move with it.
  const inHome = /^.*[/\\]laid[/\\](.+)$/.exec(folder)?.[1]
  if (inHome === undefined || (await publisher.disk.stat(folder)) !== null) return folder
  const moved = `${publisher.paths.laid}/${inHome}`
  return (await publisher.disk.stat(moved)) === null ? null : moved
}

/**
 * Packs the signer's own build and compares: throws `BUILD_MISMATCH` when its tree digest or its
 * core key is not the one in the release. `tree` is null if it is encrypted and cannot be compared.
 */
export async function matchBuild(
  publisher: PublisherContext,
  { folder, name }: { readonly folder: string; readonly name: string },
  artifact: Omit<Artifact, 'tree'> & { readonly tree: CoreRef | null },
  operation: PackOperation
): Promise<Pack> {
  // Commands that only read a pack do not load the packer.
  const { packWithCache } = await import('./pack-work.ts')
  const pack = await packWithCache(publisher, { folder, platform: artifact.platform }, operation)
  if (!equal(pack.treeDigest, artifact.treeDigest)) {
    const have = toShortZ32(pack.treeDigest)
    const need = toShortZ32(artifact.treeDigest)
    const released = await cachedManifest(publisher, artifact.treeDigest)
    const { describeBuildDifference } = await import('./build-difference.ts')
    const files = describeBuildDifference(released, pack.manifest)
    throw new OtaError('BUILD_MISMATCH', `digest of ${name} is ${have}, the release has ${need}`, {
      hint: `${files}; do not sign: rebuild the same source, or ask the release author what differs${mismatchNote(publisher.disk)}`,
      facts: { have: toZ32(pack.treeDigest), need: toZ32(artifact.treeDigest) }
    })
  }
  if (artifact.tree !== null && !equal(pack.core.key, artifact.tree.key)) {
    throw new OtaError('BUILD_MISMATCH', `the core key of ${name} does not match the release`, {
      hint: 'the files match but their encoding differs: ask the release author to pack again'
    })
  }
  return pack
}

/** Reads `ota.json`, and by default validates it as a node would. */
export async function readOtaJson(
  publisher: PublisherContext,
  folder: string,
  decode = decodeOtaJson
): Promise<OtaJson> {
  const path = `${folder}/ota.json`
  // A symlink would be followed here but hidden from review.
  if ((await publisher.disk.stat(path))?.type === 'link') {
    throw new OtaError('BAD_TREE', '"ota.json" is a link, but must be a regular file')
  }
  await refuseOversized(publisher, path)
  const bytes = await publisher.disk.read(path, otaJsonBytesMax)
  if (bytes === null) {
    throw new OtaError('BAD_TREE', `${folder} has no ota.json at its top level`, {
      hint: 'it says how the program is started: "ota-publish release" suggests one; see docs/ota-json.md'
    })
  }
  return decode(bytes)
}

async function refuseOversized({ disk }: PublisherContext, path: string): Promise<void> {
  const size = (await disk.stat(path))?.size ?? 0
  if (size <= otaJsonBytesMax) return
  throw new OtaError('BAD_TREE', `${path}: at most ${otaJsonBytesMax} bytes, have ${size}`, {
    hint: 'move long content to another file'
  })
}

/** Returns null unless `params.json` is a regular file. */
export async function readParams(
  publisher: PublisherContext,
  folder: string
): Promise<Bytes | null> {
  const path = `${folder}/${paramsFile}`
  return (await publisher.disk.stat(path))?.type === 'file' ? await publisher.disk.read(path) : null
}

const z32 = json.converted(json.string, (name) => fromZ32(name), toZ32)

const coreFormat = json.struct({ key: z32, blocks: json.count, bytes: json.count })

const packFormat = json.struct(
  {
    folder: json.string,
    component: json.string,
    platform: json.string,
    treeDigest: z32,
    entries: json.count,
    bytes: json.count,
    tree: coreFormat,
    patch: json.withDefault(json.nullable(coreFormat), null),
    daemon: json.optional(json.string)
  },
  { head: HEAD }
)

/** The pack file: one line of JSON, which is a list for an image with several platforms. */
export function encodePackFile(files: readonly PackFile[]): Bytes {
  const packs = files.map(({ artifact, ...rest }) =>
    json.stringify(packFormat, { ...artifact, ...rest })
  )
  return fromText(packs.length === 1 ? `${packs.join()}\n` : `[${packs.join()}]\n`)
}

/** Throws `NOT_CANONICAL` for an invalid pack file. */
export function decodePackFile(bytes: Bytes, path: string): readonly PackFile[] {
  const text = decodeText(bytes)
  const refuse = (problem: string): never => {
    throw new OtaError('NOT_CANONICAL', `${path} is not a pack file: ${problem}`, {
      hint: 'create one: ota-publish pack DIR -o FILE'
    })
  }
  const packs = /^\s*\[\s*\{/.test(text)
    ? json.parseOr(json.array(packFormat), text, refuse)
    : [json.parseOr(packFormat, text, refuse)]
  return packs.map(({ folder, daemon, ...artifact }) => ({
    folder,
    artifact,
    ...(daemon !== undefined && { daemon })
  }))
}

export function artifactOf(pack: Pack, platform: string): Artifact {
  return {
    component: '',
    platform,
    treeDigest: pack.treeDigest,
    entries: pack.entries,
    bytes: pack.bytes,
    tree: pack.core,
    patch: null
  }
}

function checkPlatform(platform: string): void {
  if (platform === anyPlatform || PLATFORM.test(platform)) return
  throw new OtaError('USAGE', `"${platform}" is not a valid platform`, {
    hint: 'expected OS-ARCH, such as linux-x64, or any'
  })
}
