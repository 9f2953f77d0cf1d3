import { equal, fromText, toText, type Bytes } from '../base/bytes.ts'
import { decodeSource, encodeSource, type Source } from '../records/authority/release.ts'
import { decodeRecipe, recipeFile, type Recipe } from '../records/recipe.ts'
import { hash } from '../trust/hash.ts'
import { toName } from '../trust/names.ts'
import type { Desk } from './desk.ts'
import { fromLine, toLine } from './papers/line.ts'

/** First word of a source file; a pack file begins with a brace. */
const HEAD = 'upswell/source/1'

/** Remembers bundle and recipe, for `review`, `commit`, `seed` and `attest --recipe` here. */
export async function keepSource(
  desk: Desk,
  source: Source,
  { bundle, tree }: { readonly bundle: string; readonly tree: string }
): Promise<void> {
  const { disk } = desk
  await disk.makeFolder(desk.places.packs, 0o700)
  const recipe = await disk.read(`${tree}/${recipeFile}`)
  if (recipe !== null) await disk.writeDurable(recipePath(desk, source), recipe)
  const kept = bundlePath(desk, source)
  if ((await disk.stat(kept)) !== null) return
  await disk.remove(`${kept}.new`)
  await disk.clone(`${kept}.new`, bundle, 0o600)
  await disk.rename(`${kept}.new`, kept)
}

/** Forgets the bundle of a source that no kept release has; the recipe stays to compare with. */
export async function forgetSource(desk: Desk, source: Source): Promise<void> {
  await desk.disk.remove(bundlePath(desk, source))
}

/** The recipe of a source, where this home has seen it. */
export async function knownRecipe(desk: Desk, source: Source): Promise<Recipe | null> {
  const bytes = await desk.disk.read(recipePath(desk, source))
  return bytes !== null && equal(hash([bytes]), source.recipeHash) ? decodeRecipe(bytes) : null
}

/** The source file: what `propose` puts into a release. */
export function encodeSourceFile(source: Source): Bytes {
  return fromText(`${HEAD} ${toText(toLine(encodeSource(source)))}`)
}

/** Null for a file of another kind; `NOT_CANONICAL` for a damaged one. */
export function readSourceFile(bytes: Bytes, path: string): Source | null {
  const text = toText(bytes.subarray(0, HEAD.length + 1))
  if (text !== `${HEAD} `) return null
  return decodeSource(fromLine(bytes.subarray(HEAD.length + 1), path))
}

/** Where this home keeps the bundle of a source. */
export function bundlePath({ places }: Desk, { bundleHash }: Source): string {
  return `${places.packs}/${toName(bundleHash)}.bundle`
}

function recipePath({ places }: Desk, { recipeHash }: Source): string {
  return `${places.packs}/${toName(recipeHash)}.recipe`
}
