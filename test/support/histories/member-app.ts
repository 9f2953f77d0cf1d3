/** The app of a cluster's member, which stops for every upgrade and can break. */
import type { Clock } from '../../../lib/core/base/ports.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import { App, type AppWorld, type Build } from './app.ts'
import type { Checker } from './checker.ts'
import type { Network } from './network.ts'
import type { Server } from './server.ts'

export interface ClusterWorld extends AppWorld<Server> {
  readonly checker: Checker
  count(state: string): void
  log(text: string): void
}

const plannedRollbacks = ['halted', 'aborted', 'suspected-regression', 'operator']

export class MemberApp extends App {
  /** Builds up to this number fail on this server. */
  brokenUpTo = 0
  /** Since when it has been unavailable for a reason of its own; -Infinity if Upswell stopped it. */
  downSinceMs: number | null = null
  busySinceMs: number | null = null
  wasBusy = false
  /** When a process was last declared healthy. */
  healthyMs = -Infinity
  bootedMs = -Infinity
  onUnreadyStop = (): void => undefined
  readonly #network: Network
  readonly #onStop: () => void
  #recoveredMs = -Infinity

  constructor(server: Server, world: ClusterWorld, onStop: () => void) {
    super(server, world)
    this.plan = { handover: 'exclusive' }
    this.#network = world.network
    this.#onStop = onStop
  }

  override boot(clock: Clock, alive = false): void {
    if (!alive) this.bootedMs = this.#network.nowMs
    super.boot(clock, alive)
  }

  override cannotStart(build: Build): boolean {
    return build.number <= this.brokenUpTo || super.cannotStart(build)
  }

  /** The running process exits, and builds up to this number no longer start. */
  break(upTo: number): void {
    this.brokenUpTo = upTo
    for (const slot of ['a', 'b'] as const) {
      if (!this.isUp(slot)) continue
      this.slots[slot] = null
      this.tell({ tag: 'exited', slot, restarting: false })
    }
  }

  /** The running process fails its probe until it is replaced, as without a quorum. */
  failProbe(): void {
    const slot = this.routed!
    this.slots[slot] = { ...this.slots[slot]!, status: 'bad' }
    this.downSinceMs ??= this.#network.nowMs
    this.tell({ tag: 'unhealthy', slot })
  }

  hasFailedSince(sinceMs: number): boolean {
    return this.downSinceMs !== null || this.#recoveredMs >= sinceMs
  }

  protected onServing(): void {
    this.downSinceMs = null
    this.#recoveredMs = this.#network.nowMs
  }

  protected isUp(slot: SlotName): boolean {
    return this.slots[slot]?.status === 'healthy'
  }

  override tell(event: Parameters<App['tell']>[0]): void {
    if (event.tag === 'healthy') this.onServing()
    if (event.tag === 'healthy') this.healthyMs = this.#network.nowMs
    if (event.tag === 'exited') this.crashed.add(this.pointer?.release)
    if (event.tag === 'exited') this.downSinceMs ??= this.#network.nowMs
    super.tell(event)
  }

  override perform(command: Command): boolean {
    if (command.tag === 'end' && this.slots[command.slot]?.status === 'healthy') {
      const { op } = this.state
      const isRollback = op?.state === 'back' && plannedRollbacks.includes(op.reason ?? '')
      if (op?.state === 'cutover' || isRollback) {
        this.#onStop()
        this.downSinceMs = -Infinity
      } else this.downSinceMs ??= this.#network.nowMs
    }
    if (command.tag === 'end' && this.slots[command.slot]?.status === 'bad') this.onUnreadyStop()
    return super.perform(command)
  }
}

export function memberApp({ app }: Server): MemberApp {
  return app as MemberApp
}
