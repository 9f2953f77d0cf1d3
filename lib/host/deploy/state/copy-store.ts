/** The folder `copies/`: lists the copies of the app's data, and removes them by age and for space. */
import * as fs from 'node:fs/promises'
import { basename, join, sep } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { DAY, GIB, SECOND } from '../../../core/base/units.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import * as json from '../../../core/records/json-format.ts'
import { unlessGone } from '../../system/files.ts'
import { linkTarget, realPath } from '../../system/persist-disk.ts'
import { onDisk } from '../../system/system-errors.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import { removeState } from '../home/walk.ts'
import { inOwnFolder } from '../snapshot/copy-data.ts'
import type { HomeContext } from '../spec/installation.ts'
import { copiesToDisplace, copyToGiveUp, surplusCopies, type KeptCopy } from './copy-retention.ts'
import { addToDataHistory } from './data-history.ts'

/** A copy without this file is incomplete, or is being removed. */
const recordFile = 'copy.json'
/** Anything else in the folder is the operator's. */
const copyName = /^before-\w{8}-\d+$/
const parts = ['state', persistFolder] as const
/** The copy from before a failed release is like any other once a release comes this much later. */
const failureRetentionMs = 7 * DAY
/** The disk is checked again before an app that writes this fast could fill it. */
const writtenPerSecond = GIB
const pollMs = { least: SECOND / 5, most: 30 * SECOND }
/** A disk with fewer free inodes counts as full. */
const spareInodes = 256

const recordFormat = json.struct({
  atMs: json.count,
  /** The copy is from before this release. */
  release: json.string,
  /** The release whose data it holds. */
  keptWith: json.string,
  bytes: json.count,
  /** Whether `release` was known to have failed when the next upgrade began. */
  hasFailed: json.optional(json.boolean),
  /** The state generation that `release` has migrated. It joins the copy once no rollback needs it. */
  gen: json.optional(json.string)
})

export type DataCopy = json.Infer<typeof recordFormat> & { readonly path: string }

export interface CopyStoreDeps extends HomeContext {
  readonly state: () => CutoverState
}

export class CopyStore {
  readonly folder: string
  /** The name of the copy that is being made. */
  current: string | null = null
  readonly #deps: CopyStoreDeps
  /** Flushes and removals, which must not lengthen a pause. */
  readonly #background = new SerialQueue()
  #cancelTimer = noop
  #isClosed = false

  constructor(deps: CopyStoreDeps) {
    this.#deps = deps
    this.folder = join(deps.home.path, 'copies')
  }

  /** Oldest first. */
  async list(): Promise<readonly DataCopy[]> {
    const { disk } = this.#deps
    const copies: DataCopy[] = []
    for (const name of (await orNull(() => disk.list(this.folder))) ?? []) {
      const path = join(this.folder, name)
      const read = async () => toText((await disk.read(join(path, recordFile))) ?? fromText(''))
      const record = json.parseOr(recordFormat, (await orNull(read)) ?? '', () => null)
      if (record !== null && copyName.test(name)) copies.push({ ...record, path })
    }
    return copies.toSorted((a, b) => a.atMs - b.atMs)
  }

  /** Those from before a release that has failed. They stay even if the disk fills up. */
  failedAmong(copies: readonly DataCopy[]): readonly DataCopy[] {
    const { pointer, op, quarantine } = this.#deps.state()
    const newestMs = copies.at(-1)?.atMs ?? 0
    // Version 0.34.0 recorded nothing, and kept an earlier copy only after a failure.
    return copies.filter(
      ({ atMs, release, keptWith, hasFailed = release !== pointer?.release }) => {
        const isUndone = keptWith === pointer?.release && op?.release !== release
        const isQuarantined = quarantine.some((one) => one.active && one.release === release)
        return (hasFailed || isUndone || isQuarantined) && newestMs - atMs < failureRetentionMs
      }
    )
  }

  /** Records the failures before an upgrade to `next` hides them. `failed` is a further one, or null. */
  async noteFailures(next: string, failed: string | null): Promise<void> {
    const copies = await this.list()
    const known = this.failedAmong(copies)
    for (const copy of copies.filter(({ release }) => release !== next)) {
      const hasFailed = known.includes(copy) || copy.release === failed
      if (hasFailed !== copy.hasFailed) await orNull(() => this.record({ ...copy, hasFailed }))
    }
  }

