/**
 * The folder `copies/`, which has the app's data as it was before another version first opened it.
 * The node never restores a copy: it lacks newer writes, and a signer's record must not go back.
 */
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, orNull, OtaError } from '../../../core/base/errors.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import { isBefore } from '../../../core/cutover/edges/operation.ts'
import { stopsApp } from '../../../core/cutover/guard/app-state.ts'
import type { CutoverState, Op } from '../../../core/cutover/state.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import * as json from '../../../core/records/json-format.ts'
import { unlessGone } from '../../system/files.ts'
import { onDisk } from '../../system/system-errors.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import {
  copyData,
  inOwnFolder,
  measureData,
  requireRoom,
  syncDisk,
  type DataSize
} from '../snapshot/copy-data.ts'
import { copyLiveData } from '../snapshot/live-copy.ts'
import type { HomeContext } from '../spec/installation.ts'
import { addToDataHistory } from './data-history.ts'

const copyMs = SECOND
/** A copy may take this share of what `maxPause` leaves. The new version needs the rest to start. */
const pauseShare = 0.1
/** There is more than one only after releases that may have damaged the data. */
const copiesMax = 3
/** For a moment in which the running app writes nothing. */
const liveAttempts = 3
/** A copy without this file is incomplete, or is being removed. */
const recordFile = 'copy.json'

const recordFormat = json.struct({
  atMs: json.count,
  /** The copy is from before this release. */
  release: json.string,
  /** The copy is removed together with this release. */
  keptWith: json.string,
  bytes: json.count
})

export type DataCopy = json.Infer<typeof recordFormat> & { readonly path: string }

/** `shared` is set if the versions overlap, and has the folders that the author has marked. */
type Upgrade = Op & { readonly from: Pair; readonly shared?: readonly string[] }

interface Source {
  readonly name: 'state' | typeof persistFolder
  readonly path: string
  readonly size: DataSize
}

interface DataCopiesDeps extends HomeContext {
  readonly state: () => CutoverState
  /** Moves the files that the release newly lists under `persist` there. */
  readonly adoptFiles: (release: string) => Promise<void>
  /** Whether the signers have published the release to undo another. */
  readonly isRollback: (release: string) => boolean
  /** Its shared folders, if the node lets the release use data at once with the installed one. */
  readonly findSharedData: (release: string) => Promise<readonly string[] | null>
  /** False if a worker or job of the old version still runs after that time. */
  readonly awaitOldProcesses: (timeMs: number) => Promise<boolean>
}

export class DataCopies {
  readonly #deps: DataCopiesDeps
  readonly #folder: string
  /** Flushes and removals, which must not lengthen a pause. */
  readonly #background = new SerialQueue()
  /** The name of the copy that is being made. */
  #current: string | null = null
  #copies: readonly DataCopy[] = []

  constructor(deps: DataCopiesDeps) {
    this.#deps = deps
    this.#folder = join(deps.home.path, 'copies')
  }

