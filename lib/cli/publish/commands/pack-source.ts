import { byteProgress } from '../../../publisher/pack/pack-work.ts'
import { resolve } from 'node:path'
import { OtaError, isOtaError } from '../../../core/base/errors.ts'
import { MINUTE, formatSize } from '../../../core/base/units.ts'
import type { Pack } from '../../../core/artifact/pack.ts'
import type { Jail } from '../../../host/sandbox/jail/jail.ts'
import { buildRelease, buildSource, openSource, packBuilt } from '../../../host/builder/build.ts'
import { writeSource } from '../../../host/builder/source-builder.ts'
import { makeBundle, type GitBundleSource } from '../../../host/builder/git.ts'
import { removeWorkspace } from '../../../host/builder/workspace.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { cachedBundle, requireJail, packSource } from '../../../publisher/pack/source-core.ts'
import { encodeSourceFile, cacheSource } from '../../../publisher/home/source-cache.ts'
import { unreproducibleError } from '../../../publisher/pack/unreproducible.ts'
import { withWorkFolder } from '../../../publisher/home/work-folder.ts'
import type { Source } from '../../../core/records/authority/release.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { createPublisherContext, writeOutputFile, wroteMessage, withReader } from '../io.ts'
import { withPeer } from '../../../publisher/network/peer-session.ts'
import { recipeData, recipeLines, sourceData } from '../review/source.ts'
import { thisPlatform } from '../../../publisher/pack/platform.ts'
import { applyExclusions } from '../../../core/artifact/exclude.ts'
import { needsUpswell } from '../../../core/base/package-version.ts'
import { findSecrets } from '../../../publisher/pack/secrets.ts'
import {
  refuseIgnored,
  refuseSecrets,
  type Contents
} from '../../../publisher/operations/check-contents.ts'
import { allowedSecrets, allowSecretsHint } from '../input-trees.ts'
import { noteExcluded, warnOfSecrets } from '../output/pack.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { artifactOf } from '../../../publisher/pack/pack.ts'
import { onlineUnlessAlone } from '../network-options.ts'

const sha1Digits = 40
const sha256Warning = `${needsUpswell('building from a SHA-256 repository', '0.35.0')}: an older node downloads the finished files, and an older builder cannot attest them`

/**
 * `pack --source` and `pack --git`: bundles a source and validates it as builders will. `--into`
 * also builds it.
 */
export async function packFromSource(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const from = readBundleSource(context)
  const publisher = createPublisherContext(context)
  const into = flags.text('into')
  const jail = await requireJail()
  return await withWorkFolder(publisher, async (work) => {
    const bundle = `${work}/bundle`
    out.progress('bundling', from.tag === 'git' ? from.repository : from.folder)
    const excluded = await excludedFrom(context, publisher, from)
    await makeBundle(from, { file: bundle, excluded, scratch: `${work}/scratch` })
    const workspace = { bundle, folder: `${work}/shop`, jail }
    const { source, opened } = await packSource(publisher, workspace).catch((error: unknown) => {
      throw from.tag === 'git' ? addCommitHint(error) : error
    })
    const { tree, manifest } = opened.checkout
    const secrets = await findSecrets(publisher.disk, tree, manifest)
    await checkSource(context, publisher, from, { manifest, secrets })
    if (source.commit.length > sha1Digits) out.warn(sha256Warning)
    if (!context.dryRun) await cacheSource(publisher, source, { bundle, tree })
    const built =
      into === null
        ? null
        : await withBuildOutput(context, () =>
            buildInto(context, publisher, { jail, work, source, into })
          )
    const path = flags.text('output') ?? `source-${source.commit.slice(0, 8)}.source`
    await writeOutputFile(context, publisher, { path, bytes: encodeSourceFile(source) })
    const data = { ...sourceData(source), ...recipeData(opened.recipe), source: path, ...built }
    const size = formatSize(source.core.bytes)
    const ids = `listing ${out.id(source.listingHash)}  core ${out.id(source.core.key)}`
    out.result('source', data, [
      `commit ${source.commit}  ${size}  ${ids}`,
      ...recipeLines(opened.recipe, out.options.long),
      ...(built === null ? [] : [`built ${built.into}  tree ${out.id(built.treeDigest)}`])
    ])
    out.note(wroteMessage(context, path))
    warnOfSecrets(out, secrets)
    return { data }
  })
}

async function checkSource(
  context: CommandContext,
  publisher: PublisherContext,
  from: GitBundleSource,
  found: Pick<Contents, 'manifest' | 'secrets'>
): Promise<void> {
  const input = from.tag === 'git' ? null : from.folder
  const asked = { exclude: context.flags.list('exclude'), allowed: allowedSecrets(context) }
  const contents = { ...found, ...asked, input, otaJson: null, artifact: null }
  refuseSecrets(contents, allowSecretsHint)
  await refuseIgnored(context, { publisher }, contents)
}

async function excludedFrom(
  { flags, out }: CommandContext,
  { disk }: PublisherContext,
  from: GitBundleSource
): Promise<readonly string[]> {
  const patterns = flags.list('exclude')
  if (from.tag === 'git') {
    if (patterns.length === 0) return []
    throw new OtaError('USAGE', '--exclude cannot remove files from a commit', {
      hint: 'use --source DIR instead of --git'
    })
  }
  const { excluded } = await applyExclusions(disk, from.folder, patterns)
  noteExcluded(out, excluded)
  return excluded
}

