/**
 * Asks the operator's hooks whether the app may be stopped. `hooks.idle` only answers, and is asked
 * about every planned stop. `hooks.before` may take a backup or drain the server, so it never runs
 * again for an upgrade once it has succeeded.
 */
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { Event } from '../../../core/cutover/events.ts'
import { stopsApp } from '../../../core/cutover/guard/app-state.ts'
import type { HookAnswer, StopRequest } from '../../../core/cutover/guard/stop-request.ts'
import type { Home } from '../home/home.ts'
import type { HookMoment } from '../spec/runspec.ts'
import { FinalHook, type FinalHookDeps } from './final-hook.ts'
import {
  callLocalHook,
  logHookFailure,
  recordHookFailure,
  runLocalHook,
  type LocalHookDeps,
  type VersionChange
} from './local-hook.ts'

// When `hooks.before` runs in a handover that stops the app, unless `hooks.beforeWhen` says so. A copy
// is inconsistent while the app runs, and a dump through the stopped app leaves an empty file.

export interface HookMomentDeps {
  readonly disk: Pick<Disk, 'read' | 'makeFolder' | 'writeDurable'>
  readonly home: Pick<Home, 'path'>
}

const moments: readonly HookMoment[] = ['either', 'running', 'stopped']

async function loadHookMoment(deps: HookMomentDeps): Promise<HookMoment> {
  const bytes = await orNull(() => deps.disk.read(pathOf(deps)))
  return moments.find((moment) => bytes !== null && moment === toText(bytes).trim()) ?? 'either'
}

/** A full disk must not keep the app down. */
async function saveHookMoment(deps: HookMomentDeps, moment: HookMoment): Promise<void> {
  await orNull(async () => {
    await deps.disk.makeFolder(dirname(pathOf(deps)), 0o700)
    await deps.disk.writeDurable(pathOf(deps), fromText(`${moment}\n`))
  })
}

function pathOf({ home }: HookMomentDeps): string {
  return join(home.path, 'daemon', 'hook-moment')
}

type OperatorHooksDeps = FinalHookDeps &
  HookMomentDeps & {
    readonly home: Pick<Home, 'gens' | 'tree'>
    readonly emit: (event: Event) => void
  }

/** The exit codes of a shell for a program that it cannot start, or that was killed, begin here. */
const abnormalExitMin = 126
const remedy = 'to choose when it runs, set hooks.beforeWhen to "running" or "stopped"'

export class OperatorHooks {
  readonly final: FinalHook
  readonly #deps: OperatorHooksDeps
  /** The upgrade that `hooks.before` has agreed to. After a crash, it runs again before the flip. */
  #agreedOp: number | null = null
  /** Applies unless `hooks.beforeWhen` is set. */
  #homeMoment: HookMoment = 'either'
  #deferredRelease: string | null = null
  #hasIdleRefused = false