  /** Oldest first. */
  async list(): Promise<readonly DataCopy[]> {
    const { disk } = this.#deps
    const copies: DataCopy[] = []
    for (const name of (await orNull(() => disk.list(this.#folder))) ?? []) {
      const path = join(this.#folder, name)
      const read = async () => toText((await disk.read(join(path, recordFile))) ?? fromText(''))
      const record = json.parseOr(recordFormat, (await orNull(read)) ?? '', () => null)
      if (record !== null) copies.push({ ...record, path })
    }
    return copies.toSorted((a, b) => a.atMs - b.atMs)
  }

  /** A release command opens the data first, while the old version still serves. */
  async beforeCommand(): Promise<void> {
    await this.#copyInUse(this.#upgrade() ?? (await this.#overlap()))
  }

  /** False if the data never held still, so that only a pause can give a copy. */
  async beforeOverlap(): Promise<boolean> {
    const op = await this.#overlap()
    const error = await this.#copyInUse(op)
    if (op === null || error === null) return true
    if (error.code !== 'HELD') await this.#noteMissingCopy(op, error)
    return error.code !== 'HELD'
  }

  async #copyInUse(op: Upgrade | null): Promise<OtaError | null> {
    if (op === null || (await this.#keepCopies(op))) return null
    for (let tries = 1; ; tries++) {
      const error = await attempt(() => this.#copy(op, { timeMs: copyMs, isInUse: true }))
      if (!isOtaError(error)) return null
      if (error.code !== 'HELD' || tries === liveAttempts) return error
    }
  }

  /** Call it before each write of the pointer. Never fails an upgrade. */
  async beforeFlip(): Promise<void> {
    const { clock, state, awaitOldProcesses } = this.#deps
    const op = this.#upgrade()
    if (op?.state !== 'cutover' || (await this.#keepCopies(op))) return
    const leftMs = (state().gap?.endMs ?? Infinity) - clock.wallMs()
    const timeMs = Math.min(copyMs, pauseShare * leftMs)
    const endMs = clock.steadyMs() + timeMs
    const error = await attempt(async () => {
      if ((await this.#sources(op, (path) => measureData(path, timeMs))).length === 0) return
      const isInUse = !(await awaitOldProcesses(timeMs / 2))
      await this.#copy(op, { timeMs: endMs - clock.steadyMs(), isInUse })
    })
    if (isOtaError(error)) await this.#noteMissingCopy(op, error)
  }

  async #noteMissingCopy(op: Upgrade, error: OtaError): Promise<void> {
    const text = `upgrading without a copy of the app's data: ${error.message}`
    await addToDataHistory(this.#deps, { release: op.release, what: 'data-not-copied', text })
  }

  /** Removes the copies that are kept with other releases, and what a crash has left. */
  keepOnly(releases: readonly string[]): void {
    this.#remove(({ keptWith }) => !releases.includes(keptWith))
  }

  async close(): Promise<void> {
    await this.#background.idle()
  }

  /** Null unless another version is about to replace the installed one in an exclusive handover. */
  #upgrade(): Upgrade | null {
    const { op } = this.#deps.state()
    if (op === null || op.from === null || op.from.release === op.release) return null
    return stopsApp(op) ? { ...op, from: op.from } : null
  }

  /** Null unless another version is about to start beside the installed one, and to use its data. */
  async #overlap(): Promise<Upgrade | null> {
    const { op } = this.#deps.state()
    if (op === null || op.from === null || op.from.release === op.release) return null
    if (!isBefore(op.state, 'cutover') || !op.restarts) return null
    const shared = await this.#deps.findSharedData(op.release)
    return shared && { ...op, from: op.from, shared }
  }

  /**
   * If the installed release has failed, the data may be damaged, so the earlier copies are kept for
   * one more version. Returns true if one is from an earlier attempt at this upgrade.
   */
  async #keepCopies(op: Upgrade): Promise<boolean> {
    const { state, isRollback, adoptFiles } = this.#deps
    const { release } = op.from
    this.#copies = await this.list()
    const isQuarantined = state().quarantine.some((one) => one.active && one.release === release)
    if (op.reason === 'baseline-bad' || isQuarantined || isRollback(op.release))
      await this.#keepWith(release)
    await orNull(() => adoptFiles(op.release))
    return this.#copies.some((copy) => copy.release === op.release && copy.keptWith === release)
  }

  async #keepWith(keptWith: string): Promise<void> {
    this.#copies = this.#copies.map((copy) => ({ ...copy, keptWith }))
    for (const copy of this.#copies) await orNull(() => this.#record(copy))
  }

  /** Throws `HELD` if the data is in use, and has changed meanwhile. */
  async #copy(op: Upgrade, { timeMs, isInUse }: { timeMs: number; isInUse: boolean }) {
    const { clock, disk } = this.#deps
    const endMs = clock.steadyMs() + timeMs
    const measure = async () => await this.#sources(op, (path) => measureData(path, timeMs))
    const sources = await measure()
    if (sources.length === 0) return
    const bytes = sources.reduce((sum, { size }) => sum + size.bytes, 0)
    // Data that has lost half of its size may be damaged, although the app is healthy.
    if (this.#copies.some((copy) => copy.bytes > 2 * bytes)) await this.#keepWith(op.from.release)
    const earlier = this.#copies.filter(({ keptWith }) => keptWith === op.from.release)
    if (earlier.length >= copiesMax) {
      const text = `${this.#folder} has ${earlier.length} copies from before failed releases`
      throw new OtaError('OVER_LIMIT', `${text}; delete those that you do not need`)
    }
    const atMs = Math.max(0, Math.floor(clock.wallMs()))
    this.#current = `before-${op.release.slice(0, 8)}-${atMs}`
    const path = join(this.#folder, this.#current)
    try {
      await disk.makeFolder(path, 0o700)
      for (const source of sources) await this.#copySource(source, path, endMs, op)
      if (isInUse && !op.shared && fingerprint(await measure()) !== fingerprint(sources))
        throw new OtaError('HELD', 'a process of the old version was still writing to it')
      await this.#record({ path, atMs, bytes, release: op.release, keptWith: op.from.release })
      const text = `copied the app's data to ${path}`
      await addToDataHistory(this.#deps, { release: op.release, what: 'data-copied', text })
      for (const { name } of sources) this.#later(async () => await syncDisk(join(path, name, '/')))
      this.#remove(({ keptWith }) => keptWith !== op.from.release)
    } finally {
      this.#current = null
      this.#remove(() => false)
    }
  }

  /** Those that have a file. A migration leaves the old generation as it is. */
  async #sources(op: Upgrade, measure: (path: string) => Promise<DataSize>) {
    const { home } = this.#deps
    const folders = [
      ...(op.transition ? [] : [['state', home.gens.path(op.from.gen)] as const]),
      [persistFolder, join(home.path, persistFolder)] as const
    ]
    const sources: Source[] = []
    for (const [name, path] of folders)
      sources.push({ name, path, size: await onDisk('read', path, () => measure(path)) })
    return sources.filter(({ size }) => size.files > 0)
  }

  /** Data on another disk is copied within that disk, and `copy` gets a link to it. */
  async #copySource(
    { name, path, size }: Source,
    copy: string,
    endMs: number,
    { shared }: Upgrade
  ): Promise<void> {
    const { clock, disk } = this.#deps
    const copyTo = async (folder: string, entry: string): Promise<void> => {
      await requireRoom(folder, size)
      const [into, limits] = [join(folder, entry), { size, timeMs: endMs - clock.steadyMs() }]
      if (shared === undefined) await copyData(path, into, limits)
      else await copyLiveData(path, into, { ...limits, clock, disk, shared })
    }
    await onDisk('copy', path, async () => {
      if ((await fs.stat(path)).dev === (await fs.stat(copy)).dev) return await copyTo(copy, name)
      const [folder, entry] = [this.#otherDisks[name], String(this.#current)]
      await disk.makeFolder(folder, 0o700)
      await inOwnFolder(folder, async (own) => await copyTo(own, entry))
      await disk.makeLink(join(copy, name), join('..', '..', name, copiesOnDisk, entry))
    })
  }

  get #otherDisks(): Readonly<Record<Source['name'], string>> {
    const { path } = this.#deps.home
    return {
      state: join(path, 'state', copiesOnDisk),
      persist: join(path, persistFolder, copiesOnDisk)
    }
  }

  async #record({ path, ...record }: DataCopy): Promise<void> {
    const text = json.stringify(recordFormat, record)
    await this.#deps.disk.writeDurable(join(path, recordFile), fromText(text))
  }

  /** Also removes every incomplete copy. */
  #remove(isUnneeded: (copy: DataCopy) => boolean): void {
    const { disk } = this.#deps
    const isKept = async (name: string): Promise<boolean> =>
      name === this.#current || (await disk.stat(join(this.#folder, name, recordFile))) !== null
    const sweep = async (folder: string): Promise<void> => {
      for (const name of await disk.list(folder))
        if (!(await isKept(name))) await disk.remove(join(folder, name))
    }
    this.#later(async () => {
      const unneeded = (await this.list()).filter(isUnneeded)
      for (const { path } of unneeded) await disk.remove(join(path, recordFile))
      if ((await disk.stat(this.#folder)) === null) return
      await sweep(this.#folder)
      for (const folder of Object.values(this.#otherDisks))
        await onDisk('clean', folder, async () => await unlessGone(inOwnFolder(folder, sweep)))
    })
  }

  #later(task: () => Promise<void>): void {
    this.#background.run(async () => await orNull(task)).catch(inBackground)
  }
}

function fingerprint(sources: readonly Source[]): string {
  return sources.map(({ size }) => `${size.files} ${size.changedMs}`).join()
}
