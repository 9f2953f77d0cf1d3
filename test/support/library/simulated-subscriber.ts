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
  readonly hub: Hub
  readonly disk = new MemoryDisk()
  readonly random: SeededRandom
  readonly isOnline = true
  readonly isFull = false
  readonly events: SubscriptionEvent[] = []
  subscription!: Subscription

  private constructor(hub: Hub, seed: number) {
    this.hub = hub
    this.random = new SeededRandom(seed)
  }

  static async create(options: Partial<SubscribeOptions> = {}): Promise<SimulatedSubscriber> {
    const hub = new Hub(false)
    hub.isShared = true
    await hub.boot()
    await hub.release('good', onePlan)
    return await new SimulatedSubscriber(hub, 1).#open({ invite: hub.invite!, ...options })
  }

  /** Another program in the same network, without an invite. */
  async addFollower(seed: number): Promise<SimulatedSubscriber> {
    return await new SimulatedSubscriber(this.hub, seed).#open({})
  }

  async #open(options: Partial<SubscribeOptions>): Promise<this> {
    const { join: network, versions } = this.hub
    const own = { network, folder: '/simulated/upswell', running: toZ32(versions[0]!.id) }
    const { subscriptionIo } = new SimulatedProcess(this)
    this.subscription = openSubscription(subscriptionIo, { ...own, log: noop, ...options })
    void this.#collect()
    await this.subscription.ready()
    await this.pass(5 * MINUTE)
    return this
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
