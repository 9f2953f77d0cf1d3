/**
 * Runs a release's own test, the `verify` command of `ota.json`, against the new or the old version. On a
 * server that runs only workers, a failure counts only if the command has passed before without the web
 * process.
 */

import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { MIB } from '../../../core/base/units.ts'
import * as json from '../../../core/records/json-format.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import type { Argv, Hook } from '../../../core/records/ota-json/types.ts'
import type { VerifyPort, VerifyResult } from '../../../core/rollout/analysis/checks/verify.ts'
import { describeExit } from '../../system/run-bounded.ts'
import type { Site } from '../spec/installation.ts'
import { isSelected } from '../spec/processes.ts'
import { readOtaJson } from '../spec/runspec.ts'
import { TestRunner, type TestRunnerDeps } from './test-runner.ts'

const fileFormat = json.struct({ v: json.oneOf(1), commands: json.array(json.string) })
const keptMax = 4
const scriptBytesMax = MIB

interface ReleaseTest {
  readonly release: string
  readonly run: Argv
}

/**
 * Remembers the `verify` commands that have passed on a server without the web process. A script
 * does not show whether it tests that process or the workers, but a pass without it does.
 */
class WorkerTests {
  readonly #disk: Site['disk']
  readonly #home: Site['home']
  readonly #path: string

  constructor({ disk, home }: Site) {
    this.#home = home
    this.#disk = disk
    this.#path = join(home.path, 'daemon', 'worker-tests.json')
  }

  async has(test: ReleaseTest): Promise<boolean> {
    return (await this.#read()).includes(await this.#hash(test))
  }

  async add(test: ReleaseTest): Promise<void> {
    if (await this.has(test)) return
    const commands = [...(await this.#read()), await this.#hash(test)].slice(-keptMax)
    const bytes = fromText(json.stringify(fileFormat, { v: 1, commands }))
    await orNull(() => this.#disk.makeFolder(dirname(this.#path), 0o700))
    await orNull(() => this.#disk.writeDurable(this.#path, bytes))
  }

  /** Covers the release's files that the command names: a changed script may test the web process. */
  async #hash({ release, run }: ReleaseTest): Promise<string> {
    const hash = createHash('sha256').update(JSON.stringify(run))
    for (const word of run) {
      const path = join(this.#home.tree(release), word)
      hash.update((await orNull(() => this.#disk.read(path, scriptBytesMax))) ?? '')
    }
    return hash.digest('hex')
  }

  async #read(): Promise<readonly string[]> {
    const bytes = await orNull(() => this.#disk.read(this.#path))
    return (bytes && json.parseOr(fileFormat, toText(bytes), () => null))?.commands ?? []
  }
}

/** A command, and the release whose folder has its files. */
interface Test extends Hook {
  readonly release: string
  /** Whether that release has a port. */
  readonly listens: boolean
}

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