/** Prints the full output of a failed build step. */
async function withBuildOutput<T>({ out }: CommandContext, build: () => Promise<T>): Promise<T> {
  try {
    return await build()
  } catch (error) {
    const output = isOtaError(error, 'CANNOT_BUILD') ? error.facts['output'] : null
    if (typeof output === 'string')
      for (const line of output.split('\n')) out.note(escapeText(line))
    throw error
  }
}

/** Adds a hint that uncommitted fixes have no effect. */
function addCommitHint(error: unknown): unknown {
  if (!isOtaError(error, 'BAD_TREE') && !isOtaError(error, 'DEPENDENCY_DRIFT')) return error
  const { code, message, hint, facts } = error
  const commitHint = 'uncommitted changes are ignored'
  return new OtaError(code, message, {
    hint: hint === null ? commitHint : `${hint}; ${commitHint}`,
    facts,
    cause: error
  })
}

/**
 * Builds a release's source in the jail and calls `use` with the temporary output folder, which may
 * differ from the released tree. The bundle comes from the local cache or from peers. Throws
 * `USAGE` if the release has no source, and the errors of `openSource` and `buildSource`.
 */
export async function withRecipe<T>(
  context: CommandContext,
  home: PublisherHome,
  source: Source | null,
  use: (folder: string) => Promise<T>
): Promise<T> {
  const { publisher } = home
  const { out, signal } = context
  if (source === null) {
    throw new OtaError('USAGE', 'the release carries no source to build', {
      hint: 'attest your own build of it with --build DIR'
    })
  }
  const jail = await requireJail()
  return await withWorkFolder(publisher, async (work) => {
    const bundle = (await cachedBundle(publisher, source)) ?? `${work}/bundle`
    if (bundle.startsWith(work)) await fetchBundle(context, home, source, bundle)
    const workspace = { disk: publisher.disk, jail, folder: `${work}/shop`, signal }
    try {
      out.progress('opening', source.commit)
      const opened = await openSource(workspace, bundle, source)
      out.progress('building', source.commit)
      return await use(await withBuildOutput(context, () => buildSource(workspace, opened)))
    } finally {
      await removeWorkspace(workspace)
    }
  })
}

async function fetchBundle(
  context: CommandContext,
  home: PublisherHome,
  source: Source,
  bundle: string
): Promise<void> {
  const publisher = withReader(context, home.publisher)
  await withPeer(
    context,
    await onlineUnlessAlone(context, { ...home, publisher }),
    async (peer) => {
      const show = byteProgress(publisher, context, 'fetching the source')
      show(0, source.core.bytes)
      const timeout = AbortSignal.timeout(context.timeoutMs ?? 10 * MINUTE)
      const signal = AbortSignal.any([context.signal, timeout])
      await peer.store.fetchCore(source.core, {
        signal,
        onProgress: (now) => show(now.bytes, now.bytesNeeded)
      })
      const blocks = peer.store.plainBlocks(source.core)
      await writeSource(publisher.disk, bundle, { source, blocks })
    }
  )
}

/** Builds twice and keeps the tree only if both builds match. */
async function buildInto(
  context: CommandContext,
  publisher: PublisherContext,
  build: { jail: Jail; work: string; source: Source; into: string }
): Promise<{ readonly into: string; readonly treeDigest: Uint8Array }> {
  const { jail, work, source, into } = build
  const platform = thisPlatform()
  const { signal } = context
  const bundle = `${work}/bundle`
  const first = { disk: publisher.disk, jail, folder: `${work}/first`, signal }
  context.out.progress('building', source.commit)
  let pack: Pack
  try {
    const folder = await buildSource(first, await openSource(first, bundle, source))
    pack = await packBuilt(publisher.disk, folder, platform)
  } finally {
    await removeWorkspace(first)
  }
  const artifact = artifactOf(pack, platform)
  context.out.progress('building again', source.commit)
  const second = { disk: publisher.disk, jail, folder: `${work}/second`, signal }
  const mismatch = (built: Pack): OtaError => unreproducibleError(pack, built, platform)
  await buildRelease(second, { source, bundle, artifact, into: resolve(into), mismatch })
  return { into, treeDigest: pack.treeDigest }
}

function readBundleSource({ flags, args }: CommandContext): GitBundleSource {
  const [folder, repository, name] = [flags.text('source'), flags.text('git'), flags.text('tag')]
  if (args.length > 0) {
    throw new OtaError(
      'USAGE',
      `cannot pack the folder "${args[0] ?? ''}" together with --source or --git`,
      {
        hint: 'pack them separately'
      }
    )
  }
  if (folder !== null && repository !== null) {
    throw new OtaError('USAGE', '--source and --git are mutually exclusive')
  }
  if (repository !== null) return { tag: 'git', repository: resolve(repository), name }
  if (name !== null) throw new OtaError('USAGE', '--tag requires --git REPO')
  if (folder !== null) return { tag: 'folder', folder: resolve(folder) }
  throw new OtaError('USAGE', '--into requires --source DIR or --git REPO')
}
