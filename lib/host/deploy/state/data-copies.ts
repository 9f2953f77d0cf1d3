/**
 * Copies the app's data before another version first opens it.
 * The node never restores a copy: it lacks newer writes, and a signer's record must not go back.
 */
import * as fs from 'node:fs/promises'
import { basename, join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { attempt, isOtaError, orNull, OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { isBefore } from '../../../core/cutover/edges/operation.ts'
import { stopsApp } from '../../../core/cutover/guard/app-state.ts'
import type { Op } from '../../../core/cutover/state.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import { onDisk } from '../../system/system-errors.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import type { ReleaseFacts } from '../install/file-executor.ts'
import {
  copyData,
  inOwnFolder,
  measureData,
  requireRoom,
  syncDisk,
  type DataSize
} from '../snapshot/copy-data.ts'
import { copyLiveData } from '../snapshot/live-copy.ts'
import { CopyStore, type CopyStoreDeps } from './copy-store.ts'
import { addToDataHistory, readDataHistory } from './data-history.ts'

const copyMs = SECOND
/** A copy may take this share of what `maxPause` leaves. The new version needs the rest to start. */
const pauseShare = 0.1
/** For a moment in which the running app writes nothing. */
const liveAttempts = 3
/** What a node reports to the signers instead of a message, which could name the app's files. */
const causes: Partial<Record<Code, string>> = {
  OVER_LIMIT: 'slow',
  NO_SPACE: 'space',
  HELD: 'in-use'
}

/** `shared` is set if the versions overlap, and has the folders that the author has marked. */
type Upgrade = Op & { readonly from: Pair; readonly shared?: readonly string[] }

interface Source {
  readonly name: 'state' | typeof persistFolder
  readonly path: string
  readonly size: DataSize
}

interface DataCopiesDeps extends CopyStoreDeps {
  /** Moves the files that the release newly lists under `persist` there. */
  readonly adoptFiles: (release: string) => Promise<void>
  readonly release: (name: string) => ReleaseFacts | null
  /** Its shared folders, if the node lets the release use data at once with the installed one. */
  readonly findSharedData: (release: string) => Promise<readonly string[] | null>
  /** False if a worker or job of the old version still runs after that time. */
  readonly awaitOldProcesses: (timeMs: number) => Promise<boolean>
}

export class DataCopies {
  readonly store: CopyStore
  readonly #deps: DataCopiesDeps
  /** Set if the last upgrade that needed a copy got none. */
  #missing: { readonly release: string; readonly cause: string } | null = null

  constructor(deps: DataCopiesDeps) {
    this.#deps = deps
    this.store = new CopyStore(deps)
    deps.home.gens.onReplaced = async (gen) => await this.store.takeGeneration(gen)
  }

  /** Set until the node has made a copy, or has installed a release that needed none. */
  get fault(): Pick<NodeFaults, 'missingCopy'> {
    if (this.#missing === null) return {}
    const { release, cause } = this.#missing
    const { pointer, quarantine } = this.#deps.state()
    const isLast =
      pointer?.release === release ||
      quarantine.some((one) => one.active && one.release === release)
    return isLast ? { missingCopy: { cause } } : {}
  }

  async open(): Promise<void> {
    const history = await readDataHistory(this.#deps.disk, this.#deps.home.path)
    const last = history.findLast(
      ({ what }) => what === 'data-copied' || what === 'data-not-copied'
    )
    if (last?.what === 'data-not-copied')
      this.#missing = { release: last.release, cause: last.cause ?? 'error' }
    this.store.tidy()
  }

  /** Runs a check of the free space, and again after earlier copies have given way to `release`. */
  async withRoom(release: string, folder: string, check: () => Promise<void>): Promise<void> {
    const error = await attempt(check, 'NO_SPACE')
    if (!isOtaError(error)) return
    const { policy, fixes = false } = this.#deps.release(release) ?? {}
    const isUrgent = fixes || (policy !== undefined && planRules(policy).isImmediate)
    await this.store.makeRoom(folder, Number(error.facts['missing'] ?? 0), isUrgent)
    await check()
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
    if (op === null || (await this.#prepare(op))) return null
    for (let tries = 1; ; tries++) {
      const error = await attempt(() => this.#copy(op, { timeMs: copyMs, isInUse: true }))
      if (!isOtaError(error)) return null
      if (error.code !== 'HELD' || tries === liveAttempts) return error
    }
  }

  /** Call it before each write of the pointer. Never fails an upgrade. */
  async beforeFlip(): Promise<void> {
    const op = this.#upgrade()
    if (op?.state !== 'cutover') return
    if (!(await this.#prepare(op))) await this.#copyInPause(op)
    if (op.transition) this.store.expectGeneration(op.release, op.from)
  }

  async #copyInPause(op: Upgrade): Promise<void> {
    const { clock, state, awaitOldProcesses } = this.#deps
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
    this.#missing = { release: op.release, cause: causes[error.code] ?? 'error' }
    await addToDataHistory(this.#deps, { ...this.#missing, what: 'data-not-copied', text })
  }

  async close(): Promise<void> {
    await this.store.close()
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

  /** Returns true if there is a copy from an earlier attempt at this upgrade. */
  async #prepare(op: Upgrade): Promise<boolean> {
    const { release } = op.from
    const { policy, fixes = false } = this.#deps.release(op.release) ?? {}
    const rules = policy && planRules(policy)
    const isRollback = rules?.isImmediate === true && !rules.isHotfix
    const hasFailed = op.reason === 'baseline-bad' || fixes || isRollback
    await this.store.noteFailures(op.release, hasFailed ? release : null)
    await orNull(() => this.#deps.adoptFiles(op.release))
    const copies = await this.store.list()
    return copies.some((copy) => copy.release === op.release && copy.keptWith === release)
  }

  /** Throws `HELD` if the data is in use, and has changed meanwhile. */
  async #copy(op: Upgrade, { timeMs, isInUse }: { timeMs: number; isInUse: boolean }) {
    const { clock, disk } = this.#deps
    const endMs = clock.steadyMs() + timeMs
    const measure = async () => await this.#sources(op, (path) => measureData(path, timeMs))
    const sources = await measure()
    if (sources.length === 0) return
    const bytes = sources.reduce((sum, { size }) => sum + size.bytes, 0)
    const { store } = this
    const { path, atMs } = await store.nextCopy(op.release)
    store.current = basename(path)
    try {
      await disk.makeFolder(path, 0o700)
      for (const source of sources) await this.#copySource(source, path, endMs, op)
      if (isInUse && !op.shared && fingerprint(await measure()) !== fingerprint(sources))
        throw new OtaError('HELD', 'a process of the old version was still writing to it')
      const { release } = op
      await store.record({
        path,
        atMs,
        bytes,
        release,
        keptWith: op.from.release,
        hasFailed: false
      })
      this.#missing = null
      const text = `copied the app's data to ${path}`
      await addToDataHistory(this.#deps, { release, what: 'data-copied', text })
      for (const { name } of sources) store.later(async () => await syncDisk(join(path, name, '/')))
    } finally {
      store.current = null
      store.tidy()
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
    { shared, release }: Upgrade
  ): Promise<void> {
    const { clock, disk } = this.#deps
    const copyTo = async (folder: string, entry: string): Promise<void> => {
      await this.withRoom(release, folder, () => requireRoom(folder, size))
      const [into, limits] = [join(folder, entry), { size, timeMs: endMs - clock.steadyMs() }]
      if (shared === undefined) await copyData(path, into, limits)
      else await copyLiveData(path, into, { ...limits, clock, disk, shared })
    }
    await onDisk('copy', path, async () => {
      if ((await fs.stat(path)).dev === (await fs.stat(copy)).dev) return await copyTo(copy, name)
      const [folder, entry] = [this.store.otherDisk(name), basename(copy)]
      await disk.makeFolder(folder, 0o700)
      await inOwnFolder(folder, async (own) => await copyTo(own, entry))
      await disk.makeLink(join(copy, name), join('..', '..', name, copiesOnDisk, entry))
    })
  }
}

function fingerprint(sources: readonly Source[]): string {
  return sources.map(({ size }) => `${size.files} ${size.changedMs}`).join()
}
