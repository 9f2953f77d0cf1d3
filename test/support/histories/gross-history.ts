/**
 * Real nodes with default timers roll out a release, and requests begin to fail at any age within the
 * watch. The nodes see each other's status. The rules count for how long users meet the failure, and how
 * many nodes restart.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import { Draws } from '../core/client-traffic.ts'
import { App } from './app.ts'
import type { Server } from './server.ts'
import { StatusWorld } from './status-world.ts'

/**
 * - `age`: the release fails from some age of its process.
 * - `date`: it fails on all nodes from one moment.
 * - `lost tester`: the same, and the first node that rolls back loses its power.
 * - `outage`: both versions fail for some minutes.
 * - `flapping`: they do so six times, for 90 seconds each.
 * - `date after outage`: the release fails on all nodes a few minutes after an outage.
 * - `stale pool`: every process that runs at one moment fails from then on.
 */
const causes = ['age', 'date', 'outage', 'age', 'stale pool', 'lost tester'] as const

export interface GrossHistory {
  readonly seed: number
  readonly cause: (typeof causes)[number] | 'flapping' | 'date after outage'
  readonly servers: number
  readonly rollout: 'default' | 'staged' | 'open'
  /** The app has had no request before the release. */
  readonly isQuiet: boolean
  readonly traffic: number
  readonly share: number
  /** The age for `age`, and else the time since the last node's upgrade. */
  readonly afterMs: number
  readonly outageMs: number
}

export function drawGrossHistory(seed: number): GrossHistory {
  const { oneOf, chance, timeMs } = new Draws(seed)
  const drawn = causes[seed % causes.length]!
  const round = Math.floor(seed / causes.length)
  const variants = { outage: 'flapping', date: 'date after outage' } as const
  const cause =
    round % 2 === 1 && (drawn === 'outage' || drawn === 'date') ? variants[drawn] : drawn
  const servers = cause === 'lost tester' ? 3 : oneOf([1, 2, 3, 3, 5])
  const isAtOnce = cause === 'age' && chance(0.3)
  return {
    seed,
    cause,
    servers,
    rollout: servers === 5 ? oneOf(['default', 'staged']) : chance(0.2) ? 'open' : 'default',
    isQuiet: chance(0.4),
    traffic: oneOf([2, 10]),
    share: isAtOnce ? 1 : oneOf([0.7, 1]),
    afterMs: isAtOnce ? 0 : timeMs(2 * MINUTE, (cause === 'age' ? 50 : 20) * MINUTE),
    outageMs: timeMs(2 * MINUTE, 9 * MINUTE)
  }
}

/** The time between an outage and the failure of the release. */
const calmMs = 4 * MINUTE

class FailingApp extends App {
  readonly #world: GrossWorld
  readonly #startedMs = new Map<string, number>()

  constructor(server: Server, world: GrossWorld) {
    super(server, world)
    this.#world = world
  }

  override failsRequests(release: string): boolean {
    return this.#world.fails(release, this.#startedMs.get(release) ?? Infinity)
  }

  protected override onStarted(slot: SlotName): void {
    super.onStarted(slot)
    this.#startedMs.set(this.slots[slot]!.release, this.#world.network.nowMs)
  }
}

class GrossWorld extends StatusWorld {
  declare traffic: number
  readonly history: GrossHistory
  readonly failingShare: number
  /** When the failure begins, unless it depends on the age. */
  fromMs = Infinity
  firstSwitchMs = Infinity
  haltedMs = Infinity
  hasCompleted = false
  /** The longest that a member had failed requests when the rollout completed. */
  failedAtCompletionMs = 0
  /** For how long each node has failed them. */
  readonly failingMs = new Map<Server, number>()
  /** When each node first rolled back. */
  readonly rolledBack = new Map<Server, number>()
  readonly #watchedUntilMs = new Map<Server, number>()

  constructor(history: GrossHistory) {
    const { seed, servers, rollout, isQuiet, traffic } = history
    const kind = { isStaged: rollout === 'staged', isOpen: rollout === 'open' }
    super({ seed, servers, hasSeeder: false, traffic: isQuiet ? 0 : traffic, ...kind, steps: [] })
    this.history = history
    this.failingShare = history.share
  }

