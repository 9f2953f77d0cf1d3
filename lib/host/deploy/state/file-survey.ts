/** Finds the processes of an app that have files which their next version must not use at the same time. */
import { existsSync, statSync, type Stats } from 'node:fs'
import { dirname } from 'node:path'
import { SECOND } from '../../../core/base/units.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import { withSqliteFiles } from '../../../core/records/ota-json/state-sections.ts'
import { unlessUnreadable } from '../../system/files.ts'
import { databaseOf } from '../../system/sqlite.ts'
import { isInAny } from '../home/walk.ts'
import type { Site } from '../spec/installation.ts'
import type { DataFile, DataPlaces } from './data-places.ts'
import type { ProcessFile, ProcessFiles } from './process-files.ts'

/**
 * `changed`: it has written the file while it served. `held`: it has the file open for writing.
 * `found`: the file lies where it declares data. `expected`: it declares data there, and has none yet.
 */
export interface Finding {
  readonly kind: 'changed' | 'held' | 'locked' | 'found' | 'expected'
  readonly path: string
}

export interface SurveyInput extends Site {
  readonly places: DataPlaces
  /** The main process and the workers, by name. */
  readonly processes: ReadonlyMap<string, ProcessFiles>
  /** When the last start ended; 0 if that is unknown. */
  readonly startMs: number
  /** By process, a file that an earlier survey has found `changed`. */
  readonly remembered: ReadonlyMap<string, string>
  readonly isLeftByCommand: (file: DataFile) => boolean
  /** Reading every descriptor of a busy server takes too long to do it each second. */
  readonly skipsOpenFiles: boolean
}

export class FileSurvey {
  /** By process. Once the main process has a finding, all stop first, and workers may lack theirs. */
  readonly findings = new Map<string, Finding>()
  /** The databases, shared folders and workers' files, which let the main process overlap. */
  readonly shareable: string[]
  readonly #input: SurveyInput
  /** Those whose remembered file no longer counts, and may have hidden another. */
  readonly #forgotten = new Set<string>()

  constructor(input: SurveyInput) {
    this.#input = input
    this.shareable = [...input.places.shared]
  }

  async run(): Promise<this> {
    const { places, processes, remembered, skipsOpenFiles } = this.#input
    for (const [name, path] of remembered) await this.#recall(name, path)
    if (this.findings.has(mainProcess)) return this
    for await (const file of places.files()) {
      await this.#judgeFile(file)
      if (this.findings.get(mainProcess)?.kind === 'changed') return this
    }
    for (const [name, process] of processes) {
      if (!skipsOpenFiles && !this.findings.has(name)) await this.#judgeOpenFiles(name, process)
      const path = this.#declaredBy(name).find((place) => this.#awaitsData(place))
      if (path !== undefined) this.#add(name, { kind: 'expected', path })
    }
    return this
  }

