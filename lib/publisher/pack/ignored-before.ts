/** Decides which ignored files go on being published because the last release had them. */
import { isDependencyOrBuildFile, isHashedAsset, isHashedScript } from './build-output.ts'
import { foldersOf, isAskedFor, type IgnoredFile } from './ignored-paths.ts'

interface Comparison {
  readonly ignored: readonly IgnoredFile[]
  /** The files of the new release, and of the last one. */
  readonly all: readonly string[]
  readonly before: readonly string[]
  readonly isChosen: (path: string) => boolean
}

/** Files, and folders with a slash. */
interface SortedPaths {
  readonly known: readonly string[]
  readonly added: readonly string[]
}

/**
 * A file is known if the last release had its path. So is a hashed asset in an ignored folder that
 * had hashed scripts, unless those were chosen by name. Nothing else follows from a file's neighbours.
 */
export function compareWithLast({ ignored, all, before, isChosen }: Comparison): SortedPaths {
  const published = new Set(before)
  const roots = new Set(ignored.map(({ root }) => root))
  const bundled = new Set(
    before.flatMap((path) => {
      const root = foldersOf(path).find((one) => roots.has(one))
      if (root === undefined || !isHashedScript(path.slice(root.length))) return []
      return isAskedFor({ path, root }, isChosen) ? [] : root
    })
  )
  const isKnown = ({ path, root }: IgnoredFile): boolean =>
    published.has(path) || (bundled.has(root) && isHashedAsset(path.slice(root.length)))
  const [known, added] = [ignored.filter(isKnown), ignored.filter((file) => !isKnown(file))]
  return { known: summarize(known, all), added: summarize(added, all) }
}

/** Names an ignored folder in place of its files, if a line for it would affect no other file. */
function summarize(files: readonly IgnoredFile[], all: readonly string[]): readonly string[] {
  const paths = new Set(files.map(({ path }) => path))
  const mixed = new Set(
    all.filter((path) => !paths.has(path) && !isDependencyOrBuildFile(path)).flatMap(foldersOf)
  )
  const names = files.map(
    ({ path, root }) =>
      foldersOf(path).find((one) => one.length >= root.length && !mixed.has(one)) ?? path
  )
  return [...new Set(names)].toSorted()
}