  /** The path of a new copy, and its time. A clock that was set back must not make it look old. */
  async nextCopy(release: string): Promise<Pick<DataCopy, 'path' | 'atMs'>> {
    const lastMs = (await this.list()).at(-1)?.atMs ?? -1
    const atMs = Math.max(lastMs + 1, Math.floor(this.#deps.clock.wallMs()))
    return { path: join(this.folder, `before-${release.slice(0, 8)}-${atMs}`), atMs }
  }

  /** Reserves a place for the generation that a migration leaves, which is the copy of that state. */
  expectGeneration(release: string, from: Pair): void {
    this.later(async () => {
      const isOwn = (one: DataCopy): boolean =>
        one.release === release && one.keptWith === from.release
      const empty = { release, keptWith: from.release, bytes: 0, hasFailed: false }
      const copy = (await this.list()).find(isOwn) ?? {
        ...empty,
        ...(await this.nextCopy(release))
      }
      await this.#deps.disk.makeFolder(copy.path, 0o700)
      await this.record({ ...copy, gen: from.gen })
    })
    this.tidy()
  }

  /** Moves a generation that is about to be removed into its copy, if there still is one. */
  async takeGeneration(gen: string): Promise<void> {
    const { disk, home } = this.#deps
    const take = async (): Promise<void> => {
      const copy = (await this.list()).findLast((one) => one.gen === gen)
      if (copy === undefined) return
      const { bytes } = await home.stateSize(gen)
      await disk.rename(home.gens.path(gen), join(copy.path, 'state'))
      await this.record({ ...copy, bytes: copy.bytes + bytes })
    }
    await this.#background.run(async () => await orNull(take))
    this.tidy()
  }

  /** Completes a copy. */
  async record({ path, ...record }: DataCopy): Promise<void> {
    const text = json.stringify(recordFormat, record)
    await this.#deps.disk.writeDurable(join(path, recordFile), fromText(text))
  }

  /** Holds the copies of a part that is on another disk than the home. */
  otherDisk(part: (typeof parts)[number]): string {
    return join(this.#deps.home.path, part, copiesOnDisk)
  }

  /** Removes surplus and incomplete copies, and then watches the disks of the others. */
  tidy(): void {
    this.later(async () => {
      await this.#remove(surplusCopies(await this.#kept()), 'to keep only a few')
      await this.#watch()
    })
  }

  /** Removes copies if that frees `missingBytes` on the disk of `folder`. */
  async makeRoom(folder: string, missingBytes: number, isUrgent: boolean): Promise<void> {
    const make = async (): Promise<void> => {
      const { dev } = await onDisk('measure', folder, () => fs.stat(folder))
      const copies = await this.#withDisks()
      const displaced = copiesToDisplace(copies, {
        missingBytes,
        isUrgent,
        nowMs: this.#deps.clock.wallMs(),
        bytesOnDisk: ({ disks, bytes }) => (disks.some((one) => one.dev === dev) ? bytes : 0)
      })
      await this.#remove(displaced, 'to make room for an upgrade')
    }
    await this.#background.run(async () => await orNull(make))
  }

  later(task: () => Promise<void>): void {
    this.#background.run(async () => await orNull(task)).catch(inBackground)
  }

  async idle(): Promise<void> {
    await this.#background.idle()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelTimer()
    await this.idle()
  }

  /** Without one that the operator has linked as the app's data. */
  async #kept(): Promise<readonly (DataCopy & KeptCopy)[]> {
    const { home, state } = this.#deps
    const copies = await this.list()
    const failed = this.failedAmong(copies)
    const used = join(realPath(join(home.path, persistFolder)) ?? '', sep)
    return copies
      .filter(({ path }) => !used.includes(join(sep, basename(path), sep)))
      .map((copy) => ({
        ...copy,
        isHeld: failed.includes(copy) || copy.release === state().op?.release
      }))
  }

  async #withDisks() {
    return await Promise.all((await this.#kept()).map(withDisks))
  }

  /** Removes one copy at a time, since some file systems show the freed space late. */
  async #watch(): Promise<void> {
    const copies = await this.#withDisks()
    const leastFree = Math.min(...copies.map(({ freeBytes }) => freeBytes))
    const delayMs = Math.max(
      pollMs.least,
      Math.min(pollMs.most, (SECOND * leastFree) / writtenPerSecond)
    )
    this.#cancelTimer()
    if (copies.length === 0 || this.#isClosed) return
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => this.later(() => this.#watch()))
    const copy = copyToGiveUp(copies, ({ freeBytes }) => freeBytes)
    if (copy !== null) await this.#remove([copy], 'because the disk is nearly full')
  }

  /** A process of the app's user may have stayed in a generation, and could swap in a link. */
  async #removeFolder(path: string): Promise<void> {
    await (this.#deps.home.user === null ? this.#deps.disk.remove(path) : removeState(path))
  }

  /** Also removes every incomplete copy. */
  async #remove(copies: readonly DataCopy[], reason: string): Promise<void> {
    const { disk } = this.#deps
    if ((await disk.stat(this.folder)) === null) return
    for (const { path } of copies) await disk.remove(join(path, recordFile))
    const linked = new Set<string>()
    for (const name of await disk.list(this.folder)) {
      const path = join(this.folder, name)
      const isOwn = copyName.test(name) && name !== this.current
      if (isOwn && (await disk.stat(join(path, recordFile))) === null)
        await this.#removeFolder(path)
      for (const part of parts) linked.add(basename(linkTarget(join(path, part)) ?? ''))
    }
    const sweep = async (folder: string): Promise<void> => {
      for (const name of await disk.list(folder)) {
        // A copy may have begun since the links were read.
        const isUsed = linked.has(name) || (await disk.stat(join(this.folder, name))) !== null
        if (copyName.test(name) && !isUsed) await disk.remove(join(folder, name))
      }
    }
    for (const folder of parts.map((part) => this.otherDisk(part)))
      await orNull(() => onDisk('clean', folder, () => unlessGone(inOwnFolder(folder, sweep))))
    for (const { path, release } of copies) {
      const text = `removed the copy ${path}, ${reason}`
      await addToDataHistory(this.#deps, { release, what: 'data-copy-removed', text })
    }
  }
}

async function withDisks(copy: DataCopy & KeptCopy) {
  const found = await Promise.all(parts.map((part) => readDisk(join(copy.path, part))))
  const disks = found.filter((disk) => disk !== null)
  return { ...copy, disks, freeBytes: Math.min(...disks.map(({ freeBytes }) => freeBytes)) }
}

/** Null if the folder cannot be reached. */
async function readDisk(folder: string): Promise<{ dev: number; freeBytes: number } | null> {
  const read = async () => await Promise.all([fs.stat(folder), fs.statfs(folder)])
  const found = await orNull(() => onDisk('measure', folder, read))
  if (found === null) return null
  const [{ dev }, { bavail, bsize, files, ffree }] = found
  return { dev, freeBytes: files > 0 && ffree < spareInodes ? 0 : bavail * bsize }
}
