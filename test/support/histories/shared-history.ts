/**
 * Real nodes with default timers roll out a release whose fault no single node can prove, or a good release
 * beside something that looks like that.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import { Draws } from '../core/client-traffic.ts'
import { App } from './app.ts'
import type { Process } from './network.ts'
import { Follower, type Server } from './server.ts'
import { StatusWorld } from './status-world.ts'

/**
 * - `crash at age`: the release crashes once on each node, some time after the upgrade.
 * - `crash at once`: it crashes on all upgraded nodes, while others run the old version.
 * - `late errors`: it fails a minority of its requests from some age.
 * - `busy`: it exits at its start, and each node needs minutes to check its machine.
 */
const badCauses = ['crash at age', 'crash at once', 'late errors', 'busy'] as const
/**
 * - `outage`: the app crashes at once on either version. One of several nodes with the old one is spared.
 * - `habit`: both versions crash every few minutes.
 * - `one crash`: one node's app crashes.
 * - `busy and faulty`: the first node needs minutes to find that its machine is at fault.
 */
const goodCauses = ['outage', 'habit', 'one crash', 'busy and faulty'] as const
const causes = [...badCauses, ...goodCauses]
const networks = ['private', 'public', 'open'] as const

export function drawSharedHistory(seed: number) {
  const { oneOf, timeMs } = new Draws(seed)
  return {
    seed,
    cause: causes[seed % causes.length]!,
    network: networks[seed % networks.length]!,
    servers: oneOf([4, 5]),
    /** The age of the process for a crash, and the time that the check of a busy machine takes. */
    afterMs: timeMs(70 * SECOND, 150 * SECOND),
    share: oneOf([0.1, 0.25, 0.45]),
    /** An outage begins once so many nodes run the release. */
    upgraded: oneOf([2, 3, 4])
  }
}

type SharedHistory = ReturnType<typeof drawSharedHistory>

const errorsFromMs = 25 * MINUTE
const habitMs = 7 * MINUTE

class CrashingApp extends App {
  /** When it last started the release. */
  startedMs = Infinity
  hasFoundFault = false
  readonly #world: SharedWorld

  constructor(server: Server, world: SharedWorld) {
    super(server, world)
    this.#world = world
  }

  override failsRequests(release: string): boolean {
    const { history, network } = this.#world
    const isOld = network.nowMs >= this.startedMs + errorsFromMs
    return history.cause === 'late errors' && this.#world.isNew(release) && isOld
  }

