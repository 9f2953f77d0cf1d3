/** Detects a shadow's attempts to write to the live state. */
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { walkState } from '../home/walk.ts'

const entriesMax = 2_000
const shownMax = 16
/** Decoy files are sparse and capped at this size. */
const sizeMax = 1 << 30

/**
 * Creates a folder with the names and sizes of the live state but no data. It is mounted at the
 * live state's path, so a program that writes there leaves a trace.
 */
export async function createDecoyState(live: string, into: string): Promise<void> {
  await fs.mkdir(into, { recursive: true, mode: 0o700 })
  let left = entriesMax
  await walkState(live, async ({ path, stats }) => {
    if (left-- <= 0 || path === '') return
    const target = join(into, path)
    if (stats.isDirectory()) await fs.mkdir(target, { recursive: true, mode: 0o700 })
    if (!stats.isFile()) return
    await fs.mkdir(dirname(target), { recursive: true, mode: 0o700 })
    await fs.writeFile(target, '', { mode: 0o600 })
    await fs.truncate(target, Math.min(stats.size, sizeMax))
  })
}

export type EntryFingerprints = ReadonlyMap<string, string>

/** Fingerprints every entry. Includes ctime, which a program cannot set. */
export async function fingerprintEntries(folder: string): Promise<EntryFingerprints> {
  const fingerprints = new Map<string, string>()
  await walkState(folder, ({ path, inode, stats: { size, mode, ctimeMs } }) => {
    fingerprints.set(path, `${inode} ${size} ${mode} ${ctimeMs}`)
  })
  return fingerprints
}

/** Paths created, changed or removed; "." is the folder itself. */
export function changedPaths(
  before: EntryFingerprints,
  after: EntryFingerprints
): readonly string[] {
  const paths = [...new Set([...before.keys(), ...after.keys()])]
  const changed = paths.filter((path) => before.get(path) !== after.get(path))
  const files = changed.filter((path) => path !== '')
  return (files.length > 0 ? files : changed.map(() => '.')).toSorted().slice(0, shownMax)
}
