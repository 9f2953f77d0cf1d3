/**
 * Checks an installed release's folder (its tree) against the signed one, and repairs files, modes,
 * parameters and metadata. Damaged files are moved aside, and data that the app has written into the tree is
 * kept.
 */

import { join } from 'node:path'
import { hashFile, type ExpectedTree } from '../../../core/artifact/scan.ts'
import { equal } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../../core/base/errors.ts'
import type { Disk, Log, Stat } from '../../../core/base/ports.ts'
import { decodeParams, encodeParams } from '../../../core/records/ota-json/params.ts'
import type { Hashing } from '../../system/compare-tree.ts'
import { isGen } from '../../system/persist-disk.ts'
import type { Home } from '../home/home.ts'
import type { FileExecutor } from '../install/file-executor.ts'
import { readSignedParams, writeParams } from '../spec/params.ts'
import { readOtaJson, readRunSpec } from '../spec/runspec.ts'
import { isComplete, type Inspection } from '../trees/installed-trees.ts'
import { setAside } from './set-aside.ts'

/** Null if reading fails for any reason but a newer format. */
async function unlessDamaged<T>(reading: Promise<T>): Promise<T | null> {
  try {
    return await reading
  } catch (error) {
    if (!isOtaError(error) || error.code === 'JOURNAL_NEWER') throw error
    return null
  }
}

async function hasRunSpec(disk: Disk, home: Home, release: string): Promise<boolean> {
  return (await unlessDamaged(readRunSpec(disk, home.runSpec(release))))?.release === release
}

/** Writes a release's parameters again if they are missing, invalid or not the signed ones. */
export async function restoreParams(
  disk: Disk,
  log: Log,
  home: Home,
  release: string
): Promise<void> {
  const ota = await readOtaJson(disk, home.tree(release))
  if (ota.params.size === 0) return
  const path = home.params(release)
  const stored = await disk.read(path)
  // Versions before 0.34.0 stored the previous release's values for a release that sets none.
  const source = (await readSignedParams(disk, home, release)) ?? stored
  const values = attempt(() => encodeParams(decodeParams(source, ota.params)), 'BAD_TREE')
  if (stored !== null && !isOtaError(values) && equal(stored, values)) {
    return await disk.chmod(path, 0o444)
  }
  await setAside(disk, home.path, path)
  await writeParams(disk, home, { release, ota })
  const text = 'rebuilt from the release'
  log('file-repaired', { path, text })
}

/** Unreadable metadata would fail every upgrade. A generation without any is never removed. */
export async function dropDamagedMetadata(disk: Disk, log: Log, home: Home): Promise<void> {
  for (const gen of (await disk.list(home.gens.folder)).filter(isGen)) {
    const error = await home.gens.metaOf(gen).catch((cause: unknown) => cause)
    if (!isOtaError(error, 'JOURNAL_DAMAGED')) continue
    const path = home.gens.metaPath(gen)
    await setAside(disk, home.path, path)
    log('file-repaired', { path, text: 'moved to damaged/; the app data is kept' })
  }
}

export interface InstalledFilesDeps {
  readonly disk: Disk
  readonly log: Log
  readonly home: Home
  readonly files: Pick<FileExecutor, 'verifyInstalled' | 'reapplyConfig' | 'trees'>
  /** Null while the release's statement is missing; the tree then passes unchecked. */
  readonly release: (name: string) => ExpectedTree | null
}

/** Checks of an installed release, and the repairs that need no second copy of it. */
export class InstalledFiles {
  readonly #deps: InstalledFilesDeps

  constructor(deps: InstalledFilesDeps) {
    this.#deps = deps
  }

  /** Whether the tree may run. Files added before its first run are not the app's, and move aside. */
  async isStartable(release: string): Promise<boolean> {
    const { disk, log, home, files } = this.#deps
    if ((await files.verifyInstalled(release)) === null) return true
    const found = await this.#inspect(release, 'all')
    if (found === null || !isComplete(found) || found.hasRun) return false
    const added = [...found.added, ...found.transient].map((path) => join(home.tree(release), path))
    const error = await attempt(async () => {
      for (const path of added) await setAside(disk, home.path, path)
      log('tree-repaired', { release, count: added.length, path: added[0] ?? null })
    })
    return !isOtaError(error)
  }

