import { join } from 'node:path'
import { compareText } from '../../core/base/bytes.ts'
import { isOtaError, orNull, attempt } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { awaitsNewSettings, mayApplySettings } from '../../core/cutover/edges/new-settings.ts'
import { isSettingsHandover } from '../../core/cutover/edges/operation.ts'
import type { Event } from '../../core/cutover/events.ts'
import { describeFailureReason } from '../../core/cutover/failure-reasons.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import { versionHealth } from '../../core/cutover/version-health.ts'
import type { JournalDraft } from '../../core/records/journal-line.ts'
import type { Failure, FailureStore } from './diagnostics/failure-store.ts'
import type { FileExecutor } from './install/file-executor.ts'
import type { RunnerSet } from './runner/runner-set.ts'
import type { HomeContext } from './spec/installation.ts'
import { unknownProcesses } from './spec/processes.ts'
import type { RunSpec } from './spec/runspec-format.ts'
import { readRunSpec, writeRunSpec } from './spec/runspec.ts'
import { RequestedRestart } from './requested-restart.ts'
import { edgeNumbers } from '../../core/cutover/edges/edge-numbers.ts'

const pollMs = SECOND
/** The edges by which a handover falls back, before and after traffic has moved. */
const failureEdges: readonly number[] = [edgeNumbers.abortHandover, edgeNumbers.rollBackOnFailure]

/** How the running app relates to the settings that the daemon started with. */
export interface SettingsView {
  /** `trial`: it has them, but can still fall back; `restart`: only a restart applies them. */
  readonly state: 'unknown' | 'applied' | 'pending' | 'trial' | 'restart' | 'failed'
  /** Why they are not in force, for the last two states. */
  readonly fault?: string
  readonly failure?: Failure
}

const applied: SettingsView = { state: 'applied' }
const pending: SettingsView = { state: 'pending' }
const needsRestart: SettingsView = { state: 'restart', fault: 'the change needs a restart' }

export interface SettingsHandoverDeps extends HomeContext {
  readonly files: Pick<FileExecutor, 'currentSpec' | 'reapplyConfig'>
  readonly failures: FailureStore
  readonly runners: RunnerSet
  readonly state: () => CutoverState
  readonly mustStopFirst: () => Promise<boolean>
  /** Checks the installed files. If one has changed, its repair has begun. */
  readonly isIntact: (release: string) => Promise<boolean>
  readonly enqueue: (task: () => Promise<void>) => void
  readonly emit: (event: Event) => void
}

/**
 * Hands the running release over to a process with changed settings. The old run spec, which
 * records how the app was started, is kept until the handover has worked. Settings that have failed
 * are not tried again until the daemon restarts.
 */
export class SettingsHandover {
  view: SettingsView = { state: 'unknown' }
  readonly #deps: SettingsHandoverDeps
  readonly #backup: string
  #rejected: { readonly settings: string; readonly view: SettingsView } | null = null
  /** The pointer for which nothing is left to do. */
  #settledSeq: number | null = null
  #restart: RequestedRestart | null = null
  /** Counts changes, so that a check which began before one does not report on it. */
  #changes = 0
  #hasRecovered = false
  #cancelPoll: (() => void) | null = null
  #isClosed = false

  constructor(deps: SettingsHandoverDeps) {
    this.#deps = deps
    this.#backup = join(deps.home.run, 'previous.run')
  }

