import { equal, fromText, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { packBytesHere } from '../artifact/encoder.ts'
import { decodeManifest, encodeManifest, treeDigest, type Manifest } from '../artifact/manifest.ts'
import { packTree, type Pack } from '../artifact/pack.ts'
import { decodeOtaJson } from '../records/ota-json/decode.ts'
import { decodeParams, keepParams } from '../records/ota-json/params.ts'
import type { OtaJson } from '../records/ota-json/types.ts'
import type { Artifact, CoreRef } from '../records/authority/release.ts'
import { hash } from '../trust/hash.ts'
import { fromName, toName, toShortName } from '../trust/names.ts'
import type { Desk } from './desk.ts'
import * as json from '../records/json-format.ts'

/** A folder that was packed: what a release says of it, and where it lies. */
export interface PackFile {
  readonly artifact: Artifact
  readonly folder: string
}

export interface Packed {
  readonly file: PackFile
  readonly otaJson: OtaJson
  readonly pack: Pack
}

/** Values of parameters, beside `ota.json`. */
export const paramsFile = 'params.json'
const HEAD = 'upswell/pack/1'
const PLATFORM = /^[a-z0-9]+-[a-z0-9]+$/

/**
 * Reads a folder as it will be released. Throws `BAD_TREE` with the path for what no tree may
 * carry, and for an `ota.json` that is missing or wrong. Nothing is uploaded: `commit` builds the
 * tree core from the folder, which must not change until then.
 */
export async function packFolder(desk: Desk, folder: string, platform: string): Promise<Packed> {
  checkPlatform(platform)
  const pack = await packTree(desk.disk, folder, platform, packBytesHere)
  const otaJson = await readOtaJson(desk, folder)
  checkProgram(otaJson.start[0] ?? '', pack.manifest.entries)
  // A value against the schema stops here, not on every node.
  const params = otaJson.params.size === 0 ? null : await readParams(desk, folder)
  if (params === null) keepParams(null, otaJson.params)
  else decodeParams(params, otaJson.params)
  const artifact = artifactOf(pack, platform)
  return { file: { artifact, folder }, otaJson, pack }
}

/** A start line that no node can follow stops here, not on the first of them. */
function checkProgram(program: string, entries: Pack['manifest']['entries']): void {
  // anything else is a name on PATH
  if (!/[/ ]/.test(program)) return
  const path = program.replace(/^(?:\.\/)+/, '')
  const found = entries.find((one) => one.path === path)
  const isBehindLink = entries.some((one) => one.tag === 'link' && path.startsWith(`${one.path}/`))
  if (isBehindLink) return
  if (found === undefined) {
    const words = JSON.stringify(program.split(' '))
    const hint = program.includes(' ') ? `write each word apart: ${words}` : 'was it built?'
    throw badStart(`the tree has no program "${program}"`, hint)
  }
  if (found.tag === 'file' && !found.exec) {
    throw badStart(`"${program}" may not be run`, `chmod +x ${program}, where it was built`)
  }
}

function badStart(reason: string, hint: string): OtaError {
  return new OtaError('BAD_TREE', `ota.json: start: ${reason}`, { hint, facts: { path: 'start' } })
}

/** Remembers a packed folder, so that `review` can list files and `commit` can build the core. */
export async function keepPack(
  desk: Desk,
  { artifact, folder }: PackFile,
  { manifest }: Pick<Pack, 'manifest'>
): Promise<void> {
  const { disk, places } = desk
  const base = `${places.packs}/${toName(artifact.treeDigest)}`
  await disk.makeFolder(places.packs, 0o700)
  await disk.writeDurable(`${base}.manifest`, encodeManifest(manifest, artifact.platform))
  await disk.writeDurable(`${base}.folder`, fromText(folder))
  const otaJson = await disk.read(`${folder}/ota.json`)
  // beside it: the folder will hold the next version when that is compared with this one
  if (otaJson !== null) await disk.writeDurable(`${base}.ota`, otaJson)
  const params = await readParams(desk, folder)
  if (params !== null) await disk.writeDurable(`${base}.params`, params)
}

/** Forgets a tree that no kept release has. */
export async function forgetPack({ disk, places }: Desk, digest: Bytes): Promise<void> {
  for (const end of ['manifest', 'folder', 'ota', 'params']) {
    await disk.remove(`${places.packs}/${toName(digest)}.${end}`)
  }
}

/** The manifest of a tree this home has packed or reviewed; null if it never saw it. */
export async function knownManifest(desk: Desk, digest: Bytes): Promise<Manifest | null> {
  const bytes = await desk.disk.read(`${desk.places.packs}/${toName(digest)}.manifest`)
  if (bytes === null || !equal(treeDigest(bytes), digest)) return null
  return decodeManifest(bytes)
}

/** `ota.json` of such a tree, its bytes held against the manifest. */
export async function knownOtaJson(desk: Desk, digest: Bytes): Promise<OtaJson | null> {
  const bytes = await knownFile(desk, digest, { path: 'ota.json', end: 'ota' })
  return bytes === null ? null : decodeOtaJson(bytes)
}

/** `params.json` of such a tree; null also where the tree has none. */
export async function knownParams(desk: Desk, digest: Bytes): Promise<Bytes | null> {
  return await knownFile(desk, digest, { path: paramsFile, end: 'params' })
}

async function knownFile(
  desk: Desk,
  digest: Bytes,
  { path, end }: { readonly path: string; readonly end: string }
): Promise<Bytes | null> {
  const manifest = await knownManifest(desk, digest)
  const entry = manifest?.entries.find((one) => one.path === path)
  const bytes = await desk.disk.read(`${desk.places.packs}/${toName(digest)}.${end}`)
  return bytes !== null && entry?.tag === 'file' && equal(hash([bytes]), entry.hash) ? bytes : null
}

/** The folder a tree was packed from on this machine; null if it never was. */
export async function knownFolder(desk: Desk, digest: Bytes): Promise<string | null> {
  const bytes = await desk.disk.read(`${desk.places.packs}/${toName(digest)}.folder`)
  return bytes === null ? null : toText(bytes)
}

/**
 * Packs the signer's own build and compares: throws `BUILD_MISMATCH` when its tree digest or its
 * core key is not the one in the release.
 */
export async function matchBuild(
  desk: Desk,
  { folder, name }: { readonly folder: string; readonly name: string },
  artifact: Artifact
): Promise<Pack> {
  const pack = await packTree(desk.disk, folder, artifact.platform, packBytesHere)
  if (!equal(pack.treeDigest, artifact.treeDigest)) {
    const have = toShortName(pack.treeDigest)
    const need = toShortName(artifact.treeDigest)
    throw new OtaError('BUILD_MISMATCH', `digest of ${name} is ${have}, the release has ${need}`, {
      hint: 'do not sign: build the same source again, or ask the drafter what differs',
      facts: { have: toName(pack.treeDigest), need: toName(artifact.treeDigest) }
    })
  }
  if (!equal(pack.core.key, artifact.tree.key)) {
    throw new OtaError('BUILD_MISMATCH', `the core key made from ${name} is not the release's`, {
      hint: 'the files are the same, their encoding is not: ask the drafter to pack again'
    })
  }
  return pack
}

/** `ota.json` of a folder, judged as a node will judge it. */
export async function readOtaJson(desk: Desk, folder: string): Promise<OtaJson> {
  const path = `${folder}/ota.json`
  // a link would be read here and skipped where signers look
  if ((await desk.disk.stat(path))?.type === 'link') {
    throw new OtaError('BAD_TREE', '"ota.json" is a link, it must be a file of the tree')
  }
  const bytes = await desk.disk.read(path)
  if (bytes === null) {
    throw new OtaError('BAD_TREE', `${folder} has no ota.json at its top`, {
      hint: 'it says how to start and probe the program: see docs/ota-json.md'
    })
  }
  return decodeOtaJson(bytes)
}

/** `params.json` of a folder; null where it is none, or no file. */
export async function readParams(desk: Desk, folder: string): Promise<Bytes | null> {
  const path = `${folder}/${paramsFile}`
  return (await desk.disk.stat(path))?.type === 'file' ? await desk.disk.read(path) : null
}

const z32 = json.converted(json.string, (name) => fromName(name), toName)

const coreFormat = json.object<CoreRef>({
  key: ['key', z32],
  blocks: ['blocks', json.count],
  bytes: ['bytes', json.count]
})

const packFormat = json.object<Artifact & Pick<PackFile, 'folder'>>(
  {
    folder: ['folder', json.string],
    component: ['component', json.string],
    platform: ['platform', json.string],
    treeDigest: ['treeDigest', z32],
    entries: ['entries', json.count],
    bytes: ['bytes', json.count],
    tree: ['tree', coreFormat],
    patch: ['patch', json.withDefault(json.nullable(coreFormat), null)]
  },
  { head: HEAD }
)

/** The pack file: one line of JSON. */
export function encodePackFile({ artifact, folder }: PackFile): Bytes {
  return fromText(`${json.stringify(packFormat, { ...artifact, folder })}\n`)
}

/** Reads a pack file; `NOT_CANONICAL` when it is none. */
export function decodePackFile(bytes: Bytes, path: string): PackFile {
  const { folder, ...artifact } = json.parseOr(packFormat, toText(bytes), (problem): never => {
    throw new OtaError('NOT_CANONICAL', `${path} is not a pack file: ${problem}`, {
      hint: 'make one: ota-publish pack DIR -o FILE'
    })
  })
  return { folder, artifact }
}

function artifactOf(pack: Pack, platform: string): Artifact {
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
  if (PLATFORM.test(platform)) return
  throw new OtaError('USAGE', `"${platform}" is no platform`, { hint: 'write it as linux-x64' })
}