  /** Whether every signed file is in place. Changes nothing in the tree. */
  async isComplete(release: string): Promise<boolean> {
    if (this.#deps.release(release) === null) return true
    const found = await this.#inspect(release, 'all')
    return found !== null && isComplete(found)
  }

  /** Spares the next start of a release the hashing. Changes nothing in the tree. */
  async hashAhead(release: string): Promise<void> {
    if (!this.#deps.files.trees.isHashed(release)) await this.#inspect(release, 'changed')
  }

  /** Makes the signed entries read-only again, after a copy that changed their modes. */
  async restoreModes(release: string): Promise<void> {
    const { disk, home } = this.#deps
    const found = await this.#inspect(release, 'recent')
    const tree = home.tree(release)
    if (found !== null) await restoreModes(disk, tree, appPaths(tree, found))
  }

  /** Repairs a tree from the verified `copy`. Returns the paths that differed. */
  async restore(release: string, copy: string): Promise<readonly string[]> {
    const { disk, home, files } = this.#deps
    const found = await files.trees.prepareRepair(release, copy)
    const tree = home.tree(release)
    const keepAdded = found?.hasRun ?? true
    const keep = found === null ? new Set<string>() : appPaths(tree, found)
    return await restoreTree(disk, copy, tree, { home: home.path, keepAdded, keep })
  }

  /** Rebuilds a damaged start specification or parameter file, if the tree allows it. */
  async restoreSettings(release: string): Promise<void> {
    const { disk, log, home, files } = this.#deps
    await orNull(async () => {
      if (!(await hasRunSpec(disk, home, release))) await files.reapplyConfig(release)
      await restoreParams(disk, log, home, release)
    })
  }

  async #inspect(release: string, hashing: Hashing): Promise<Inspection | null> {
    return await orNull(() => this.#deps.files.trees.inspect(release, hashing))
  }
}

/** The paths in a tree that hold the app's data, or lead to it. */
function appPaths(tree: string, found: Inspection): ReadonlySet<string> {
  const { links, added, databases, damaged, hasRun, writable = [] } = found
  const written = hasRun ? [...added.filter((path) => !damaged.includes(path)), ...databases] : []
  return new Set([...links, ...writable, ...written].map((path) => join(tree, path)))
}

interface RestoreOptions {
  readonly home: string
  /** Leaves files that are not part of the release, which a running app may be using. */
  readonly keepAdded: boolean
  /** Paths to leave as they are. */
  readonly keep?: ReadonlySet<string>
}

/**
 * Makes `path` equal to the verified copy `source`, which it consumes. It works in place, so that a
 * running process keeps its working directory. Returns the paths that differed.
 */
export async function restoreTree(
  disk: Disk,
  source: string,
  path: string,
  options: RestoreOptions
): Promise<readonly string[]> {
  if (options.keep?.has(path) === true) return []
  const [wanted, found] = [await disk.stat(source), await disk.stat(path)]
  if (wanted === null && options.keepAdded) return []
  if (wanted?.type !== 'folder') {
    if (wanted !== null && found?.type === wanted.type && found.size === wanted.size) {
      // The mode comes first, because it may forbid reading.
      if (found.type === 'file' && found.mode !== wanted.mode) await disk.chmod(path, wanted.mode)
      if (await hasSameContent(disk, source, path, wanted)) return []
    }
    await setAside(disk, options.home, path)
    if (wanted !== null) await disk.rename(source, path)
    return [path]
  }
  if (found?.type !== 'folder') {
    await setAside(disk, options.home, path)
    await disk.makeFolder(path)
  }
  // Only root can move files into or out of a read-only folder.
  for (const folder of [source, path]) await disk.chmod(folder, 0o755)
  const changed: (readonly string[])[] = []
  for (const name of new Set([...(await disk.list(source)), ...(await disk.list(path))])) {
    changed.push(await restoreTree(disk, join(source, name), join(path, name), options))
  }
  await disk.chmod(path, 0o555)
  return changed.flat()
}

async function hasSameContent(
  disk: Disk,
  a: string,
  b: string,
  { type, size }: Stat
): Promise<boolean> {
  if (type === 'link') return (await disk.readLink(a)) === (await disk.readLink(b))
  return equal(await hashFile(disk, a, size), await hashFile(disk, b, size))
}

/** Makes a tree read-only and readable by all again, after a copy that changed its modes. */
export async function restoreModes(
  disk: Disk,
  path: string,
  keep?: ReadonlySet<string>
): Promise<void> {
  const found = await disk.stat(path)
  if (found === null || found.type === 'link' || keep?.has(path) === true) return
  const names = found.type === 'folder' ? await disk.list(path) : []
  for (const name of names) await restoreModes(disk, join(path, name), keep)
  await disk.chmod(path, (found.mode & 0o100) === 0 ? 0o444 : 0o555)
}
