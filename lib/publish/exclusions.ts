/** Applies and stores the exclusion patterns of a packed tree. */
import { applyExclusions } from '../artifact/exclude.ts'
import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { toZ32 } from '../trust/z32.ts'
import type { PublisherContext } from './context.ts'
import { packFolder, paramsFile, type Packed } from './pack.ts'

/** `packFolder` without the paths that `.otaignore` and `patterns` match. */
export async function packIncluded(
  publisher: PublisherContext,
  folder: string,
  platform: string,
  patterns: readonly string[]
): Promise<Packed & { readonly excluded: readonly string[] }> {
  const { disk, excluded } = await applyExclusions(publisher.disk, folder, patterns)
  const packed = await packFolder({ ...publisher, disk }, folder, platform)
  const needed = packed.otaJson.params.size === 0 ? ['ota.json'] : ['ota.json', paramsFile]
  const name = needed.find((file) => excluded.includes(file))
  if (name === undefined) return { ...packed, excluded }
  throw new OtaError('BAD_TREE', `${name} is excluded, but nodes need it`, {
    hint: `add the pattern "!/${name}" after the one that matches it`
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
