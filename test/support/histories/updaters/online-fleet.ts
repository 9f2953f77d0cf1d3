/** Programs that stay online and record `errors`: the real library, on a virtual clock. */
import { noop } from '../../../../lib/core/base/noop.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { compilePlan, type Preset } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { openSubscription } from '../../../../lib/library/subscribe/open-subscription.ts'
import { AppUpdater } from '../../../../lib/library/updater/updater.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { MemoryDisk } from '../../core/memory-disk.ts'
import { Hub, type Version } from './hub.ts'
import { SimulatedProcess, type Machine } from './machine.ts'

export const apis = ['subscribe', 'updater'] as const

interface OnlineOptions {
  readonly seed: number
  readonly api: (typeof apis)[number]
  readonly size?: number
  readonly isOpen?: boolean
  /** Further programs, without an invite. */
  readonly followers?: number
  /** Operations a second in each program. */
  readonly rate?: number
  /** The share of operations that fail in the first release. */
  readonly failedShare?: number
}

const plans = ['intermittent', 'auto', 'urgent', 'small'] as const
const batchMs = 5 * SECOND

/** Follows the guide's launchers, which switch versions without a restart. */
class OnlineProgram implements Machine {
  readonly disk = new MemoryDisk()
  readonly isOnline = true
  isFull = false
  readonly hub: Hub
  readonly random: SeededRandom
  /** The label of each version that it has loaded, oldest first. */
  readonly loaded: string[] = []
  metric: (name: string, value: number) => void = noop
  /** Called for each `update` event, before the switch. */
  onUpdate: (updater: AppUpdater) => void = noop
  #process: SimulatedProcess | null = null

  constructor(hub: Hub, seed: number) {
    this.hub = hub
    this.random = new SeededRandom(seed)
  }

  get runs(): string | undefined {
    return this.loaded.at(-1)
  }

  quit(): void {
    this.#process?.exit('ok')
    this.#process = null
    this.metric = noop
  }

  /** Kills the process before it, if there is one. */
  async start(api: OnlineOptions['api'], enrolment: object): Promise<void> {
    this.quit()
    const process = (this.#process = new SimulatedProcess(this))
    const options = {
      network: this.hub.join,
      folder: '/simulated/updates',
      log: noop,
      ...enrolment
    }
    if (api === 'subscribe') return await this.#subscribe(process, options)
    const shipped = { bundled: '/simulated/app', version: '1.0.1' }
    const updater = new AppUpdater(process.io, process.store, { ...options, ...shipped })
    await updater.open()
    const load = async (): Promise<void> => {
      if (this.runs !== updater.current.label) this.loaded.push(updater.current.label)
      await updater.confirm()
    }
    updater.on('update', () => this.onUpdate(updater))
    // oxlint-disable-next-line typescript/no-misused-promises -- as in the guide
    updater.on('update', async () => {
      if (await updater.apply()) await load()
    })
    await load()
    this.metric = (name, value) => updater.metric(name, value)
  }

  async #subscribe(process: SimulatedProcess, options: { network: string; folder: string }) {
    const running = toZ32(this.hub.versions[0]!.id)
    const subscription = openSubscription(process.subscriptionIo, { ...options, running })
    const load = (id: string | null): void => {
      const { label } = this.hub.versions.find((version) => toZ32(version.id) === id)!
      if (this.runs !== label) this.loaded.push(label)
      subscription.running(id)
    }
    subscription.on('turn', ({ release }) => load(release.id))
    subscription.on('halted', ({ undo, back }) => void (undo && load(back)))
    await subscription.ready()
    load(subscription.runs())
    this.metric = (name, value) => subscription.metric(name, value)
  }
}

export class OnlineFleet {
  readonly hub: Hub
  readonly programs: readonly OnlineProgram[]
  /** The share of operations that fail in every version, if it is higher than the version's own. */
  outage = 0
  readonly #options: Required<OnlineOptions>
  readonly #failedShares = new Map<string, number>()

