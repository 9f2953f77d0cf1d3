import { noop } from '../../core/base/noop.ts'
import { CheckSchedule } from './detached.ts'
import type { ProcessEnd, SessionDeps } from './io.ts'
import { otherInstances, RunRecord, startUpMs } from './runs.ts'
import { afterRun, isFailing, isSuspect, type RunEnd, type UpdaterState } from './state.ts'

type Deps = Pick<SessionDeps, 'io' | 'store' | 'options'>

/** Watches how this process ends, and starts the detached checks of a short-lived program. */
export class RunWatch {
  readonly #deps: Deps
  readonly #beforeExit: () => void
  readonly #schedule: CheckSchedule | null
  #run: { readonly record: RunRecord; readonly state: UpdaterState } | null = null
  #isConfirmed = false
  /** No earlier version has been confirmed in this process. */
  #isStart = true
  #beganAsSecondCopy = false
  /** The app's store has not opened, as when another process holds its lock. */
  #isStoreClosed = false
  #isClosed = false
  #hasCrashed = false
  #isLate = false
  /** A signal has told the process to stop, within the last minute. */
  #isStopping = false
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
    this.#run = { record, state }
    this.#isStart &&= !this.#isConfirmed
    this.#isConfirmed = false
    this.#beganAsSecondCopy = this.isSecondCopy()
    if (this.#beganAsSecondCopy) record.mark('second')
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

  confirm(): void {
    if (this.#beganAsSecondCopy && !this.#isConfirmed && !this.#hasCrashed)
      this.#run?.record.mark(this.#isLate ? 'late' : 'killed')
    this.#isConfirmed = true
  }

  /** `second` instead of an end that another instance may have caused. */
  #excused(end: RunEnd): RunEnd {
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
    else if (answer !== undefined) this.#run?.record.addExitCode(answer)
  }

  #end(cause: RunEnd, exitCode?: number): void {
    if (this.#run === null || this.#hasCrashed) return
    // Many programs answer a signal with an error code, or even with an exception.
    const own = this.#isStopping && cause !== 'ok' ? 'interrupted' : cause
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
