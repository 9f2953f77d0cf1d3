/**
 * Runs the operator's `hooks.idle` and `hooks.before` before the app is stopped, keeps their latest answer,
 * and asks again while it is `busy`. A hook is "binding" if it decides even while the app fails. It can then
 * time an upgrade, as at a block height, which is called a planned switch.
 */
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { outageTimes } from '../../../core/cutover/guard/outage.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import type { HookState } from '../../../core/cutover/guard/stop-guard.ts'
import type { HookAnswer, StopRequest } from '../../../core/cutover/guard/stop-request.ts'

const times = {
  /** A busy hook is asked again this long after it was last started. */
  retryMs: MINUTE,
  /** The same while the app fails, when every second of the wait is downtime. */
  failingRetryMs: 5 * SECOND,
  /** An agreement expires after this long, since the machine may have new work by then. */
  agreedMs: MINUTE,
  /** A planned switch stays reported this long after it began, until the node's next reports have arrived. */
  switchedMs: MINUTE,
  /** If nobody has asked again by then, the stop is no longer wanted. */
  forgetMs: 3 * MINUTE
}

export interface HookPort {
  /** The hook's time limit, or null if there is no hook. */
  readonly timeoutMs: number | null
  /** The release for which `hooks.before` has last asked to wait. */
  readonly deferredRelease?: string | null
  /** `hooks.idleWhileFailing`. */
  readonly isAskedWhileFailing?: boolean
  /** Whether the last `busy` was the exit code of a `hooks.idle` that has run to its end. */
  readonly hasIdleRefused?: boolean
  ask(request: StopRequest, signal: AbortSignal): Promise<HookAnswer>
}

const noHook: HookPort = { timeoutMs: null, ask: () => Promise.resolve('agreed') }

interface Listener {
  readonly isAppFailing: () => boolean
  /** A stop that is still wanted should be requested again. */
  readonly onChange: () => void
  readonly onBusy: () => void
}

interface BusyView {
  readonly forMs: number
  /** The hook has said so twice, or has hung, so other servers should go first. */
  readonly isLasting: boolean
  /** The wait is longer than one run of the hook may take. */
  readonly isStuck: boolean
}

interface Answered {
  readonly request: StopRequest
  readonly answer: HookAnswer
  readonly startMs: number
  readonly endMs: number
}

export class BeforeHook {
  readonly #port: HookPort
  readonly #clock: Clock
  readonly #listener: Listener
  readonly #closing = new AbortController()
  #isRunning = false
  #last: Answered | null = null
  #heldRelease: string | null = null
  /** `dueMs`: when the hook first agreed to the release that it had delayed. */
  #planned: { readonly release: string; readonly dueMs: number | null } | null = null
  #switched: { readonly release: string; readonly atMs: number } | null = null
  #busySinceMs: number | null = null
  #cancelTimer = noop

  constructor(port: HookPort | undefined, clock: Clock, listener: Listener) {
    this.#port = port ?? noHook
    this.#clock = clock
    this.#listener = listener
  }

  close(): void {
    this.#closing.abort()
    this.#cancelTimer()
  }

  /** Whether the hook decides about a stop even if the app is failing. */
  binds(request: StopRequest | null): boolean {
    return request?.reason === 'upgrade' && this.#port.isAskedWhileFailing === true
  }

  /** Whether a binding hook has chosen the moment for this release, as at a block height. */
  hasHeld(release: string): boolean {
    return this.#heldRelease === release
  }

