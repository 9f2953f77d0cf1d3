/**
 * Records how this process's run of a version ends (exit, crash, signal or kill), so that the next start can
 * decide on a rollback. It marks the record in advance with the end that a kill would mean. A second copy is
 * an instance that may fail only because another holds its port or store, and is not held against the
 * version.
 */

import { noop } from '../../core/base/noop.ts'
import { CheckSchedule } from './detached.ts'
import type { ProcessEnd, SessionDeps } from './io.ts'
import { otherInstances, RunRecord, startUpMs } from './runs.ts'
import { afterRun, isFailing, isSuspect, type RunEnd, type UpdaterState } from './state.ts'

type Deps = Pick<SessionDeps, 'io' | 'store' | 'options'>

/** For a short-lived program, it also starts the detached process that checks for updates. */
export class RunWatch {
  readonly #deps: Deps
  readonly #beforeExit: () => void
  readonly #schedule: CheckSchedule | null
  #run: { readonly record: RunRecord; readonly state: UpdaterState } | null = null
  #isConfirmed = false
  /** No earlier version has been confirmed in this process. */
  #isStart = true
  /** `apply` has switched versions, and the program has not asked for a file of the new one. */
  #isUnloaded = false
  #beganAsSecondCopy = false
  /** The app's store has not opened, as when another process holds its lock. */
  #isStoreClosed = false
  #isClosed = false
  #hasCrashed = false
  #isLate = false
  /** A signal has told the process to stop, within the last minute. */
  #isStopping = false
  #isRestarting = false
  #stopTimer: () => void = noop
  #stopSignals: () => void = noop

