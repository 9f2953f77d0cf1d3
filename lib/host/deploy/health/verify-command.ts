import { orNull } from '../../../core/base/errors.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import type { VerifyPort, VerifyResult } from '../../../core/rollout/analysis/checks/verify.ts'
import { describeExit } from '../../system/run-bounded.ts'
import { readOtaJson } from '../spec/runspec.ts'
import { WorkerTests } from './worker-tests.ts'
import { isSelected } from '../spec/processes.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import { TestRunner, type TestRunnerDeps } from './test-runner.ts'

/** A command, and the release whose folder has its files. */
interface Test extends Hook {
  readonly release: string
  /** Whether that release has a port. */
  readonly listens: boolean
}

/** Runs the `verify` command of `ota.json` against the version that serves. */
export class VerifyCommand implements VerifyPort {
  readonly #deps: TestRunnerDeps
  readonly #runner: TestRunner
  readonly #workerTests: WorkerTests

  constructor(deps: TestRunnerDeps) {
    this.#deps = deps
    this.#workerTests = new WorkerTests(deps)
    this.#runner = new TestRunner(deps)
  }

  /**
   * The old version passes if it passes either its own command or the new release's. The new one
   * may ask for a route that the old version lacks, and its own may be what the release corrects.
   */
  async run(release: string, target: string, signal: AbortSignal): Promise<VerifyResult | null> {
    const app = await this.#runner.serving(target)
    if (app === null) return null
    const tests = await this.#testsOf([...new Set([target, release])])
    const hasOwnCommand = tests[0]?.release === target
    let failure = 'could not be read from ota.json'
    for (const test of tests) {
      const lacksWeb = test.listens && !isSelected(app.spec, mainProcess)
      if (lacksWeb && test.run.some((word) => word.includes('${PORT'))) return this.#skip(test)
      const { end, output } = await this.#runner.exec(app, test, { signal })
      if (signal.aborted) return null
      if (end.exit === 0 && !end.timedOut) {
        if (lacksWeb) await this.#workerTests.add(test)
        this.#deps.log('verify-passed', { release: test.release, against: target })
        if (target === release) this.#deps.failures.clear(release, 'hook')
        return { failure: null, hasOwnCommand }
      }
      // A process that was stopped or replaced meanwhile has not been tested.
      if ((await this.#runner.serving(target))?.pid !== app.pid) return null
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
