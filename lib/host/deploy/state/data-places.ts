/** Where the processes of an app may keep data: in the node's home, and where their settings point. */
import { realpathSync, statSync, type Stats } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import { isScratch, listFiles } from '../../system/app-files.ts'
import { unlessUnreadable } from '../../system/files.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import { isInAny } from '../home/walk.ts'
import { pathsIn } from '../spec/runspec.ts'
import type { Installation } from '../spec/installation.ts'
import { selectedProcesses } from '../spec/processes.ts'
import { volumesFolder } from '../../../core/records/image/types.ts'

/** Of the entries that are read in the home, and again outside it. Reading more would delay a start. */
const entriesMax = 2_000
/** No app keeps its data there. */
const systemFolders = ['/dev', '/proc', '/run', '/sys']
/** Variables such as `PATH` name these, and their size would leave no entries for the others. */
const programFolders = ['/usr/bin', '/usr/sbin', '/usr/lib', '/usr/share', '/usr/local/bin']

export interface DataFile {
  readonly path: string
  readonly stats: Stats
  /** The listing ends here, although the home has more. */
  readonly isLast?: true
}

/** All paths are absolute, and have no links. */
export class DataPlaces {
  readonly home: string
  readonly state: string
  readonly persist: string
  /** The folders that two versions may write at once. */
  readonly shared: readonly string[]
  /** The persistent paths and volumes that are meant for data. */
  readonly declared: readonly string[]
  /** By process, the paths in its arguments and variables. */
  readonly named = new Map<string, readonly string[]>()

  readonly #stateName: string

  /** `running` is the installed version, if `app` is to replace it. */
  constructor(app: Installation, running: Installation | null = null) {
    const { home, paths, spec } = app
    this.home = realPath(home.path)
    this.state = realPath(paths.state)
    this.#stateName = relative(home.path, paths.state)
    this.persist = realPath(join(home.path, persistFolder))
    const locate = (path: string, from: string): string =>
      realPath(
        resolve(
          from,
          path.replace(/^\{state\}/, () => this.state)
        )
      )
    this.shared = (spec.sharedFolders ?? []).map((path) => locate(path, this.persist))
    this.declared = (spec.dataPaths ?? []).map((path) => locate(path, this.persist))
    for (const one of running === null ? [app] : [app, running]) {
      const main = { name: mainProcess, argv: one.spec.argv, env: {} }
      for (const { name, argv, env } of [main, ...selectedProcesses(one.spec)]) {
        // The paths of a container are not those of the host.
        const texts = spec.runner ? [] : [...argv, ...Object.values({ ...one.spec.env, ...env })]
        const found = texts.flatMap(pathsIn).map((path) => locate(path, one.paths.tree))
        const all = new Set([...(this.named.get(name) ?? []), ...found])
        this.named.set(
          name,
          [...all].filter((path) => this.mayHoldData(path))
        )
      }
    }
  }

  /** The state folder or `persist/`, if the path lies there. */
  rootOf(path: string): string | undefined {
    return [this.state, this.persist].find((root) => isWithin(path, root))
  }

  /** A path in the state folder or `persist/` becomes relative to the home, which may be moved. */
  shorten(path: string): string {
    const root = this.rootOf(path)
    if (root === undefined) return path
    return join(root === this.state ? this.#stateName : persistFolder, relative(root, path))
  }

  expand(path: string): string {
    return realPath(resolve(this.home, path))
  }

  /** The rest of the home belongs to the node, or to one release. */
  mayHoldData(path: string): boolean {
    if (this.rootOf(path) !== undefined) return true
    return path !== '/' && !isInAny([this.home, ...systemFolders], path)
  }

  /** Goes by the part of the path that it does not share with the home, which may itself be in `/tmp`. */
  isScratch(path: string, isFolder = false): boolean {
    const own = relative(this.rootOf(path) ?? this.home, path)
    return isScratch(isFolder ? `${own}/` : own) || basename(path) === copiesOnDisk
  }

  /** Where the host has the file that a process has open, in a container or not. */
  hostPaths(opened: string): readonly string[] {
    return [opened, join(this.state, volumesFolder, opened)]
  }

  /** The regular files, without temporary ones, caches, logs and the shared folders. */
  async *files(): AsyncGenerator<DataFile> {
    yield* this.#list([this.state, this.persist], true)
    const named = new Set([...this.named.values()].flat())
    const outside = [...named].filter(
      (path) => this.rootOf(path) === undefined && !isInAny(programFolders, path)
    )
    yield* this.#list(outside, false)
  }

  /** Each root outside the home gets its share, so that a large folder hides no other. */
  async *#list(roots: readonly string[], isHome: boolean): AsyncGenerator<DataFile> {
    const found = roots.flatMap((path) => {
      const stats = unlessUnreadable(() => statSync(path))
      return stats === null || this.#isLeftOut(path, stats.isDirectory()) ? [] : [{ path, stats }]
    })
    yield* found.filter(({ stats }) => stats.isFile())
    const folders = found.filter(({ stats }) => stats.isDirectory())
    const limit = isHome ? entriesMax : entriesMax / folders.length
    for (const { path: root } of folders) {
      let count = 0
      const isSkipped = (path: string): boolean => {
        const isFolder = path.endsWith('/')
        const isLeftOut = this.#isLeftOut(resolve(root, path), isFolder)
        if (!isLeftOut || !isHome) count++
        return count > limit ? isFolder : isLeftOut
      }
      try {
        for await (const { path, stats } of listFiles(root, isSkipped)) {
          const file = { path: join(root, path), stats }
          if (count > limit) {
            if (isHome) yield { ...file, isLast: true }
            break
          }
          if (stats.isFile()) yield file
        }
      } catch (error) {
        // An unreadable folder is no evidence.
        if (errnoOf(error) === null) throw error
      }
    }
  }

  #isLeftOut(path: string, isFolder: boolean): boolean {
    return !this.mayHoldData(path) || this.isScratch(path, isFolder) || isInAny(this.shared, path)
  }
}

/** Also of a path that does not exist yet. */
function realPath(path: string): string {
  return (
    unlessUnreadable(() => realpathSync.native(path)) ??
    join(realPath(dirname(path)), basename(path))
  )
}