  /** The planned switch, if any. One that has been due for `lastingMs` no longer counts as planned. */
  get plannedSwitch(): NodeFaults['plannedSwitch'] {
    const switched = this.#switched
    if (switched !== null && this.#clock.steadyMs() < switched.atMs + times.switchedMs)
      return { release: switched.release, state: 'started' }
    if (this.#planned === null) return undefined
    const { release, dueMs } = this.#planned
    if (dueMs === null) return this.busy === null ? undefined : { release, state: 'held' }
    const isLate = this.#clock.steadyMs() >= dueMs + outageTimes.lastingMs
    return isLate ? undefined : { release, state: 'due' }
  }

  #notePlan(request: StopRequest, answer: HookAnswer): void {
    if (!this.binds(request)) return
    const { release } = request
    if (answer === 'agreed' && this.#planned?.release === release)
      this.#planned = { release, dueMs: this.#planned.dueMs ?? this.#clock.steadyMs() }
    else {
      const isHeld = answer === 'busy' && this.#port.hasIdleRefused === true
      this.#planned = isHeld ? { release, dueMs: null } : null
    }
  }

  get #retryMs(): number {
    return this.#listener.isAppFailing() ? times.failingRetryMs : times.retryMs
  }

  stateFor(request: StopRequest | null): HookState {
    if (request === null || this.#port.timeoutMs === null) return 'agreed'
    if (this.#isRunning) return 'running'
    if (this.#last === null) return 'due'
    const { answer, request: asked, startMs, endMs } = this.#last
    const nowMs = this.#clock.steadyMs()
    // `hooks.before` is asked only about upgrades, but its answer holds for any stop.
    const isAskedAgain = asked.reason === 'upgrade' && request.reason !== 'upgrade'
    if (answer === 'busy' && isAskedAgain && this.busy !== null) return 'busy'
    if (answer === 'busy') return nowMs < startMs + this.#retryMs ? 'busy' : 'due'
    const isSame = asked.op === request.op && asked.reason === request.reason
    if (nowMs >= endMs + times.agreedMs || (answer === 'cancelled' && !isSame)) return 'due'
    // An answer about another stop makes this one wait, or the two would keep replacing each other's answers.
    return answer === 'agreed' && isSame ? 'agreed' : 'running'
  }

  get busy(): BusyView | null {
    const [last, sinceMs, nowMs] = [this.#last, this.#busySinceMs, this.#clock.steadyMs()]
    if (last === null || sinceMs === null) return null
    if (this.#listener.isAppFailing() && !this.binds(last.request)) return null
    if (!this.#isRunning && nowMs >= last.endMs + times.forgetMs) return null
    const forMs = nowMs - sinceMs
    const isStuck = forMs >= (this.#port.timeoutMs ?? Infinity)
    return { forMs, isLasting: last.startMs > sinceMs || isStuck, isStuck }
  }

  /** Repeats the question for an upgrade that has let other nodes go first, and so requests no stop. */
  askAgain(op: number | undefined, { isTurn }: { readonly isTurn: boolean }): void {
    const request = this.#last?.request
    if (request?.reason !== 'upgrade' || request.op !== op) return
    if (this.stateFor(request) === 'due') this.ask(request, { isEarly: !isTurn })
  }

  /** An early answer only tells whether the machine is still busy, and permits nothing. */
  ask(request: StopRequest, { isEarly = false } = {}): void {
    const startMs = this.#clock.steadyMs()
    if (this.busy === null) this.#busySinceMs = null
    this.#run(async (signal) => {
      const answer = await this.#port.ask(
        isEarly ? { ...request, isCheckOnly: true } : request,
        signal
      )
      if (signal.aborted) return
      const endMs = this.#clock.steadyMs()
      this.#last = isEarly && answer !== 'busy' ? null : { request, answer, startMs, endMs }
      if (answer === 'busy' && this.#busySinceMs === null) this.#listener.onBusy()
      if (answer === 'busy' && this.binds(request)) this.#heldRelease = request.release
      this.#notePlan(request, answer)
      this.#busySinceMs = answer === 'busy' ? (this.#busySinceMs ?? startMs) : null
      this.#cancelTimer()
      const dueMs = answer === 'busy' ? startMs + this.#retryMs : endMs + times.agreedMs
      this.#cancelTimer = this.#clock.after(Math.max(1, dueMs - endMs), this.#listener.onChange)
    })
  }

  /** Call it when a stop begins, which uses up the answer. */
  onStop(): void {
    const planned = this.#planned
    this.#switched = planned && { release: planned.release, atMs: this.#clock.steadyMs() }
    this.#last = this.#busySinceMs = this.#planned = null
  }

  #run(task: (signal: AbortSignal) => Promise<void>): void {
    const { signal } = this.#closing
    this.#isRunning = true
    task(signal)
      .finally(() => {
        this.#isRunning = false
        if (!signal.aborted) this.#listener.onChange()
      })
      .catch(inBackground)
  }
}
