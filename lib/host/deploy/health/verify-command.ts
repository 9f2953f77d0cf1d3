import { join } from 'node:path'
import { orNull } from '../../../core/base/errors.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { otherSlot } from '../../../core/cutover/step-builder.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import type { VerifyPort, VerifyResult } from '../../../core/rollout/analysis/verification.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/launcher-client.ts'
import { listPidFiles, removePidFile, writePidFile } from '../../launcher/pid-files.ts'
import { stopDescendants } from '../../launcher/process-group.ts'
import { newProcessTag } from '../../system/process-tag.ts'
import { describeExit } from '../../system/run-bounded.ts'
import { signalGroup } from '../../system/signal-group.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import type { RunningApp } from '../runner/runner.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { readInstallation, type HomeContext } from '../spec/installation.ts'
import { readOtaJson } from '../spec/runspec.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import { WorkerTests } from './worker-tests.ts'
import { isSelected } from '../spec/processes.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'

export interface VerifyCommandDeps extends HomeContext {
  readonly failures: FailureRecorder
  readonly runners: RunnerSet
  readonly state: () => CutoverState
  readonly launcher: () => Pick<LauncherClient, 'view'>
}

/** A command, and the release whose folder has its files. */
interface Test extends Hook {
  readonly release: string
  /** Whether that release has a port. */
  readonly listens: boolean
}

/** Runs the `verify` command of `ota.json` against the version that serves. */
export class VerifyCommand implements VerifyPort {
  readonly #deps: VerifyCommandDeps
  readonly #pids: string
  readonly #workerTests: WorkerTests

  constructor(deps: VerifyCommandDeps) {
    this.#deps = deps
    this.#workerTests = new WorkerTests(deps)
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

  /**
   * The old version passes if it passes either its own command or the new release's. The new one
   * may ask for a route that the old version lacks, and its own may be what the release corrects.
   */
  async run(release: string, target: string, signal: AbortSignal): Promise<VerifyResult | null> {
    const app = await this.#serving(target)
    if (app === null) return null
    const tests = await this.#testsOf([...new Set([target, release])])
    const hasOwnCommand = tests[0]?.release === target
    let failure = 'could not be read from ota.json'
    for (const test of tests) {
      const lacksWeb = test.listens && !isSelected(app.spec, mainProcess)
      if (lacksWeb && test.run.some((word) => word.includes('${PORT'))) return this.#skip(test)
      const { end, output } = await this.#exec(app, test, signal)
      if (signal.aborted) return null
      if (end.exit === 0 && !end.timedOut) {
        if (lacksWeb) await this.#workerTests.add(test)
        this.#deps.log('verify-passed', { release: test.release, against: target })
        if (target === release) this.#deps.failures.clear(release, 'hook')
        return { failure: null, hasOwnCommand }
      }
      // A process that was stopped or replaced meanwhile has not been tested.
      if ((await this.#serving(target))?.pid !== app.pid) return null
      if (lacksWeb && !(await this.#workerTests.has(test))) return this.#skip(test)
      failure = describeExit(end, test.timeoutMs)
      const message = `verify.run ${failure}`
      this.#deps.log('verify-failed', { release: test.release, against: target, message })
      if (target !== release) continue
      const exit = { exitCode: end.exit, signal: end.signal }
      this.#deps.failures.record({ release, source: 'hook', message, output, ...exit })
    }
    return { failure, hasOwnCommand }
  }

  #skip({ release }: Test): VerifyResult {
    const text = 'verify.run does not count here: it has never passed without the web process'
    this.#deps.log('verify-skipped', { release, text })
    return { failure: null, hasOwnCommand: false, isSkipped: true }
  }

  async #exec(app: RunningApp, { release, run, timeoutMs }: Test, signal: AbortSignal) {
    const { home, runners } = this.#deps
    const paths = { ...app.paths, tree: home.places(release, app.gen).tree }
    const stop = { signal: 'SIGTERM', graceMs: 0, tag: newProcessTag() } as const
    let name: string | null = null
    let hasExited = false
    try {
      const result = await runners.programOf(app.spec).exec({ ...app, paths }, run, {
        timeMs: timeoutMs,
        outputBytesMax: Infinity,
        signal,
        tag: stop.tag,
        onSpawn: (pid) => writePidFile(this.#pids, (name = String(pid)), pid, stop)
      })
      hasExited = !result.end.timedOut && !signal.aborted
      return result
    } finally {
      // A browser driver that is killed leaves its browser, which has a session of its own.
      if (!hasExited) await stopDescendants(stop.tag, 0)
      if (name !== null) removePidFile(this.#pids, name)
    }
  }

  /** Null unless the release is healthy, and the only one that answers at its addresses. */
  async #serving(release: string): Promise<RunningApp | null> {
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

  /** Leaves out a release that has no command, or whose folder has been removed. */
  async #testsOf(releases: readonly string[]): Promise<readonly Test[]> {
    const { disk, home } = this.#deps
    const tests: Test[] = []
    for (const release of releases) {
      const ota = await orNull(() => readOtaJson(disk, home.tree(release)))
      if (ota?.verify !== undefined)
        tests.push({ ...ota.verify, release, listens: ota.listen.length > 0 })
    }
    return tests
  }
}
