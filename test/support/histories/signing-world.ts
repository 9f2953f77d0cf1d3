/** Real nodes whose app counts its own signatures. Some members have no keys. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Measurements } from '../../../lib/core/records/measurement.ts'
import type { RolloutSummary } from '../../../lib/publisher/fleet/types.ts'
import { counter, withProgress } from '../daemon/peer-fleet.ts'
import { App } from './app.ts'
import { Chain } from './chain-app.ts'
import type { Server } from './server.ts'
import { TimedWorld, type TimedFleet } from './timed-rollout.ts'

export interface SigningFleet extends Pick<TimedFleet, 'seed' | 'network' | 'nodes' | 'plan'> {
  /** The names of the members without keys. */
  readonly keyless: readonly string[]
  /** The time between two signatures of a validator. */
  readonly gapMs: number
  readonly isGood: boolean
}

const scrapeMs = 10 * SECOND

class SigningApp extends App {
  readonly #world: SigningWorld
  readonly #server: Server
  readonly #totals = new Map<string, { nextMs: number; count: number; sum: number }>()

  constructor(server: Server, world: SigningWorld) {
    super(server, world)
    this.#world = world
    this.#server = server
    this.plan = { handover: 'exclusive' }
  }

  override measure(): Measurements {
    const { apps, split } = super.measure()
    return { split, apps: apps.map((app) => ({ ...app, metrics: { work: this.#scrape(app) } })) }
  }

  #scrape({ series, release }: { readonly series: string; readonly release: string }) {
    const { network, fleet } = this.#world
    const totals = this.#totals.get(series) ?? { nextMs: network.nowMs, count: 0, sum: 0 }
    this.#totals.set(series, totals)
    const works = fleet.isGood || this.#world.buildOf(release).number === 1
    const signs = works && !fleet.keyless.includes(this.#server.name)
    for (; totals.nextMs <= network.nowMs; totals.nextMs += scrapeMs, totals.count++) {
      const phaseMs = (totals.nextMs + 0.382 * fleet.gapMs * this.#server.id) % fleet.gapMs
      totals.sum += Number(signs && phaseMs < scrapeMs)
    }
    return { count: totals.count, sum: totals.sum, sumOfSquares: 0 }
  }
}

export class SigningWorld extends TimedWorld {
  readonly fleet: SigningFleet
  /** When each member first started the second release, in that order. */
  readonly startsMs = new Map<string, number>()
  /** The most validators that have run the second release at one time. */
  mostAtOnce = 0
  readonly #running = new Set<string>()
  readonly #chain: Chain

  constructor(fleet: SigningFleet) {
    super({ ...fleet, app: 'chain', traffic: 0, blockMs: 0, startMs: SECOND, hasShadows: true })
    this.fleet = fleet
    this.#chain = new Chain(this.network, MINUTE, fleet.seed)
  }

  get validatorsReached(): number {
    return [...this.startsMs.keys()].filter((name) => !this.fleet.keyless.includes(name)).length
  }

  async progress(): Promise<RolloutSummary> {
    const observer = this.observe(this.team.laptop)
    await observer.ask()
    return observer.poll().progress
  }

  override createApp(server: Server): App {
    return new SigningApp(server, this)
  }

  override async equip(server: Server): ReturnType<TimedWorld['equip']> {
    const port = this.#chain.portFor(server)
    const commands = { ...port.commands, declaredBy: async () => withProgress(counter(), true) }
    return { deps: { peers: { ...port, commands } }, options: {} }
  }

  override onStart(server: Server, release: string): void {
    const [{ name }, isNew] = [server, this.buildOf(release).number > 1]
    if (isNew && !this.startsMs.has(name)) this.startsMs.set(name, this.network.nowMs)
    if (isNew && !this.fleet.keyless.includes(name)) this.#running.add(name)
    else this.#running.delete(name)
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#running.size)
    super.onStart(server, release)
  }
}

const usual: SigningFleet = {
  seed: 1,
  network: 'private',
  nodes: 4,
  plan: 'auto',
  keyless: [],
  gapMs: scrapeMs,
  isGood: false
}

/** Publishes the second release. */
export async function released(
  changes: Partial<SigningFleet>,
  historyMs = 0
): Promise<SigningWorld> {
  const world = new SigningWorld({ ...usual, ...changes })
  await world.begin()
  await world.pass(historyMs)
  await world.release()
  return world
}

/** The members that upgrade first have no keys. A first run with the same seed finds out who they are. */
export async function withKeylessFirst(
  count: number,
  changes: Partial<SigningFleet>
): Promise<SigningWorld> {
  const draw = await released({ ...changes, isGood: true })
  while (draw.startsMs.size < count) await draw.pass(MINUTE)
  return await released({ ...changes, keyless: [...draw.startsMs.keys()].slice(0, count) })
}
