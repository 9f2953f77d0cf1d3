/** Plays a history on real daemons, then ends all faults and checks where the fleet ends up. */
import { SECOND } from '../../../lib/core/base/units.ts'
import {
  type Action,
  type History,
  type Target,
  applyAction,
  type ActionOf,
  type Playable
} from '../../support/histories/history.ts'
import type { ChaosNode } from './chaos-node.ts'
import type { Fleet } from './fleet.ts'
import { Violation } from './invariants.ts'
import { JsonLog } from './json-log.ts'
import type { Machine } from './machine.ts'
import { isDeliverable, Rules, type NodeEvent, type Published } from './rules.ts'
import { Team } from './team.ts'

/** About how much sooner the plan `fast` ends than the default one. */
const speedUp = 20
/** Longer than the 135 s after which a killed server counts as gone, which no plan shortens. */
const pauseMaxMs = 150 * SECOND
/** The time that connected machines get to pass on what they know. */
const gossipMs = 10 * SECOND

const compress = (ms: number): number => Math.min(ms / speedUp, pauseMaxMs)

export async function replay(fleet: Fleet, history: History): Promise<void> {
  const world = new World(fleet, history)
  await Promise.race([world.play(), world.observe()])
}

/** The fleets are too small for stages, so `isStaged` has no effect. */
class World implements Playable<ChaosNode> {
  readonly #fleet: Fleet
  readonly #history: History
  readonly #rules = new Rules()
  readonly team: Team
  readonly #servers = new Map<ChaosNode, { slot: string; events: JsonLog<NodeEvent> }>()
  readonly #online = new Set<ChaosNode>()
  /** When each stopped server starts again. */
  readonly #rebooting = new Map<ChaosNode, number>()
  #seeder: Machine | null = null
  /** The machines on the other side of a partition than the laptop. */
  #cutOff: readonly Machine[] = []
  #heal: (() => void) | null = null
  #clockOffsetMs = 0
  #disturbedMs = 0

