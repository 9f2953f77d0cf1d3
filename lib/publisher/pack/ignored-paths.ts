/** Finds the files of a tree that git ignores, and that nobody has chosen to publish. */
import { realpath } from 'node:fs/promises'
import { relative, sep } from 'node:path'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { ancestorFolders } from '../../core/artifact/path-rules.ts'
import { compileGitignores } from '../../core/artifact/exclude.ts'
import { orNull } from '../../core/base/errors.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeText } from '../../core/base/user-text.ts'
import {
  buildFolderOf,
  isDependencyOrBuildFile,
  isWebFile,
  pythonSourceOf
} from './build-output.ts'
import { foldersUpFrom, GitFolder, isTopOfWorkTree, patternFor } from './git.ts'

interface PackedFolder {
  /** The user's folder. */
  readonly folder: string
  readonly manifest: Manifest
  /** The files that `ota.json` runs. */
  readonly programs: readonly (string | null)[]
  /** The folders that `ota.json` serves, each with a slash. */
  readonly assets: readonly string[]
  /** Whether the user has asked for this very file or folder. A folder ends in a slash. */
  readonly isChosen: (path: string) => boolean
}

/** An ignored file, and the outermost ignored path that contains it. A folder ends in a slash. */
export interface IgnoredFile {
  readonly path: string
  readonly root: string
}

/** The files with content. Links, and empty files and folders, disclose nothing else. */
export function contentPaths({ entries }: Manifest): readonly string[] {
  return entries.flatMap((entry) => (entry.tag === 'file' && entry.size > 0 ? entry.path : []))
}

export function foldersOf(path: string): readonly string[] {
  return ancestorFolders(path).map((folder) => `${folder}/`)
}

/** Choosing a folder above the ignored path does not choose what git ignores in it. */
export function isAskedFor(
  { path, root }: IgnoredFile,
  isChosen: PackedFolder['isChosen']
): boolean {
  return [...foldersOf(path), path].some((one) => one.length >= root.length && isChosen(one))
}

export async function findIgnored(
  disk: Disk,
  { folder, manifest, programs, assets, isChosen }: PackedFolder
): Promise<readonly IgnoredFile[]> {
  const all = contentPaths(manifest)
  const isShipped = new Set(all)
  const own = all.filter((path) => !isDependencyOrBuildFile(path) && !programs.includes(path))
  // Bytecode is judged by its source, unless that is published beside it.
  const bytecode = all.filter(
    (path) => !isShipped.has(pythonSourceOf(path)) && !isDependencyOrBuildFile(pythonSourceOf(path))
  )
  const ignored = await ignoredBelow(disk, await realpath(folder), [...own, ...bytecode])
  const isIgnored = new Set(ignored.map(({ path }) => path))
  const isServed = ({ path, root }: IgnoredFile): boolean =>
    assets.some((one) => path.startsWith(one) && (one.startsWith(root) || isWebFile(path)))
  const isSource = (path: string): boolean =>
    !isIgnored.has(path) && !assets.some((one) => path.startsWith(one))
  const hasSources = new Set(own.filter(isSource).flatMap(ancestorFolders))
  const isBuilt = ({ path, root }: IgnoredFile): boolean => {
    const build = buildFolderOf(path)
    // "dist" in an ignored "backups" is no build folder.
    return build !== null && build.nameAt < root.length && !hasSources.has(build.folder)
  }
  return ignored.filter((file) => !isBuilt(file) && !isServed(file) && !isAskedFor(file, isChosen))
}

