/** Packs a folder in two steps, so that callers can inspect it before the slow one. */
import { withPlainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { needsUpswell } from '../../core/base/package-version.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { clientAddressWarnings } from '../../core/records/ota-json/client-address.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { anyPlatform } from '../../core/records/authority/platforms.ts'
import { showHidden } from '../../core/base/user-text.ts'
import type { PackLayout } from '../../core/artifact/pack.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { packIncluded, saveExcludePatterns } from '../pack/exclusions.ts'
import { foreignBinaryWarning } from '../guards/foreign-binary.ts'
import { cachedOtaJson, cachePack, readOtaJson, type PackFile, type Packed } from '../pack/pack.ts'
import type { MissingTree } from '../patches/base-trees.ts'
import {
  defaultPatchBases,
  namedBases,
  patchFilter,
  type BaseFilter,
  type PatchBase,
  type PatchBaseQuery
} from '../patches/bases.ts'
import {
  makePatchCore,
  type PatchCoreRequest,
  type PatchCoreResult
} from '../patches/build-core.ts'
import { thisPlatform } from '../pack/platform.ts'
import { checkLineEndings, defaultPlatformWarning } from '../pack/portability.ts'
import { findSecrets, type SuspectedSecret } from '../pack/secrets.ts'
import { resolveAllInHome } from '../home/release-argument.ts'
import { openAuthority, requireAuthority } from '../trust-store.ts'
import { workCache } from '../pack/pack-work.ts'

export interface ScannedFolder extends Packed {
  /** The patterns given besides `.otaignore`, and the paths left out. */
  readonly exclude: readonly string[]
  readonly excluded: readonly string[]
  readonly secrets: readonly SuspectedSecret[]
}

interface TreeToPatch extends Pick<ScannedFolder, 'file' | 'otaJson' | 'exclude'> {
  readonly pack: PackLayout
}

export interface PatchSettings {
  readonly enabled: boolean
  /** Labels or ids of base releases. Empty selects the last three of each channel. */
  readonly from: readonly string[]
  readonly memoryBytes: number | null
  readonly compression: 'fast' | 'best'
  /**
   * Set for a release that cannot wait. It returns the only bases that get a patch which takes
   * time, and such a patch is made with less effort.
   */
  readonly urgentBases?: ((bases: readonly PatchBase[]) => readonly PatchBase[]) | undefined
  /** Replaces the search for base trees in this home. */
  readonly findTrees?: PatchCoreRequest['findTrees']
  /** Filters the default bases. By default, those known to be of another app are left out. */
  readonly mayBeBase?: BaseFilter
}

export interface PackResult {
  readonly file: PackFile
  readonly patches: PatchCoreResult
  readonly missing: readonly MissingTree[]
}

/** Validates, hashes and compresses a folder. Stores nothing but cache entries. */
export async function scanFolder(
  operation: Operation,
  publisher: PublisherContext,
  input: {
    readonly folder: string
    readonly platform: string | null
    readonly exclude: readonly string[]
    /** The caller asks the nodes for their versions, and warns only of older ones. */
    readonly checksNodes?: boolean
    /** The caller warns of hidden client addresses, unless the last release had them too. */
    readonly isCompared?: boolean
  }
): Promise<ScannedFolder> {
  const { out, signal } = operation
  const { folder, platform, exclude } = input
  out.progress('packing', folder)
  const target = platform ?? (await defaultPlatform(publisher, folder))
  const packed = await packIncluded(publisher, { folder, platform: target }, exclude, operation)
  signal.throwIfAborted()
  const { start, validate } = packed.otaJson
  const { image } = packed
  const program = {
    start: image === null ? (validate?.run ?? start) : [image.program ?? ''],
    manifest: packed.pack.manifest
  }
  await checkLineEndings(publisher.disk, { folder, platform: target }, program)
  const platformWarning = platform === null ? defaultPlatformWarning(target) : null
  if (platformWarning !== null) out.warn(platformWarning)
  const absentProgram = missingProgram(program, program.manifest)
  if (absentProgram !== null)
    out.warn(`ota.json starts ${escapeText(absentProgram)}, which is not in the tree`)
  const tree = { folder, platform: target, manifest: program.manifest, otaJson: packed.otaJson }
  const foreign = image === null ? await foreignBinaryWarning(publisher.disk, tree) : null
  if (foreign !== null) out.warn(foreign)
  if (input.isCompared !== true)
    for (const warning of clientAddressWarnings(packed.otaJson)) out.warn(warning)
  for (const warning of image?.warnings ?? []) out.warn(warning)
  const { required } = packed
  if (required !== null && input.checksNodes !== true) {
    const needs = needsUpswell(showHidden(required.feature), required.version)
    out.warn(`${needs}: older nodes will keep their current release`)
  }
  const nested = packed.pack.manifest.entries.find(({ path }) => path.endsWith('/.otaignore'))
  if (nested !== undefined && image === null) {
    out.warn(`${escapeText(nested.path)} has no effect: only the top-level .otaignore is read`)
  }
  const disk = withPlainOtaJson(publisher.disk, folder)
  const secrets = await findSecrets(disk, folder, program.manifest, workCache(publisher, operation))
  return { ...packed, exclude, secrets }
}

/** `any` for a data release, and otherwise this machine's platform. */
async function defaultPlatform(publisher: PublisherContext, folder: string): Promise<string> {
  // Packing reports an invalid file.
  const otaJson = await orNull(() => readOtaJson(publisher, folder))
  return otaJson !== null && isDataRelease(otaJson) ? anyPlatform : thisPlatform()
}

/** Makes the patches and caches what `commit` needs. */
export async function finishPack(
  operation: Operation,
  publisher: PublisherContext,
  scanned: TreeToPatch,
  settings: PatchSettings
): Promise<PackResult> {
  const missing: MissingTree[] = []
  const patches = await buildPatchCore(operation, publisher, scanned, { ...settings, missing })
  const file = { ...scanned.file, artifact: { ...scanned.file.artifact, patch: patches.core } }
  if (!operation.dryRun) {
    await cachePack(publisher, file, scanned.pack)
    await saveExcludePatterns(publisher, file.artifact.treeDigest, scanned.exclude)
  }
  for (const { base, why } of missing) {
    const subject = `no patch from ${operation.out.id(base.release.id)}`
    if (why === 'gone') operation.out.note(`${subject}: its tree is not on this machine`)
    else operation.out.warn(`${subject}: ${why === 'locked' ? STORE_BUSY : NO_KEY}`)
  }
  return { file, patches, missing }
}

async function buildPatchCore(
  operation: Operation,
  publisher: PublisherContext,
  { file, pack, otaJson }: TreeToPatch,
  settings: PatchSettings & { readonly missing: MissingTree[] }
): Promise<PatchCoreResult> {
  const { from: baseArgs, missing } = settings
  if (!settings.enabled) {
    if (baseArgs.length === 0) return { core: null, updates: [], solidBytes: null, lint: [] }
    throw new OtaError('USAGE', '--patch-from and --no-patches are mutually exclusive')
  }
  const isSameApp: BaseFilter = async ({ artifact }) =>
    ((await cachedOtaJson(publisher, artifact.treeDigest)) ?? otaJson).name === otaJson.name
  const { mayBeBase = isSameApp, urgentBases } = settings
  const bases = await selectPatchBases(publisher, baseArgs, file.artifact, mayBeBase)
  // Whoever asks for certain patches, or for the best, gets them.
  const isExplicit = baseArgs.length > 0 || settings.compression === 'best'
  const slowFrom = urgentBases?.(bases).map(({ release }) => release.id)
  return await makePatchCore(operation, publisher, {
    ...settings,
    compression: isExplicit || urgentBases === undefined ? settings.compression : 'urgent',
    isWorthPatching: isExplicit ? () => true : patchFilter(slowFrom),
    folder: file.folder,
    platform: file.artifact.platform,
    pack,
    bases,
    onMissing: (trees) => {
      const [first] = trees
      if (baseArgs.length > 0 && first !== undefined) throw missingTreeError(operation, first)
      missing.push(...trees)
    }
  })
}

/** Uses `--patch-from`, or else the last three releases of each channel, if there is a network. */
async function selectPatchBases(
  publisher: PublisherContext,
  baseArgs: readonly string[],
  tree: Pick<PatchBaseQuery, 'platform' | 'treeDigest'>,
  mayBeBase: BaseFilter
): Promise<readonly PatchBase[]> {
  if (baseArgs.length > 0) {
    const { trustState } = await requireAuthority(publisher)
    const ids = await resolveAllInHome(publisher, trustState, baseArgs)
    return namedBases({ trustState, ...tree }, ids)
  }
  const authority = await openAuthority(publisher)
  return authority === null
    ? []
    : await defaultPatchBases({ trustState: authority.trustState, ...tree }, mayBeBase)
}

const STORE_BUSY = 'another command is using the store with the earlier trees; retry when it ends'
const NO_KEY = 'it is private, and no key that can decrypt it was given'

function missingTreeError({ out }: Operation, { base, why: reason }: MissingTree): OtaError {
  const name = out.id(base.release.id)
  if (reason === 'locked') {
    const text = `the tree of ${name} is in a store locked by another command`
    return new OtaError('LOCKED', text, { hint: STORE_BUSY })
  }
  if (reason === 'encrypted') return new OtaError('NO_KEY', `${name}: ${NO_KEY}`)
  return new OtaError('INCOMPLETE', `the tree of release ${name} is not on this machine`, {
    hint: 'leave it out of --patch-from, or pack where it was released'
  })
}

/** Extensions that identify an argument as a script. */
const scripts = /\.(c?js|mjs|py|sh|rb|pl|php|jar|wasm)$/

/** The path in the tree of the program or script that a command runs, if it names one. */
export function programPath(start: readonly string[]): string | null {
  const first = start[0] === 'env' ? start.findIndex((word, i) => i > 0 && !word.includes('=')) : 0
  const [program = '', ...args] = start.slice(first)
  const script = args.find((arg) => !arg.startsWith('-')) ?? ''
  const named = program.includes('/') ? program : scripts.test(script) ? script : ''
  const path = named.replace(/^(\.|\{tree\})\//, '')
  return path === '' || /^\/|\.\.|[{$]/.test(path) ? null : path
}

/**
 * Returns the program or script in `start` that is missing from the tree. Returns null if it exists
 * or cannot be determined.
 */
export function missingProgram({ start }: Pick<OtaJson, 'start'>, tree: Manifest): string | null {
  const path = programPath(start)
  if (path === null) return null
  const isFound = tree.entries.some(
    (entry) => entry.path === path || (entry.tag === 'link' && path.startsWith(`${entry.path}/`))
  )
  return isFound ? null : path
}
