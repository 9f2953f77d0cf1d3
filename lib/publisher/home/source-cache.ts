/** Caches source bundles and recipes, and encodes `.source` files. */
import { equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { decodeSource, encodeSource, type Source } from '../../core/records/authority/release.ts'
import { decodeRecipe, recipeFile, type Recipe } from '../../core/records/build-recipe.ts'
import { hash } from '../../core/trust/hash.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { fromLine, toLine } from '../../core/trust/z32-file.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'
import { decodeText } from '../../core/base/user-text.ts'

/** Distinguishes a source file from a pack file, which is JSON. */
const HEAD = 'upswell/source/1'

/** Caches the bundle and recipe for `review`, `commit`, `seed` and `attest --recipe`. */
export async function cacheSource(
  publisher: PublisherContext,
  source: Source,
  { bundle, tree }: { readonly bundle: string; readonly tree: string }
): Promise<void> {
  const { disk } = publisher
  await disk.makeFolder(publisher.paths.packs, 0o700)
  const recipe = await disk.read(`${tree}/${recipeFile}`, userFileBytesMax)
  if (recipe !== null) await disk.writeDurable(recipePath(publisher, source), recipe)
  const stored = bundlePath(publisher, source)
  if ((await disk.stat(stored)) !== null) return
  await disk.remove(`${stored}.new`)
  await disk.clone(`${stored}.new`, bundle, 0o600)
  await disk.rename(`${stored}.new`, stored)
}

export async function cachedRecipe(
  publisher: PublisherContext,
  source: Source
): Promise<Recipe | null> {
  const bytes = await publisher.disk.read(recipePath(publisher, source))
  return bytes !== null && equal(hash([bytes]), source.recipeHash) ? decodeRecipe(bytes) : null
}

/** Encodes the source record that `propose` reads. */
export function encodeSourceFile(source: Source): Bytes {
  return fromText(`${HEAD} ${toText(toLine(encodeSource(source)))}`)
}

/** Null for a file of another kind; `NOT_CANONICAL` for a damaged one. */
export function readSourceFile(bytes: Bytes, path: string): Source | null {
  const text = decodeText(bytes).trimStart()
  if (!text.startsWith(`${HEAD} `)) return null
  return decodeSource(fromLine(fromText(text.slice(HEAD.length)), path))
}

export function bundlePath({ paths }: PublisherContext, { bundleHash }: Source): string {
  return `${paths.packs}/${toZ32(bundleHash)}.bundle`
}

function recipePath({ paths }: PublisherContext, { recipeHash }: Source): string {
  return `${paths.packs}/${toZ32(recipeHash)}.recipe`
}
