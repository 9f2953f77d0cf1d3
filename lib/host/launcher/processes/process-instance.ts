import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../../core/base/backoff.ts'
import { noop } from '../../../core/base/noop.ts'
import { defaultBackoff, isCleanExit } from '../../../core/cutover/restart-backoff.ts'
import type { ProcessExit, ProcessView, StopCause } from '../types.ts'
import type { LingeringPorts } from '../lingering-ports.ts'
import { recheckMs } from '../port-owner.ts'
import { logNote, runProcess, type ProcessHost, type RunOptions } from './process-run.ts'

/** This many crashes in a row make a process failing, until it has run for `recoveryMs`. */
const crashesMax = 3
const recoveryMs = 60_000

export interface InstanceOptions extends Omit<RunOptions, 'stop' | 'onStarted' | 'onBackground'> {
  readonly id: number
  /** It starts once these have resolved. */
  readonly after: readonly Promise<void>[]
  /** The address at which another copy of the app may answer. Nothing starts unless it is null. */
  readonly findOtherCopy: () => string | null
  /** Resolves once the old workers that run beside it have ended. */
  readonly alone: Promise<unknown>
  /** Shared by the versions of this instance. */
  readonly ports: LingeringPorts
  readonly wasFailing: boolean
  /** Set for a scheduled run, which is not restarted. */
  readonly dueMs: number | null
}

/** Keeps one instance of a worker or scheduled job running until it is stopped. */
export class ProcessInstance {
  readonly options: InstanceOptions
  /** Resolves once nothing of it runs, or will run again. */
  readonly ended: Promise<void>
  readonly #stop = new AbortController()
  #running: { readonly pid: number; readonly sinceMs: number } | null = null
  #endWait: () => void = noop
  #crashes = 0
  #crashesInRow = 0
  #failure: ProcessExit | null = null
  #hasEnded = false
  #isHeld = false
  #startedMs: number | null = null
  /** Set once the command of a scheduled run has exited, and has left tasks running. */
  #backgroundPids: readonly number[] | null = null
  #cause: StopCause | undefined

  constructor(host: ProcessHost, options: InstanceOptions) {
    this.options = options
    this.ended = this.#keepRunning(host)
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Only the background tasks of its run remain. */
  get isInBackground(): boolean {
    return this.#backgroundPids !== null && !this.#hasEnded
  }

  get isStopped(): boolean {
    return this.#stop.signal.aborted
  }

  get isFailing(): boolean {
    return this.#crashesInRow >= crashesMax && this.#ranMs < recoveryMs
  }

  get #ranMs(): number {
    return this.#running === null ? 0 : performance.now() - this.#running.sinceMs
  }

  /** With a cause, a scheduled run has failed, whatever its exit code. */
  stop(cause?: StopCause): void {
    if (!this.isStopped) this.#cause = cause
    if (!this.isStopped && this.#running !== null) this.options.ports.observe(this.#running.pid)
    this.#stop.abort()
    this.#endWait()
  }

  view(slot: ProcessView['slot']): ProcessView {
    const { id, order, instance, wasFailing, dueMs } = this.options
    const status = this.isStopped ? 'ending' : this.#running === null ? 'waiting' : 'up'
    return {
      id,
      name: order.name,
      instance,
      release: order.run.release,
      slot,
      status: this.#hasEnded || this.isInBackground ? 'ended' : status,
      pid: this.#running?.pid ?? null,
      isHeld: this.#isHeld,
      startedMs: this.#startedMs,
      backgroundPids: this.#hasEnded ? [] : (this.#backgroundPids ?? []),
      crashes: this.#crashes,
      failure: this.#failure,
      isFailing: this.isFailing,
      wasFailing,
      dueMs
    }
  }

  async #keepRunning(host: ProcessHost): Promise<void> {
    const stop = this.#stop.signal
    const onStarted = (pid: number): void => {
      this.#running = { pid, sinceMs: performance.now() }
      this.#startedMs = Date.now()
    }
    const onBackground = (exit: ProcessExit, pids: readonly number[]): void => {
      if (this.#backgroundPids === null) this.#onExit(exit)
      this.#backgroundPids = pids
    }
    void this.options.alone.then(() => this.#retryNow())
    this.#isHeld = this.options.after.length > 0
    await Promise.all(this.options.after)
    const { timeoutMs } = this.options.order
    const timer = timeoutMs && setTimeout(() => this.stop('timeout'), timeoutMs)
    while (await this.#mayStart(host)) {
      const exit = await runProcess(host, { ...this.options, stop, onStarted, onBackground })
      const cause = this.#cause
      if (this.#backgroundPids === null) this.#onExit({ ...exit, ...(cause && { cause }) })
      else if (cause && cause !== 'request') this.#onExit({ ...exit, cause, isBackground: true })
      if (this.options.dueMs !== null) break
      await this.#awaitRestart()
    }
    clearTimeout(timer)
    this.#hasEnded = true
  }

  /** Waits while another copy of the app runs, or a port lingers. False once this instance is stopped. */
  async #mayStart(host: ProcessHost): Promise<boolean> {
    const { signal } = this.#stop
    const note = (text: string): void => logNote(host, this.options, text)
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const address = this.options.findOtherCopy()
      this.#isHeld = address !== null || (await this.options.ports.mustWait([], note))
      if (!this.#isHeld) return !this.isStopped
      const text = `not started while another copy of the app may answer at ${address}; stop that copy`
      if (isFirst && address !== null) note(text)
      await sleep(recheckMs, undefined, { signal }).catch(noop)
    }
    return false
  }

  async #awaitRestart(): Promise<void> {
    const wait = new AbortController()
    const { signal } = wait
    this.#endWait = () => wait.abort()
    if (this.isStopped) return
    await sleep(backoffMs(this.#crashesInRow, defaultBackoff), undefined, { signal }).catch(noop)
  }

  /** It may have crashed only because an old worker held its port or lock. */
  #retryNow(): void {
    this.#crashesInRow = 0
    this.#endWait()
  }

  #onExit(exit: ProcessExit): void {
    const ranMs = this.#ranMs
    this.#running = null
    const isScheduled = this.options.dueMs !== null
    const isPlanned = isScheduled
      ? exit.code === 0 && exit.cause === undefined
      : this.isStopped || isCleanExit(exit.code, ranMs)
    if (isPlanned || ranMs >= recoveryMs) this.#crashesInRow = 0
    if (isPlanned) return
    this.#crashes++
    this.#crashesInRow++
    this.#failure = exit
  }
}
