/** Rolls a good release out to real nodes, and notes each time that a publisher's commands name. */
import { noop } from '../../../lib/core/base/noop.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { planSentence, timeLeftText } from '../../../lib/cli/publish/output/plan.ts'
import { networkRules } from '../../../lib/core/evidence/modes.ts'
import {
  withLastingBlock,
  withWorkChecks
} from '../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../lib/core/records/status-report.ts'
import { asHotfix } from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import type { KnownStatus } from '../../../lib/net/gossip/status/status-table.ts'
import type { RolloutSummary } from '../../../lib/publisher/fleet/types.ts'
import { expectedPace } from '../../../lib/publisher/review/judging-checks.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { App } from './app.ts'
import { Chain, ChainApp } from './chain-app.ts'
import { LibraryUser } from './inputs/library-user.ts'
import type { Host } from './network.ts'
import { observerOf, Publisher } from './publisher.ts'
import { NodeHost, type Server } from './server.ts'
import { World } from './world.ts'

export interface TimedFleet {
  readonly seed: number
  readonly network: 'private' | 'public' | 'open'
  readonly nodes: number
  /** `staged` is the default plan with three stages that a dozen nodes can fill. */
  readonly plan: 'auto' | 'staged' | 'small' | 'urgent' | 'fast' | 'hotfix'
  /** A program embeds the library, and records errors or nothing. */
  readonly app: 'server' | 'chain' | 'program' | 'silent program'
  /** Requests a second on each server. */
  readonly traffic: number
  readonly blockMs: number
  readonly startMs: number
  readonly hasShadows: boolean
}

export function drawTimedFleet(seed: number): TimedFleet {
  const random = new SeededRandom(seed + 2 ** 29)
  const oneOf = <const T>(...list: T[]): T => list[Math.floor(random.next() * list.length)]!
  const app = oneOf('server', 'server', 'server', 'chain', 'chain', 'chain', 'program')
  const plan = oneOf('auto', 'auto', 'auto', 'auto', 'staged', 'small', 'urgent', 'fast', 'hotfix')
  return {
    seed,
    network: oneOf('private', 'private', 'public', 'open'),
    nodes: plan === 'staged' ? 12 : oneOf(1, 2, 3, 3, 5, 5, 10),
    plan,
    app: app === 'program' ? oneOf('program', 'silent program') : app,
    traffic: app === 'server' ? oneOf(0, 0.1, 1, 3, 10, 100) : 0,
    blockMs: app === 'chain' ? oneOf(2, 12, 60, 150, 150, 600) * SECOND : 0,
    startMs: oneOf(1, 3, 8, 30) * SECOND,
    hasShadows: oneOf(true, true, false) && plan !== 'fast' && plan !== 'hotfix'
  }
}

/** What a command has said, and how long the rollout then really took. */
export interface Statement {
  readonly text: string | null
  readonly realMs: number
  readonly progress?: RolloutSummary
}

export interface TimedRollout {
  readonly review: Statement
  /** By `--wait` or the dashboard, at even intervals. */
  readonly followed: readonly Statement[]
  /** By `status` on a machine that has not followed the rollout. */
  readonly asked: readonly Statement[]
}

const limitMs = 12 * HOUR
const pollMs = 2 * SECOND
/** The time that `status` spends syncing. */
const syncMs = 7 * SECOND

export class TimedWorld extends World {
  readonly eras = { name: 'first' }
  readonly membership = {}
  readonly onTurn = noop
  readonly #fleet: TimedFleet
  readonly #chain: Chain | null
  readonly #programs = new Map<Host, () => StatusReport>()

