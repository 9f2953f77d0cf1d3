import { join } from 'node:path'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { isReleaseName } from '../../../core/records/current-pointer.ts'
import { InstalledFiles, type InstalledFilesDeps } from './installed-files.ts'
import { JournalRepair } from './journal-repair.ts'
import { dropDamagedMetadata } from './restore-settings.ts'
import { StartGuard, type StartGuardDeps } from './start-guard.ts'
import { TreeRepair, type TreeSource } from './tree-repair.ts'

interface HomeRepairDeps
  extends InstalledFilesDeps, Pick<StartGuardDeps, 'state' | 'enqueue' | 'emit'> {
  readonly clock: Clock
  /** Without it, trees are not repaired. */
  readonly source?: TreeSource
}

/** The repairs of a deployer's files. */
export class HomeRepair {
  readonly journal: JournalRepair
  readonly trees: TreeRepair | null = null
  readonly guard: StartGuard | null = null
  readonly #deps: HomeRepairDeps
  readonly #files: InstalledFiles
  #cancelCheck = noop

  constructor(deps: HomeRepairDeps) {
    const { disk, log, home, source, state } = deps
    this.#deps = deps
    this.#files = new InstalledFiles(deps)
    this.journal = new JournalRepair(disk, log, home.path)
    if (source === undefined) return
    const isNeeded = (release: string): boolean => {
      const { pointer, op } = state()
      return [pointer?.release, pointer?.prev?.release, op?.release].includes(release)
    }
    const hasDownload = async (op: number) => (await disk.stat(home.work(op))) !== null
    this.trees = new TreeRepair({ ...deps, source, isNeeded, files: this.#files })
    this.guard = new StartGuard({ ...deps, repair: this.trees, files: this.#files, hasDownload })
  }

  /** Repairs the files that recovery reads. The home must be locked. */
  async open(): Promise<void> {
    const { clock, disk, log, home } = this.#deps
    await this.journal.run()
    await dropDamagedMetadata(disk, log, home)
    for (const name of await disk.list(join(home.path, 'versions'))) {
      if (isReleaseName(name)) await this.#files.restoreSettings(name)
    }
    // A rollback should not have to wait for a repair.
    const previous = (await home.pointer())?.prev?.release
    if (previous === undefined) return
    this.#cancelCheck = clock.after(MINUTE, () => this.trees?.checkInBackground(previous))
  }

  close(): void {
    this.#cancelCheck()
    this.trees?.close()
  }
}
