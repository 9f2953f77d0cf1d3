import { OtaError } from '../../../base/errors.ts'
import { checkPatchMemory } from '../../../host/workers/make-patches.ts'
import { findLint } from '../../../publish/size-lint.ts'
import { encodePackFile } from '../../../publish/pack.ts'
import { checkOutputPath } from '../../../offline/check-output-path.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { parseSize } from '../../../base/quantities.ts'
import {
  absolute,
  createPublisherContext,
  resolveTree,
  writeOutputFile,
  wroteMessage
} from '../io.ts'
import { lintText, packData, packLines } from '../output/pack.ts'
import { noteExcluded, warnOfSecrets } from '../output/secret-warnings.ts'
import { finishPack, scanFolder, type PatchSettings } from '../../../publish/operations/pack.ts'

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
  const settings = readPatchSettings(context)
  const publisher = createPublisherContext(context)
  const folder = await resolveTree(context, publisher, args[0] ?? '')
  const output = flags.text('output')
  if (output !== null) await checkOutputPath(publisher.disk, absolute(output))
  const exclude = flags.list('exclude')
  const packed = await scanFolder(context, publisher, {
    folder,
    platform: flags.text('platform'),
    exclude
  })
  noteExcluded(out, packed.excluded)
  const path = output ?? `${packed.otaJson.name}-${packed.file.artifact.platform}.pack`
  const { file, patches, missing } = await finishPack(context, publisher, packed, settings)
  await writeOutputFile(context, publisher, { path, bytes: encodePackFile(file) })
  const lint = [...(await findLint(publisher.disk, folder, packed.pack.manifest)), ...patches.lint]
  // Warn once per file: incompressible files are also unpatchable.
  const warned = new Set<string>()
  for (const item of lint) {
    if (!warned.has(item.path)) out.warn(lintText(item))
    warned.add(item.path)
  }
  const { secrets } = packed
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

export function readPatchSettings(context: CommandContext): PatchSettings {
  const { flags } = context
  return {
    enabled: !flags.has('no-patches'),
    from: flags.list('patch-from').flatMap((list) => list.split(',')),
    memoryBytes: patchMemory(context),
    compression: flags.choice('compression', ['fast', 'best']) ?? 'fast'
  }
}
