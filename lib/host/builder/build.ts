/** Verifies a source bundle and builds it reproducibly in a jail. */
import { realpath } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname } from 'node:path'
import { equal, toHex, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { bundleBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { GIB, MIB } from '../../core/base/units.ts'
import { packTree, type Pack } from '../../core/artifact/pack.ts'
import { expandedOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { hashFile, scanTree } from '../../core/artifact/scan.ts'
import { unpackTree } from '../../core/artifact/unpack.ts'
import type { Artifact, Source } from '../../core/records/authority/release.ts'
import {
  decodeRecipe,
  recipeFile,
  toolchainText,
  isWithin,
  type Recipe
} from '../../core/records/build-recipe.ts'
import { viewInput } from '../../core/artifact/input-view.ts'
import {
  encodeManifest,
  treeDigest,
  type Manifest,
  type TreeEntry
} from '../../core/artifact/manifest.ts'
import { withPlainLinks } from '../../core/artifact/symlink-rules.ts'
import type { JailLimits, Mount } from '../sandbox/jail/job.ts'
import { appNode } from '../sandbox/jail/app-node.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import {
  removeWorkspace,
  buildCommandError,
  buildMountPoint,
  runInWorkspace,
  type BuildCommand,
  type BuildWorkspace
} from './workspace.ts'
import { gitEnv, gitMissingError, plainAttributes } from './git.ts'

/** A release's source description, without the core that carries the bundle. */
export type SourceFacts = Omit<Source, 'core'>

/** A verified checkout, none of which has been executed. */
export interface VerifiedSource {
  readonly facts: SourceFacts
  readonly recipe: Recipe
  readonly checkout: Checkout
}

/**
 * Checks out and validates a bundle without running any of it. With `signed`, the bundle hash
 * (before git reads it), commit, files and recipe must match, else `HASH_MISMATCH`. Throws
 * `BAD_TREE` for a missing or invalid recipe, and like `checkOut` and `checkDependencies`.
 */
export async function openSource(
  workspace: BuildWorkspace,
  bundle: string,
  signed: SourceFacts | null
): Promise<VerifiedSource> {
  const bundleHash = await hashBundle(workspace.disk, bundle)
  if (signed !== null) requireSigned('bundle', bundleHash, signed.bundleHash)
  const checkout = await checkOut(workspace, bundle)
  const { commit, listingHash, manifest, tree } = checkout
  if (signed !== null && signed.commit !== commit) {
    throw new OtaError('HASH_MISMATCH', `the bundle is of commit ${commit}, not the signed one`, {
      facts: { have: commit, need: signed.commit }
    })
  }
  if (signed !== null) requireSigned('listing', listingHash, signed.listingHash)
  const recipeHash = hashAt(manifest, recipeFile)
  const bytes = recipeHash === null ? null : await workspace.disk.read(`${tree}/${recipeFile}`)
  if (recipeHash === null || bytes === null) {
    throw new OtaError('BAD_TREE', `the source has no ${recipeFile} at its top`, {
      hint: 'it says how to build: see docs/reference/release-inputs.md'
    })
  }
  if (signed !== null) requireSigned('recipe', recipeHash, signed.recipeHash)
  const recipe = decodeRecipe(bytes)
  const toolchain = toolchainText(recipe.toolchain)
  if (signed !== null && signed.toolchain !== toolchain) {
    const text = `the recipe needs ${toolchain}, the release says ${signed.toolchain}`
    throw new OtaError('HASH_MISMATCH', text)
  }
  checkDependencies(manifest, recipe)
  return { facts: { bundleHash, commit, listingHash, recipeHash, toolchain }, recipe, checkout }
}

/**
 * Runs the recipe in the jail, without network and with fixed paths, dates and environment. Returns
 * the output folder in the workspace. Throws `CANNOT_BUILD` on any failure.
 */
export async function buildSource(
  workspace: BuildWorkspace,
  source: VerifiedSource
): Promise<string> {
  const { recipe, checkout } = source
  const tools = await findTools()
  const limits = limitsOf(recipe)
  const base: Omit<BuildCommand, 'argv'> = {
    env: buildEnv(recipe, checkout, tools.path),
    writable: [{ path: checkout.tree, at: buildMountPoint }],
    readOnly: tools.places,
    limits
  }
  await checkToolchain(workspace, recipe, base)
  let leftMs = recipe.timeoutMs
  for (const [index, argv] of recipe.steps.entries()) {
    const startMs = performance.now()
    const stepLimits = { ...limits, timeMs: Math.max(1, leftMs) }
    const end = await runInWorkspace(workspace, { ...base, argv, limits: stepLimits })
    leftMs -= Math.ceil(performance.now() - startMs)
    const label = `step ${index + 1} of ${recipe.steps.length} (${argv.join(' ')})`
    if (end.exit !== 0) throw buildCommandError(label, end, limits)
  }
  return await outFolder(workspace.disk, checkout.tree, recipe.out)
}

export interface ReleaseBuild {
  readonly source: Source
  /** Path of the unverified bundle. */
  readonly bundle: string
  /** The signed artifact that the build must reproduce. */
  readonly artifact: Artifact
  /** The destination; must be missing or empty. */
  readonly into: string
  /** Replaces the error for another result, where nothing is signed yet. */
  readonly mismatch?: (built: Pack) => OtaError
}

/**
 * Builds the signed tree from the signed source and installs it through `unpackTree`, like a
 * fetched one. Any other result throws `BUILD_MISMATCH` and is discarded. Also throws like
 * `openSource` and `buildSource`. Always removes the workspace.
 */
export async function buildRelease(workspace: BuildWorkspace, build: ReleaseBuild): Promise<void> {
  const { disk, signal } = workspace
  const { artifact, into } = build
  try {
    const opened = await openSource(workspace, build.bundle, build.source)
    const folder = await buildSource(workspace, opened)
    const pack = await packAsSigned(disk, folder, artifact)
    if (!equal(pack.treeDigest, artifact.treeDigest)) {
      if (build.mismatch !== undefined) throw build.mismatch(pack)
      const [have, need] = [toHex(pack.treeDigest), toHex(artifact.treeDigest)]
      const text = `the build produced tree ${have}, but ${need} was signed; it will not run`
      throw new OtaError('BUILD_MISMATCH', text, {
        hint: 'use the prebuilt release, and tell its signers that the build is not reproducible',
        facts: { have, need, platform: artifact.platform }
      })
    }
    // This core was encoded locally; `rebuild` checks whether it equals the signed one.
    const localArtifact = { ...artifact, tree: pack.core }
    const readBlock = blockReader(pack)
    await unpackTree(disk, { artifact: localArtifact, readBlock, into, reuse: [folder], signal })
  } finally {
    await removeWorkspace(workspace)
  }
}

/** A signer with a version before 0.34.0 has written out the short form of `ota.json` differently. */
async function packAsSigned(
  disk: Disk,
  folder: string,
  { platform, treeDigest: signed }: ReleaseBuild['artifact']
): Promise<Pack> {
  const pack = await packBuilt(disk, folder, platform)
  const path = `${folder}/ota.json`
  if (equal(pack.treeDigest, signed) || (await disk.stat(path))?.type !== 'file') return pack
  const bytes = await disk.read(path)
  const earlier = bytes && expandedOtaJson(bytes, { isUnmarked: true })
  if (earlier === null) return pack
  await disk.writeDurable(path, fromText(earlier))
  const other = await packBuilt(disk, folder, platform)
  return equal(other.treeDigest, signed) ? other : pack
}

/** Packs the build output. An invalid tree counts as a failed build. */
export async function packBuilt(disk: Disk, folder: string, platform: string): Promise<Pack> {
  try {
    const included = await viewInput(disk, folder)
    return await packTree(included.disk, folder, platform)
  } catch (cause) {
    if (!(cause instanceof OtaError) || cause.code !== 'BAD_TREE') throw cause
    throw new OtaError('CANNOT_BUILD', `the build output is not a valid tree: ${cause.message}`, {
      cause
    })
  }
}

/** BLAKE2b-256 of a bundle. Throws `OVER_LIMIT` if it is too large. */
export async function hashBundle(disk: Disk, bundle: string): Promise<Bytes> {
  const size = (await disk.stat(bundle))?.size ?? 0
  if (size === 0) throw new OtaError('INCOMPLETE', `there is no bundle ${bundle}`)
  if (size <= bundleBytesMax) return await hashFile(disk, bundle, size)
  const text = `the bundle has ${size} bytes, at most ${bundleBytesMax}`
  throw new OtaError('OVER_LIMIT', text, { hint: 'leave large files out of the source' })
}

function requireSigned(label: string, have: Bytes, need: Bytes): void {
  if (equal(have, need)) return
  throw new OtaError('HASH_MISMATCH', `the ${label} of the source is not the signed one`, {
    facts: { have: toHex(have), need: toHex(need) }
  })
}

function limitsOf(recipe: Recipe): JailLimits {
  return {
    timeMs: recipe.timeoutMs,
    memoryBytes: recipe.memoryBytes,
    tmpBytes: 512 * MIB,
    fileBytes: GIB,
    outputBytes: 4 * MIB,
    // Counted for the user that all jails share.
    processes: 1_024
  }
}

function buildEnv(recipe: Recipe, { dateS }: Checkout, path: string): ReadonlyMap<string, string> {
  return new Map([
    ...recipe.env,
    ['PATH', path],
    ['HOME', '/tmp'],
    ['TMPDIR', '/tmp'],
    ['TZ', 'UTC'],
    ['LC_ALL', 'C'],
    ['SOURCE_DATE_EPOCH', String(dateS)]
  ])
}

/** Resolves the output folder, refusing symlinks, which could lead out of the workspace. */
async function outFolder(disk: Disk, tree: string, out: string): Promise<string> {
  let path = tree
  for (const part of out.split('/')) {
    path = `${path}/${part}`
    const type = (await disk.stat(path))?.type ?? 'not there'
    if (type !== 'folder') {
      const text = `the build output "${out}" must be a folder: it is ${type}`
      throw new OtaError('CANNOT_BUILD', text)
    }
  }
  return path
}

/** Reads the core's blocks by index. Each is requested once, the head first. */
function blockReader(pack: Pack): (index: number) => Promise<Bytes> {
  return async (index) => {
    let position = 0
    for await (const block of pack.blocks()) {
      if (position === index) return block
      position += 1
    }
    throw new OtaError('INCOMPLETE', `the core has no block ${index}`)
  }
}

/** The checked-out files of a bundle's single ref. */
interface Checkout {
  readonly commit: string
  /** Date of the commit, unix seconds. */
  readonly dateS: number
  /** The folder in the workspace. */
  readonly tree: string
  readonly manifest: Manifest
  /** The tree digest, which identifies the files; git's hashes are not relied on. */
  readonly listingHash: Uint8Array
}

const objectName = /^(?:[0-9a-f]{40}|[0-9a-f]{64})$/
const submoduleMode = '160000'
const multipleRefsExit = 93

/**
 * Arguments: the program, the folder for the files. Prints commit, date and listing. All objects
 * are checked before the first file is written, and every file gets the date of the commit. The
 * bundle need not have the commit's parents.
 */
const openScript = `
set -eu
git=$1 tree=$2
format=$(head -n 2 /bundle | sed -n 's/^@object-format=//p')
GIT_DEFAULT_HASH=\${format:-sha1} "$git" init --quiet --template=
refs=$("$git" bundle unbundle /bundle)
[ "$(printf '%s\\n' "$refs" | wc -l)" = 1 ] || exit ${multipleRefsExit}
commit=$("$git" rev-parse --verify "\${refs%% *}^{commit}")
echo "$commit" >"$GIT_DIR/shallow"
"$git" fsck --full --strict --no-dangling --no-progress >&2
date=$("$git" show --no-patch --format=%ct "$commit")
printf '%s\\n%s\\n' "$commit" "$date"
"$git" ls-tree -r -z --full-tree "$commit"
"$git" read-tree "$commit"
"$git" checkout-index --all --force
find "$tree" -exec touch -h -d "@$date" {} +
`

/**
 * Checks out a hash-verified bundle with git in the jail, with hooks, filters, submodules and
 * transports disabled. Throws `CANNOT_BUILD` without git or for a damaged, incomplete or multi-ref
 * bundle, and `BAD_TREE` for files that a tree may not contain.
 */
async function checkOut(workspace: BuildWorkspace, bundle: string): Promise<Checkout> {
  const { disk, folder, git = 'git' } = workspace
  const [repository, tree] = [`${folder}/git`, `${folder}/tree`]
  await disk.makeFolder(`${repository}/info`)
  await disk.makeFolder(tree)
  await disk.clone(`${folder}/bundle`, bundle, 0o444)
  await disk.create(`${repository}/info/attributes`, fromText(plainAttributes), 0o644)
  const env = new Map([...gitEnv('/tmp'), ['GIT_DIR', '/git'], ['GIT_WORK_TREE', buildMountPoint]])
  const readOnly = [{ path: `${folder}/bundle`, at: '/bundle' }]
  const writable = [
    { path: repository, at: '/git' },
    { path: tree, at: buildMountPoint }
  ]
  const argv = ['sh', '-c', openScript, 'sh', git, buildMountPoint]
  const end = await runInWorkspace(workspace, { argv, env, readOnly, writable })
  if (end.exit === 127) throw gitMissingError()
  if (end.exit === multipleRefsExit) throw invalidBundle('it has more than one ref')
  if (end.exit !== 0) throw buildCommandError('git on the bundle', end)
  const [commit = '', date = '', ...listing] = toText(end.stdout).split('\n')
  const dateS = Number(date)
  if (!objectName.test(commit) || !/^\d{1,12}$/.test(date))
    throw invalidBundle('its ref is not a commit')
  refuseSubmodules(listing.join('\n'))
  const manifest = await scanTree(withPlainLinks(disk, tree), tree)
  await refuseFilters(workspace, tree, manifest)
  const listingHash = treeDigest(encodeManifest(manifest))
  return { commit, dateS, tree, manifest, listingHash }
}

/** A submodule's files are not in the bundle. */
function refuseSubmodules(listing: string): void {
  const entry = listing.split('\0').find((line) => line.startsWith(`${submoduleMode} `))
  if (entry === undefined) return
  throw invalidBundle(`"${entry.split('\t')[1] ?? ''}" is a submodule: vendor its files instead`)
}

/** Filtered files (LFS) are placeholders for content outside the bundle. */
async function refuseFilters(
  workspace: BuildWorkspace,
  tree: string,
  manifest: Manifest
): Promise<void> {
  for (const { tag, path } of manifest.entries) {
    if (tag !== 'file' || path.split('/').at(-1) !== '.gitattributes') continue
    const text = toText((await workspace.disk.read(`${tree}/${path}`)) ?? new Uint8Array(0))
    const lines = text.split('\n').filter((line) => !line.trimStart().startsWith('#'))
    if (lines.some((line) => /\sfilter=/.test(line))) {
      throw invalidBundle(`"${path}" names a filter: commit the files themselves`)
    }
  }
}

function invalidBundle(reason: string): OtaError {
  return new OtaError('CANNOT_BUILD', `invalid source bundle: ${reason}`)
}

/** Program folders that every jail mounts. */
const mountedFolders = ['/usr', '/bin', '/nix/store']

/** The search path and extra mounts for a build. */
interface BuildToolPaths {
  readonly path: string
  readonly places: readonly Mount[]
}

/** Also mounts the prefix of the apps' Node, unless that would expose the user's home. */
export async function findTools(program = appNode(), home = homedir()): Promise<BuildToolPaths> {
  const bin = dirname(await realpath(program))
  const prefix = dirname(bin)
  if (systemPath.split(':').includes(bin)) return { path: systemPath, places: [] }
  const path = `${bin}:${systemPath}`
  if (mountedFolders.some((folder) => isWithin(prefix, folder))) return { path, places: [] }
  if (prefix === '/' || isWithin(home, prefix)) return { path: systemPath, places: [] }
  if (!isWithin(prefix, '/tmp')) return { path, places: [{ path: prefix, at: prefix }] }
  // The jail's own /tmp would cover the mount.
  return { path: `/node/bin:${systemPath}`, places: [{ path: prefix, at: '/node' }] }
}

/**
 * Queries each tool's version in the jail. A mismatch is the host's problem, not the source's, and
 * throws `CANNOT_BUILD`.
 */
export async function checkToolchain(
  workspace: BuildWorkspace,
  { toolchain }: Recipe,
  base: Omit<BuildCommand, 'argv'>
): Promise<void> {
  // The recipe's timeout is for its steps: a short one must not cut off a version query.
  const { limits } = base
  const timeMs = Math.max(limits?.timeMs ?? 0, 30_000)
  const query = limits === undefined ? base : { ...base, limits: { ...limits, timeMs } }
  for (const [name, version] of toolchain) {
    const ask = async (argument: string) => {
      const { exit, output } = await runInWorkspace(workspace, { ...query, argv: [name, argument] })
      return { exit, printed: toText(output.slice(0, 4_096)) }
    }
    const { exit, printed } = await ask('--version')
    if (exit === 127) {
      throw new OtaError('CANNOT_BUILD', `${name} is not installed, need ${version}`)
    }
    // Some tools support only the second form.
    if (hasVersion(printed, version) || hasVersion((await ask('version')).printed, version))
      continue
    const have = printed.trim().split('\n')[0]?.slice(0, 80) ?? ''
    throw new OtaError('CANNOT_BUILD', `${name} here is "${have}", the recipe needs ${version}`, {
      hint: 'another version may build other bytes: install that one, or use the prebuilt release',
      facts: { tool: name, have, need: version }
    })
  }
}

/**
 * Matches a whole version: 1.2 is not found in 1.20 or 1.2.1. The version is untrusted, so it is
 * never used as a pattern.
 */
export function hasVersion(text: string, version: string): boolean {
  if (version === '') return false
  for (let index = text.indexOf(version); index !== -1; index = text.indexOf(version, index + 1)) {
    const [before, after] = [text.slice(0, index), text.slice(index + version.length)]
    if (!/[0-9.]$/.test(before) && !/^(?:[\w+-]|\.\w)/.test(after)) return true
  }
  return false
}

/** Folder names that hold third-party code. */
const vendorNames = ['node_modules', 'vendor', 'bower_components', 'third_party']

interface Drift {
  readonly path: string
  readonly reason: string
  readonly have: Bytes | null
  readonly need: Bytes | null
}

/**
 * Compares vendored files with the recipe before anything runs. A missing, changed or unlisted
 * dependency throws `DEPENDENCY_DRIFT` with its path and both hashes.
 */
export function checkDependencies(manifest: Manifest, recipe: Recipe): void {
  const drifts = [...changed(manifest, recipe), ...unlisted(manifest, recipe)]
  const [first] = drifts
  if (first === undefined) return
  const { path, reason, have, need } = first
  const more = drifts.length === 1 ? '' : ` (and ${drifts.length - 1} more)`
  const entry = have === null ? '' : JSON.stringify({ path, hash: toHex(have) })
  throw new OtaError('DEPENDENCY_DRIFT', `dependency "${path}" ${reason}${more}`, {
    hint:
      entry === ''
        ? `restore it, or remove it from ${recipeFile}`
        : `if this is the one you reviewed, ${recipeFile} lists it as ${entry}`,
    facts: {
      path,
      have: have === null ? null : toHex(have),
      need: need === null ? null : toHex(need),
      count: drifts.length
    }
  })
}

/** BLAKE2b-256 of a file or tree digest of a folder; null for a symlink or missing path. */
export function hashAt({ entries }: Manifest, path: string): Bytes | null {
  const exact = entries.find((entry) => entry.path === path)
  if (exact !== undefined) return exact.tag === 'file' ? exact.hash : null
  const below = entries.flatMap((entry): TreeEntry[] =>
    entry.path.startsWith(`${path}/`) ? [{ ...entry, path: entry.path.slice(path.length + 1) }] : []
  )
  return below.length === 0 ? null : treeDigest(encodeManifest({ entries: below }))
}

function changed(manifest: Manifest, { dependencies }: Recipe): readonly Drift[] {
  return dependencies.flatMap(({ path, hash: need }): Drift[] => {
    const have = hashAt(manifest, path)
    if (have === null) return [{ path, reason: 'is listed and not there', have, need }]
    return equal(have, need) ? [] : [{ path, reason: 'is not the one that is listed', have, need }]
  })
}

/** A wholly unlisted folder is reported once, since it can be listed as one entry. */
function unlisted(manifest: Manifest, { vendor, dependencies }: Recipe): readonly Drift[] {
  const drifts = new Map<string, Drift>()
  const folderHashes = new Map<string, Bytes | null>()
  for (const { path } of manifest.entries) {
    if (dependencies.some((candidate) => isWithin(path, candidate.path))) continue
    const above = vendorAbove(path, vendor)
    if (above === null) continue
    const folder = foldersBelow(above, path).find((candidate) => {
      if (dependencies.some((listed) => isWithin(listed.path, candidate))) return false
      if (!folderHashes.has(candidate)) folderHashes.set(candidate, treeAt(manifest, candidate))
      return folderHashes.get(candidate) !== null
    })
    const named = folder ?? path
    const have = folderHashes.get(named) ?? hashAt(manifest, named)
    drifts.set(named, { path: named, reason: 'is not listed', have, need: null })
  }
  return [...drifts.values()]
}

/** Null if the folder is not a valid tree, because its symlinks lead outside. */
function treeAt(manifest: Manifest, folder: string): Bytes | null {
  return orNull(() => hashAt(manifest, folder), 'BAD_TREE')
}

/** The folders between `above` and `path`, outermost first. */
function foldersBelow(above: string, path: string): readonly string[] {
  const parts = path.split('/')
  const depth = above.split('/').length
  return parts.slice(depth, -1).map((_, at) => parts.slice(0, depth + at + 1).join('/'))
}

/** The outermost vendor folder that contains `path`, if any. */
function vendorAbove(path: string, vendor: readonly string[]): string | null {
  const folders = path.split('/').slice(0, -1)
  const named = folders.findIndex((part) => vendorNames.includes(part))
  const all = vendor.filter((folder) => path !== folder && isWithin(path, folder))
  if (named >= 0) all.push(folders.slice(0, named + 1).join('/'))
  return all.toSorted((a, b) => a.length - b.length)[0] ?? null
}