  constructor(fleet: Fleet, history: History) {
    this.#fleet = fleet
    this.#history = history
    this.team = new Team(fleet, this.#rules, (name) => this.#addMachine(name))
  }

  async play(): Promise<void> {
    const { servers, hasSeeder, steps } = this.#history
    await this.team.found()
    if (hasSeeder) this.#seeder = await this.#addMachine('seeder')
    await this.restartSeeder()
    for (let i = 0; i < servers; i++) await this.join()
    await this.#untilServed(this.#rules.releases[0]!)
    for (const { afterMs, ...action } of steps) {
      await this.#pause(compress(afterMs))
      this.#fleet.log(JSON.stringify(action))
      await this.#apply(action)
    }
    this.#fleet.log('faults stop')
    this.partition(0)
    for (const node of this.#rebooting.keys()) await this.#boot(node)
    if (this.#online.size === 0) await this.join()
    await this.team.repeatLast()
    if (isDeliverable(await this.#converge())) return
    await this.#apply({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
    await this.#converge()
  }

  /** Applies the rules to the output of all programs until the run ends. */
  async observe(): Promise<never> {
    for (;;) {
      const events = [...this.#servers].map(([node, server]) => ({
        node,
        lines: server.events.read()
      }))
      // A release is printed before a server can name it, and starts before it has a result.
      this.team.readOutput()
      for (const { node, lines } of events) {
        const peers = this.#sideOf(node.machine).map(({ name }) => name)
        for (const line of lines) this.#rules.onEvent(node.name, line, peers)
      }
      this.team.checkResults()
      const isStable = performance.now() - this.#disturbedMs > gossipMs
      for (const store of isStable ? this.#stores() : []) {
        const names = this.#sideOf(store).map(({ name }) => name)
        this.#rules.share(names, store.name, Date.now() + this.#clockOffsetMs - gossipMs)
      }
      await this.#fleet.sleep(250)
    }
  }

  async #apply(action: Action): Promise<void> {
    if (['release', 'abort', 'rollback', 'open-laptop'].includes(action.tag)) this.#onOpen()
    const compressed =
      'startMs' in action ? { ...action, startMs: compress(action.startMs) } : action
    await applyAction(this, compressed)
  }

  get online(): readonly ChaosNode[] {
    return [...this.#online]
  }

  async restart(node: ChaosNode | undefined, action: ActionOf<'restart'>): Promise<void> {
    await this.stop(node, action.isOrderly, compress(action.downMs))
  }

  async retire(nodes: readonly ChaosNode[], action: ActionOf<'replace-all'>): Promise<void> {
    await Promise.all(nodes.map((node) => this.stop(node, action.isOrderly)))
    if (action.revokes) await this.team.revoke(nodes.map((node) => this.#servers.get(node)!.slot))
  }

  /** Ends early once nothing is under way, since the rest of the pause would change nothing. */
  async #pause(ms: number): Promise<void> {
    const endMs = performance.now() + ms
    while (performance.now() < endMs && !this.#isQuiet()) {
      for (const [node, atMs] of this.#rebooting)
        if (atMs <= performance.now()) await this.#boot(node)
      await this.#fleet.sleep(100)
    }
  }

  #isQuiet(): boolean {
    const last = this.#rules.releases.at(-1)!
    const isAtRest = ({ status }: ChaosNode): boolean => {
      const running = this.#rules.find(status?.running?.release)
      if (running === undefined || status?.state !== 'idle') return false
      return isDeliverable(last) ? running === last : isDeliverable(running)
    }
    const hasEnded = last.seq === 1 || last.hasServed || last.isHalted || last.isAborted
    const isBusy = this.team.isWaiting || this.#rebooting.size > 0
    return hasEnded && !isBusy && [...this.#online].every(isAtRest)
  }

  /** Every server reaches the last release if it is good, and otherwise leaves all that are not. */
  async #converge(): Promise<Published> {
    const { releases } = this.#rules
    const last = releases.at(-1)!
    const isRight = ({ status }: ChaosNode): boolean => {
      const running = this.#rules.find(status?.running?.release)
      if (isDeliverable(last)) return running === last
      const current = this.#rules.inService(this.#sideOf(this.team.laptop).map(({ name }) => name))
      if (current === undefined) return true
      return running !== undefined && running.seq >= current.seq && isDeliverable(running)
    }
    await this.#fleet.until('convergence', `all servers to settle after ${last.seq}`, () =>
      [...this.#online].every(isRight)
    )
    await this.#fleet.until('verdict', 'every --wait to exit', () => !this.team.isWaiting)
    if (isDeliverable(last)) await this.#untilServed(last)
    return last
  }

  async #untilServed({ id, seq, build: { label } }: Published): Promise<void> {
    for (const node of this.#online) {
      const isSettled = (): boolean =>
        node.isSettledOn(label) && node.status?.running?.release === id
      await this.#fleet.until('convergence', `${seq} on ${node.name}`, isSettled)
      const served = await node.askVersion()
      if (served !== label) throw new Violation('convergence', `${node.name} serves ${served}`)
      await node.verifyWrites()
    }
    this.#fleet.log(`  all servers serve ${seq}`)
  }

  async #addMachine(name: string): Promise<Machine> {
    const machine = await this.#fleet.network.addMachine(name)
    machine.setClockOffset(this.#clockOffsetMs)
    return machine
  }

  async join(): Promise<void> {
    const { node, slot } = await this.#fleet.createNode()
    node.machine.setClockOffset(this.#clockOffsetMs)
    await node.command('join', this.#fleet.publisher.invite, '--slot', slot)
    this.#servers.set(node, { slot, events: new JsonLog(node.machine.path('node.log')) })
    this.#fleet.nodes.push(node)
    await this.#boot(node)
    if (this.#history.traffic > 0) node.startWrites()
  }

  async #boot(node: ChaosNode): Promise<void> {
    this.#fleet.log(`  ${node.name} starts`)
    this.#rebooting.delete(node)
    await node.start()
    this.#online.add(node)
  }

  async stop(node: ChaosNode | undefined, isOrderly: boolean, downMs?: number): Promise<void> {
    if (node === undefined) return
    this.#fleet.log(`  stopping ${node.describe()}`)
    const { running, next } = node.status ?? {}
    if (!isOrderly || downMs !== undefined)
      for (const view of [running, next]) this.#rules.find(view?.release)?.lost.add(node.name)
    this.#online.delete(node)
    await (isOrderly ? node.stop() : node.killMachine())
    if (downMs === undefined) await node.load?.stop()
    else this.#rebooting.set(node, performance.now() + downMs)
  }

  pick({ pick, canary }: Target): ChaosNode | undefined {
    const online = [...this.#online]
    const newest = Math.max(...online.map(seqOf))
    const list = canary ? online.filter((node) => seqOf(node) === newest) : online
    return list[Math.floor(pick * list.length)]
  }

  async restartSeeder(): Promise<void> {
    if (this.#seeder === null) return
    const { joinString, network } = this.#fleet.publisher
    await this.#seeder.kill()
    await this.#seeder.shell.start('node', 'ota-node', 'seed', '--network', joinString, ...network)
    this.#disturbedMs = performance.now()
  }

  /** Machines that are added later are on the laptop's side. All can still reach the DHT. */
  partition(sides: number): void {
    const { machines } = this.#fleet.network
    if (this.#heal !== null || sides !== 0) this.#disturbedMs = performance.now()
    this.#heal?.()
    this.#cutOff = machines.filter((_, index) => ((sides >> (index % 30)) & 1) !== (sides & 1))
    this.#heal = this.#cutOff.length === 0 ? null : this.#fleet.network.cutOff(this.#cutOff)
    if (this.#heal !== null) this.#fleet.log(`  cut off: ${this.#cutOff.map((m) => m.name).join()}`)
  }

  /**
   * Days cannot be waited for. Once the rollouts have ended, all system clocks jump ahead instead.
   * Signed records then have their true age, but the timers of those days do not fire.
   */
  async silence(forMs: number): Promise<void> {
    await this.#pause(pauseMaxMs)
    this.#clockOffsetMs += forMs
    for (const machine of this.#fleet.network.machines) machine.setClockOffset(this.#clockOffsetMs)
    await this.#fleet.sleep(gossipMs)
  }

  /** A laptop that opens has yet to learn what it missed. */
  #onOpen(): void {
    if (!this.team.isLaptopOpen) this.#disturbedMs = performance.now()
  }

  /** The running machines that keep outcomes without running the app. */
  #stores(): readonly Machine[] {
    const { isLaptopOpen, laptop } = this.team
    return [...(isLaptopOpen ? [laptop] : []), ...(this.#seeder === null ? [] : [this.#seeder])]
  }

  /** The running machines that this one can reach. */
  #sideOf(machine: Machine): readonly Machine[] {
    return [...[...this.#online].map((node) => node.machine), ...this.#stores()].filter(
      (other) => this.#cutOff.includes(other) === this.#cutOff.includes(machine)
    )
  }
}

/** The release that gets the server's requests. */
function seqOf({ status }: ChaosNode): number {
  return (status?.state === 'trial' ? status.next?.seq : null) ?? status?.running?.seq ?? 0
}
