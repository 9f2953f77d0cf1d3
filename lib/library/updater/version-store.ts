/**
 * Manages the updater's folder, which all instances of an app share: the state file, the locks and the
 * downloaded versions. Before a version is deleted, files that the app wrote into it are moved to `rescued`.
 */

import { basename, dirname, join, resolve } from 'node:path'
import { attributesFile } from '../../core/artifact/portable-attributes.ts'
import { fromText, toText } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import { tryLockFile, waitForLock, type FileLock } from '../../host/system/file-lock.ts'
import { folderOwner, type FolderOwner } from '../../host/system/folder-owner.ts'
import { isBusyError } from '../../host/system/windows-disk.ts'
import { emptyState, stateFormat, withoutMissing, type UpdaterState } from './state.ts'
import { uniqueName } from './unique-name.ts'

const ownerWrite = 0o200

/**
 * Moves the writable files of `folder` to `into`, since those of a release are read-only. If all are
 * writable, a copy or the file system has lost the modes, and none is moved.
 */
async function rescueWritten(disk: Disk, folder: string, into: string): Promise<void> {
  const written: string[] = []
  let hasReadOnly = false
  const folders = (await disk.stat(folder))?.type === 'folder' ? [''] : []
  for (const parent of folders) {
    const read = async (name: string) => {
      const path = join(parent, name)
      return { path, found: await disk.stat(join(folder, path)) }
    }
    const entries = await Promise.all((await disk.list(join(folder, parent))).map(read))
    for (const { path, found } of entries) {
      if (found?.type === 'folder') folders.push(path)
      else if (found?.type !== 'file' || path === attributesFile) continue
      else if ((found.mode & ownerWrite) === 0) hasReadOnly = true
      else written.push(path)
    }
  }
  for (const path of hasReadOnly ? written : []) {
    await disk.makeFolder(dirname(join(into, path)), 0o700)
    await disk.rename(join(folder, path), join(into, path))
  }
}

const lockTimeoutMs = 30 * SECOND
/** The second file is a copy, used if the first is damaged. */
const stateFiles = ['state.json', 'state.backup.json'] as const
/** Matches a version's folder, staging folder or lock file. */
const versionEntry = /^\.?([a-z0-9]{52})(?:\.|$)/

/**
 * The updater's folder. Replacing `state.json` is the only step that switches versions, so a kill
 * leaves either the old or the new one. File locks show what live processes are using.
 */
export class VersionStore {
  readonly disk: Disk
  readonly log: Log
  /** Every change goes through `locked` or `cleanUp`, which refuse another user's folder. */
  owner: FolderOwner
  readonly #folder: string
  readonly #network: string
  readonly #queue = new SerialQueue()
  #hasFolders = false

  constructor(disk: Disk, log: Log, folder: string, network: string) {
    this.disk = disk
    this.log = log
    this.#folder = resolve(folder)
    this.#network = network
    this.owner = folderOwner(this.#folder, 'versions')
  }

  /** Throws `WRONG_NETWORK` if the folder belongs to another network. */
  async open(): Promise<void> {
    await this.locked(() => this.read())
  }

  path(...names: readonly string[]): string {
    return join(this.#folder, ...names)
  }

  /** Runs `task` exclusively among all instances. Not reentrant. */
  async locked<T>(task: () => Promise<T>): Promise<T> {
    return await this.#queue.run(async () => {
      this.owner.require()
      await this.#makeFolders()
      const lock = await this.waitForLock('state', false)
      try {
        return await task()
      } finally {
        lock.close()
      }
    })
  }

  /** Changes the state atomically and returns the result. */
  async change(
    transition: (state: UpdaterState) => UpdaterState | Promise<UpdaterState>
  ): Promise<UpdaterState> {
    return await this.locked(async () => {
      const before = await this.read()
      const after = await transition(before)
      await this.write(before, after)
      return after
    })
  }

