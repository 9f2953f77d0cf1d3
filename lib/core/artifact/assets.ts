/** Finds the files of a tree that its `assets` section names. */
import { imageRootFolder } from '../records/image/metadata.ts'
import type { AssetFolder } from '../records/ota-json/top-level.ts'
import type { Manifest, FileEntry } from './manifest.ts'

export type AssetFile = FileEntry & { readonly url: string }

/** Web servers refuse hidden files, and a page belongs to the version that runs. */
const unserved = /\/\.|\.x?html?(?:\.gz|\.br)?$/i

/** Regular files only: a link could lead out of the folder. */
export function assetsIn({ entries }: Manifest, { url, folder }: AssetFolder): AssetFile[] {
  const top = folder.startsWith('/') ? imageRootFolder + folder : folder
  return entries.flatMap((entry) => {
    if (entry.tag !== 'file' || !entry.path.startsWith(`${top}/`)) return []
    const rest = entry.path.slice(top.length)
    return unserved.test(rest) ? [] : [{ ...entry, url: url + rest }]
  })
}
