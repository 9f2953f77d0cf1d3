/** An app whose operator's settings can make it fail, or keep releases from it. */
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Command } from '../../../../lib/core/cutover/commands.ts'
import type { Reason } from '../../../../lib/core/cutover/failure-reasons.ts'
import { defaultHandoverPlan } from '../../../../lib/core/cutover/state.ts'
import type { GroupPort } from '../../../../lib/daemon/node/stop-guard/group-port.ts'
import { App, type AppWorld, type Build } from '../app.ts'
import type { NodeHost } from '../server.ts'

export class OperatedApp extends App {
  /** Builds from this number on exit, because of the settings. */
  failsFrom = Infinity
  /** Every release is refused with this reason before it starts. */
  refusal: Reason | null = null
  /** The operator's `hooks.idle` says that the machine is busy. Null without that hook. */
  isBusy: boolean | null = null
  /** The next release command hangs, until somebody stops it. */
  commandHangs = false
  /** The next boot is only that of a new daemon. */
  outlivesDaemon = false
  /** The app's settings differ from those with which it last failed. */
  hasNewSettings = false
  readonly #host: NodeHost
  readonly #world: AppWorld<NodeHost>
  #clock!: Clock
  #migratedOp = -1
  #hungOp = -1

  constructor(host: NodeHost, world: AppWorld<NodeHost>) {
    super(host, world)
    this.#host = host
    this.#world = world
  }

  get wasBusy(): boolean {
    return this.isBusy !== null
  }

  /** The timers of a start, and of a late crash, end with the daemon. */
  get canOutliveDaemon(): boolean {
    const processes = Object.values(this.slots).filter((process) => process !== null)
    return processes.every(
      ({ status, release }) =>
        status === 'healthy' && this.#world.buildOf(release).quality !== 'late'
    )
  }

  override boot(clock: Clock): void {
    this.#clock = clock
    super.boot(clock, this.outlivesDaemon)
    this.outlivesDaemon = false
    if (this.hasNewSettings) this.tell({ tag: 'reconfigured', isByOperator: true })
    this.hasNewSettings = false
  }

  override cannotStart(build: Build): boolean {
    return build.number >= this.failsFrom || super.cannotStart(build)
  }

  /** What the deployer does for `restart`. */
  restart(): void {
    const plan = { ...defaultHandoverPlan, handover: 'overlap', warmMs: MINUTE } as const
    this.tell({ tag: 'apply-settings', plan, mustStopFirst: false, isManual: true })
  }

  /** No release limits how many members may stop, so only the hook is asked. */
  get hookPort(): GroupPort | undefined {
    if (this.isBusy === null) return undefined
    return {
      random: this.#world.network.random,
      hook: { timeoutMs: 10 * MINUTE, ask: async () => (this.isBusy === true ? 'busy' : 'agreed') },
      exchange: { serve: noop, request: noop, answer: noop },
      limitOf: async () => null,
      hasFailedProbe: () => false,
      onBlocked: noop,
      isOutdated: () => false
    }
  }

  /** Whether a release command hangs now, which it does for less than a first install may take. */
  get isMigrating(): boolean {
    return this.#hungOp === this.state.op?.op
  }

  needsReleaseCommand(op: number): boolean {
    return op !== this.#migratedOp
  }

  override perform(command: Command): boolean {
    if (command.tag === 'release-command') this.#runReleaseCommand(command.op, command.release)
    else if (command.tag === 'prepare' && this.refusal !== null) {
      this.#world.onBlocked(command.release)
      this.refused.add(command.release)
      this.tell({ tag: 'failed', op: command.op, reason: this.refusal })
    } else return super.perform(command)
    return true
  }

  #runReleaseCommand(op: number, release: string): void {
    const hangs = this.commandHangs
    this.commandHangs = false
    if (hangs) this.#hungOp = op
    this.#clock.after(hangs ? 3 * MINUTE : 5 * SECOND, () => {
      if (this.state.op?.op !== op) return
      if (hangs) this.#world.onFailure(this.#host, release)
      else this.#migratedOp = op
      const failure = { tag: 'failed', op, reason: 'release-command' } as const
      this.tell(hangs ? failure : { tag: 'release-command-done', op })
    })
  }
}

export function operatedApp({ app }: NodeHost): OperatedApp {
  return app as OperatedApp
}
