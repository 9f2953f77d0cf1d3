import { join, relative } from 'node:path'
import { isOtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import { rescuedFolder, rescuePrefix } from '../../system/app-files.ts'
import type { InstalledTrees } from './installed-trees.ts'
import type { PersistentPaths } from './persistent-paths.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import type { HomeContext } from '../spec/installation.ts'

export interface WrittenFilesDeps extends HomeContext {
  readonly runners: RunnerSet
  readonly files: { readonly trees: InstalledTrees; readonly persistent: PersistentPaths }
}

const leastIntervalMs = 30 * SECOND
/** A large tree is checked less often, so that checks take at most a thousandth of the time. */
const idleFactor = 1_000
const pathsMax = 16
/** A larger tree is not walked again just because an upgrade has ended. */
const quickEntries = 5_000

/** Watches for files that the app wrote into a release folder or a container, which the next release will lack. */
export class WrittenFiles {
  readonly #deps: WrittenFilesDeps
  readonly #queue = new SerialQueue()
  #paths: readonly string[] = []
  /** By release, what the last walk has found. */
  #written: ReadonlyMap<string, readonly string[]> = new Map()
  #hasLargeTree = false
  #cancelTimer = noop
  #isClosed = false

  constructor(deps: WrittenFilesDeps) {
    this.#deps = deps
  }

  /** The first few, relative to the home. */
  get paths(): readonly string[] {
    return this.#paths
  }

  /** Checks after `delayMs`, and regularly from then on. */
  watch(delayMs = 0): void {
    this.#cancelTimer()
    if (this.#isClosed) return
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => {
      this.#queue.run(async () => await this.check()).catch(inBackground)
    })
  }

  /** Call it when releases have been removed, which may have rescued files. */
  onCollected(): void {
    if (!this.#hasLargeTree) this.watch()
    else if (!this.#isClosed) this.#queue.run(() => this.#update(false)).catch(inBackground)
  }

  async check(): Promise<void> {
    const { clock } = this.#deps
    const startMs = clock.steadyMs()
    await this.#update(true)
    this.watch(Math.max(leastIntervalMs, idleFactor * (clock.steadyMs() - startMs)))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelTimer()
    await this.#queue.idle()
  }

  async #update(walks: boolean): Promise<void> {
    const { log } = this.#deps
    try {
      if (walks) await this.#walkReleases()
      const paths = (await this.#find()).slice(0, pathsMax)
      const path = paths.find((found) => !this.#paths.includes(found))
      this.#paths = paths
      if (path !== undefined) log('files-not-persisted', { path, count: paths.length })
    } catch (error) {
      // A folder may have been removed meanwhile.
      if (!isOtaError(error)) throw error
      log('files-not-checked', { message: error.message })
    }
  }

  async #walkReleases(): Promise<void> {
    const { home, files } = this.#deps
    const byRelease = new Map<string, readonly string[]>()
    let entries = 0
    for (const release of await files.trees.list()) {
      if (!(await files.trees.manifests.hasRun(release))) continue
      const found = await files.trees.inspect(release, 'recent')
      entries = Math.max(entries, found?.manifest.entries.length ?? 0)
      const written = found === null ? [] : [...found.added, ...found.databases, ...found.modified]
      // The next start moves these to `persist/`.
      const declared = written.length === 0 ? [] : await files.persistent.declaredBy(release)
      const tree = relative(home.path, home.tree(release))
      const undeclared = written.filter((path) => !declared.includes(path)).slice(0, pathsMax)
      byRelease.set(
        release,
        undeclared.map((path) => join(tree, path))
      )
    }
    this.#written = byRelease
    this.#hasLargeTree = entries > quickEntries
  }

  async #find(): Promise<readonly string[]> {
    const { disk, home, files, runners } = this.#deps
    const paths = (await files.trees.list()).map((release) => this.#written.get(release) ?? [])
    for (const runner of runners.all) {
      const unkept = (await runner.unkeptFiles?.(this.#deps, pathsMax)) ?? []
      paths.push(unkept.map((path) => relative(home.path, path)))
    }
    for (const name of await disk.list(join(home.path, rescuedFolder))) {
      if (name.startsWith(rescuePrefix)) continue
      const folder = join(rescuedFolder, name)
      const entries = await disk.list(join(home.path, folder))
      paths.push(await Promise.all(entries.map((path) => this.#innermost(join(folder, path)))))
    }
    return paths.flat()
  }

  /** Names the file itself if it is alone in its folder. */
  async #innermost(path: string): Promise<string> {
    const { disk, home } = this.#deps
    const isFolder = (await disk.stat(join(home.path, path)))?.type === 'folder'
    const [only, ...others] = isFolder ? await disk.list(join(home.path, path)) : []
    return only === undefined || others.length > 0 ? path : await this.#innermost(join(path, only))
  }
}
