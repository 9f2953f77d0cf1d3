/** A program that uses `subscribe`, on a virtual clock, with the first release installed. */
import { noop } from '../../../lib/core/base/noop.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { openSubscription } from '../../../lib/library/subscribe/open-subscription.ts'
import type {
  SubscribeOptions,
  Subscription,
  SubscriptionEvent
} from '../../../lib/library/subscribe/subscribe-types.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { MemoryDisk } from '../core/memory-disk.ts'
import { Hub, type Version } from '../histories/updaters/hub.ts'
import { SimulatedProcess, type Machine } from '../histories/updaters/machine.ts'

export const onePlan: Policy = compilePlan('small', { nodes: 1 })

export class SimulatedSubscriber implements Machine {
  readonly hub = new Hub(false)
  readonly disk = new MemoryDisk()
  readonly random = new SeededRandom(1)
  readonly isOnline = true
  readonly isFull = false
  readonly events: SubscriptionEvent[] = []
  subscription!: Subscription

  static async create(options: Partial<SubscribeOptions> = {}): Promise<SimulatedSubscriber> {
    const program = new SimulatedSubscriber()
    const { hub } = program
    hub.isShared = true
    await hub.boot()
    const running = toZ32((await hub.release('good', onePlan)).id)
    const own = { network: hub.join, folder: '/simulated/upswell', invite: hub.invite!, running }
    const { subscriptionIo } = new SimulatedProcess(program)
    program.subscription = openSubscription(subscriptionIo, { ...own, log: noop, ...options })
    void program.#collect()
    await program.subscription.ready()
    await program.pass(5 * MINUTE)
    return program
  }

  turns({ label }: Version): number {
    return this.events.filter((event) => event.tag === 'turn' && event.release.label === label)
      .length
  }

  async pass(ms: number, isDone = (): boolean => false): Promise<void> {
    const { clock } = this.hub
    const endMs = clock.wallMs() + ms
    do await new Promise(setImmediate)
    while (!isDone() && clock.step(endMs))
  }

  async #collect(): Promise<void> {
    for await (const event of this.subscription) this.events.push(event)
  }
}
