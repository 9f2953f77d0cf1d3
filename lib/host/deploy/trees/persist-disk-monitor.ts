import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { fromText } from '../../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import type { LauncherView } from '../../launcher/types.ts'
import { unlessGone } from '../../system/files.ts'
import {
  isLiveReplaced,
  diskRecordPath,
  isDiskMissing,
  persistMount,
  readDiskRecord,
  type DiskRecord
} from '../../system/persist-disk.ts'
import { isSystemError, onDisk } from '../../system/system-errors.ts'
import type { FailureStore } from '../diagnostics/failure-store.ts'
import { adoptLive } from './adopt-live.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import type { HomeContext } from '../spec/installation.ts'

interface PersistDiskDeps extends HomeContext {
  readonly failures: Pick<FailureStore, 'record' | 'clear'>
  readonly usesPersist: (release: string) => Promise<boolean>
  readonly state: () => CutoverState
  readonly enqueue: (task: () => Promise<void>) => void
  readonly emit: (event: Event) => void
}

const pollMs = { withRecord: 2 * SECOND, otherwise: 30 * SECOND }
const sampleAgeMs = 60 * SECOND
/** Of files in a sample, of folders that are read for it, and of entries that are read in each. */
const sampleMax = 16

/**
 * Records the disk of `persist/`, and keeps the app from starting without its data: while that disk is
 * missing, or `state/live` cannot be used.
 */
export class PersistDiskMonitor {
  readonly #deps: PersistDiskDeps
  readonly #queue = new SerialQueue()
  readonly #deferred = new Map<SlotName, () => Promise<void>>()
  /** The releases that are affected, while the disk is missing. */
  #affected: readonly string[] | null = null
  #stateFault: string | null = null
  /** Whether a process of the app may have the state folder open. */
  #hasRun = false
  #sampledMs = -Infinity
  #cancelTimer = noop
  #isOpen = false

  constructor(deps: PersistDiskDeps) {
    this.#deps = deps
  }

  /** Set while the installed release lacks its data. */
  get fault(): string | null {
    return this.#stateFault ?? this.#diskFault(this.#deps.state().pointer?.release ?? '')
  }

  /** The folder that `fault` is about. */
  get faultyPart(): 'state' | 'persist' | null {
    if (this.fault === null) return null
    return this.#stateFault === null ? 'persist' : 'state'
  }

