import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { verifyTree, type ExpectedTree } from '../../artifact/verify.ts'
import { OtaError } from '../../base/errors.ts'
import type { Disk, Log } from '../../base/ports.ts'
import { onDisk } from '../../host/system/system-errors.ts'
import { walkState } from '../state/walk.ts'

const cacheFolder = /\/(?:__pycache__|\.cache|\.next\/cache|tmp\/cache)\//
/** The launcher records a start just after the process begins to run. */
const startSlackMs = 500

/**
 * Caches that a runtime wrote into an installed release, which only root can do. They can hold code
 * that cannot be verified, so they are deleted, never skipped. Nothing is deleted unless the rest
 * of the folder is exactly the signed tree.
 */
export class RuntimeCaches {
  readonly #disk: Disk
  readonly #log: Log | undefined

  constructor(disk: Disk, log?: Log) {
    this.#disk = disk
    this.#log = log
  }

  /** Removes the caches before a start. Hashes the tree only if it has any. */
  async remove(tree: string, expected: ExpectedTree): Promise<void> {
    const caches = await this.#find(tree)
    if (caches.length === 0) return
    await this.#verifyWithout(tree, expected, caches)
    for (const path of caches) await this.#disk.remove(path)
    this.#report(caches)
  }

  /**
   * Like `verifyTree`. Empties the caches but keeps their folders, which a running app may expect.
   * A file older than `startedMs` fails: the process did not write it and may have loaded it.
   */
  async verify(tree: string, expected: ExpectedTree, startedMs = 0): Promise<void> {
    const caches = await this.#find(tree)
    await this.#verifyWithout(tree, expected, caches)
    const removed: string[] = []
    const remove = async (path: string, at = path): Promise<void> => {
      const stats = await fs.lstat(at).catch(() => null)
      if (stats === null) return
      if (stats.ctimeMs < startedMs - startSlackMs) {
        throw new OtaError('BAD_TREE', `the app started with the unsigned file "${path}"`)
      }
      await this.#disk.remove(at)
      removed.push(path)
    }
    for (const cache of caches) {
      if ((await this.#disk.stat(cache))?.type === 'folder') {
        await walkState(cache, async ({ path, at, stats }) => {
          if (!stats.isDirectory()) await remove(join(cache, path), at)
        })
        // Python recreates it on demand, and patches apply only to an exact tree.
        if (cache.endsWith('/__pycache__')) await this.#disk.remove(cache)
      } else await remove(cache)
    }
    this.#report(removed)
  }

  async #verifyWithout(
    tree: string,
    expected: ExpectedTree,
    caches: readonly string[]
  ): Promise<void> {
    const hidden = new Set(caches)
    const list = async (folder: string): Promise<string[]> =>
      (await this.#disk.list(folder)).filter((name) => !hidden.has(join(folder, name)))
    await verifyTree({ ...this.#disk, list }, tree, expected)
  }

  async #find(tree: string): Promise<readonly string[]> {
    if ((await this.#disk.stat(tree))?.type !== 'folder') return []
    return await onDisk('walk', tree, async () => await this.#findBelow(tree, ''))
  }

  async #findBelow(tree: string, below: string): Promise<readonly string[]> {
    const folder = join(tree, below)
    const isCache = cacheFolder.test(`${below}/`)
    if (isCache && (await this.#isAdded(folder))) return [folder]
    // A folder that cannot be listed is for `verifyTree` to report.
    const entries = await fs.readdir(folder, { withFileTypes: true }).catch(() => [])
    const found = new Set<string>()
    for (const entry of entries) {
      const path = join(folder, entry.name)
      if (entry.isDirectory()) {
        for (const cache of await this.#findBelow(tree, `${below}/${entry.name}`)) found.add(cache)
      } else if (isCache && entry.isFile() && (await this.#isAdded(path))) found.add(path)
    }
    const onlyCaches = found.size > 0 && entries.every(({ name }) => found.has(join(folder, name)))
    return below !== '' && onlyCaches && (await this.#isAdded(folder)) ? [folder] : [...found]
  }

  /** A release may ship caches of its own; those are installed read-only. */
  async #isAdded(path: string): Promise<boolean> {
    return (((await this.#disk.stat(path))?.mode ?? 0) & 0o200) !== 0
  }

  #report(paths: readonly string[]): void {
    const [path] = paths
    if (path !== undefined) this.#log?.('runtime-cache-removed', { path, count: paths.length })
  }
}
