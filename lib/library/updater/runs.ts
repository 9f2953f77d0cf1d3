/**
 * Records how each run of the app ends, for the next start to judge. A run is an empty file that
 * its process keeps locked and renames when it ends, so one that is unlocked and has no ending was
 * killed. Nothing is flushed, because a short-lived program pays for this at every start.
 */
import { MINUTE } from '../../core/base/units.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import type { UpdaterIo } from './io.ts'
import {
  afterFailure,
  afterRun,
  isOnTrial,
  runEnds,
  type FailureDraft,
  type RunEnd,
  type UpdaterState
} from './state.ts'
import type { UpdaterOptions } from './types.ts'
import { uniqueName } from './unique-name.ts'
import type { VersionStore } from './version-store.ts'

const folder = 'runs'
/** A program that is killed later than this was probably stopped by its user or its machine. */
export const startUpMs = MINUTE
const bundledName = 'bundled'

export class RunRecord {
  readonly #io: UpdaterIo
  readonly #base: string
  readonly #lock: FileLock | null
  #path: string

  /** Call with the store locked. Throws if the folder is not writable. */
  constructor(io: UpdaterIo, store: VersionStore, version: string | null) {
    const name = [io.clock.wallMs(), uniqueName(), version ?? bundledName].join('-')
    this.#io = io
    this.#base = store.path(folder, name)
    this.#path = this.#base
    this.#lock = store.tryLock(this.#base)
  }

  /** Says how the run has ended, or would have if it were killed now. A later call replaces it. */
  mark(end: RunEnd): void {
    const path = `${this.#base}.${end}`
    if (path !== this.#path) this.#io.atExit.rename(this.#path, path)
    this.#path = path
  }

  /** Ends a run that says nothing about its version. */
  discard(): void {
    this.#io.atExit.rename(this.#path, `${this.#base}-discarded`)
    this.close()
  }

  close(): void {
    this.#lock?.close()
  }
}

async function endedRuns(store: VersionStore): Promise<readonly string[]> {
  const list = (): Promise<readonly string[]> => store.disk.list(store.path(folder))
  const unlocked = (await list()).filter((name) => {
    const lock = store.tryLock(store.path(folder, name), false)
    lock?.close()
    return lock !== null
  })
  // A process that ended just now has renamed its file, and was not killed.
  const remaining = unlocked.every((name) => name.endsWith('.ok')) ? unlocked : await list()
  return unlocked.filter((name) => remaining.includes(name))
}

/** Applies the runs that have ended to the stored state, and returns it. Call with the store locked. */
export async function settleRuns(
  io: UpdaterIo,
  store: VersionStore,
  options: Pick<UpdaterOptions, 'bundled' | 'background'>
): Promise<UpdaterState> {
  const before = await store.read()
  const names = await endedRuns(store)
  // The instance that began a trial decides it.
  const isTrialUnderWay = isOnTrial(before) && store.isHeld(`${before.current?.id}.trial`)
  const fail = (state: UpdaterState, draft: FailureDraft): UpdaterState => {
    store.log('updater.failed', { ...draft })
    return afterFailure(state, { id: uniqueName(), ...draft }, options.bundled !== undefined)
  }
  const isDetached = options.background === 'detached'
  let state = before
  const judge = (end: RunEnd, atMs: number): void => {
    const result = afterRun(state, end, { isDetached, atMs })
    state = result.failure === null ? result.state : fail(result.state, result.failure)
  }
  for (const name of isTrialUnderWay ? [] : names) {
    const [, , version, suffix] = name.split(/[-.]/)
    if (suffix === 'discarded' || version !== (state.current?.id ?? bundledName)) continue
    // The name starts with the time.
    const atMs = Number.parseInt(name, 10) || 0
    const end = runEnds.find((known) => known === suffix)
    // Some shutdowns send no signal.
    judge(end ?? (isOnTrial(state) && atMs < io.bootedMs() ? 'interrupted' : 'killed'), atMs)
  }
  // A power cut can also lose the record of the run.
  if (isOnTrial(state) && state.starts > 0 && !isTrialUnderWay) judge('interrupted', 0)
  await store.write(before, state)
  for (const name of names) await store.disk.remove(store.path(folder, name))
  return state
}
