import { OtaError } from '../../../base/errors.ts'
import { checkPatchMemory } from '../../../host/maker/make.ts'
import type { Desk } from '../../../publish/desk.ts'
import { findLint } from '../../../publish/lint.ts'
import { encodePackFile, keepPack, type Packed } from '../../../publish/pack.ts'
import { lastBases, namedBases, type Base, type Earlier } from '../../../publish/patches/bases.ts'
import { makePatchCore, type PatchesMade } from '../../../publish/patches/make.ts'
import type { MissingTree } from '../../../publish/patches/trees.ts'
import { missingProgram } from '../../../publish/started.ts'
import { clientAddressWarning } from '../../../records/ota-json/client-address.ts'
import { checkOutput } from '../../frame/place.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { escapeText } from '../../frame/text.ts'
import { parseSize } from '../../frame/units.ts'
import { needAuthority, openAuthority, releaseNamed } from '../belief.ts'
import { absolute, deskOf, treeAt, writePaper, wrote } from '../desk.ts'
import { lintText, packData, packLines } from '../cost.ts'
import { thisPlatform } from '../platform.ts'
import { findSecrets } from '../../../publish/secrets.ts'
import { noteExcluded, warnOfSecrets } from '../secret-warnings.ts'
import { keepExclude, packIncluded } from '../../../publish/exclusions.ts'

/**
 * `pack`: the folder as it will be released, its digest and core keys, the patches to it from
 * earlier releases, and what each of them will cost a node. Nothing is uploaded.
 */
export async function pack(context: Context): Promise<Outcome> {
  const { out, flags, args } = context
  if (args.length === 0) {
    throw new OtaError('USAGE', 'pack needs a tree, --source DIR or --git REPO', {
      hint: 'ota-publish pack ./build -o app.pack'
    })
  }
  const memoryBytes = patchMemory(context)
  const publisher = deskOf(context)
  const folder = await treeAt(context, publisher, args[0] ?? '')
  const platform = flags.text('platform') ?? thisPlatform()
  out.progress('packing', folder)
  const output = flags.text('output')
  if (output !== null) await checkOutput(publisher.disk, absolute(output))
  const exclude = flags.list('exclude')
  const packed = await packIncluded(publisher, folder, platform, exclude)
  noteExcluded(out, packed.excluded)
  const path = output ?? `${packed.otaJson.name}-${platform}.pack`
  context.signal.throwIfAborted()
  const missing: MissingTree[] = []
  const patches = await patchesTo(context, publisher, packed, { memoryBytes, missing })
  const file = { ...packed.file, artifact: { ...packed.file.artifact, patch: patches.core } }
  if (!context.dryRun) {
    await keepPack(publisher, file, packed.pack)
    await keepExclude(publisher, file.artifact.treeDigest, exclude)
  }
  await writePaper(context, publisher, { path, bytes: encodePackFile(file) })
  const lint = [...(await findLint(publisher.disk, folder, packed.pack.manifest)), ...patches.lint]
  const gone = missingProgram(packed.otaJson, packed.pack.manifest)
  if (gone !== null) out.warn(`ota.json starts ${escapeText(gone)}, which is not in the tree`)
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
  out.note(wrote(context, path))
  warnOfSecrets(out, secrets)
  return { data }
}

/** `--patch-memory` in bytes; `USAGE` below what the smallest window takes. */
function patchMemory({ flags }: Context): number | null {
  const text = flags.text('patch-memory')
  if (text === null) return null
  const bytes = parseSize(text, '--patch-memory')
  checkPatchMemory(bytes)
  return bytes
}

async function patchesTo(
  context: Context,
  publisher: Desk,
  { file, pack: made }: Packed,
  { memoryBytes, missing }: { readonly memoryBytes: number | null; readonly missing: MissingTree[] }
): Promise<PatchesMade> {
  const { out, flags, signal } = context
  const { platform, treeDigest } = file.artifact
  const words = flags.list('patch-from')
  if (flags.has('no-patches')) {
    if (words.length === 0) return { core: null, updates: [], solidBytes: null, lint: [] }
    throw new OtaError('USAGE', '--patch-from and --no-patches exclude each other')
  }
  const bases = await basesFor(context, publisher, { platform, treeDigest })
  const request = {
    folder: file.folder,
    platform,
    pack: made,
    bases,
    memoryBytes,
    keep: !context.dryRun,
    onMissing: (gone: readonly MissingTree[]) => {
      const [first] = gone
      if (words.length > 0 && first !== undefined) throw missingTreeError(context, first)
      missing.push(...gone)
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

/** Those of `--patch-from`, else the last three of each channel; none before there is a network. */
async function basesFor(
  { flags }: Context,
  publisher: Desk,
  tree: Pick<Earlier, 'platform' | 'treeDigest'>
): Promise<readonly Base[]> {
  const words = flags.list('patch-from').flatMap((list) => list.split(','))
  if (words.length > 0) {
    const { believed: trustState } = await needAuthority(publisher)
    const ids = words.map((arg) => releaseNamed(trustState, arg))
    return namedBases({ believed: trustState, ...tree }, ids)
  }
  const authority = await openAuthority(publisher)
  return authority === null ? [] : lastBases({ believed: authority.believed, ...tree })
}

const STOP_SEED = 'stop ota-publish seed while packing: it holds the store with the earlier trees'

function missingTreeError({ out }: Context, { base, why: reason }: MissingTree): OtaError {
  const name = out.id(base.release.id)
  if (reason === 'locked') {
    const text = `the tree of ${name} is in a store that another command holds`
    return new OtaError('LOCKED', text, { hint: STOP_SEED })
  }
  return new OtaError('INCOMPLETE', `the tree of release ${name} is not on this machine`, {
    hint: 'leave it out of --patch-from, or pack where it was released'
  })
}

function reportMissing({ out }: Context, { base, why: reason }: MissingTree): void {
  const text = `no patch from ${out.id(base.release.id)}: its tree is not on this machine`
  if (reason === 'gone') out.note(text)
  else out.warn(`no patch from ${out.id(base.release.id)}: ${STOP_SEED}`)
}
