/**
 * The `writable` folders of a release. They are real folders in its tree, because Node and PHP
 * resolve a file's relative imports from its real path, which a link would change.
 */
import { mkdirSync, chmodSync, renameSync } from 'node:fs'
import { lchown } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { entriesByPath, type Manifest } from '../../../core/artifact/manifest.ts'
import { ancestorFolders } from '../../../core/artifact/path-rules.ts'
import { readWritable, shippedPaths, writableList } from '../../../core/artifact/shipped-files.ts'
import { installedFileMode } from '../../../core/artifact/staging-folder.ts'
import { forEachConcurrent } from '../../../core/artifact/task-pool.ts'
import { fromText } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import * as json from '../../../core/records/json-format.ts'
import { onDisk } from '../../system/system-errors.ts'
import {
  firstNonFolder,
  moveWithJournal,
  removeState,
  statOrNull,
  whileWritable,
  type Owner
} from './walk.ts'

const ownerWrite = 0o200
const ownerExec = 0o100

interface VerifiedSource {
  readonly folder: string
  readonly manifest: Manifest
  readonly writable: readonly string[]
}

/** Copies the signed content of the writable folders. The list, written last, puts the copy in use. */
export async function keepShippedFiles(
  disk: Disk,
  tree: string,
  { folder, manifest, writable }: VerifiedSource
): Promise<void> {
  const { root, files, list } = shippedPaths(tree)
  const entries = [...entriesByPath(manifest).values()].filter(({ path }) =>
    writable.some((one) => isWithin(path, one) || isWithin(one, path))
  )
  const folders = ['', ...entries.filter(({ tag }) => tag === 'folder').map(({ path }) => path)]
  await disk.makeFolder(root, 0o700)
  await disk.remove(files)
  for (const path of folders) await disk.makeFolder(join(files, path))
  await forEachConcurrent(entries, async (entry) => {
    const [from, to] = [join(folder, entry.path), join(files, entry.path)]
    if (entry.tag === 'file') await disk.clone(to, from, installedFileMode(entry))
    if (entry.tag === 'link') await disk.makeLink(to, entry.target)
  })
  await forEachConcurrent(folders, async (path) => {
    await disk.syncFolder(join(files, path))
    await disk.chmod(join(files, path), 0o555)
  })
  await disk.writeDurable(list, fromText(json.stringify(writableList, writable)))
  await disk.syncFolder(dirname(root))
}

/** The writable folders, without those that a later release has made persistent. */
export async function ownFolders(disk: Disk, tree: string): Promise<readonly string[]> {
  return (await readWritable(disk, tree)).filter((path) => {
    const end = firstNonFolder(tree, path)
    return end === null || statOrNull(join(tree, end)) === null
  })
}

/** Gives the shipped content to each folder that is missing, read-only or another user's. */
export async function openWritableFolders(
  disk: Disk,
  tree: string,
  user: Owner | null
): Promise<void> {
  const owner = process.getuid?.() === 0 ? user : null
  const { root, files } = shippedPaths(tree)
  const [draft, replaced] = [join(root, 'draft'), join(root, 'replaced')]
  for (const path of await ownFolders(disk, tree)) {
    const folder = join(tree, path)
    const found = statOrNull(folder)
    const isOwned = found?.uid === (owner?.uid ?? process.getuid?.())
    if (found !== null && isOwned && (found.mode & ownerWrite) !== 0) continue
    for (const leftover of [draft, replaced]) await removeAppFolder(disk, leftover)
    await copyAsWritable(disk, join(files, path), draft, owner)
    await onDisk('create', folder, async () => {
      for (const parent of ancestorFolders(path)) makeReadOnlyFolder(join(tree, parent))
      whileWritable(dirname(folder), () => {
        if (found !== null) moveWithJournal(folder, replaced)
        renameSync(draft, folder)
      })
    })
    await removeAppFolder(disk, replaced)
  }
}

export async function removeWritableFolders(disk: Disk, tree: string): Promise<void> {
  for (const path of await readWritable(disk, tree)) {
    if (firstNonFolder(tree, dirname(path)) !== null) continue
    await disk.chmod(join(tree, dirname(path)), 0o755)
    await removeAppFolder(disk, join(tree, path))
  }
}

/** A missing `from` gives an empty folder. No file shares its content with the original. */
export async function copyAsWritable(
  disk: Disk,
  from: string,
  to: string,
  owner: Owner | null = null
): Promise<void> {
  const found = await disk.stat(from)
  if (found?.type === 'link') await disk.makeLink(to, await disk.readLink(from))
  else if (found?.type === 'file')
    await disk.clone(to, from, found.mode & ownerExec ? 0o755 : 0o644)
  else {
    await disk.makeFolder(to)
    await disk.chmod(to, 0o755)
    for (const name of await disk.list(from)) {
      await copyAsWritable(disk, join(from, name), join(to, name), owner)
    }
    await disk.syncFolder(to)
  }
  if (owner !== null)
    await onDisk('change the owner of', to, () => lchown(to, owner.uid, owner.gid))
}

function makeReadOnlyFolder(path: string): void {
  if (statOrNull(path) !== null) return
  whileWritable(dirname(path), () => mkdirSync(path))
  chmodSync(path, 0o555)
}

/** Root must follow no link that the app puts in the way. Other users must first change modes. */
async function removeAppFolder(disk: Disk, path: string): Promise<void> {
  await (process.getuid?.() === 0 ? removeState(path) : disk.remove(path))
}
