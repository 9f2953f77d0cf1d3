import { OtaError } from '../../../base/errors.ts'
import { checkPatchMemory } from '../../../host/workers/make-patches.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { findLint } from '../../../publish/size-lint.ts'
import { encodePackFile, cachePack, type Packed } from '../../../publish/pack.ts'
import {
  defaultPatchBases,
  namedBases,
  type PatchBase,
  type PatchBaseQuery
} from '../../../publish/patches/bases.ts'
import { makePatchCore, type PatchCoreResult } from '../../../publish/patches/build-core.ts'
import type { MissingTree } from '../../../publish/patches/base-trees.ts'
import { missingProgram } from '../../../publish/missing-program.ts'
import { clientAddressWarning } from '../../../records/ota-json/client-address.ts'
import { checkOutputPath } from '../../../offline/check-output-path.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../base/format-text.ts'
import { parseSize } from '../../../base/quantities.ts'
import { requireAuthority, openAuthority, resolveRelease } from '../../../publish/trust-store.ts'
import {
  absolute,
  createPublisherContext,
  resolveTree,
  writeOutputFile,
  wroteMessage
} from '../io.ts'
import { lintText, packData, packLines } from '../output/pack.ts'
import { thisPlatform } from '../../../publish/platform.ts'
import { findSecrets } from '../../../publish/secrets.ts'
import { noteExcluded, warnOfSecrets } from '../output/secret-warnings.ts'
import { saveExcludePatterns, packIncluded } from '../../../publish/exclusions.ts'

/**
 * `pack`: computes a folder's digest, core keys and patches from earlier releases, and reports the
 * download sizes. Nothing is uploaded.
 */
export async function pack(context: CommandContext): Promise<CommandResult> {
  const { out, flags, args } = context
  if (args.length === 0) {
    throw new OtaError('USAGE', 'pack needs a tree, --source DIR or --git REPO', {
      hint: 'ota-publish pack ./build -o app.pack'
    })
  }
  const memoryBytes = patchMemory(context)
  const publisher = createPublisherContext(context)
  const folder = await resolveTree(context, publisher, args[0] ?? '')
  const platform = flags.text('platform') ?? thisPlatform()
  out.progress('packing', folder)
  const output = flags.text('output')
  if (output !== null) await checkOutputPath(publisher.disk, absolute(output))
  const exclude = flags.list('exclude')
  const packed = await packIncluded(publisher, folder, platform, exclude)
  noteExcluded(out, packed.excluded)
  const path = output ?? `${packed.otaJson.name}-${platform}.pack`
  context.signal.throwIfAborted()
  const missing: MissingTree[] = []
  const patches = await makePatches(context, publisher, packed, { memoryBytes, missing })
  const file = { ...packed.file, artifact: { ...packed.file.artifact, patch: patches.core } }
  if (!context.dryRun) {
    await cachePack(publisher, file, packed.pack)
    await saveExcludePatterns(publisher, file.artifact.treeDigest, exclude)
  }
  await writeOutputFile(context, publisher, { path, bytes: encodePackFile(file) })
  const lint = [...(await findLint(publisher.disk, folder, packed.pack.manifest)), ...patches.lint]
  const absentProgram = missingProgram(packed.otaJson, packed.pack.manifest)
  if (absentProgram !== null)
    out.warn(`ota.json starts ${escapeText(absentProgram)}, which is not in the tree`)
  const { handover, listen } = packed.otaJson
  for (const warning of handover.proxy === 'bytes' ? listen.map(clientAddressWarning) : []) {
    if (warning !== null) out.warn(warning)
  }
  // Warn once per file: incompressible files are also unpatchable.
  const warned = new Set<string>()
  for (const item of lint) {
    if (!warned.has(item.path)) out.warn(lintText(item))
    warned.add(item.path)
  }
  for (const item of missing) reportMissing(context, item)
  const secrets = await findSecrets(publisher.disk, folder, packed.pack.manifest)
  const data = {
    ...packData(file.artifact, patches, { path, lint, missing }),
    excluded: packed.excluded,
    secrets: secrets.map((secret) => ({ ...secret }))
  }
  out.result('pack', data, packLines(out, file.artifact, patches))
  out.note(wroteMessage(context, path))
  warnOfSecrets(out, secrets)
  return { data }
}

/** Parses `--patch-memory` in bytes. Throws `USAGE` if the smallest window would not fit. */
function patchMemory({ flags }: CommandContext): number | null {
  const text = flags.text('patch-memory')
  if (text === null) return null
  const bytes = parseSize(text, '--patch-memory')
  checkPatchMemory(bytes)
  return bytes
}

async function makePatches(
  context: CommandContext,
  publisher: PublisherContext,
  { file, pack: target }: Packed,
  { memoryBytes, missing }: { readonly memoryBytes: number | null; readonly missing: MissingTree[] }
): Promise<PatchCoreResult> {
  const { out, flags, signal } = context
  const { platform, treeDigest } = file.artifact
  const baseArgs = flags.list('patch-from')
  if (flags.has('no-patches')) {
    if (baseArgs.length === 0) return { core: null, updates: [], solidBytes: null, lint: [] }
    throw new OtaError('USAGE', '--patch-from and --no-patches are mutually exclusive')
  }
  const bases = await selectPatchBases(context, publisher, { platform, treeDigest })
  const request = {
    folder: file.folder,
    platform,
    pack: target,
    bases,
    memoryBytes,
    keep: !context.dryRun,
    onMissing: (trees: readonly MissingTree[]) => {
      const [first] = trees
      if (baseArgs.length > 0 && first !== undefined) throw missingTreeError(context, first)
      missing.push(...trees)
    }
  }
  return await makePatchCore(publisher, request, {
    signal,
    onStep: ({ what, done, of }, base) => {
      const from = base === null ? '' : out.id(base.release.id)
      const phase = what === 'solid' ? 'making the solid stream' : `making the patch from ${from}`
      out.progress(phase, of > 1 ? `part ${done + 1} of ${of}` : '')
    }
  })
}

/** Uses `--patch-from`, or else the last three releases of each channel, if there is a network. */
async function selectPatchBases(
  { flags }: CommandContext,
  publisher: PublisherContext,
  tree: Pick<PatchBaseQuery, 'platform' | 'treeDigest'>
): Promise<readonly PatchBase[]> {
  const baseArgs = flags.list('patch-from').flatMap((list) => list.split(','))
  if (baseArgs.length > 0) {
    const { trustState } = await requireAuthority(publisher)
    const ids = baseArgs.map((arg) => resolveRelease(trustState, arg))
    return namedBases({ trustState, ...tree }, ids)
  }
  const authority = await openAuthority(publisher)
  return authority === null ? [] : defaultPatchBases({ trustState: authority.trustState, ...tree })
}

const STOP_SEED = 'stop ota-publish seed while packing: it locks the store with the earlier trees'

function missingTreeError({ out }: CommandContext, { base, why: reason }: MissingTree): OtaError {
  const name = out.id(base.release.id)
  if (reason === 'locked') {
    const text = `the tree of ${name} is in a store locked by another command`
    return new OtaError('LOCKED', text, { hint: STOP_SEED })
  }
  return new OtaError('INCOMPLETE', `the tree of release ${name} is not on this machine`, {
    hint: 'leave it out of --patch-from, or pack where it was released'
  })
}

function reportMissing({ out }: CommandContext, { base, why: reason }: MissingTree): void {
  const text = `no patch from ${out.id(base.release.id)}: its tree is not on this machine`
  if (reason === 'gone') out.note(text)
  else out.warn(`no patch from ${out.id(base.release.id)}: ${STOP_SEED}`)
}
