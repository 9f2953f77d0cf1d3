import { join } from 'node:path'
import { orNull } from '../../../core/base/errors.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { otherSlot } from '../../../core/cutover/step-builder.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/client.ts'
import { listPidFiles, removePidFile, writePidFile } from '../../launcher/process/pid-files.ts'
import { stopDescendants } from '../../launcher/process/stop.ts'
import { newProcessTag } from '../../system/process-tag.ts'
import { signalGroup } from '../../system/deliver-signal.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import type { CommandBounds, RunningApp } from '../runner/runner.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { readInstallation, type HomeContext } from '../spec/installation.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import type { CommandResult } from '../../system/run-bounded.ts'

export interface TestRunnerDeps extends HomeContext {
  readonly failures: FailureRecorder
  readonly runners: RunnerSet
  readonly state: () => CutoverState
  readonly launcher: () => Pick<LauncherClient, 'view'>
}

/** Runs a release's test commands beside the version that serves. */
export class TestRunner {
  readonly #deps: TestRunnerDeps
  readonly #pids: string

  constructor(deps: TestRunnerDeps) {
    this.#deps = deps
    this.#pids = join(deps.home.run, 'verify')
  }

  /** Nobody would read the result of a command that has outlived its daemon. */
  endLeftovers(): void {
    for (const { name, pid, stop } of listPidFiles(this.#pids)) {
      if (pid !== null) signalGroup(pid, 'SIGKILL')
      void stopDescendants(stop?.tag, 0)
      removePidFile(this.#pids, name)
    }
  }

  /** Runs a command in the folder of `release`. */
  async exec(
    app: RunningApp,
    { release, run, timeoutMs }: Hook & { readonly release: string },
    bounds: Pick<CommandBounds, 'signal' | 'variables' | 'onStdout'>
  ): Promise<CommandResult> {
    const { home, runners } = this.#deps
    const paths = { ...app.paths, tree: home.places(release, app.gen).tree }
    const stop = { signal: 'SIGTERM', graceMs: 0, tag: newProcessTag() } as const
    let name = null as string | null
    let hasExited = false
    try {
      const result = await runners.programOf(app.spec).exec({ ...app, paths }, run, {
        timeMs: timeoutMs,
        outputBytesMax: Infinity,
        ...bounds,
        tag: stop.tag,
        onSpawn: (pid) => writePidFile(this.#pids, (name = String(pid)), pid, stop)
      })
      hasExited = !result.end.timedOut && bounds.signal?.aborted !== true
      return result
    } finally {
      // A browser driver that is killed leaves its browser, which has a session of its own.
      if (!hasExited) await stopDescendants(stop.tag, 0)
      if (name !== null) removePidFile(this.#pids, name)
    }
  }

  /** Null unless the release is healthy, and the only one that answers at its addresses. */
  async serving(release: string): Promise<RunningApp | null> {
    const view = await unlessRefused(this.#deps.launcher().view())
    const state = this.#deps.state()
    const { live, slots } = state
    const running = view?.slots[live] ?? null
    const isHealthy = slots[live]?.release === release && versionHealth(state).isServing
    if (running?.status !== 'up' || !isHealthy) return null
    const { gen, pid, ports } = running
    const app = await orNull(() => readInstallation(this.#deps, { release, gen }))
    const other = slots[otherSlot(live)]?.status ?? 'down'
    const isShared = app?.spec.passes === true && other !== 'down' && other !== 'released'
    return app === null || isShared ? null : { ...app, slot: live, pid, ports }
  }
}
