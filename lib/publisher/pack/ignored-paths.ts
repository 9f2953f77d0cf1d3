/** Finds the paths of a tree that git ignores, and that nobody has chosen to publish. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import { ancestorFolders } from '../../core/artifact/path-rules.ts'
import { readGitignore } from '../../core/artifact/exclude.ts'
import type { Disk } from '../../core/base/ports.ts'
import { buildFolderOf, isDependencyOrBuildFile, pythonSourceOf } from './build-output.ts'
import { GitFolder } from './git.ts'

interface PackedFolder {
  /** The user's folder. */
  readonly folder: string
  readonly manifest: Manifest
  /** Whether `ota.json` runs or serves this file. */
  readonly isDeclared: (path: string) => boolean
  /** Whether the user has asked for this very file or folder. A folder ends in a slash. */
  readonly isChosen: (path: string) => boolean
}

/** An ignored file, and the outermost ignored path that contains it. A folder ends in a slash. */
interface IgnoredFile {
  readonly path: string
  readonly root: string
}

/** The files with content. Links, and empty files and folders, disclose nothing else. */
export function contentPaths({ entries }: Manifest): readonly string[] {
  return entries.flatMap((entry) => (entry.tag === 'file' && entry.size > 0 ? entry.path : []))
}

/** A folder that git ignores as a whole is listed once, with a slash. */
export async function findIgnored(
  disk: Disk,
  { folder, manifest, isDeclared, isChosen }: PackedFolder
): Promise<readonly string[]> {
  const opened = await GitFolder.open(folder)
  const top = opened === 'missing' ? null : opened
  if (top !== null && (await top.isIgnored())) return []
  const all = contentPaths(manifest)
  const isShipped = new Set(all)
  // Bytecode is judged by its source, unless that is published beside it.
  const isBytecodeAlone = (path: string): boolean => !isShipped.has(pythonSourceOf(path))
  const own = all.filter((path) => !isDependencyOrBuildFile(path) && !isDeclared(path))
  const bytecode = all.filter(
    (path) => isBytecodeAlone(path) && !isDependencyOrBuildFile(pythonSourceOf(path))
  )
  const ignored: IgnoredFile[] = []
  const marker = opened === 'missing' ? '.gitignore' : '.git'
  for (const [prefix, paths] of await groupBelow(disk, folder, marker, [...own, ...bytecode])) {
    const git = prefix === '' ? opened : await GitFolder.open(`${folder}/${prefix}`)
    if (git === 'missing') ignored.push(...(await listedIn(disk, folder, prefix, paths)))
    else if (git !== null) ignored.push(...(await ignoredIn(git, prefix, paths)))
  }
  const isIgnored = new Set(ignored.map(({ path }) => path))
  const kept = own.filter((path) => !isIgnored.has(path))
  // A pattern such as "dist/*" ignores the folder too, and would match any name in it.
  const isAllIgnored = kept.length === 0 && ignored.length > 0 && top !== null && top.prefix !== ''
  if (isAllIgnored && (await top.ignoredAmong(['any-name'])).size > 0) return []
  const hasSources = new Set(kept.flatMap(ancestorFolders))
  const isBuilt = ({ path, root }: IgnoredFile): boolean => {
    const build = buildFolderOf(path)
    // "dist" in an ignored "backups" is no build folder.
    return build !== null && build.nameAt < root.length && !hasSources.has(build.folder)
  }
  const isAskedFor = ({ path, root }: IgnoredFile): boolean =>
    [...foldersOf(path), path].some((one) => one.length >= root.length && isChosen(one))
  const found = ignored.filter((file) => !isBuilt(file) && !isAskedFor(file))
  return [...new Set(found.map(({ root }) => root))].toSorted()
}

function foldersOf(path: string): readonly string[] {
  return ancestorFolders(path).map((folder) => `${folder}/`)
}

/**
 * Groups paths under the top, and under each folder that has `marker` and so rules of its own, as a
 * submodule has. The keys are empty or end in a slash.
 */
async function groupBelow(
  disk: Disk,
  folder: string,
  marker: string,
  paths: readonly string[]
): Promise<ReadonlyMap<string, readonly string[]>> {
  const groups = new Map([['', paths]])
  for (const prefix of new Set(paths.flatMap(foldersOf))) {
    if ((await disk.stat(`${folder}/${prefix}${marker}`)) === null) continue
    groups.set(
      prefix,
      paths.filter((path) => path.startsWith(prefix))
    )
  }
  return groups
}

/** Without git, what a `.gitignore` lists counts as ignored, whether it is tracked or not. */
async function listedIn(
  disk: Disk,
  folder: string,
  prefix: string,
  paths: readonly string[]
): Promise<readonly IgnoredFile[]> {
  const isListed = await readGitignore(disk, `${folder}/${prefix}`)
  if (isListed === null) return []
  return paths
    .map((path) => path.slice(prefix.length))
    .filter((path) => isListed(pythonSourceOf(path)))
    .map((path) => ({
      path: prefix + path,
      root: prefix + (foldersOf(path).find(isListed) ?? path)
    }))
}

async function ignoredIn(
  git: GitFolder,
  prefix: string,
  paths: readonly string[]
): Promise<readonly IgnoredFile[]> {
  const listed = new Set((await git.ignoredFiles()).map((path) => path.normalize()))
  const hasRepositories = [...listed].some((path) => path.endsWith('/'))
  const inListedRepository = (path: string): string | undefined =>
    hasRepositories ? foldersOf(path).find((one) => listed.has(one.normalize())) : undefined
  const files = paths
    .map((path) => path.slice(prefix.length))
    .filter((path) => listed.has(pythonSourceOf(path).normalize()) || inListedRepository(path))
  const above = files.flatMap((path) => ancestorFolders(inListedRepository(path) ?? path))
  const folders = await git.ignoredAmong([...new Set(above)])
  return files.map((path) => {
    const root = foldersOf(path).find((one) => folders.has(one.slice(0, -1))) ?? path
    return { path: prefix + path, root: prefix + root }
  })
}