  /** Call it for each step of the cutover, before the step's commands are queued. */
  onStep(lines: readonly JournalDraft[], { op, pointer }: CutoverState): void {
    const own = lines.flatMap((line) =>
      line.tag === 'edge' && isSettingsHandover(line) ? [line] : []
    )
    const edges = own.map(({ edge }) => edge)
    const isInterrupted = !this.#hasRecovered && (op === null || !isSettingsHandover(op))
    this.#hasRecovered = true
    const failed = own.find(({ edge }) => failureEdges.includes(edge))
    if (!isInterrupted && edges.length === 0 && this.#settledSeq === (pointer?.seq ?? 0)) return
    this.#run(async () => {
      if (edges.includes(edgeNumbers.beginHandover) && pointer !== null)
        await this.#begin(pointer.release)
      if (edges.includes(edgeNumbers.finishCommit)) await this.#deps.disk.remove(this.#backup)
      else if (failed || isInterrupted || op?.state === 'back') await this.#restore(failed)
      await this.#check()
    })
  }

  /** Applies the settings to a release that is about to restart, unless they have just failed. */
  async reapply(release: string): Promise<void> {
    const { files, state } = this.#deps
    if (this.#rejected !== null && state().pointer?.release === release) {
      const wanted = await orNull(() => files.currentSpec(release))
      if (wanted !== null && this.#settingsOf(wanted) === this.#rejected.settings) return
    }
    await files.reapplyConfig(release)
    this.#settledSeq = null
  }

  /** Call it when the wanted settings have changed while the daemon runs. */
  onChanged(): void {
    this.#changes++
    this.#rejected = null
    this.view = pending
    this.#run(async () => await this.#check())
  }

  /** Hands over to a fresh process as soon as that is possible. Rejects if the old one stays. */
  async restart(): Promise<void> {
    if (this.#restart?.isOpen !== true) {
      this.#restart = new RequestedRestart(this.#deps.clock)
      this.onChanged()
    }
    await this.#restart.result
  }

  /** Ends a requested restart that has not begun, so that it does not happen hours later. */
  refuseRestart(fault: string): void {
    if (this.#restart?.isDue === true) this.#restart.follow({ state: 'failed', fault })
  }

  close(): void {
    this.#restart?.follow({ state: 'restart', fault: 'the daemon has stopped' })
    this.#isClosed = true
    this.#cancelPoll?.()
  }

  #run(task: () => Promise<void>): void {
    this.#deps.enqueue(async () => {
      const error = await attempt(task)
      if (!isOtaError(error)) return
      const { code, message: fault } = error
      if (code === 'CONFIG_INVALID') this.view = { state: 'failed', fault }
      else this.view = code === 'HELD' ? { state: 'restart', fault } : { state: 'restart' }
      this.#restart?.follow({ ...this.view, fault })
    })
  }

  async #begin(release: string): Promise<void> {
    const { disk, home, files, log } = this.#deps
    const spec = await files.currentSpec(release)
    // So that a full disk causes no second handover.
    const fault = 'the run spec cannot be written'
    this.#rejected = { settings: this.#settingsOf(spec), view: { state: 'failed', fault } }
    await writeRunSpec(disk, this.#backup, await readRunSpec(disk, home.runSpec(release)))
    await writeRunSpec(disk, home.runSpec(release), spec)
    this.#rejected = null
    const what = this.#restart?.isDue ? 'a fresh process' : 'a process with the new settings'
    this.#restart?.begin()
    log('settings-changed', { text: `handing over to ${what}` })
  }

  async #restore(failed?: { readonly reason: string | null }): Promise<void> {
    const { disk, home, failures, log } = this.#deps
    if ((await disk.stat(this.#backup)) === null) return
    const { release } = await readRunSpec(disk, this.#backup)
    const tried = await orNull(() => readRunSpec(disk, home.runSpec(release)))
    await disk.rename(this.#backup, home.runSpec(release))
    if (failed === undefined || tried === null) return
    await failures.settled()
    const failure = failures.all.findLast((entry) => entry.release === release)
    // The release is not at fault.
    failures.clear(release)
    const cause = failure?.message ?? describeFailureReason(failed.reason ?? 'it did not take over')
    this.#restart?.onFallback(cause)
    const fault = `the app failed with the new settings: ${cause}`
    const view = { state: 'failed', fault, ...(failure && { failure }) } as const
    this.#rejected = { settings: this.#settingsOf(tried), view }
    log('config-not-in-force', { release, message: fault })
  }

  async #check(): Promise<void> {
    const state = this.#deps.state()
    const changes = this.#changes
    const view = await this.#advance(state)
    if (changes !== this.#changes) return
    this.view = view
    this.#restart?.follow(view)
    const isSettled = this.view.state !== 'pending' && this.view.state !== 'trial'
    this.#settledSeq = isSettled ? (state.pointer?.seq ?? 0) : null
    this.#cancelPoll?.()
    if (isSettled || this.#isClosed) return
    const again = () => this.#run(async () => await this.#check())
    this.#cancelPoll = this.#deps.clock.after(pollMs, again)
  }

  /** Requests a handover if one is due and possible. */
  async #advance(state: CutoverState): Promise<SettingsView> {
    const { disk, home, files, runners, clock, mustStopFirst, isIntact, emit } = this.#deps
    const { pointer, op, fault, suspended, isDaemon } = state
    if (pointer === null || isDaemon || suspended.includes(pointer.release)) return applied
    const running = await readRunSpec(disk, home.runSpec(pointer.release))
    if (runners.find(running)?.program === undefined) return applied
    const isOwn = op !== null && isSettingsHandover(op)
    const mayApply = mayApplySettings(state, clock.wallMs())
    // Changed files are repaired while the old process still serves. One of them may be `ota.json`.
    const isAsked = mayApply && !isOwn && this.view.state === 'pending'
    if (isAsked && !(await isIntact(pointer.release))) return pending
    const wanted = await files.currentSpec(pointer.release)
    const unknown = unknownProcesses(wanted).find((name) => !running.selected?.includes(name))
    if (unknown !== undefined)
      return { state: 'failed', fault: `the release has no process "${unknown}"` }
    if (movesListener(running, wanted)) return needsRestart
    if (this.#restart?.isDue && awaitsNewSettings(state))
      this.#restart.follow({ state: 'failed', fault: 'it keeps crashing, and restarts by itself' })
    if (!this.#restart?.isDue && this.#settingsOf(wanted) === this.#settingsOf(running)) {
      if (!isOwn) return applied
      const serves =
        state.routed === op.slot && (state.group === null || versionHealth(state).isServing)
      return { state: op.state === 'trial' && serves ? 'trial' : 'pending' }
    }
    if (!isOwn && this.#rejected?.settings === this.#settingsOf(wanted)) return this.#rejected.view
    if (fault !== null || op?.state === 'stuck') return needsRestart
    if (mayApply && (isAsked || (await isIntact(pointer.release)))) {
      const { handover, warmMs, level, split, maxPauseMs } = wanted
      const plan = { handover, warmMs, level, split, maxPauseMs }
      const isManual = this.#restart?.isDue === true
      emit({ tag: 'apply-settings', plan, isManual, mustStopFirst: await mustStopFirst() })
    }
    return pending
  }

  /**
   * The operator's settings that a process is started or checked with. The rest of a run spec is left
   * out, because another version of the daemon may derive it differently.
   */
  #settingsOf(spec: RunSpec): string {
    const { env, literalEnv, overridden, argv, args, umask, limits, probes, selected } = spec
    const own = this.#deps.runners.find(spec)?.localSettings?.(spec)
    return JSON.stringify(
      [env, literalEnv, overridden && argv, args, own, umask, limits, probes.slice(1), selected],
      sortKeys
    )
  }
}

function sortKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => compareText(a, b)))
}

/** A public socket cannot move while it is in use, nor move back after a failure. */
function movesListener(running: RunSpec, wanted: RunSpec): boolean {
  const isMoved = running.listen.some((old, index) => old.address !== wanted.listen[index]?.address)
  return isMoved || running.proxy !== wanted.proxy
}
