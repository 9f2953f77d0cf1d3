/**
 * Records why other nodes cannot run the `verify.peer` command against this one. Usually NAT or a firewall
 * keeps them out (`unreached`), which is normal. A mistake in the command (`broken`) is listed as a problem.
 */
import { fromHex } from '../../../core/base/bytes.ts'
import { errorMessage } from '../../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { failedPeerTestText } from '../../../core/problems/node.ts'
import { unreachableText } from '../../../core/records/node-faults.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import type { NodePorts } from '../dependencies.ts'
import type { PeerAsker, Selection, Subject } from './peer-asker.ts'
import type { PeerPort } from './peer-port.ts'

interface PeerTestHealthDeps extends Pick<NodePorts, 'clock' | 'log'> {
  readonly port: PeerPort
  readonly asker: Pick<PeerAsker, 'findTesters'>
}

const recheckMs = 10 * MINUTE
/** A mistake in a command shows at once. A test that hangs is waiting for a connection. */
const ownTestMs = 5 * SECOND
const namedMax = 3

export class PeerTestHealth {
  readonly #deps: PeerTestHealthDeps
  #lastRecheck: { readonly release: string; readonly atMs: number } | null = null

  constructor(deps: PeerTestHealthDeps) {
    this.#deps = deps
  }

  /** Whether an upgrade would again wait for tests that time out. `recheck` notices when they no longer do. */
  get skipsSelection(): boolean {
    return this.#deps.port.commands.record?.unreached?.isSlow === true
  }

  /** Why members have not tested the version `previous`, if that is known. */
  whyUntested(previous: string): string | null {
    const { broken = null, unreached = null } = this.#deps.port.commands.record ?? {}
    if (broken?.release !== previous) return unreached && unreachableText
    return broken.command === 'run' ? failedPeerTestText : `verify.peer.address ${broken.cause}`
  }

  /** Records how the search for testers went, in which nodes test the version before the upgrade. */
  async onSelection({ running: release, signal }: Subject, selection: Selection): Promise<void> {
    const { passed, failed, addressFailure, isSlow = false } = selection
    const { record } = this.#deps.port.commands
    if (passed.length > 0) return await this.#forget()
    if (addressFailure !== null)
      return await record?.setBroken({ release, command: 'address', cause: addressFailure })
    if (failed.length === 0) return
    await record?.setUnreached({ isSlow })
    const testers = failed.slice(0, namedMax).map((key) => toShortZ32(fromHex(key)))
    const cause = `failed before the upgrade, on every tester: ${testers.join(' ')}`
    const isInDoubt = await this.#failsAtOnce(release, signal)
    await record?.setBroken(isInDoubt ? { release, command: 'run', cause } : null)
  }

  /** Members test only during a rollout, so a node that they could not test looks again once it has settled. */
  recheck(settled: string | null, signal: AbortSignal): void {
    const { port, clock, log } = this.#deps
    const { broken = null, unreached = null } = port.commands.record ?? {}
    if (settled === null || (broken === null && unreached === null)) return
    const { release, atMs = 0 } = this.#lastRecheck ?? {}
    const isNew = release !== settled
    if (!isNew && (broken === null || clock.steadyMs() - atMs < recheckMs)) return
    this.#lastRecheck = { release: settled, atMs: clock.steadyMs() }
    this.#lookAgain(settled, signal, isNew).catch((error: unknown) =>
      log('peers-not-asked', { error: errorMessage(error) })
    )
  }

  async #lookAgain(release: string, signal: AbortSignal, isNew: boolean): Promise<void> {
    const { port, asker } = this.#deps
    const { commands, exchange } = port
    if (exchange === null || (await commands.declaredBy(release))?.peerTest === undefined)
      return await this.#forget()
    if (commands.record?.broken) await this.#testItself(release, signal)
    if (!isNew || !this.skipsSelection) return
    // The members that have yet to upgrade answer, and no upgrade waits for them.
    const subject = { release, previous: release, running: release, signal }
    const { passed } = await asker.findTesters(subject)
    if (passed.length > 0) await this.#forget()
  }

  async #forget(): Promise<void> {
    const { record } = this.#deps.port.commands
    await record?.setBroken(null)
    await record?.setUnreached(null)
  }

  async #failsAtOnce(release: string, signal: AbortSignal): Promise<boolean> {
    const { port, clock } = this.#deps
    const late = new AbortController()
    const cancel = clock.after(ownTestMs, () => late.abort())
    const bounded = AbortSignal.any([signal, late.signal])
    try {
      const printed = await port.commands.address(release, bounded)
      if (printed?.failure !== null) return false
      const tested = await port.commands.test(release, printed.address, bounded, 'this node itself')
      return tested !== null && tested.failure !== null
    } finally {
      cancel()
    }
  }

  /** A pass shows that the release has repaired the test. */
  async #testItself(release: string, signal: AbortSignal): Promise<void> {
    const { commands } = this.#deps.port
    const { record } = commands
    const printed = await commands.address(release, signal)
    if (printed === null) return
    if (printed.failure !== null)
      return await record?.setBroken({ release, command: 'address', cause: printed.failure })
    // Some programs cannot connect to themselves, so this failure alone would prove nothing.
    if (record?.broken?.command !== 'run') return await record?.setBroken(null)
    const tested = await commands.test(release, printed.address, signal, 'this node itself')
    if (tested?.failure === null) await this.#forget()
  }
}
