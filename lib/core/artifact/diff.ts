/** Diffs manifests and structured documents for review. */
import { hashKey, toHex } from '../base/bytes.ts'
import type { Manifest, TreeEntry } from './manifest.ts'

/** A tree entry in display form. */
export interface FileLine {
  readonly path: string
  /** File size; 0 for links and empty folders. */
  readonly bytes: number
  /** Describes a link, executable or empty folder; otherwise empty. */
  readonly note: string
}

/** File changes since the previous release. */
export interface FileChanges {
  readonly added: readonly FileLine[]
  readonly removed: readonly FileLine[]
  /** Entries whose content, kind or executable bit changed. */
  readonly changed: readonly { readonly was: FileLine; readonly now: FileLine }[]
}

/** A changed value, identified by its dotted path. */
export type Difference = {
  readonly path: string
  readonly from: string
  readonly to: string
}

/** Two entries of one path are the same if their `content` is. */
export interface DescribedFile {
  readonly line: FileLine
  readonly content: string
}

/** If `old` is null, every entry counts as added. */
export function compareManifests(old: Manifest | null, now: Manifest): FileChanges {
  return compareFiles((old?.entries ?? []).map(describeEntry), now.entries.map(describeEntry))
}

export function compareFiles(
  old: readonly DescribedFile[],
  now: readonly DescribedFile[]
): FileChanges {
  const [before, after] = [byPath(old), byPath(now)]
  const added = now.map(({ line }) => line).filter(({ path }) => !before.has(path))
  const removed = old.map(({ line }) => line).filter(({ path }) => !after.has(path))
  const changed = now.flatMap(({ line, content }) => {
    const was = before.get(line.path)
    return was === undefined || was.content === content ? [] : [{ was: was.line, now: line }]
  })
  return { added, removed, changed }
}

export function describeEntry(entry: TreeEntry): DescribedFile {
  return { line: toFileLine(entry), content: contentOf(entry) }
}

export function changedPaths(old: Manifest, now: Manifest): readonly string[] {
  const { added, removed, changed } = compareManifests(old, now)
  return [...added, ...removed, ...changed.map((change) => change.now)].map(({ path }) => path)
}

/** Lists the values that differ. A missing value is shown as `none`. */
export function diffDocuments(from: object, to: object): readonly Difference[] {
  const old = flatten(from)
  const now = flatten(to)
  const paths = [...new Set([...old.keys(), ...now.keys()])]
  return paths
    .map((path) => ({ path, from: old.get(path) ?? 'none', to: now.get(path) ?? 'none' }))
    .filter(({ from: before, to: after }) => before !== after)
}

function byPath(files: readonly DescribedFile[]): ReadonlyMap<string, DescribedFile> {
  return new Map(files.map((file) => [file.line.path, file]))
}

function contentOf(entry: TreeEntry): string {
  if (entry.tag === 'file') return `${entry.exec} ${hashKey(entry.hash)}`
  return entry.tag === 'link' ? `link ${entry.target}` : entry.tag
}

function toFileLine(entry: TreeEntry): FileLine {
  const { path } = entry
  if (entry.tag === 'link') return { path, bytes: 0, note: `link to ${entry.target}` }
  if (entry.tag === 'folder') return { path, bytes: 0, note: 'empty folder' }
  return { path, bytes: entry.size, note: entry.exec ? 'may be run' : '' }
}

function flatten(document: object): ReadonlyMap<string, string> {
  const found = new Map<string, string>()
  const visit = (value: unknown, path: string): void => {
    const below = path === '' ? '' : `${path}.`
    if (value instanceof Uint8Array) found.set(path, toHex(value))
    else if (value instanceof Map) for (const [key, item] of value) visit(item, `${below}${key}`)
    else if (Array.isArray(value) && value.every(isPrimitive)) {
      if (value.length > 0) found.set(path, value.join(' '))
    } else if (typeof value === 'object' && value !== null) {
      for (const [key, item] of Object.entries(value)) visit(item, `${below}${key}`)
    } else if (isPrimitive(value)) found.set(path, String(value))
  }
  visit(document, '')
  return found
}

function isPrimitive(value: unknown): value is string | number | boolean {
  return typeof value !== 'object' && typeof value !== 'function'
}
