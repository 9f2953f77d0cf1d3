/** Keeps track of whether `verify.peer` can run at all, so that a mistake in it is listed as a problem. */
import { errorMessage } from '../../../core/base/errors.ts'
import { MINUTE } from '../../../core/base/units.ts'
import type { PeerRound } from '../../../core/rollout/analysis/declared/peer-test.ts'
import { fromHex } from '../../../core/base/bytes.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { NodePorts } from '../dependencies.ts'
import type { PeerPort } from './peer-port.ts'

interface PeerTestHealthDeps extends Pick<NodePorts, 'clock' | 'log'> {
  readonly port: PeerPort
}

const recheckMs = 10 * MINUTE
const namedMax = 3

export class PeerTestHealth {
  readonly #deps: PeerTestHealthDeps
  #lastRecheck: { readonly release: string; readonly atMs: number } | null = null

  constructor(deps: PeerTestHealthDeps) {
    this.#deps = deps
  }

  /** Takes the tests of the running version before an upgrade. Without any result, nothing is known. */
  async onSelection(release: string, { passed, failed, addressFailure }: PeerRound): Promise<void> {
    const { record } = this.#deps.port.commands
    if (passed.length > 0) await record?.setBroken(null)
    else if (addressFailure !== null)
      await record?.setBroken({ release, command: 'address', cause: addressFailure })
    else if (failed.length > 0) {
      const testers = failed.slice(0, namedMax).map((key) => toShortZ32(fromHex(key)))
      const cause = `failed before the upgrade, on every tester: ${testers.join(' ')}`
      await record?.setBroken({ release, command: 'run', cause })
    }
  }

  /**
   * Members test only during a rollout, so a node with a broken test runs it against itself. A pass shows
   * that the release has repaired the test, or that only a firewall had kept the testers out.
   */
  recheck(settled: string | null, signal: AbortSignal): void {
    const { port, clock, log } = this.#deps
    if (settled === null || (port.commands.record?.broken ?? null) === null) return
    const { release, atMs = 0 } = this.#lastRecheck ?? {}
    if (release === settled && clock.steadyMs() - atMs < recheckMs) return
    this.#lastRecheck = { release: settled, atMs: clock.steadyMs() }
    this.#testItself(settled, signal).catch((error: unknown) =>
      log('peers-not-asked', { error: errorMessage(error) })
    )
  }

  async #testItself(release: string, signal: AbortSignal): Promise<void> {
    const { commands, exchange } = this.#deps.port
    const { record } = commands
    if (exchange === null || (await commands.declaredBy(release))?.peerTest === undefined)
      return await record?.setBroken(null)
    const printed = await commands.address(release, signal)
    if (printed === null) return
    if (printed.failure !== null)
      return await record?.setBroken({ release, command: 'address', cause: printed.failure })
    // Some programs cannot connect to themselves, so this failure alone would prove nothing.
    if (record?.broken?.command !== 'run') return await record?.setBroken(null)
    const tested = await commands.test(release, printed.address, signal, 'this node itself')
    if (tested?.failure === null) await record.setBroken(null)
  }
}