  /** Call within `locked`, unless the result is not written back. Throws as `open`. */
  async read(): Promise<UpdaterState> {
    for (const name of stateFiles) {
      const state = await this.readFile(name, stateFormat)
      if (state === null) continue
      if (state.network === this.#network)
        return withoutMissing(state, await this.disk.list(this.path('versions')))
      throw new OtaError('WRONG_NETWORK', `"${this.#folder}" belongs to network ${state.network}`, {
        hint: 'give each app its own folder'
      })
    }
    return emptyState(this.#network)
  }

  /** Call within `locked`. */
  async write(before: UpdaterState, after: UpdaterState): Promise<void> {
    if (after === before) return
    const differs = (state: UpdaterState): boolean =>
      json.stringify(stateFormat, state) !== json.stringify(stateFormat, after)
    // The copy goes first, so that an error means that nothing has changed.
    if (differs({ ...before, starts: after.starts })) {
      await this.writeFile(stateFiles[1], stateFormat, after)
    }
    if (differs(before)) await this.writeFile(stateFiles[0], stateFormat, after)
  }

  /** Null if the file is missing or damaged. Throws `JOURNAL_NEWER` for a later format. */
  async readFile<T>(name: string, format: json.Format<T>): Promise<T | null> {
    const file = this.path(name)
    const bytes = await this.disk.read(file)
    if (bytes === null) return null
    const text = toText(bytes)
    return json.parseOr(format, text, (problem) => {
      json.rejectNewer(text, file)
      this.log('updater.file-damaged', { file, problem })
      return null
    })
  }

  async writeFile<T>(name: string, format: json.Format<T>, value: T): Promise<void> {
    await this.disk.writeDurable(this.path(name), fromText(json.stringify(format, value)))
  }

  /** Takes a shared lock; one named after a version protects its folder. Call within `locked`. */
  async hold(name: string): Promise<FileLock> {
    return await this.waitForLock(name, true)
  }

  /** Call within `locked`. */
  isHeld(name: string): boolean {
    const lock = this.tryLock(this.path('locks', name))
    lock?.close()
    return lock === null
  }

  /** As `tryLockFile`. */
  tryLock(path: string, create = true): FileLock | null {
    return tryLockFile(path, { create })
  }

  /** Removes the versions and partial downloads that neither the state nor a process needs. */
  async cleanUp(): Promise<void> {
    this.owner.require()
    const lock = this.tryLock(this.path('locks', 'cleanup'))
    if (lock === null) return
    try {
      await this.locked(() => this.#discardUnused())
      await this.#unlessInUse(this.#emptyTrash())
    } finally {
      lock.close()
    }
  }

  /** Call it before the folder of a version is deleted or replaced. */
  async rescue(folder: string): Promise<void> {
    const name = `${basename(folder).slice(0, 8)}-${uniqueName()}`
    await rescueWritten(this.disk, folder, this.path('rescued', name))
  }

  async #emptyTrash(): Promise<void> {
    const trash = this.path('versions', '.trash')
    // The name of a staging folder begins with a dot.
    for (const name of await this.disk.list(trash))
      if (!name.startsWith('.')) await this.rescue(join(trash, name))
    await this.disk.remove(trash)
  }

  /** Only renames, so that the lock is held briefly and no version is ever half removed. */
  async #discardUnused(): Promise<void> {
    const { current, previous, staged, suspect, prefetched } = await this.read()
    const link = this.path('current')
    const linked =
      (await this.disk.stat(link))?.type === 'link' ? await this.disk.readLink(link) : ''
    const ids = [current, previous, staged, suspect?.version].map((version) => version?.id)
    const kept = [...ids, prefetched, basename(linked)]
    for (const folder of ['versions', 'locks']) {
      // In reverse, because testing for use creates the version's lock file.
      for (const name of (await this.disk.list(this.path(folder))).toReversed()) {
        const id = versionEntry.exec(name)?.[1]
        if (id === undefined || kept.includes(name) || this.isHeld(id)) continue
        const target = this.path('versions', '.trash', `${name.slice(0, 8)}-${uniqueName()}`)
        await this.disk.makeFolder(dirname(target))
        await this.#unlessInUse(this.disk.rename(this.path(folder, name), target))
      }
    }
  }

  /** Windows neither moves nor removes what a program has open. The next cleanup tries again. */
  async #unlessInUse(operation: Promise<void>): Promise<void> {
    try {
      await operation
    } catch (error) {
      if (this.disk.isWindows !== true || !isBusyError(error)) throw error
    }
  }

  /** Repeated until it succeeds, since a folder that is full now may have room later. */
  async #makeFolders(): Promise<void> {
    if (this.#hasFolders) return
    const present = await this.disk.list(this.#folder)
    for (const [name, mode] of Object.entries({ versions: 0o777, locks: 0o700, runs: 0o700 }))
      if (!present.includes(name)) await this.disk.makeFolder(this.path(name), mode)
    this.#hasFolders = true
  }

  async waitForLock(name: string, shared: boolean): Promise<FileLock> {
    const path = this.path('locks', name)
    const message = `another instance has held "${path}" for 30 seconds`
    return await waitForLock(path, lockTimeoutMs, { shared, message })
  }
}

/** Whether the folder is full, read-only, damaged or in use, which must not stop the app. */
export function isFolderProblem(error: unknown): error is OtaError {
  if (!isOtaError(error)) return false
  return ['NO_SPACE', 'NO_PERMISSION', 'LOCKED'].includes(error.code) || 'errno' in error.facts
}
