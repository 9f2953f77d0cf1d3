/**
 * Runs `hooks.finally`, which undoes what `hooks.before` did, once an app serves again. The last run of
 * `before` is kept in `daemon/before-hook.json`, so that the undoing survives a crash or a reboot.
 */
import { dirname, join } from 'node:path'
import { backoffMs } from '../../../core/base/backoff.ts'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { DAY, HOUR, MINUTE } from '../../../core/base/units.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import {
  hasStarted,
  upgradeOutcome,
  upgradeOutcomes,
  type UpgradeOutcome
} from '../../../core/cutover/upgrade-outcome.ts'
import * as json from '../../../core/records/json-format.ts'
import type { Home } from '../home/home.ts'
import { callLocalHook, type LocalHookDeps, type VersionChange } from './local-hook.ts'

const runFormat = json.struct(
  {
    op: json.number,
    release: json.string,
    from: json.string,
    state: json.string,
    atMs: json.number,
    wasStarted: json.boolean,
    /** What `hooks.finally` has been told so far. */
    told: json.nullable(json.oneOf(...upgradeOutcomes))
  },
  { v: 1 }
)
type BeforeRun = json.Infer<typeof runFormat>

/** A busy `before` runs every minute, and a success counts for a minute. After this, the upgrade is waiting for something else. */
const imminentMs = 3 * MINUTE
const retryBackoff = { leastMs: MINUTE, mostMs: HOUR }
/** Long enough for an operator who looks once a week. */
const shownForMs = 7 * DAY

/** A run of `hooks.before` that no hook has undone, although an app serves. */
export type UnfollowedHook = {
  readonly release: string
  readonly atMs: number
  readonly outcome: UpgradeOutcome
  /** How `hooks.finally` has failed; null if it is not set. */
  readonly failure: string | null
}

export interface FinalHookDeps extends LocalHookDeps {
  readonly clock: Clock
  readonly disk: Pick<Disk, 'read' | 'makeFolder' | 'writeDurable' | 'remove'>
  readonly home: Pick<Home, 'path'>
  readonly state: () => CutoverState
}

export class FinalHook {
  readonly #deps: FinalHookDeps
  readonly #path: string
  /** `before` and `finally` never run at the same time. */
  readonly #hooks = new SerialQueue()
  readonly #writes = new SerialQueue()
  readonly #closing = new AbortController()
  readonly #onUndone: () => void
  #run: BeforeRun | null = null
  /** Steady time. A new daemon runs `before` again, so this is not stored. */
  #imminentUntilMs = -Infinity
  #failure: { readonly text: string; readonly count: number; readonly dueMs: number } | null = null
  #isChecking = false
  #cancelTimer = noop

  constructor(deps: FinalHookDeps, onUndone: () => void) {
    this.#deps = deps
    this.#onUndone = onUndone
    this.#path = join(deps.home.path, 'daemon', 'before-hook.json')
  }