  crash(slot = this.routed, cause = {}): void {
    if (slot === null || this.slots[slot] === null) return
    this.count()
    if (this.#world.isNew(this.slots[slot].release)) this.#world.onCrash(this)
    this.slots[slot] = null
    this.tell({ tag: 'exited', slot, restarting: false, ...cause })
  }

  protected override onStarted(slot: SlotName): void {
    const { history, network, started } = this.#world
    const { release } = this.slots[slot]!
    if (!this.#world.isNew(release)) return super.onStarted(slot)
    const isFirst = !started.includes(this)
    if (isFirst) started.push(this)
    this.startedMs = network.nowMs
    const isFaulty = history.cause === 'busy and faulty' && started[0] === this
    if (history.cause === 'busy' && !isFirst) return this.crash(slot)
    if (history.cause === 'busy' || isFaulty) {
      network.after(history.afterMs, () => {
        this.hasFoundFault = isFaulty
        if (!isFaulty) this.tell({ tag: 'retry', release, isRepaired: true })
      })
      return this.crash(slot, { fault: 'slow-host' })
    }
    super.onStarted(slot)
    const crashes =
      history.cause === 'crash at age' || (history.cause === 'one crash' && started.length === 2)
    if (isFirst && crashes) network.after(history.afterMs, () => this.crash())
  }
}

class SharedWorld extends StatusWorld {
  readonly history: SharedHistory
  readonly failingShare: number
  /** The apps that have started the release, and when each first crashed with it. */
  readonly started: CrashingApp[] = []
  readonly crashedMs = new Map<CrashingApp, number>()
  /** When each node began to fail requests and when it first rolled back, and when its old version had worked. */
  readonly rollbacks = new Map<Server, { readonly onsetMs: number; readonly atMs: number }>()
  readonly testedMs = new Map<Server, number>()
  completedMs = Infinity
  isHalted = false

  constructor(history: SharedHistory) {
    const { seed, servers, network } = history
    const kind = { isStaged: false, isOpen: network === 'open' }
    super({ seed, servers, hasSeeder: false, traffic: 10, ...kind, steps: [] })
    this.history = history
    this.failingShare = history.share
  }

  get apps(): readonly CrashingApp[] {
    return this.online.map(({ app }) => app as CrashingApp)
  }

  get upgraded(): readonly Server[] {
    return this.online.filter(({ runs }) => this.isNew(runs))
  }

  onCrash(app: CrashingApp): void {
    this.crashedMs.set(app, this.crashedMs.get(app) ?? this.network.nowMs)
  }

  override createApp(server: Server): CrashingApp {
    return new CrashingApp(server, this)
  }

  override async equip(server: Server, process: Process) {
    const { deps, options } = await super.equip(server, process)
    const hasFoundHostFault = () => (server.app as CrashingApp).hasFoundFault
    return { deps: { ...deps, hasFoundHostFault }, options }
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    super.onEvent(server, event, facts)
    if (!this.isNew(facts['release'])) return
    const { nowMs } = this.network
    if (event === 'completed') this.completedMs = Math.min(this.completedMs, nowMs)
    this.isHalted ||= event === 'halted'
    if (event === 'edge' && facts['state'] === 'back' && !this.rollbacks.has(server))
      this.rollbacks.set(server, {
        onsetMs: (server.app as CrashingApp).startedMs + errorsFromMs,
        atMs: nowMs
      })
    if (facts['state'] === 'retrying' && !this.testedMs.has(server))
      this.testedMs.set(server, nowMs)
  }

  /** Returns whether the condition has come true in time. */
  async runUntil(limitMs: number, isMet: () => boolean): Promise<boolean> {
    const endMs = this.network.nowMs + limitMs
    while (!isMet() && this.network.nowMs < endMs) {
      for (const app of this.apps) app.count()
      await this.network.run(5 * SECOND)
    }
    return isMet()
  }
}

export async function playShared(
  history: SharedHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new SharedWorld(history)
  const { network, team, trace, checker } = world
  await team.found()
  for (let count = 0; count < history.servers; count++) await world.join()
  // It stays away until the members have seen the fault.
  const follower = history.network === 'public' ? new Follower(world) : null
  await follower?.boot()
  await network.run(4 * MINUTE)
  await follower?.stop(true)
  for (const [index, app] of history.cause === 'habit' ? world.apps.entries() : [])
    for (let ms = index * MINUTE; ms < 2 * HOUR; ms += habitMs) network.after(ms, () => app.crash())
  if (history.cause === 'habit') await network.run(habitMs)
  await team.release({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
  const found = await play(world, follower)
  const violation = checker.violation?.rule === 'crash' ? checker.violation.message : found
  return { violation: violation && `${violation}: ${JSON.stringify(history)}`, trace }
}

async function play(world: SharedWorld, follower: Follower | null): Promise<string | null> {
  const { cause, upgraded } = world.history
  if (cause === 'busy') return await playBusy(world)
  if (cause === 'late errors') return await playErrors(world, follower)
  if (cause === 'outage' || cause === 'crash at once') {
    await world.runUntil(HOUR, () => world.upgraded.length >= (cause === 'outage' ? upgraded : 2))
    await world.network.run(30 * SECOND)
    const old = world.online.filter(({ runs }) => !world.isNew(runs))
    const hit = cause === 'outage' ? old.slice(old.length > 1 ? 1 : 0) : []
    for (const { app } of [...world.upgraded, ...hit]) (app as CrashingApp).crash()
  }
  return cause.startsWith('crash')
    ? await playCrashes(world, follower)
    : await playGoodRelease(world, follower)
}

async function playGoodRelease(world: SharedWorld, follower: Follower | null) {
  if (!(await world.runUntil(25 * MINUTE, () => world.completedMs < Infinity)))
    return 'a good release does not complete in its usual time'
  await follower?.boot()
  const hasFollowed = () => follower === null || world.isNew(follower.runs)
  return (await world.runUntil(10 * MINUTE, hasFollowed)) ? null : 'the follower does not start'
}

async function playCrashes(world: SharedWorld, follower: Follower | null) {
  if (!(await world.runUntil(HOUR, () => world.crashedMs.size >= 2))) return 'no second crash'
  await world.network.run(10 * SECOND)
  const exposed = world.started.length
  await follower?.boot()
  await world.network.run(40 * MINUTE)
  if (world.completedMs < Infinity) return 'the rollout has completed after the crashes'
  if (world.started.length > exposed + 1) return 'further nodes have started the release'
  if (follower !== null && world.isNew(follower.runs)) return 'the follower has started it'
  await world.team.widenAll()
  return await playGoodRelease(world, follower)
}

async function playErrors(world: SharedWorld, follower: Follower | null) {
  const { rollbacks, testedMs, history } = world
  await world.runUntil(HOUR, () => testedMs.size >= 2)
  await follower?.boot()
  await world.network.run(10 * MINUTE)
  await world.runUntil(2 * HOUR, () => world.isHalted || rollbacks.size === history.servers)
  if (follower !== null && world.started.includes(follower.app as CrashingApp))
    return 'the follower has started it'
  if (history.network === 'open') return world.isHalted ? 'reports have halted it' : null
  const [, confirmedMs = 0] = testedMs.values()
  // In the watch, a node reads its counters once a minute.
  const isLate = ({ onsetMs, atMs }: { onsetMs: number; atMs: number }): boolean =>
    atMs > Math.max(confirmedMs + 40 * SECOND, onsetMs + 2 * MINUTE)
  return [...rollbacks.values()].some(isLate) ? 'a node has waited for proof of its own' : null
}

async function playBusy(world: SharedWorld) {
  const isBlamed = () => world.trace.some((line) => line.includes('report failed'))
  if (!(await world.runUntil(HOUR, isBlamed))) return 'the release is never blamed'
  return world.started.length > 1 ? `it was tried on ${world.started.length} nodes` : null
}
