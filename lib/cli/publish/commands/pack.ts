import { resolve } from 'node:path'
import { assert } from '../../../core/base/assert.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { checkPatchMemory } from '../../../host/workers/make-patches.ts'
import { findLint, type Lint } from '../../../publisher/pack/size-lint.ts'
import { encodePackFile } from '../../../publisher/pack/pack.ts'
import { checkOutputPath } from '../../../net/offline/bundle-storage.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { parseSize } from '../../../core/base/quantities.ts'
import { createPublisherContext, writeOutputFile, wroteMessage } from '../io.ts'
import {
  contentsOf,
  refuseIgnored,
  refuseSecrets
} from '../../../publisher/operations/check-contents.ts'
import { allowedSecrets, allowSecretsHint, resolveTrees } from '../input-trees.ts'
import { lintText, packData, packLines, noteExcluded, warnOfSecrets } from '../output/pack.ts'
import { finishPack, scanFolder, type PatchSettings } from '../../../publisher/operations/pack.ts'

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
  const trees = await resolveTrees(context, publisher, {
    input: args[0] ?? '',
    platform: flags.text('platform')
  })
  const output = flags.text('output')
  if (output !== null) await checkOutputPath(publisher.disk, resolve(output))
  const results = []
  let path = output
  for (const { folder, platform, dropped } of trees) {
    const exclude = flags.list('exclude')
    const packed = await scanFolder(context, publisher, { folder, platform, exclude })
    noteExcluded(out, packed.excluded)
    const contents = contentsOf(packed, args[0] ?? '', allowedSecrets(context))
    refuseSecrets(contents, allowSecretsHint)
    await refuseIgnored(context, { publisher }, contents)
    path ??= `${packed.otaJson.name}${trees.length === 1 ? `-${packed.file.artifact.platform}` : ''}.pack`
    results.push({ ...(await finishPack(context, publisher, packed, settings)), packed, dropped })
  }
  assert(path !== null, 'there is a tree')
  const bytes = encodePackFile(results.map(({ file }) => file))
  await writeOutputFile(context, publisher, { path, bytes })
  const platforms = []
  for (const { file, patches, missing, packed, dropped } of results) {
    const lint = [
      ...(await findLint(publisher.disk, file.folder, packed.pack.manifest)),
      ...patches.lint
    ]
    warnOfLint(context, lint)
    const data = {
      ...packData(file.artifact, patches, { path, lint, missing }),
      excluded: packed.excluded,
      secrets: packed.secrets.map((secret) => ({ ...secret })),
      ...(packed.otaJson.image && { dropped })
    }
    out.result('pack', data, packLines(out, file.artifact, patches))
    platforms.push(data)
  }
  out.note(wroteMessage(context, path))
  const secrets = results.flatMap(({ packed }) => packed.secrets)
  warnOfSecrets(out, secrets)
  return { data: { ...platforms[0], ...(platforms.length > 1 && { platforms }) } }
}

/** Warns once per file: incompressible files are also unpatchable. */
function warnOfLint({ out }: CommandContext, lint: readonly Lint[]): void {
  const warned = new Set<string>()
  for (const item of lint) {
    if (!warned.has(item.path)) out.warn(lintText(item))
    warned.add(item.path)
  }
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
    from: flags.commaList('patch-from'),
    memoryBytes: patchMemory(context),
    compression: flags.choice('compression', ['fast', 'best']) ?? 'fast'
  }
}