  /** A missing or damaged file counts as empty. */
  async load(): Promise<void> {
    const bytes = await orNull(() => this.#deps.disk.read(this.#path))
    this.#run = bytes && json.parseOr(runFormat, toText(bytes), () => null)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#cancelTimer()
    await this.#writes.idle()
  }

  get unfollowed(): UnfollowedHook | null {
    const [run, outcome] = [this.#run, this.#outcome]
    if (run === null || outcome === null || run.told !== null) return null
    const { release, atMs } = run
    if (this.#isSet) return this.#failure && { release, atMs, outcome, failure: this.#failure.text }
    // `hooks.after` follows at the end of the trial. Without it, a good upgrade has nothing to undo.
    const { state, local } = this.#deps
    const isInOrder = state().op?.op === run.op || local().hooks.after === null
    if ((outcome === 'upgraded' && isInOrder) || this.#deps.clock.wallMs() - atMs > shownForMs)
      return null
    return { release, atMs, outcome, failure: null }
  }

  /** Wraps a run of `hooks.before`. It is recorded first, since a hook can fail halfway. */
  async aroundBefore<T>(change: VersionChange, runHook: () => Promise<T>): Promise<T> {
    const { clock, local } = this.#deps
    if (local().hooks.before === null) return await runHook()
    return await this.#hooks.run(async () => {
      const { op, release, from, state } = change
      const run = { op, release, from, state, atMs: clock.wallMs() }
      this.#failure = null
      this.#imminentUntilMs = Infinity
      await this.#save({ ...run, wasStarted: false, told: null })
      try {
        return await runHook()
      } finally {
        this.#imminentUntilMs = clock.steadyMs() + imminentMs
        this.#checkAfter(imminentMs)
      }
    })
  }

  /** Without `hooks.finally`, `hooks.after` is the hook that follows. */
  async onAfter(): Promise<void> {
    if (!this.#isSet && this.#run !== null) await this.#save(null)
  }

  /** Call it whenever the state has changed. */
  check(): void {
    const run = this.#run
    if (run === null || this.#closing.signal.aborted) return
    const state = this.#deps.state()
    if (!run.wasStarted && hasStarted(state, run.release))
      this.#save({ ...run, wasStarted: true }).catch(inBackground)
    const outcome = this.#outcome
    if (outcome === null || this.#isChecking) return
    if (run.told === outcome) {
      if (state.op?.op !== run.op) this.#save(null).catch(inBackground)
      return
    }
    if (!this.#isSet || this.#deps.clock.steadyMs() < (this.#failure?.dueMs ?? -Infinity)) return
    this.#isChecking = true
    this.#hooks
      .run(async () => await this.#tell())
      .finally(() => (this.#isChecking = false))
      .then(() => this.check(), inBackground)
  }

  get #isSet(): boolean {
    return this.#deps.local().hooks.finally !== undefined
  }

  get #outcome(): UpgradeOutcome | null {
    const { clock, state } = this.#deps
    const isImminent = clock.steadyMs() < this.#imminentUntilMs
    return this.#run && upgradeOutcome(state(), this.#run, { isImminent })
  }

  async #tell(): Promise<void> {
    const [run, outcome, { signal }] = [this.#run, this.#outcome, this.#closing]
    if (run === null || outcome === null || run.told === outcome || signal.aborted) return
    this.#onUndone()
    const result = await callLocalHook(this.#deps, 'finally', { ...run, outcome }, signal)
    if (signal.aborted) return
    // A second run only reports a rollback, and may find nothing left to undo.
    if (result.tag === 'done' || run.told !== null) {
      this.#failure = null
      this.#deps.log?.('hook-finally', { release: run.release, outcome })
      return await this.#save({ ...(this.#run ?? run), told: outcome })
    }
    const count = (this.#failure?.count ?? 0) + 1
    const delayMs = backoffMs(result.tag === 'retry' ? 1 : count, retryBackoff)
    const text = result.tag === 'failed' ? result.text : 'asked to be retried later'
    this.#failure = { text, count, dueMs: this.#deps.clock.steadyMs() + delayMs }
    this.#checkAfter(delayMs)
  }

  #checkAfter(delayMs: number): void {
    this.#cancelTimer()
    if (this.#closing.signal.aborted) return
    // A timer may fire a moment before the steady clock has passed its time.
    this.#cancelTimer = this.#deps.clock.after(delayMs + 100, () => this.check())
  }

  /** A full disk must not keep the app down, so the run may stay in memory only. */
  async #save(run: BeforeRun | null): Promise<void> {
    const { disk } = this.#deps
    this.#run = run
    const write = async (): Promise<void> => {
      if (run === null) return await disk.remove(this.#path)
      await disk.makeFolder(dirname(this.#path), 0o700)
      await disk.writeDurable(this.#path, fromText(`${json.stringify(runFormat, run)}\n`))
    }
    await this.#writes.run(async () => await orNull(write))
  }
}