  private constructor(options: OnlineOptions) {
    const defaults = { size: 5, isOpen: false, followers: 0, rate: 2, failedShare: 0.01 }
    const { seed, size, followers, isOpen } = (this.#options = { ...defaults, ...options })
    const hub = (this.hub = new Hub(isOpen))
    hub.isShared = true
    this.programs = Array.from(
      { length: size + followers },
      (_, index) => new OnlineProgram(hub, seed * 4_096 + index)
    )
  }

  /** Runs the first release for five minutes. */
  static async create(options: OnlineOptions): Promise<OnlineFleet> {
    const fleet = new OnlineFleet(options)
    await fleet.hub.boot()
    await fleet.release(fleet.#options.failedShare, compilePlan('auto', { nodes: 1 }))
    await fleet.restart()
    fleet.#work()
    await fleet.pass(5 * MINUTE)
    return fleet
  }

  async restart(): Promise<void> {
    const { api, size } = this.#options
    const { invite } = this.hub
    for (const [slot, program] of this.programs.entries())
      await program.start(api, invite === undefined || slot >= size ? {} : { invite, slot })
  }

  async release(
    failedShare: number,
    plan: Preset | Policy = 'auto',
    fields: Partial<Release> = {}
  ): Promise<Version> {
    const nodes = this.#options.size
    const policy = typeof plan === 'string' ? compilePlan(plan, { nodes }) : plan
    const version = await this.hub.release('good', policy, fields)
    this.setFailedShare(version, failedShare)
    return version
  }

  setFailedShare({ label }: Version, share: number): void {
    this.#failedShares.set(label, share)
  }

  /** The programs that have ever loaded a version. */
  reached({ label }: Version): number {
    return this.programs.filter(({ loaded }) => loaded.includes(label)).length
  }

  running({ label }: Version): number {
    return this.programs.filter(({ runs }) => runs === label).length
  }

  /** The most tries that a member has reported as failed. */
  failedTries({ id }: Version): number {
    return Math.max(0, ...this.hub.pool.reporters(toHex(id)).map(({ result }) => result.failures))
  }

  /** Stops early once `isDone` holds, and returns whether it does. */
  async pass(ms: number, isDone = (): boolean => false): Promise<boolean> {
    const { clock } = this.hub
    const endMs = clock.wallMs() + ms
    do await new Promise(setImmediate)
    while (!isDone() && clock.step(endMs))
    return isDone()
  }

  #work(): void {
    const expected = (this.#options.rate * batchMs) / SECOND
    for (const { random, runs = '', metric } of this.programs) {
      const share = Math.max(this.outage, this.#failedShares.get(runs) ?? 0)
      for (let left = Math.floor(expected + random.next()); left > 0; left--)
        metric('errors', random.next() < share ? 1 : 0)
    }
    this.hub.clock.after(batchMs, () => this.#work())
  }
}

/**
 * A good release in a program of which 5 % of operations always fail. The seed selects the API, the
 * load, the plan and the network. Returns the first violation, or null.
 */
export async function playSteadyErrors(seed: number): Promise<string | null> {
  const pick = <T>(items: readonly T[], period: number): T =>
    items[Math.floor(seed / period) % items.length]!
  const network = pick([{}, { followers: 1 }, { isOpen: true }], 2)
  const options = { seed, api: pick(apis, 1), rate: pick([2, 0.2, 20, 1, 5], 1), failedShare: 0.05 }
  const fleet = await OnlineFleet.create({ ...options, ...network })
  const version = await fleet.release(0.05, pick(plans, 6))
  const hasGoneBack = (): boolean => fleet.programs.some(({ loaded }) => loaded.length > 2)
  const isEverywhere = (): boolean => fleet.running(version) === fleet.programs.length
  await fleet.pass(72 * HOUR, () => hasGoneBack() || isEverywhere())
  // The last program measures for up to 15 minutes, and then watches for an hour.
  if (isEverywhere()) await fleet.pass(80 * MINUTE, hasGoneBack)
  if (hasGoneBack()) return 'a program went back'
  if (fleet.failedTries(version) > 0) return 'a program reported a failure'
  return isEverywhere() ? null : `only ${fleet.running(version)} programs run the release`
}
