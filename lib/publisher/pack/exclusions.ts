/** Applies and stores the exclusion patterns of a packed tree. */
import { viewInput } from '../../core/artifact/input-view.ts'
import { RefusedPaths } from '../../core/artifact/path-rules.ts'
import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { packFolder, paramsFile, type Packed } from './pack.ts'

/** `packFolder` without the paths that `.otaignore` and `patterns` match. */
export async function packIncluded(
  publisher: PublisherContext,
  { folder, platform }: { readonly folder: string; readonly platform: string },
  patterns: readonly string[],
  operation: Operation
): Promise<Packed & { readonly excluded: readonly string[] }> {
  const { disk, excluded } = await viewInput(publisher.disk, folder, patterns)
  const packed = await packFolder({ ...publisher, disk }, folder, platform, operation).catch(
    listRefusals
  )
  const needed = packed.otaJson.params.size === 0 ? ['ota.json'] : ['ota.json', paramsFile]
  const name = needed.find((file) => excluded.includes(file))
  if (name === undefined) return { ...packed, excluded }
  throw new OtaError('BAD_TREE', `${name} is excluded, but nodes need it`, {
    hint: `add the pattern "!/${name}" after the one that matches it`
  })
}

function listRefusals(error: unknown): never {
  if (!(error instanceof RefusedPaths)) throw error
  const { errors, facts } = error
  const lines = errors.map(({ message }) => `\n  ${showHidden(message)}`).join('')
  const hints = new Set(errors.flatMap(({ hint }) => hint ?? []))
  throw new OtaError('BAD_TREE', `${errors.length} paths cannot be in a release:${lines}`, {
    hint: ['correct them, or list them in .otaignore', ...hints].join('\n  '),
    facts
  })
}

/** Stores a tree's `--exclude` patterns for `commit`; an empty list removes the record. */
export async function saveExcludePatterns(
  publisher: PublisherContext,
  digest: Bytes,
  patterns: readonly string[] = []
): Promise<void> {
  if (patterns.length === 0) await publisher.disk.remove(pathOf(publisher, digest))
  else await publisher.disk.writeDurable(pathOf(publisher, digest), fromText(patterns.join('\0')))
}

export async function loadExcludePatterns(
  publisher: PublisherContext,
  digest: Bytes
): Promise<readonly string[]> {
  const bytes = await publisher.disk.read(pathOf(publisher, digest))
  return bytes === null ? [] : toText(bytes).split('\0')
}

function pathOf({ paths }: PublisherContext, digest: Bytes): string {
  return `${paths.packs}/${toZ32(digest)}.exclude`
}
