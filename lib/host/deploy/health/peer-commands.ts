import { orNull } from '../../../core/base/errors.ts'
import { addressBytesMax, addressFault } from '../../../core/records/frames/peer-test.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { describeExit } from '../../system/run-bounded.ts'
import type { CommandBounds } from '../runner/runner.ts'
import { isSelected } from '../spec/processes.ts'
import { readOtaJson } from '../spec/runspec.ts'
import { PeerTestRecord } from './peer-test-record.ts'
import { TestRunner, type TestRunnerDeps } from './test-runner.ts'

/** `failure` says how the command failed, and is null for a pass. */
interface Outcome {
  readonly failure: string | null
  /** The last lines of a command that has failed. */
  readonly output?: string
}

/**
 * Runs the two commands of `verify.peer`. Each gives null if there is no result: the release has no
 * such command, its app did not serve from start to end, or `signal` has aborted.
 */
export class PeerCommands {
  readonly record: PeerTestRecord
  readonly #deps: TestRunnerDeps
  readonly #runner: TestRunner

  constructor(deps: TestRunnerDeps) {
    this.#deps = deps
    this.record = new PeerTestRecord(deps)
    this.#runner = new TestRunner(deps)
  }

  /** Null if the release's folder is gone or damaged. */
  async declaredBy(release: string): Promise<Pick<OtaJson, 'metrics' | 'peerTest'> | null> {
    const { disk, home } = this.#deps
    return await orNull(() => readOtaJson(disk, home.tree(release)))
  }

  async address(
    release: string,
    signal: AbortSignal
  ): Promise<(Outcome & { readonly address: string }) | null> {
    let printed = ''
    const onStdout = (text: string): void => {
      if (printed.length <= 2 * addressBytesMax) printed += text
    }
    const outcome = await this.#run(release, 'address', { signal, onStdout })
    if (outcome === null) return null
    const address = printed.replaceAll('\r\n', '\n').trim()
    const fault = addressFault(address)
    const failure = outcome.failure ?? (fault && `printed ${fault}`)
    if (failure === null) return { address, failure }
    const { output } = outcome
    const message = `verify.peer.address ${failure}`
    await this.record.addFailure({ release, command: 'address', message, output })
    return { address, failure, output }
  }

  /** `target` says whose address it is, for the record of a failure. */
  async test(
    release: string,
    address: string,
    signal: AbortSignal,
    target?: string
  ): Promise<Outcome | null> {
    const outcome = await this.#run(release, 'run', { signal, variables: { OTA_PEER: address } })
    if (outcome === null || outcome.failure === null) return outcome && { failure: null }
    const { failure, output, hasStarted } = outcome
    const peer = hasStarted ? 'another node, which NAT or a firewall may hide,' : 'another node'
    const message = `verify.peer.run against ${target ?? peer} ${failure}`
    await this.record.addFailure({ release, command: 'run', message, output })
    return { failure, output }
  }

  async #run(
    release: string,
    command: 'address' | 'run',
    bounds: Pick<CommandBounds, 'signal' | 'variables' | 'onStdout'>
  ): Promise<(Required<Outcome> & { readonly hasStarted: boolean }) | null> {
    const test = (await this.declaredBy(release))?.peerTest
    const app = await this.#runner.serving(release)
    if (test === undefined || app === null || !isSelected(app.spec, mainProcess)) return null
    const { timeoutMs } = test
    const { end, output } = await this.#runner.exec(
      app,
      { release, run: test[command], timeoutMs },
      bounds
    )
    const isUndisturbed = (await this.#runner.serving(release))?.pid === app.pid
    if (bounds.signal?.aborted === true || !isUndisturbed) return null
    return {
      failure: end.exit === 0 && !end.timedOut ? null : describeExit(end, timeoutMs),
      output,
      // A shell's codes for a program that is missing or not executable.
      hasStarted: end.exit !== 126 && end.exit !== 127
    }
  }
}
