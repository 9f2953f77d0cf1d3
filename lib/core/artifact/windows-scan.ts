/** Supplies a scan on Windows with what the file system does not store. */
import type { Disk } from '../base/ports.ts'
import { looksExecutable, magicBytes } from './executables.ts'
import { restoreLinks } from './link-copies.ts'
import type { TreeEntry } from './manifest.ts'
import { attributesFile, readAttributes } from './windows-attributes.ts'

export interface WindowsScan {
  /** Whether the path is the attributes file, which is not part of the tree. */
  isHidden(path: string): boolean
  isExecutable(path: string): Promise<boolean>
  /** Replaces the copies that stand in for links. */
  withLinks(entries: readonly TreeEntry[]): readonly TreeEntry[]
}

/** Follows the attributes file of an unpacked tree, or else the content of the files. */
export async function openWindowsScan(disk: Disk, folder: string): Promise<WindowsScan> {
  const attributes = await readAttributes(disk, folder)
  const executables = attributes && new Set(attributes.executables)
  const links = new Map(attributes?.copiedLinks)
  return {
    isHidden: (path) => attributes !== null && path === attributesFile,
    isExecutable: async (path) =>
      executables?.has(path) ??
      looksExecutable(path, await disk.readAt(`${folder}/${path}`, 0, magicBytes)),
    withLinks: (entries) => (links.size > 0 ? restoreLinks(entries, links) : entries)
  }
}