  constructor(deps: Deps, beforeExit: () => void) {
    const { io, store, options } = deps
    this.#deps = deps
    this.#beforeExit = beforeExit
    const isDetached = options.background === 'detached'
    this.#schedule = isDetached ? new CheckSchedule(io, store, options) : null
    void options.store?.ready?.().catch(() => (this.#isStoreClosed = true))
  }

  /** Whether the app has yet to work in this process, and something else may hold what it needs. */
  readonly isSecondCopy = (): boolean =>
    this.#isStart && !this.#isConfirmed && (this.#isStoreClosed || this.#hasCompany())

  #hasCompany(): boolean {
    return otherInstances(this.#deps.io, this.#deps.store).length > 0
  }

  get isRecorded(): boolean {
    return this.#run !== null
  }

  /** Whether the current version has crashed in a process that lives on. */
  get hasCrashed(): boolean {
    return this.#hasCrashed
  }

  /** How long the current version has run without a crash; 0 until it is confirmed. */
  get stayedUpMs(): number {
    return this.#isConfirmed && !this.#hasCrashed ? (this.#run?.record.ranMs ?? 0) : 0
  }

  /** Begins a run of the current version, unless `commit` throws. Call with the store locked. */
  async begin(state: UpdaterState, commit: () => Promise<void>): Promise<void> {
    const { io, store } = this.#deps
    await this.#schedule?.load()
    const record = new RunRecord(io, store, state.current?.id ?? null)
    try {
      await commit()
    } catch (error) {
      record.discard()
      throw error
    }
    this.#stop()
    this.#run?.record.discard()
    this.#isUnloaded = this.#run !== null
    this.#run = { record, state }
    this.#isStart &&= !this.#isConfirmed
    this.#isConfirmed = false
    this.#beganAsSecondCopy = this.isSecondCopy()
    record.mark(this.#excused('killed'))
    this.#hasCrashed = false
    this.#isLate = false
    this.#isStopping = false
    io.onExit(store.path(), (end, exitCode) => this.#onExit(end, exitCode))
    this.#watchSignals()
    this.#stopTimer = io.idleClock.after(startUpMs, () => {
      record.mark(this.#excused('late'))
      this.#isLate = true
      this.#watchSignals()
      void this.#checkWhileRunning()
    })
    // The last run was killed or failed, and this one may not live to start a check either.
    if (state.streak !== undefined) this.#schedule?.checkIfDue(state.current?.id ?? null, false)
  }

  /** The program loads the current version, which is from now on to blame for a bad end. */
  load(): void {
    if (!this.#isUnloaded) return
    this.#isUnloaded = false
    this.#markRunning()
  }

  confirm(): void {
    this.#isUnloaded = false
    this.#isConfirmed = true
    this.#markRunning()
  }

  #markRunning(): void {
    if (this.#hasCrashed || this.#isStopping || this.#isClosed) return
    this.#run?.record.mark(this.#excused(this.#isLate ? 'late' : 'killed'))
  }

  /** The program is about to end in order to start again, which is a quit. */
  restart(): void {
    this.#isStopping = this.#isRestarting = true
    this.#stop()
  }

  /** `second` instead of an end that another instance may have caused. */
  #excused(end: RunEnd): RunEnd {
    if (this.#isUnloaded) return 'unread'
    if (end === 'ok' || end === 'unread') return end
    if (this.#beganAsSecondCopy && !this.#isConfirmed) return 'second'
    // A port's error may come just after `confirm`. Of two copies that start at once, either may lose.
    const isBad =
      end === 'crash' || end === 'unconfirmed' || (end === 'error' && !this.#isConfirmed)
    if (!isBad || !this.#isStart) return end
    const isEarly = !this.#isLate && (this.#beganAsSecondCopy || this.#hasCompany())
    return isEarly || this.#isStoreClosed ? 'second' : end
  }

  /** A listener delays Ctrl-C in a busy program, so it is forced only after a run that may have crashed. */
  #watchSignals(): void {
    if (this.#run === null || this.#isStopping || this.#isClosed || this.#hasCrashed) return
    const { record, state } = this.#run
    const { io } = this.#deps
    const onSignal = (): void => {
      record.mark(this.#excused('interrupted'))
      this.#isStopping = true
      this.#stopSignals()
      // The app may take the signal for something else, such as a reload.
      this.#stopSignals = io.idleClock.after(startUpMs, () => {
        this.#isStopping = false
        this.#watchSignals()
      })
    }
    this.#stopSignals()
    this.#stopSignals = io.onInterrupt(onSignal, isSuspect(state) && !this.#isLate)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#end(this.#isConfirmed ? 'ok' : 'unconfirmed')
  }

  #onExit(cause: ProcessEnd, exitCode?: number): void {
    this.#beforeExit()
    // Closed output neither fails a trial nor confirms it, as `ok` would for a detached program.
    const harmless = this.#schedule === null ? 'ok' : 'unread'
    const end = cause === 'closed-output' ? harmless : cause
    const answer = end === 'error' ? exitCode : undefined
    if (!this.#isClosed) this.#end(end, answer)
    // A program may close the updater long before it crashes, or as the first step of a clean quit.
    else if (end === 'crash' || (end === 'ok' && this.#isStopping && this.#schedule === null))
      this.#end(end)
    else if (answer !== undefined && !this.#isStopping) this.#run?.record.addExitCode(answer)
  }

  #end(cause: RunEnd, exitCode?: number): void {
    if (this.#run === null || this.#hasCrashed) return
    // Many programs answer a signal with an error code, or even with an exception.
    const isQuit = this.#isStopping && cause !== 'ok' && !this.#isRestarting
    const own = isQuit ? 'interrupted' : this.#goodEnd(cause)
    this.#hasCrashed = own === 'crash'
    const end = this.#excused(own)
    const { record, state } = this.#run
    this.#stop()
    record.mark(end, exitCode)
    record.close()
    if (this.#schedule === null) return
    const after = afterRun(state, end, { isDetached: true, atMs: 0, exitCode })
    const isFirstSuccess = after.state.current?.hasRun !== state.current?.hasRun
    const hasNews = isFirstSuccess || after.failure !== null || isFailing(after.state)
    this.#schedule.checkIfDue(state.current?.id ?? null, hasNews)
  }

  /** After `confirm`, only a brief run that has ended by itself is `ok`, which tells a tool from a daemon. */
  #goodEnd(cause: RunEnd): RunEnd {
    if (this.#isRestarting && !this.#isConfirmed) return 'unread'
    const end = this.#isRestarting ? 'ok' : cause
    if (end !== 'ok' || !this.#isConfirmed || this.#schedule !== null) return end
    return this.#isLate ? 'late' : this.#isStopping ? 'interrupted' : 'ok'
  }

  async #checkWhileRunning(): Promise<void> {
    const schedule = this.#schedule
    if (schedule === null) return
    this.#stopTimer = this.#deps.io.idleClock.after(startUpMs, () => void this.#checkWhileRunning())
    await schedule.load().catch(noop)
    schedule.checkIfDue(this.#run?.state.current?.id ?? null, false)
  }

  #stop(): void {
    this.#stopTimer()
    this.#stopSignals()
  }
}
