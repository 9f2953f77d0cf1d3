import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import {
  encodeManifest,
  treeDigest,
  type Manifest,
  type TreeEntry
} from '../../core/artifact/manifest.ts'
import { isWithin, recipeFile, type Recipe } from '../../core/records/build-recipe.ts'

/** Folder names that hold third-party code. */
const vendorNames = ['node_modules', 'vendor', 'bower_components', 'third_party']

interface Drift {
  readonly path: string
  readonly reason: string
  readonly have: Bytes | null
  readonly need: Bytes | null
}

/**
 * Compares vendored files with the recipe before anything runs. A missing, changed or unlisted
 * dependency throws `DEPENDENCY_DRIFT` with its path and both hashes (S53).
 */
export function checkDependencies(manifest: Manifest, recipe: Recipe): void {
  const drifts = [...changed(manifest, recipe), ...unlisted(manifest, recipe)]
  const [first] = drifts
  if (first === undefined) return
  const { path, reason, have, need } = first
  const more = drifts.length === 1 ? '' : ` (and ${drifts.length - 1} more)`
  const entry = have === null ? '' : JSON.stringify({ path, hash: toHex(have) })
  throw new OtaError('DEPENDENCY_DRIFT', `dependency "${path}" ${reason}${more}`, {
    hint:
      entry === ''
        ? `restore it, or remove it from ${recipeFile}`
        : `if this is the one you reviewed, ${recipeFile} lists it as ${entry}`,
    facts: {
      path,
      have: have === null ? null : toHex(have),
      need: need === null ? null : toHex(need),
      count: drifts.length
    }
  })
}

/** BLAKE2b-256 of a file or tree digest of a folder; null for a symlink or missing path. */
export function hashAt({ entries }: Manifest, path: string): Bytes | null {
  const exact = entries.find((entry) => entry.path === path)
  if (exact !== undefined) return exact.tag === 'file' ? exact.hash : null
  const below = entries.flatMap((entry): TreeEntry[] =>
    entry.path.startsWith(`${path}/`) ? [{ ...entry, path: entry.path.slice(path.length + 1) }] : []
  )
  return below.length === 0 ? null : treeDigest(encodeManifest({ entries: below }))
}

function changed(manifest: Manifest, { dependencies }: Recipe): readonly Drift[] {
  return dependencies.flatMap(({ path, hash: need }): Drift[] => {
    const have = hashAt(manifest, path)
    if (have === null) return [{ path, reason: 'is listed and not there', have, need }]
    return equal(have, need) ? [] : [{ path, reason: 'is not the one that is listed', have, need }]
  })
}

/** A wholly unlisted folder is reported once, since it can be listed as one entry. */
function unlisted(manifest: Manifest, { vendor, dependencies }: Recipe): readonly Drift[] {
  const drifts = new Map<string, Drift>()
  const folderHashes = new Map<string, Bytes | null>()
  for (const { path } of manifest.entries) {
    if (dependencies.some((candidate) => isWithin(path, candidate.path))) continue
    const above = vendorAbove(path, vendor)
    if (above === null) continue
    const folder = foldersBelow(above, path).find((candidate) => {
      if (dependencies.some((listed) => isWithin(listed.path, candidate))) return false
      if (!folderHashes.has(candidate)) folderHashes.set(candidate, treeAt(manifest, candidate))
      return folderHashes.get(candidate) !== null
    })
    const named = folder ?? path
    const have = folderHashes.get(named) ?? hashAt(manifest, named)
    drifts.set(named, { path: named, reason: 'is not listed', have, need: null })
  }
  return [...drifts.values()]
}

/** Null if the folder is not a valid tree, because its symlinks lead outside. */
function treeAt(manifest: Manifest, folder: string): Bytes | null {
  try {
    return hashAt(manifest, folder)
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE')) return null
    throw error
  }
}

/** The folders between `above` and `path`, outermost first. */
function foldersBelow(above: string, path: string): readonly string[] {
  const parts = path.split('/')
  const depth = above.split('/').length
  return parts.slice(depth, -1).map((_, at) => parts.slice(0, depth + at + 1).join('/'))
}

/** The outermost vendor folder that contains `path`, if any. */
function vendorAbove(path: string, vendor: readonly string[]): string | null {
  const folders = path.split('/').slice(0, -1)
  const named = folders.findIndex((part) => vendorNames.includes(part))
  const all = vendor.filter((folder) => path !== folder && isWithin(path, folder))
  if (named >= 0) all.push(folders.slice(0, named + 1).join('/'))
  return all.toSorted((a, b) => a.length - b.length)[0] ?? null
}
