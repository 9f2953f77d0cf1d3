/**
 * Asks the operator's hooks whether the app may be stopped. `hooks.idle` only answers, and is asked
 * about every planned stop. `hooks.before` may take a backup or drain the server, so it runs once for
 * an upgrade, and again only after it has itself asked to wait.
 */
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
  /** The upgrade that `hooks.before` has agreed to. After a crash, it runs again before the flip. */
  #agreedOp: number | null = null
  #deferredRelease: string | null = null

  constructor(deps: OperatorHooksDeps) {
    this.#deps = deps
  }

  /** A hook's time limit, or null if there is none to ask. */
  get timeoutMs(): number | null {
    const { idle, before, timeoutMs } = this.#deps.local().hooks
    return idle === null && before === null ? null : timeoutMs
  }

  /** The release for which `hooks.before` has last exited with a retry code. */
  get deferredRelease(): string | null {
    return this.#deferredRelease
  }

  /** Runs while the app serves. Only `hooks.before` can cancel, and only an upgrade. */
  async ask(request: StopRequest, signal: AbortSignal): Promise<HookAnswer> {
    const { op, reason, release, isCheckOnly } = request
    const change = this.#changeOf(request)
    const idle = await callLocalHook(this.#deps, 'idle', change, signal)
    if (idle.tag === 'retry' || idle.tag === 'failed' || signal.aborted) return 'busy'
    if (reason !== 'upgrade' || (isCheckOnly && this.#deferredRelease !== release)) return 'agreed'
    const verdict = await callLocalHook(this.#deps, 'before', { ...change, isCheckOnly }, signal)
    if (verdict.tag === 'retry') this.#deferredRelease = release
    if (verdict.tag === 'retry' || signal.aborted) return 'busy'
    // A check may fail only because the state still has a writer.
    if (verdict.tag === 'failed' && (!isCheckOnly || verdict.isTimeout)) {
      recordHookFailure(this.#deps, 'before', change, verdict)
      this.#deps.emit({ tag: 'failed', op, reason: 'hook' })
      return 'cancelled'
    }
    if (!isCheckOnly) this.#agreedOp = op
    return 'agreed'
  }

  /** Whether an upgrade may go on. A failing app is not asked ahead, and cannot be busy. */
  async beforeFlip(change: VersionChange): Promise<boolean> {
    if (this.#agreedOp === change.op) return true
    const verdict = await callLocalHook(this.#deps, 'before', change)
    const wasFailing = this.#deps.state().op?.reason === 'baseline-bad'
    if (verdict.tag === 'retry' && wasFailing) return true
    return !recordHookFailure(this.#deps, 'before', change, verdict)
  }

  /** Whether a migration may go on. The state has no writer. */
  async beforeMigration(change: VersionChange): Promise<boolean> {
    const verdict = await callLocalHook(this.#deps, 'before', change)
    if (verdict.tag === 'retry') this.#deferredRelease = change.release
    return !recordHookFailure(this.#deps, 'before', change, verdict)
  }

  #changeOf({ op, reason, release, from }: StopRequest): VersionChange {
    return { op, reason, release, from: from.release, state: this.#deps.home.gens.path(from.gen) }
  }
}