  constructor(deps: OperatorHooksDeps) {
    this.#deps = deps
    this.final = new FinalHook(deps, () => (this.#agreedOp = null))
  }

  async load(): Promise<void> {
    this.#homeMoment = await loadHookMoment(this.#deps)
    await this.final.load()
  }

  /** A hook's time limit, or null if there is none to ask. */
  get timeoutMs(): number | null {
    const { idle, before, timeoutMs } = this.#deps.local().hooks
    return idle === null && before === null ? null : timeoutMs
  }

  get isAskedWhileFailing(): boolean {
    const { idle, idleWhileFailing = false } = this.#deps.local().hooks
    return idle !== null && idleWhileFailing
  }

  /** Whether `hooks.idle` has last refused by its exit code, and so was neither missing nor hung. */
  get hasIdleRefused(): boolean {
    return this.#hasIdleRefused
  }

  /** The release for which `hooks.before` has last exited with a retry code. */
  get deferredRelease(): string | null {
    return this.#deferredRelease
  }

  /** Runs while the app serves. Only `hooks.before` can cancel, and only an upgrade. */
  async ask(request: StopRequest, signal: AbortSignal): Promise<HookAnswer> {
    const { op, reason, release, isCheckOnly } = request
    const change = this.#changeOf(request)
    const tree = this.#deps.home.tree(release)
    const idle = await callLocalHook(this.#deps, 'idle', { ...change, tree }, signal)
    const isBusy = idle.tag === 'retry' || idle.tag === 'failed'
    this.#hasIdleRefused =
      isBusy && !idle.isTimeout && (idle.exitCode ?? Infinity) < abnormalExitMin
    if (isBusy || signal.aborted) return 'busy'
    if (reason !== 'upgrade' || (isCheckOnly && this.#deferredRelease !== release)) return 'agreed'
    const { local, state, log } = this.#deps
    const { op: upgrade } = state()
    const moment =
      upgrade !== null && stopsApp(upgrade) ? (local().hooks.beforeWhen ?? this.#homeMoment) : null
    if (moment === 'stopped') return 'agreed'
    this.#agreedOp = null
    const verdict = await this.#before({ ...change, isCheckOnly }, { local }, signal)
    if (verdict.tag === 'retry') this.#deferredRelease = release
    if (verdict.tag === 'retry' || signal.aborted) return 'busy'
    if (verdict.tag !== 'failed') {
      if (isCheckOnly) return 'agreed'
      if (moment === 'either' && verdict.tag === 'done') await this.#keepRunningMoment()
      this.#agreedOp = op
      return 'agreed'
    }
    // A check, or a first run, may fail only because the state still has a writer.
    if (moment === 'either' && !isCheckOnly && (verdict.exitCode ?? Infinity) < abnormalExitMin) {
      this.#warn(`${verdict.text} while the app ran, and runs again once the app has stopped`)
      return 'agreed'
    }
    logHookFailure(log, 'before', verdict)
    if (isCheckOnly && !verdict.isTimeout) return 'agreed'
    const advice = '; if it needs the app stopped, set hooks.beforeWhen to "stopped"'
    const isUnchosen = moment !== null && local().hooks.beforeWhen === null
    const text = verdict.text + (isUnchosen ? advice : '')
    recordHookFailure(this.#deps, 'before', change, { ...verdict, text })
    this.#deps.emit({ tag: 'failed', op, reason: 'hook' })
    return 'cancelled'
  }

  /** Whether an upgrade may go on. A failing app is not asked ahead, and cannot be busy. */
  async beforeFlip(change: VersionChange): Promise<boolean> {
    if (this.#agreedOp === change.op) return true
    const verdict = await this.#before(change, this.#deps)
    const wasFailing = this.#deps.state().op?.reason === 'baseline-bad'
    if (verdict.tag === 'retry' && wasFailing) return true
    return !recordHookFailure(this.#deps, 'before', change, verdict)
  }

  /** Whether a migration may go on. The state has no writer. */
  async beforeMigration(change: VersionChange): Promise<boolean> {
    const verdict = await this.#before(change, this.#deps)
    if (verdict.tag === 'retry') this.#deferredRelease = change.release
    return !recordHookFailure(this.#deps, 'before', change, verdict)
  }

  async afterTrial(change: VersionChange): Promise<boolean> {
    const hasWorked = await runLocalHook(this.#deps, 'after', change)
    if (this.#deps.local().hooks.after !== null) await this.final.onAfter()
    return hasWorked
  }

  async #before(change: VersionChange, deps: LocalHookDeps, signal?: AbortSignal) {
    return await this.final.aroundBefore(change, () =>
      callLocalHook(deps, 'before', change, signal)
    )
  }

  /** A later failure of such a hook is no reason to stop the app. */
  async #keepRunningMoment(): Promise<void> {
    this.#homeMoment = 'running'
    await saveHookMoment(this.#deps, 'running')
    this.#warn('succeeded while the app ran, so it does not run after the stop')
  }

  #warn(text: string): void {
    this.#deps.log?.('hook-timing', { text: `[hooks] before: ${text}; ${remedy}` })
  }

  #changeOf({ op, reason, release, from }: StopRequest): VersionChange {
    return { op, reason, release, from: from.release, state: this.#deps.home.gens.path(from.gen) }
  }
}
