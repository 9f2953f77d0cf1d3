/**
 * Records how each run of the app ends, for the next start to judge. A run is an empty file that
 * its process keeps locked and renames when it ends, so one that is unlocked and has no ending was
 * killed. Nothing is flushed, because a short-lived program pays for this at every start.
 */
import { orNull } from '../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import { afterExit, effectiveEnd, type ExitFacts } from './exit-loop.ts'
import type { UpdaterIo } from './io.ts'
import { staysOnline } from './options.ts'
import {
  afterFailure,
  afterRun,
  afterSecondCopy,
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
  readonly #startedMs: number
  #path: string

  /** Call with the store locked. Throws if the folder is not writable. */
  constructor(io: UpdaterIo, store: VersionStore, version: string | null) {
    const name = [io.clock.wallMs(), io.processName + uniqueName(), version ?? bundledName].join(
      '-'
    )
    this.#io = io
    this.#startedMs = io.clock.steadyMs()
    this.#base = store.path(folder, name)
    this.#path = this.#base
    this.#lock = store.tryLock(this.#base)
  }

  get ranMs(): number {
    return this.#io.clock.steadyMs() - this.#startedMs
  }

  /** Says how the run has ended, or would have if it were killed now. A later call replaces it. */
  mark(end: RunEnd, exitCode?: number): void {
    const code = exitCode === undefined ? '' : this.#exitSuffix(exitCode)
    const path = end === 'killed' ? this.#base : `${this.#base}.${end}${code}`
    if (path !== this.#path) this.#io.atExit.rename(this.#path, path)
    this.#path = path
  }

  /** For a process that exits with an error after its run has been marked. */
  addExitCode(exitCode: number): void {
    this.#io.atExit.rename(this.#path, this.#path + this.#exitSuffix(exitCode))
  }

  #exitSuffix(exitCode: number): string {
    return `.${exitCode}.${Math.round(this.ranMs / SECOND)}`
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

function parseName(name: string) {
  const [time, unique = '', version, suffix, code, seconds = 0] = name.split(/[-.]/)
  const exitCode = code === undefined ? undefined : Number(code) >>> 0
  return {
    atMs: Number(time) || 0,
    unique,
    version,
    suffix,
    exitCode,
    ranMs: Number(seconds) * SECOND
  }
}

function hasEnded(store: VersionStore, name: string): boolean {
  const lock = store.tryLock(store.path(folder, name), false)
  lock?.close()
  return lock !== null
}

/** The versions that other processes are running; null is the bundled one. An exiting process may ask. */
export function otherInstances(io: UpdaterIo, store: VersionStore): readonly (string | null)[] {
  return io.atExit.list(store.path(folder)).flatMap((name) => {
    const { unique, version = bundledName } = parseName(name)
    if (unique.startsWith(io.processName) || (orNull(() => hasEnded(store, name)) ?? true))
      return []
    return [version === bundledName ? null : version]
  })
}

async function endedRuns(store: VersionStore): Promise<readonly string[]> {
  const list = (): Promise<readonly string[]> => store.disk.list(store.path(folder))
  const unlocked = (await list()).filter((name) => hasEnded(store, name))
  // A process that ended just now has renamed its file, and was not killed.
  const remaining = unlocked.every((name) => name.endsWith('.ok')) ? unlocked : await list()
  return unlocked.filter((name) => remaining.includes(name))
}

/** Applies the runs that have ended to the stored state, and returns it. Call with the store locked. */
export async function settleRuns(
  io: UpdaterIo,
  store: VersionStore,
  options: UpdaterOptions
): Promise<UpdaterState> {
  const before = await store.read()
  const names = await endedRuns(store)
  // The instance that began a trial decides it.
  const isTrialUnderWay = isOnTrial(before) && store.isHeld(`${before.current?.id}.trial`)
  const hasBundled = options.bundled !== undefined
  const fail = (state: UpdaterState, draft: FailureDraft): UpdaterState => {
    store.log('updater.failed', { ...draft })
    return afterFailure(state, { id: uniqueName(), ...draft }, hasBundled)
  }
  const isDetached = options.background === 'detached'
  let state = before
  const judge = (recorded: RunEnd, run: Pick<ExitFacts, 'atMs' | 'exitCode' | 'ranMs'>): void => {
    const facts = { ...run, isDetached, hasBundled, staysOnline: staysOnline(options) }
    const end = effectiveEnd(state, recorded, facts)
    const { state: after, failure } = afterRun(state, end, facts)
    state = failure === null ? afterExit(after, end, facts) : fail(after, failure)
  }
  let hasSecondCopy = false
  for (const name of isTrialUnderWay ? [] : names) {
    const { atMs, version, suffix, exitCode, ranMs } = parseName(name)
    if (suffix === 'discarded' || version !== (state.current?.id ?? bundledName)) continue
    // Some shutdowns send no signal.
    const vanished = isOnTrial(state) && atMs < io.bootedMs() ? 'interrupted' : 'killed'
    judge(runEnds.find((known) => known === suffix) ?? vanished, { atMs, exitCode, ranMs })
    hasSecondCopy ||= suffix === 'second'
  }
  // A power cut can also lose the record of the run.
  if (isOnTrial(state) && state.starts > 0 && !isTrialUnderWay) judge('interrupted', { atMs: 0 })
  const id = state.current?.id
  if (hasSecondCopy && id !== undefined && id === before.current?.id && !store.isHeld(id))
    state = afterSecondCopy(state, hasBundled)
  await store.write(before, state)
  for (const name of names) await store.disk.remove(store.path(folder, name))
  return state
}
