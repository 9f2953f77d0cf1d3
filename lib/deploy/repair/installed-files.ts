import { join } from 'node:path'
import { verifyTree, type ExpectedTree } from '../../artifact/verify.ts'
import { isOtaError } from '../../base/errors.ts'
import type { Disk, Log } from '../../base/ports.ts'
import type { FileExecutor } from '../file-executor.ts'
import type { Home } from '../home/home.ts'
import { hasRunSpec, restoreParams } from './restore-settings.ts'
import { setAside } from './set-aside.ts'

export interface InstalledFilesDeps {
  readonly disk: Disk
  readonly log: Log
  readonly home: Home
  readonly files: Pick<FileExecutor, 'verifyInstalled' | 'reapplyConfig'>
  /** Null while the release's statement is missing; the tree then passes unchecked. */
  readonly release: (name: string) => ExpectedTree | null
}

/** Checks of an installed release, and the repairs that need no second copy of it. */
export class InstalledFiles {
  readonly #deps: InstalledFilesDeps

  constructor(deps: InstalledFilesDeps) {
    this.#deps = deps
  }

  /** Whether the tree is exactly the signed one, once added files have been moved aside. */
  async isStartable(release: string): Promise<boolean> {
    const { disk, log, home, files } = this.#deps
    if ((await files.verifyInstalled(release)) === null) return true
    const added = await this.#addedFiles(release)
    if (added === null) return false
    return await succeeds(async () => {
      for (const path of added) await setAside(disk, home.path, path)
      log('tree-repaired', { release, count: added.length, path: added[0] ?? null })
    })
  }

  /** Whether every signed file is unchanged. Writes nothing. */
  async isComplete(release: string): Promise<boolean> {
    return (await this.#addedFiles(release)) !== null
  }

  /** Rebuilds a damaged start specification or parameter file, if the tree allows it. */
  async restoreSettings(release: string): Promise<void> {
    const { disk, log, home, files } = this.#deps
    await succeeds(async () => {
      if (!(await hasRunSpec(disk, home, release))) await files.reapplyConfig(release)
      await restoreParams(disk, log, home, release)
    })
  }

  /** The writable entries, if the tree verifies without them: signed ones are read-only. */
  async #addedFiles(release: string): Promise<readonly string[] | null> {
    const { disk, home } = this.#deps
    const expected = this.#deps.release(release)
    const added: string[] = []
    if (expected === null) return added
    const list = async (folder: string): Promise<string[]> => {
      const names: string[] = []
      for (const name of await disk.list(folder)) {
        const found = await disk.stat(join(folder, name))
        if (found?.type === 'link' || ((found?.mode ?? 0) & 0o200) === 0) names.push(name)
        else added.push(join(folder, name))
      }
      return names
    }
    const verify = () => verifyTree({ ...disk, list }, home.tree(release), expected)
    return (await succeeds(verify)) ? added : null
  }
}

async function succeeds(action: () => Promise<void>): Promise<boolean> {
  try {
    await action()
    return true
  } catch (error) {
    if (!isOtaError(error)) throw error
    return false
  }
}