  /** In a staged rollout, the watch of the first nodes can end before the failure begins. */
  isPastWatch(server: Server): boolean {
    const { cause, outageMs } = this.history
    const fromMs = this.fromMs + (cause === 'date after outage' ? outageMs + calmMs : 0)
    return cause !== 'age' && fromMs > (this.#watchedUntilMs.get(server) ?? Infinity)
  }

  fails(release: string, startedMs: number): boolean {
    const { cause, afterMs, outageMs } = this.history
    const { nowMs } = this.network
    if (cause === 'age') return this.isNew(release) && nowMs >= startedMs + afterMs
    if (nowMs < this.fromMs) return false
    const sinceMs = nowMs - this.fromMs
    if (cause === 'outage') return sinceMs < outageMs
    if (cause === 'flapping') return sinceMs < 6 * outageMs && sinceMs % outageMs < 90 * SECOND
    if (cause === 'date after outage')
      return sinceMs < outageMs || (sinceMs > outageMs + calmMs && this.isNew(release))
    return cause === 'stale pool' ? startedMs < this.fromMs : this.isNew(release)
  }

  override createApp(server: Server): FailingApp {
    return new FailingApp(server, this)
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    super.onEvent(server, event, facts)
    if (!this.isNew(facts['release'])) return
    const { nowMs } = this.network
    if (event === 'edge' && facts['state'] === 'back')
      this.rolledBack.set(server, this.rolledBack.get(server) ?? nowMs)
    if (event === 'edge' && facts['state'] === 'cutover')
      this.firstSwitchMs = Math.min(this.firstSwitchMs, nowMs)
    if (event === 'analysis' && ['passed', 'not-measured'].includes(String(facts['state'])))
      this.#watchedUntilMs.set(server, this.#watchedUntilMs.get(server) ?? nowMs + HOUR)
    if (event === 'halted') this.haltedMs = Math.min(this.haltedMs, nowMs)
    if (event === 'completed' && !this.hasCompleted)
      this.failedAtCompletionMs = Math.max(0, ...this.failingMs.values())
    this.hasCompleted ||= event === 'completed'
  }
}

const stepMs = 5 * SECOND
const limitMs = 4 * HOUR

/** By node, the length of each time for which its users met the failure. */
type Stretches = ReadonlyMap<Server, readonly number[]>

export async function playGross(
  history: GrossHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new GrossWorld(history)
  const { network, team, trace, checker } = world
  await team.found()
  for (let count = 0; count < history.servers; count++) await world.join()
  await network.run(4 * MINUTE)
  await team.release({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
  const stretches = new Map(world.online.map((server) => [server, [] as number[]]))
  const endMs = network.nowMs + limitMs
  while (network.nowMs < endMs && !isOver(world)) {
    for (const server of world.online) {
      const app = server.app as FailingApp
      app.count()
      const times = stretches.get(server)!
      const { runs } = server
      const isEarlierOutage =
        history.cause === 'date after outage' && network.nowMs < world.fromMs + history.outageMs
      const isCounted = runs !== null && !isEarlierOutage && !world.isPastWatch(server)
      const fails = isCounted && app.failsRequests(runs)
      if (fails) times.push((world.failingMs.get(server) ? times.pop()! : 0) + stepMs)
      world.failingMs.set(server, fails ? times.at(-1)! : 0)
    }
    await followHistory(world)
    await network.run(stepMs)
  }
  const broken = checker.violation?.rule === 'crash' ? checker.violation.message : null
  const violation = broken ?? findViolation(world, stretches)
  return { violation: violation && `${violation}: ${JSON.stringify(history)}`, trace }
}

async function followHistory(world: GrossWorld): Promise<void> {
  const { history, network, online, rolledBack } = world
  if (world.firstSwitchMs < Infinity) world.traffic = history.traffic
  if (world.fromMs === Infinity && online.every(({ runs }) => world.isNew(runs)))
    world.fromMs = network.nowMs + history.afterMs
  const [tester] = rolledBack.keys()
  if (history.cause === 'lost tester' && tester?.node) await tester.stop(false)
}

function isBad({ cause }: GrossHistory): boolean {
  return !['outage', 'flapping', 'stale pool'].includes(cause)
}

function isOver(world: GrossWorld): boolean {
  const { history, online, network, fromMs, haltedMs, hasCompleted } = world
  const upgraded = online.filter(({ runs }) => world.isNew(runs)).length
  const flappingMs = history.cause === 'flapping' ? 6 * history.outageMs : 0
  if (!isBad(history))
    return (
      hasCompleted &&
      upgraded === online.length &&
      network.nowMs > fromMs + Math.max(15 * MINUTE, flappingMs)
    )
  // No verdict binds an open network.
  const hasFailed = history.rollout === 'open' && online.some(hasQuarantine)
  return (haltedMs < Infinity || hasFailed) && upgraded === 0
}

function hasQuarantine({ app }: Server): boolean {
  return app.state.quarantine.some(({ active }) => active)
}

function findViolation(world: GrossWorld, stretches: Stretches): string | null {
  const { history, haltedMs, firstSwitchMs, rolledBack } = world
  const { cause, afterMs, rollout, servers } = history
  const isOpen = rollout === 'open'
  if (!isOver(world)) return 'the fleet did not settle'
  if (!isBad(history) && haltedMs < Infinity) return 'a good release was halted'
  // In the watch, a node reads its counters once a minute.
  if (world.failedAtCompletionMs > 70 * SECOND && !isOpen)
    return 'the rollout completed while a member listed the failure'
  if (cause === 'outage' || cause === 'flapping') {
    const outages = [...rolledBack.values()].map((atMs) =>
      cause === 'outage' ? 0 : Math.floor((atMs - world.fromMs) / history.outageMs)
    )
    const isShared = new Set(outages).size < outages.length
    return isShared && !isOpen ? 'one outage restarted several nodes' : null
  }
  const all = [...stretches.values()]
  const firstMs = all.flatMap((times) => times.slice(0, 1))
  const repeatsMs = all.flatMap((times) => times.slice(1))
  if (Math.max(...firstMs) > (cause === 'lost tester' ? 5 : 3) * MINUTE)
    return `users met the failure for ${Math.max(...firstMs) / SECOND} s`
  if (Math.min(...firstMs) > 2 * MINUTE) return 'no node acted within two minutes'
  if (repeatsMs.length > (isOpen ? servers : 1))
    return `users met the known fault ${repeatsMs.length} more times`
  // A second attempt that fails from its start has the longest warm-up.
  if (Math.max(...repeatsMs) > (cause === 'age' && afterMs > 0 ? 40 * SECOND : 5.5 * MINUTE))
    return `the second attempt failed for ${Math.max(...repeatsMs) / SECOND} s`
  const isLate = afterMs === 0 && !isOpen && haltedMs - firstSwitchMs > 5 * MINUTE
  return isLate && rollout !== 'staged'
    ? `the halt came ${(haltedMs - firstSwitchMs) / SECOND} s after the switch`
    : null
}
