/** Runs `hooks.before` while the app still serves, so that a busy machine can finish its work. */
import type { Event } from '../../../core/cutover/events.ts'
import type { HookAnswer, StopRequest } from '../../../core/cutover/guard/stop-request.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { Home } from '../home/home.ts'
import {
  callLocalHook,
  recordHookFailure,
  type LocalHookDeps,
  type VersionChange
} from './local-hook.ts'

interface OperatorHooksDeps extends LocalHookDeps {
  readonly home: Pick<Home, 'gens'>
  readonly state: () => CutoverState
  readonly emit: (event: Event) => void
}

export class OperatorHooks {
  readonly #deps: OperatorHooksDeps
  /** The upgrade that the hook has agreed to. After a crash, it runs again before the flip. */
  #agreedOp: number | null = null

  constructor(deps: OperatorHooksDeps) {
    this.#deps = deps
  }

  /** The hook's time limit, or null if there is no hook. */
  get timeoutMs(): number | null {
    const { before, timeoutMs } = this.#deps.local().hooks
    return before === null ? null : timeoutMs
  }

  /**
   * Only an upgrade can be cancelled. If it migrates the state, the hook runs again once the state
   * has no writer, and it may depend on that, so here only a retry code or a time-out counts.
   */
  async ask(request: StopRequest, signal: AbortSignal): Promise<HookAnswer> {
    const { op, reason, isCheckOnly } = request
    const change = { ...this.#changeOf(request), isCheckOnly }
    const verdict = await callLocalHook(this.#deps, 'before', change, signal)
    if (verdict.tag === 'retry' || signal.aborted) return 'busy'
    const hasFailed = verdict.tag === 'failed'
    if (reason !== 'upgrade') return hasFailed && verdict.isTimeout ? 'busy' : 'agreed'
    if (hasFailed && (!isCheckOnly || verdict.isTimeout)) {
      recordHookFailure(this.#deps, 'before', change, verdict)
      this.#deps.emit({ tag: 'failed', op, reason: 'hook' })
      return 'cancelled'
    }
    if (!isCheckOnly) this.#agreedOp = op
    return 'agreed'
  }

  /** Lets `hooks.after` undo what `hooks.before` did for a restart or rollback. */
  async finish(request: StopRequest, signal: AbortSignal): Promise<void> {
    await callLocalHook(this.#deps, 'after', this.#changeOf(request), signal)
  }

  /** Whether an upgrade may go on. A failing app is not asked ahead, and cannot be busy. */
  async beforeFlip(change: VersionChange): Promise<boolean> {
    if (this.#agreedOp === change.op) return true
    const verdict = await callLocalHook(this.#deps, 'before', change)
    const wasFailing = this.#deps.state().op?.reason === 'baseline-bad'
    if (verdict.tag === 'retry' && wasFailing) return true
    return !recordHookFailure(this.#deps, 'before', change, verdict)
  }

  #changeOf({ op, reason, release, from }: StopRequest): VersionChange {
    return { op, reason, release, from: from.release, state: this.#deps.home.gens.path(from.gen) }
  }
}