  #add(name: string, finding: Finding): void {
    const known = this.findings.get(name)
    if (known === undefined || (finding.kind === 'changed' && known.kind !== 'changed'))
      this.findings.set(name, finding)
  }

  async #recall(name: string, path: string): Promise<void> {
    const { places, isLeftByCommand } = this.#input
    const stats = statOf(path)
    const isShareable = isInAny(places.shared, path) || (await this.#isCoordinated(path))
    if (stats === null || isShareable || isLeftByCommand({ path, stats })) this.#forgotten.add(name)
    else this.#add(name, { kind: 'changed', path })
  }

  async #judgeFile(file: DataFile): Promise<void> {
    const { processes, isLeftByCommand } = this.#input
    const { path, stats, isLast = false } = file
    const isChanged = (name: string): boolean => isLast || this.#isAfterStart(name, file)
    const concerned = [...processes.keys()].filter(
      (name) =>
        isChanged(name) || (!this.findings.has(name) && isInAny(this.#declaredBy(name), path))
    )
    if (concerned.length === 0 || isLeftByCommand(file)) return
    if (!isLast && (await this.#isCoordinated(path))) return void this.shareable.push(path)
    const writers = this.#writersOf(path, stats)
    const isWorkers = writers.length > 0 && !writers.includes(mainProcess)
    if (isWorkers) this.shareable.push(path)
    for (const name of concerned) {
      if (writers.includes(name))
        this.#add(name, { kind: isChanged(name) ? 'changed' : 'found', path })
      else if (writers.length === 0 && isInAny(this.#declaredBy(name), path))
        this.#add(name, { kind: 'found', path })
    }
  }

  /** What a start writes, such as a tool's settings, is written again by each version. */
  #isAfterStart(name: string, { path, stats: { mtimeMs } }: DataFile): boolean {
    const { places, processes, startMs } = this.#input
    const startedMs = processes.get(mainProcess)?.startedMs ?? Infinity
    // Outside the home, an old file may be anybody's.
    if (places.rootOf(path) === undefined) return mtimeMs > (startMs || startedMs)
    return mtimeMs > startMs || (this.#forgotten.has(name) && mtimeMs < startedMs)
  }

  /** Linux does not record who has changed a file, so every process remains that cannot be ruled out. */
  #writersOf(path: string, { mtimeMs, mode, uid }: Stats): readonly string[] {
    const { home, places, processes, remembered } = this.#input
    const isOutside = places.rootOf(path) === undefined
    const user = home.user?.uid ?? process.getuid?.()
    if (isOutside && user !== 0 && user !== uid && (mode & 0o022) === 0) return []
    const namesIt = (name: string, isOwn: (place: string) => boolean = () => true): boolean =>
      (places.named.get(name) ?? []).some((place) => isOwn(place) && belongsTo(path, place))
    const possible = [...processes].filter(
      ([name, one]) => (!isOutside || namesIt(name)) && one.mayHaveWritten(path, mtimeMs)
    )
    const uses = (name: string, { held }: ProcessFiles): boolean =>
      remembered.get(name) === path || held.some((one) => one.isWritable && one.path === path)
    // A worker for one server may never have run on this one.
    const isAppUp = [...processes.values()].some(({ isRunning }) => isRunning)
    const hasRun = (name: string, { isRunning }: ProcessFiles): boolean =>
      isRunning || !isAppUp || remembered.has(name)
    const isBelowRoot = (place: string): boolean => place !== places.rootOf(place)
    const hasOwner = possible.some(
      ([name, one]) => hasRun(name, one) && (namesIt(name, isBelowRoot) || uses(name, one))
    )
    return possible.flatMap(([name, one]) =>
      !hasOwner || namesIt(name) || uses(name, one) ? name : []
    )
  }

  async #judgeOpenFiles(name: string, process: ProcessFiles): Promise<void> {
    const { disk, places } = this.#input
    const locked: ProcessFile[] = []
    for (const file of process.held) {
      const { path, isWritable, lock } = file
      const database = await databaseOf(disk, path)
      if (database !== null) this.shareable.push(path)
      else if (isWritable && !places.isScratch(path) && !isInAny(places.shared, path))
        return this.#add(name, { kind: 'held', path })
      // In WAL mode, every connection keeps a shared lock, and writers lock only the file `-shm`.
      const excludesOthers =
        database === null
          ? lock === 'exclusive'
          : database === path &&
            lock !== null &&
            (lock === 'exclusive' || !existsSync(`${path}-shm`))
      // A runtime may lock a temporary file of its own, as Java does.
      const isTemporary = places.rootOf(path) === undefined && places.isScratch(dirname(path), true)
      if (excludesOthers && !isTemporary) locked.push(file)
    }
    const [kept] = await process.keepsLocked(locked)
    if (kept !== undefined) this.#add(name, { kind: 'locked', path: kept.path })
  }

  /**
   * Whether SQLite itself writes the file. A library that loads a database into memory and saves it
   * whole neither keeps the file open nor makes a journal, which would change the folder.
   */
  async #isCoordinated(path: string): Promise<boolean> {
    const { disk, processes, startMs } = this.#input
    const database = await databaseOf(disk, path)
    if (database === null) return false
    const stats = statOf(database)
    if (
      stats === null ||
      withSqliteFiles(database)
        .slice(1)
        .some((one) => existsSync(one))
    )
      return true
    const isReplaced = stats.birthtimeMs > startMs && stats.mtimeMs - stats.birthtimeMs < SECOND
    if (!isReplaced && (statOf(dirname(database))?.mtimeMs ?? 0) >= stats.mtimeMs) return true
    return [...processes.values()].some(({ held }) => held.some((one) => one.path === database))
  }

  #declaredBy(name: string): readonly string[] {
    const { declared, named, state } = this.#input.places
    return [...declared, ...(named.get(name) ?? []).filter((path) => isWithin(path, state))]
  }

  /** The first file there could be written during an overlap, and nothing says that it can be shared. */
  #awaitsData(place: string): boolean {
    const { places } = this.#input
    const stats = statOf(place)
    if (places.isScratch(place, stats?.isFile() !== true) || places.isScratch(place)) return false
    if (stats?.isSocket() === true || place.endsWith('.sock')) return false
    return !this.shareable.some((path) => belongsTo(path, place) || isWithin(place, path))
  }
}

/** A program may add an ending to the name that it is given, as in `schedule.db`. */
function belongsTo(path: string, place: string): boolean {
  return isWithin(path, place) || (dirname(path) === dirname(place) && path.startsWith(`${place}.`))
}

function statOf(path: string): Stats | null {
  return unlessUnreadable(() => statSync(path))
}