  constructor(fleet: TimedFleet) {
    const { seed, nodes, traffic, hasShadows, network, plan, app, blockMs } = fleet
    const kind = { isOpen: network === 'open', followers: network === 'public' ? 2 : 0 }
    const isStaged = plan === 'staged'
    const servers = app.endsWith('program') ? 0 : nodes
    super({ seed, servers, hasSeeder: true, traffic, isStaged, hasShadows, ...kind, steps: [] })
    this.#fleet = fleet
    this.#chain = app === 'chain' ? new Chain(this.network, blockMs, seed) : null
    this.team.adapt = (body) => ({ ...body, policy: this.#policy(body.policy) })
  }

  override createApp(server: Server): App {
    return this.#chain ? new ChainApp(server, this, this.#chain) : new App(server, this)
  }

  override async equip(server: Server) {
    return { deps: { peers: this.#chain?.portFor(server) }, options: {} }
  }

  /** Other histories check the rules of a rollout. */
  override async pass(ms: number): Promise<void> {
    await this.network.run(ms)
  }

  override onFatal(error: unknown): void {
    throw error
  }

  later(task: () => Promise<void>): void {
    this.network.after(0, () => void task())
  }

  /** Installs the first release, and lets the nodes get to know their app. */
  override async begin(): Promise<void> {
    const { app, nodes, startMs, blockMs } = this.#fleet
    await super.begin()
    for (let i = 0; i < nodes && app.endsWith('program'); i++) {
      const user = new LibraryUser(this, 'member')
      user.measures = app === 'program'
      user.onStatus = (read) => this.#programs.set(user, read)
      await user.boot(this.checker.releases[0])
    }
    await this.pass(Math.max(15 * MINUTE, 20 * blockMs) + startMs)
  }

  override buildOf(release: string) {
    return { ...super.buildOf(release), startMs: this.#fleet.startMs }
  }

  async release(): Promise<void> {
    const { startMs } = this.#fleet
    await this.team.release({ tag: 'release', quality: 'good', via: 'laptop', startMs })
  }

  /** Returns a function that asks the nodes for their status, and evaluates the channel. */
  observe(home: Publisher) {
    let statuses: readonly KnownStatus[] = []
    const observer = observerOf(home.process!, home.disk, () => statuses)
    const ask = async (): Promise<void> => void (statuses = await this.#statuses())
    return { ask, poll: () => observer.poll()[0]! }
  }

  #policy(drafted: Policy): Policy {
    const { plan, nodes, network, app } = this.#fleet
    const preset = plan === 'hotfix' ? 'urgent' : plan
    const compiled = preset === 'staged' ? drafted : compilePlan(preset, { nodes })
    const policy = plan === 'hotfix' ? asHotfix(compiled) : compiled
    const ext = network === 'open' && plan !== 'staged' ? withLastingBlock(policy.ext) : policy.ext
    return { ...policy, ext: app === 'chain' ? withWorkChecks(ext, true) : ext }
  }

  async #statuses(): Promise<readonly KnownStatus[]> {
    const statuses: KnownStatus[] = []
    for (const host of this.network.hosts) {
      const own =
        host instanceof NodeHost
          ? { ...(await host.report()), pace: host.node!.pace }
          : this.#programs.get(host)?.()
      if (own === undefined) continue
      const report = decodeStatusReport(encodeStatusReport(own))
      statuses.push({ key: host.key!, ageMs: 0, report })
    }
    return statuses
  }
}

export async function timeRollout(fleet: TimedFleet): Promise<TimedRollout> {
  const world = new TimedWorld(fleet)
  const { network, team } = world
  await world.begin()
  const follower = world.observe(team.laptop)
  await follower.ask()
  const { nodeRows: nodes } = follower.poll()
  await world.release()
  const startMs = network.nowMs
  const { policy } = follower.poll().releases[0]!.body
  const review = planSentence(
    policy,
    expectedPace({ policy, nodes }),
    networkRules(team.laptop.process!.pool)
  )
  const id = world.checker.releases.at(-1)!.name
  const said = {
    followed: [] as [number, RolloutSummary][],
    asked: [] as [number, RolloutSummary][]
  }
  const random = new SeededRandom(fleet.seed)
  const stranger = new Publisher(network, 'publisher')
  let [dueMs, bootMs, askMs] = [0, 20 * SECOND * random.next(), Infinity]
  for (let ageMs = 0; ; ageMs = network.nowMs - startMs) {
    if (ageMs > limitMs) throw new Error(`the rollout does not end: ${JSON.stringify(fleet)}`)
    if (ageMs >= Math.min(dueMs, askMs)) await follower.ask()
    const { progress } = follower.poll()
    if (progress.release === id && progress.state === 'completed') break
    if (ageMs >= dueMs && progress.release === id) said.followed.push([ageMs, progress])
    if (ageMs >= dueMs) dueMs = ageMs + Math.max(4 * SECOND, ageMs / 10)
    if (ageMs >= askMs) {
      const command = world.observe(stranger)
      await command.ask()
      said.asked.push([ageMs, command.poll().progress])
      stranger.kill()
      await stranger.disk.remove('home')
      ;[bootMs, askMs] = [1.5 * ageMs, Infinity]
    } else if (ageMs >= bootMs) {
      await stranger.boot()
      ;[bootMs, askMs] = [Infinity, ageMs + syncMs]
    }
    await network.run(Math.max(pollMs, ageMs / 100))
  }
  const totalMs = network.nowMs - startMs
  const statements = (list: readonly [number, RolloutSummary][]): readonly Statement[] =>
    list.map(([ageMs, progress]) => ({
      text: timeLeftText(progress),
      realMs: totalMs - ageMs,
      progress
    }))
  return {
    review: { text: review, realMs: totalMs },
    followed: statements(said.followed),
    asked: statements(said.asked)
  }
}
