/**
 * A rollout in which machines go down: because the release takes them down, or for a reason that only
 * looks like that. `machine-checker.ts` has the rules.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { MachineChecker, type MachineEvent } from './machine-checker.ts'
import { OutageApp } from './outage-app.ts'
import { drawOutageHistory, ServiceWorld, type OutageHistory } from './outage-history.ts'
import type { Server } from './server.ts'

export interface MachineHistory extends OutageHistory {
  readonly event: MachineEvent
  /**
   * The machine that is hit first: the canary at its start or after its trial, or the first that starts
   * the completed release. Only a release that hangs its canary at once hangs every machine.
   */
  readonly onset: 'start' | 'after-trial' | 'completed'
  /** How long the machine stays up. A bad power supply varies that by half. */
  readonly upMs: number
  /** How often a machine with a good release goes down. */
  readonly stops: number
  readonly lateMs: number
}

export function drawMachineHistory(seed: number): MachineHistory {
  const random = new SeededRandom(seed + 0x6d00_0000)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const event = pick('hang', 'hang', 'hang', 'supply', 'supply', 'wall', 'shutdown', 'late-service')
  const onset = pick('start', 'start', 'after-trial', 'completed')
  const shortMs = pick(10, 25, 25, 70, 200, 600) * SECOND
  return {
    ...drawOutageHistory(seed, 'good'),
    servers: pick(1, 1, 2, 3),
    followers: onset === 'completed' ? 1 : 0,
    rollout: onset === 'completed' ? 'default' : pick('default', 'default', 'open'),
    web: event === 'late-service' ? pick('exit', 'late-exit', 'probe') : 'requests',
    worker: 'none',
    event,
    onset,
    upMs: event === 'wall' ? pick(20, 60) * MINUTE : shortMs,
    stops: event === 'wall' ? 4 : pick(1, 3, 4, 7, 12),
    lateMs: pick(2, 5, 20, 90, 300) * SECOND
  }
}

class MachineApp extends OutageApp {
  /** When the machine next goes down, or boots if it is off. */
  dueMs = Infinity
  stops = 0
  serviceUpMs = 0
  readonly #server: Server
  readonly #world: MachineWorld

  constructor(server: Server, world: MachineWorld) {
    super(server, world)
    this.#server = server
    this.#world = world
  }

  override perform(command: Command): boolean {
    if (command.tag === 'start') this.#world.onAppStart(this.#server, command.release)
    return super.perform(command)
  }

  override fails(): boolean {
    return this.#world.network.nowMs < this.serviceUpMs
  }
}

const stepMs = 5 * SECOND
const bootMs = 20 * SECOND
const nightMs = 2 * HOUR
const afterTrialMs = 12 * MINUTE
const limitMs = 16 * HOUR

const appOf = ({ app }: Server): MachineApp => app as MachineApp

class MachineWorld extends ServiceWorld {
  readonly history: MachineHistory
  readonly rules: MachineChecker = new MachineChecker(this)
  readonly hit = new Set<Server>()
  readonly #machines: Server[] = []
  readonly #random: SeededRandom

  constructor(history: MachineHistory) {
    super(history)
    this.history = history
    this.#random = new SeededRandom(history.seed)
  }

  /** No machine is off, or about to go down. */
  get isCalm(): boolean {
    return this.hit.size > 0 && this.#machines.every((server) => appOf(server).dueMs === Infinity)
  }

  override createApp(server: Server): OutageApp {
    this.#machines.push(server)
    return Object.assign(new MachineApp(server, this), {
      plan: { handover: this.history.handover }
    })
  }

  override onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void {
    super.onEvent(server, event, facts)
    if (this.checker.find(facts['release'])?.seq === 2) this.rules.onEvent(server, event, facts)
  }

  onAppStart(server: Server, release: string): void {
    const { event, onset, upMs } = this.history
    const [app, { nowMs }] = [appOf(server), this.network]
    if (this.buildOf(release).number === 1) {
      if (event === 'hang') app.dueMs = Infinity
      return this.rules.onOldStart(server)
    }
    const isFirst =
      this.hit.size === 0 && (onset !== 'completed' || this.followers.includes(server))
    if (isFirst || (event === 'hang' && (onset === 'start' || this.hit.has(server)))) {
      this.hit.add(server)
      app.dueMs = nowMs + (isFirst && onset === 'after-trial' ? afterTrialMs : upMs)
    }
  }

  async step(): Promise<void> {
    const { network, rules } = this
    const stepEndMs = Math.min(
      network.nowMs + stepMs,
      ...this.#machines.map((one) => appOf(one).dueMs)
    )
    await network.run(Math.max(0, stepEndMs - network.nowMs))
    rules.onTime(this.#machines)
    for (const server of this.#machines) {
      if (appOf(server).dueMs > network.nowMs) continue
      await (server.node === null ? this.#boot(server) : this.#stop(server))
    }
  }

  protected override setDown(): void {}

  async #stop(server: Server): Promise<void> {
    const [app, { event }] = [appOf(server), this.history]
    const isOrderly = event === 'shutdown' || event === 'late-service'
    this.log(`${server.name} ${isOrderly ? 'is shut down' : 'goes down'}`)
    this.rules.onStop(server)
    await server.stop(isOrderly)
    app.powerOff()
    app.stops++
    app.dueMs = this.network.nowMs + (event === 'wall' ? nightMs : bootMs)
  }

  async #boot(server: Server): Promise<void> {
    const [app, { nowMs }] = [appOf(server), this.network]
    const { event, upMs, stops, lateMs } = this.history
    const share = event === 'supply' ? 0.5 + this.#random.next() : 1
    app.dueMs = event !== 'hang' && app.stops < stops ? nowMs + Math.round(share * upMs) : Infinity
    if (event === 'late-service') {
      app.serviceUpMs = nowMs + lateMs
      app.dueMs += lateMs
      this.network.clock.after(lateMs, () => app.wake())
    }
    await server.boot()
  }
}

export async function playMachine(
  history: MachineHistory
): Promise<{ violation: string | null; trace: readonly string[] }> {
  const world = new MachineWorld(history)
  const { network, rules, checker, trace } = world
  await world.beginRollout()
  const endMs = network.nowMs + limitMs
  while (rules.violation === null && !rules.isOver && network.nowMs < endMs) await world.step()
  rules.finish()
  if (checker.violation?.rule === 'crash') return { violation: checker.violation.message, trace }
  if (rules.violation === null) return { violation: null, trace }
  for (const { name, node } of world.nodes)
    world.log(`${name} ${(await node?.why(null))?.sentence}`)
  return { violation: `${rules.violation}: ${JSON.stringify(history)}`, trace }
}
