/** Verifies a source bundle and builds it reproducibly in a jail. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { bundleBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { GIB, MIB } from '../../core/base/units.ts'
import { packTree, type Pack } from '../../core/artifact/pack.ts'
import { hashFile } from '../../core/artifact/scan.ts'
import { unpackTree } from '../../core/artifact/unpack.ts'
import type { Artifact, Source } from '../../core/records/authority/release.ts'
import {
  decodeRecipe,
  recipeFile,
  toolchainText,
  type Recipe
} from '../../core/records/build-recipe.ts'
import type { JailLimits } from '../sandbox/jail/job.ts'
import { checkOut, type Checkout } from './checkout.ts'
import { checkToolchain, findTools } from './toolchain.ts'
import { checkDependencies, hashAt } from './vendored-dependencies.ts'
import {
  removeWorkspace,
  buildCommandError,
  buildMountPoint,
  runInWorkspace,
  type BuildCommand,
  type BuildWorkspace
} from './workspace.ts'
import { viewInput } from '../../core/artifact/input-view.ts'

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
 * (before git reads it), commit, files and recipe must match, else `HASH_MISMATCH` (S52). Throws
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
      hint: 'it says how to build: see docs/guides/source-releases.md'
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
 * fetched one. Any other result throws `BUILD_MISMATCH` and is discarded (S52). Also throws like
 * `openSource` and `buildSource`. Always removes the workspace.
 */
export async function buildRelease(workspace: BuildWorkspace, build: ReleaseBuild): Promise<void> {
  const { disk, signal } = workspace
  const { artifact, into } = build
  try {
    const opened = await openSource(workspace, build.bundle, build.source)
    const folder = await buildSource(workspace, opened)
    const pack = await packBuilt(disk, folder, artifact.platform)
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
  throw new OtaError('OVER_LIMIT', text, { hint: 'bundle a shorter history, or a folder' })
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