  open({ slots }: LauncherView): void {
    this.#isOpen = true
    this.#hasRun = Object.values(slots).some((slot) =>
      ['up', 'ending'].includes(slot?.status ?? '')
    )
    this.#check().catch(inBackground)
  }

  /** The fault that keeps the release from running, as of now. */
  async faultOf(release: string): Promise<string | null> {
    await this.#check(release)
    return this.#stateFault ?? this.#diskFault(release)
  }

  /** Returns true if `start` is run later. The installed release only waits, so nothing is rolled back. */
  async defers(command: Command, start: () => Promise<void>): Promise<boolean> {
    if (command.tag === 'start' || command.tag === 'end') this.#deferred.delete(command.slot)
    if (command.tag !== 'start') return false
    const { release, slot } = command
    const message = await this.faultOf(release)
    this.#hasRun ||= message === null
    if (message === null || release !== this.#deps.state().pointer?.release) return false
    this.#deps.failures.record({ release, source: 'app', message })
    this.#deferred.set(slot, start)
    return true
  }

  async close(): Promise<void> {
    this.#sampledMs = -Infinity
    const last = this.#check()
    this.#isOpen = false
    this.#cancelTimer()
    await last
  }

  #diskFault(release: string): string | null {
    return this.#affected?.includes(release) ? this.#text() : null
  }

  #text(): string {
    const { path } = this.#deps.home
    return `the disk of ${join(path, persistFolder)} is missing, and the app starts once it is mounted or its data is restored; to accept the loss of that data, delete ${diskRecordPath(path)}`
  }

  async #check(incoming?: string): Promise<void> {
    if (!this.#isOpen) return
    await this.#queue.run(async () => {
      const { clock, home } = this.#deps
      await this.#checkState()
      await this.#update(incoming).catch((error: unknown) => {
        // The record stays as it is on a disk that is full or fails.
        if (!isSystemError(error) && !isOtaError(error)) throw error
      })
      this.#cancelTimer()
      const isWatched = this.#stateFault !== null || readDiskRecord(home.path) !== null
      const delayMs = isWatched ? pollMs.withRecord : pollMs.otherwise
      if (this.#isOpen)
        this.#cancelTimer = clock.after(delayMs, () => void this.#check().catch(inBackground))
    })
  }

  async #checkState(): Promise<void> {
    const { home, log, state } = this.#deps
    const { pointer, op } = state()
    const gen = pointer?.gen ?? op?.gen ?? null
    if (gen === null) return
    const isMigrated = (op?.gen ?? gen) !== gen
    const obstacle = isMigrated
      ? 'an upgrade has already migrated the earlier data; restore it again once that has ended'
      : this.#hasRun
        ? 'the app was running; to use the new data, restart the node'
        : null
    const live = join(home.gens.folder, 'live')
    const found = await attempt(() =>
      onDisk('use', live, () => adoptLive(this.#deps, gen, obstacle))
    )
    // A full or read-only disk is no reason to hold back an app that has its data.
    const isFatal = isOtaError(found) && isLiveReplaced(home.gens.folder, gen)
    const fault = isOtaError(found)
      ? isFatal
        ? `the app does not start: ${found.message}`
        : null
      : found
    if (fault === null && this.#stateFault !== null) this.#onRepaired()
    if (fault !== null && fault !== this.#stateFault) log('disk-missing', { text: fault })
    this.#stateFault = fault
  }

  async #update(incoming: string | undefined): Promise<void> {
    const { clock, disk, home, log } = this.#deps
    const [record, mount] = [readDiskRecord(home.path), await persistMount(home.path)]
    const isMissing = record !== null && (await isDiskMissing(home.path, record))
    if (!isMissing && this.#affected !== null) {
      this.#onRepaired()
      this.#affected = null
    }
    const isFresh = mount === record?.mount && clock.steadyMs() - this.#sampledMs < sampleAgeMs
    const hasFiles = Object.values(record?.sample ?? {}).some((size) => size > 0)
    if ((mount ?? record) === null || (isFresh && hasFiles && incoming === undefined)) return
    const releases = await this.#users(incoming)
    let next: DiskRecord | null = isMissing ? { ...record, releases } : null
    if (isMissing) {
      if (!this.#affected?.length && releases.length > 0)
        log('disk-missing', { text: this.#text() })
      this.#affected = releases
    } else if (mount !== null) {
      next = { mount, releases, sample: await takeSample(join(home.path, persistFolder)) }
      this.#sampledMs = clock.steadyMs()
    }
    // The disk may have come or gone during the check.
    if (mount !== (await persistMount(home.path))) return
    const path = diskRecordPath(home.path)
    if (next === null) await disk.remove(path)
    else if (summary(next) !== summary(record)) {
      await disk.makeFolder(dirname(path), 0o700)
      await disk.writeDurable(path, fromText(JSON.stringify(next)))
    }
  }

  async #users(incoming: string | undefined): Promise<readonly string[]> {
    const { pointer, op } = this.#deps.state()
    const releases: string[] = []
    for (const release of new Set([
      pointer?.release,
      pointer?.prev?.release,
      op?.release,
      incoming
    ]))
      if (release !== undefined && (await this.#deps.usesPersist(release))) releases.push(release)
    return releases
  }

  #onRepaired(): void {
    const { enqueue, emit, failures, state } = this.#deps
    if (this.fault !== null) failures.clear(state().pointer?.release ?? '')
    enqueue(async () => {
      const starts = [...this.#deferred.values()]
      for (const start of starts) await start()
    })
    for (const { release, code, active } of state().quarantine)
      if (active && code === 'mount') emit({ tag: 'retry', release, isRepaired: true })
  }
}

/** A file that grows needs a new record only when its size has doubled. */
function summary(record: DiskRecord | null): string {
  return JSON.stringify(record, (_, value: unknown) =>
    typeof value === 'number' ? Math.floor(Math.log2(value + 1)) : value
  )
}

/** Reads only the first entries of the topmost folders, and follows no link. */
async function takeSample(root: string): Promise<DiskRecord['sample']> {
  const folders = ['']
  const files: [string, number][] = []
  for (const [index, folder] of folders.entries()) {
    if (index >= sampleMax || files.length >= sampleMax) break
    let left = sampleMax
    for await (const { name } of (await unlessGone(fs.opendir(join(root, folder)))) ?? []) {
      const path = join(folder, name)
      const isData = path !== 'lost+found' && path !== copiesOnDisk
      const stats = !isData ? null : await unlessGone(fs.lstat(join(root, path)))
      if (stats?.isDirectory() === true) folders.push(path)
      // SQLite removes its journals at a clean exit.
      else if (stats?.isFile() === true && !/-(?:wal|shm|journal)$/.test(name))
        files.push([path, stats.size])
      if (--left === 0) break
    }
  }
  return Object.fromEntries(files.length > 0 ? files : folders.slice(1).map((path) => [path, 0]))
}
