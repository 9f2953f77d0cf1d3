/**
 * An app changes the `writable` folders of its release in place, so their signed content is kept
 * beside the release folder. Whatever needs the signed tree reads that copy instead.
 */
import { compareText, toText } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import { isWithin } from '../records/build-recipe.ts'
import * as json from '../records/json-format.ts'
import { entriesByPath, type Manifest } from './manifest.ts'
import { ancestorFolders, badPath } from './path-rules.ts'

export const writableList = json.array(json.matching(/^(?!(?:.*\/)?\.{0,2}(?:\/|$))/))

/** `files` has the signed entries in and above the folders that `list` names. */
export function shippedPaths(tree: string): Readonly<Record<'root' | 'files' | 'list', string>> {
  const root = `${tree}.shipped`
  return { root, files: `${root}/files`, list: `${root}/folders.json` }
}

/** Throws `BAD_TREE` if a file or link of the tree is in the place of a writable folder. */
export function checkWritable(manifest: Manifest, writable: readonly string[]): void {
  for (const path of writable.flatMap((folder) => [...ancestorFolders(folder), folder])) {
    const { tag = 'folder' } = entriesByPath(manifest).get(path) ?? {}
    if (tag === 'folder') continue
    const hint = `list the folder that ${tag === 'link' ? 'it leads to' : 'contains it'}`
    throw badPath(path, `is a ${tag}, but "writable" in ota.json needs a folder there`, hint)
  }
}

/** The folders of an installed tree whose signed content has been copied. */
export async function readWritable(disk: Disk, tree: string): Promise<readonly string[]> {
  const bytes = await disk.read(shippedPaths(tree).list)
  return bytes === null ? [] : json.parseOr(writableList, toText(bytes), () => [])
}

/** A disk on which the installed `trees` have the shipped content in their writable folders. */
export async function withShippedFiles(disk: Disk, trees: readonly string[]): Promise<Disk> {
  let view = disk
  for (const tree of trees) {
    const writable = await readWritable(disk, tree)
    const folders = writable.map((path) => `${tree}/${path}`)
    if (folders.length > 0) view = redirect(view, tree, folders)
  }
  return view
}

function redirect(disk: Disk, tree: string, folders: readonly string[]): Disk {
  const copyOf = (path: string): string => shippedPaths(tree).files + path.slice(tree.length)
  const locate = (path: string): string =>
    folders.some((folder) => isWithin(path, folder)) ? copyOf(path) : path
  const leadsToWritable = (path: string): boolean =>
    isWithin(path, tree) && folders.some((folder) => isWithin(folder, path))
  return {
    ...disk,
    read: (path, bytesMax) => disk.read(locate(path), bytesMax),
    readAt: (path, offset, size, into) => disk.readAt(locate(path), offset, size, into),
    stat: (path) => disk.stat(locate(path)),
    readLink: (path) => disk.readLink(locate(path)),
    clone: (path, from, mode) => disk.clone(path, locate(from), mode),
    async list(path) {
      const folder = path.replace(/\/$/, '')
      const names = await disk.list(locate(path))
      if (locate(path) !== path || !leadsToWritable(folder)) return names
      // The node creates a writable folder and its parents even if the release ships none.
      const others = names.filter((name) => !leadsToWritable(`${folder}/${name}`))
      return [...others, ...(await disk.list(copyOf(folder)))].toSorted(compareText)
    }
  }
}
