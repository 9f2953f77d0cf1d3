/** Keeps a tree's executable bits and symbolic links where the file system cannot store them, as on Windows. */
import { equal, fromText, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { pathDepthMax, treeEntriesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import * as json from '../records/json-format.ts'
import type { LinkEntry, TreeEntry } from './manifest.ts'
import { ancestorFolders } from './path-rules.ts'
import { linkTarget } from './symlink-rules.ts'

/** How much of a file `looksExecutable` needs. */
export const magicBytes = 4
/** `#!`, ELF, 64-bit Mach-O and universal Mach-O. */
const programMagic = [
  [0x23, 0x21],
  [0x7f, 0x45, 0x4c, 0x46],
  [0xcf, 0xfa, 0xed, 0xfe],
  [0xca, 0xfe, 0xba, 0xbe]
]
/** These begin like programs but are only loaded. */
const libraryName = /\.(?:node|so(?:\.\d+)*|o|ko|dylib|class)$/

/** Whether a file that begins with `start` is a script or a program. */
export function looksExecutable(path: string, start: Bytes): boolean {
  if (path.endsWith('.exe')) return start[0] === 0x4d && start[1] === 0x5a
  const isProgram = programMagic.some((magic) => magic.every((byte, i) => start[i] === byte))
  return isProgram && !libraryName.test(path)
}

/** A file or empty folder at `path` that duplicates `original`. */
export interface LinkCopy {
  readonly path: string
  readonly original: Exclude<TreeEntry, LinkEntry>
}

/** Lists the copies that replace all links. Throws `UNSUPPORTED` for a cycle or too many. */
export function planLinkCopies(entries: readonly TreeEntry[]): readonly LinkCopy[] {
  const atOrBelow = new Map<string, TreeEntry[]>()
  for (const entry of entries) {
    for (const path of [...ancestorFolders(entry.path), entry.path]) {
      const list = atOrBelow.get(path) ?? []
      list.push(entry)
      atOrBelow.set(path, list)
    }
  }
  const copies: LinkCopy[] = []
  const expand = (link: LinkEntry, at: string, depth: number): void => {
    const target = linkTarget(link)
    if (target === '') throw cannotCopy(link)
    for (const entry of atOrBelow.get(target) ?? []) {
      if (depth > pathDepthMax || copies.length >= treeEntriesMax) throw cannotCopy(link)
      const path = at + entry.path.slice(target.length)
      if (entry.tag === 'link') expand(entry, path, depth + 1)
      else copies.push({ path, original: entry })
    }
  }
  for (const entry of entries) if (entry.tag === 'link') expand(entry, entry.path, 0)
  return copies
}

/**
 * Turns the copies in a scanned folder back into `links` (targets by path). Returns `scanned`
 * itself if a copy differs from its original, so that the change shows in the tree digest.
 */
function restoreLinks(
  scanned: readonly TreeEntry[],
  links: ReadonlyMap<string, string>
): readonly TreeEntry[] {
  const found = new Map<string, TreeEntry>()
  const entries: TreeEntry[] = [...links].map(([path, target]) => ({ tag: 'link', path, target }))
  for (const entry of scanned) {
    const isCopy = [...ancestorFolders(entry.path), entry.path].some((path) => links.has(path))
    if (isCopy) found.set(entry.path, entry)
    else entries.push(entry)
  }
  const copies = planLinkCopies(entries)
  const isIntact =
    copies.length === found.size &&
    copies.every(({ path, original }) => hasSameContent(original, found.get(path)))
  return isIntact ? entries : scanned
}

function hasSameContent(original: LinkCopy['original'], copy: TreeEntry | undefined): boolean {
  if (original.tag === 'folder') return copy?.tag === 'folder'
  return copy?.tag === 'file' && equal(original.hash, copy.hash)
}

function cannotCopy({ path }: LinkEntry): OtaError {
  const text = `the link ${JSON.stringify(path)} is circular or too large to be replaced by a copy`
  return new OtaError('UNSUPPORTED', text, {
    hint: 'turn on Developer Mode in Windows, which allows symbolic links',
    facts: { path }
  })
}

/** At the top of the folder. It is not an entry of the tree, but the tree digest covers its facts. */
export const attributesFile = '.upswell-attributes.json'

export type Attributes = json.Infer<typeof format>
const format = json.struct({
  executables: json.array(json.string),
  /** Path and target of each link that was replaced by a copy. */
  copiedLinks: json.array(json.tuple<[string, string]>(json.string, json.string))
})

/** Null if the file is missing or damaged. */
async function readAttributes(disk: Disk, folder: string): Promise<Attributes | null> {
  const bytes = await disk.read(`${folder}/${attributesFile}`)
  return bytes === null ? null : json.parseOr(format, toText(bytes), () => null)
}

export async function writeAttributes(
  disk: Disk,
  folder: string,
  attributes: Attributes
): Promise<void> {
  const bytes = fromText(json.stringify(format, attributes))
  await disk.create(`${folder}/${attributesFile}`, bytes, 0o444)
}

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
