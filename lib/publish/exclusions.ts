import { applyExclusions } from '../artifact/exclude.ts'
import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { toName } from '../trust/names.ts'
import type { Desk } from './desk.ts'
import { packFolder, paramsFile, type Packed } from './pack.ts'

/** `packFolder` without the paths that `.otaignore` and `patterns` match. */
export async function packIncluded(
  desk: Desk,
  folder: string,
  platform: string,
  patterns: readonly string[]
): Promise<Packed & { readonly excluded: readonly string[] }> {
  const { disk, excluded } = await applyExclusions(desk.disk, folder, patterns)
  const packed = await packFolder({ ...desk, disk }, folder, platform)
  const needed = packed.otaJson.params.size === 0 ? ['ota.json'] : ['ota.json', paramsFile]
  const name = needed.find((one) => excluded.includes(one))
  if (name === undefined) return { ...packed, excluded }
  throw new OtaError('BAD_TREE', `${name} is excluded, but nodes need it`, {
    hint: `add the pattern "!/${name}" after the one that matches it`
  })
}

/** Stores a tree's `--exclude` patterns for `commit`; an empty list removes the record. */
export async function keepExclude(
  desk: Desk,
  digest: Bytes,
  patterns: readonly string[] = []
): Promise<void> {
  if (patterns.length === 0) await desk.disk.remove(pathOf(desk, digest))
  else await desk.disk.writeDurable(pathOf(desk, digest), fromText(patterns.join('\0')))
}

export async function knownExclude(desk: Desk, digest: Bytes): Promise<readonly string[]> {
  const bytes = await desk.disk.read(pathOf(desk, digest))
  return bytes === null ? [] : toText(bytes).split('\0')
}

function pathOf({ places }: Desk, digest: Bytes): string {
  return `${places.packs}/${toName(digest)}.exclude`
}