/** Asks the repository around `folder`, and each one within it, such as a submodule. */
async function ignoredBelow(
  disk: Disk,
  folder: string,
  paths: readonly string[]
): Promise<readonly IgnoredFile[]> {
  const folders = [...new Set(paths.flatMap(foldersOf))]
  const nested = new Set(folders.filter((one) => isTopOfWorkTree(`${folder}/${one}`)))
  const nestedOf = (path: string): string | undefined =>
    foldersOf(path).find((one) => nested.has(one))
  // The rules around a repository apply to it only as a whole.
  const groups = Map.groupBy(paths, (path) => nestedOf(path) ?? path)
  const roots = await rootsOf(disk, folder, [...groups.keys()])
  const found: (readonly IgnoredFile[])[] = []
  for (const [name, group] of groups) {
    const root = roots.get(name)
    if (root !== undefined) found.push(group.map((path) => ({ path, root })))
    else if (nested.has(name)) {
      const within = group.map((path) => path.slice(name.length))
      const inner = await ignoredBelow(disk, `${folder}/${name.slice(0, -1)}`, within)
      found.push(inner.map((file) => ({ path: name + file.path, root: name + file.root })))
    }
  }
  return found.flat()
}

/** For each ignored one of some files and repositories, the outermost ignored path around it. */
type Roots = ReadonlyMap<string, string>

/** The rules around a folder that they ignore as a whole do not count: it is a build's output. */
async function rootsOf(disk: Disk, folder: string, paths: readonly string[]): Promise<Roots> {
  const git = await GitFolder.open(folder)
  if (git !== null && !(await git.isIgnored())) {
    const roots = await rootsByGit(git, paths)
    const isAllIgnored = roots.size === paths.length && git.prefix !== ''
    if (!isAllIgnored || (await git.ignoredAmong([anyName])).size === 0) return roots
  } else if (git === null) {
    const above = foldersUpFrom(folder)
    const top = above.findIndex(isTopOfWorkTree)
    const roots = await rootsByLists(disk, top === -1 ? above : above.slice(0, top + 1), paths)
    if (roots !== null) return roots
  }
  return (await rootsByLists(disk, [folder], paths)) ?? new Map()
}

/** A pattern such as "dist/*" ignores the folder too, and would match any name in it. */
const anyName = 'any-name'

async function rootsByGit(git: GitFolder, paths: readonly string[]): Promise<Roots> {
  const listed = new Set((await git.ignoredFiles()).map((path) => path.normalize()))
  const ignored = paths.filter((path) => listed.has(pythonSourceOf(path).normalize()))
  if (ignored.length === 0) return new Map()
  const tracked = new Set(
    (await git.trackedFiles()).flatMap((path) => ancestorFolders(path.normalize()))
  )
  const above = [...new Set(ignored.flatMap(ancestorFolders))]
  const folders = await git.ignoredAmong(above.filter((one) => !tracked.has(one.normalize())))
  return withRoots(ignored, (one) => folders.has(one.slice(0, -1)))
}

/**
 * Without git, what a `.gitignore` lists counts as ignored, whether it is tracked or not. `outer`
 * is the packed folder and those above it. Null if the packed folder is ignored as a whole.
 */
async function rootsByLists(
  disk: Disk,
  outer: readonly string[],
  paths: readonly string[]
): Promise<Roots | null> {
  const [folder = '', top = ''] = [outer[0], outer.at(-1)]
  const fromTop = (path: string): string =>
    path === top ? '' : `${relative(top, path).replaceAll(sep, '/')}/`
  const prefix = fromTop(folder)
  const inner = [...new Set(paths.flatMap((path) => foldersOf(path.slice(0, -1))))]
  const lists = new Map<string, string>()
  for (const name of [...outer.toReversed().map(fromTop), ...inner.map((one) => prefix + one)]) {
    const bytes = await orNull(() => disk.read(`${top}/${name}.gitignore`, userFileBytesMax))
    if (bytes !== null) lists.set(patternFor(name), decodeText(bytes))
  }
  if (lists.size === 0) return new Map()
  const matches = compileGitignores(lists)
  const isListed = (path: string): boolean => matches(prefix + path)
  const ignored = paths.filter((path) => isListed(pythonSourceOf(path)))
  return ignored.length === paths.length && isListed(anyName) ? null : withRoots(ignored, isListed)
}

function withRoots(ignored: readonly string[], isIgnoredFolder: (path: string) => boolean): Roots {
  return new Map(ignored.map((path) => [path, foldersOf(path).find(isIgnoredFolder) ?? path]))
}
