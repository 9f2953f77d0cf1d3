/** A server's app: it starts slowly or not at all, and counts the requests that it answers. */
import type { Clock } from '../../../lib/core/base/ports.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { recover } from '../../../lib/core/cutover/recover.ts'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import type { AppMeasurement, Measurements } from '../../../lib/core/records/measurement.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { route } from '../core/analysis.ts'
import { RunKeeper } from '../core/cutover/run-keeper.ts'
import { FakeDeployer } from '../daemon/fake-deployer.ts'
import type { Flaw } from './hardships.ts'
import type { Host, Network } from './network.ts'

export interface Build {
  /** Builds are numbered from 1. All but the first need a variable that a server can lack. */
  readonly number: number
  readonly quality: Flaw
  readonly startMs: number
  readonly artifact: Artifact
}

export interface AppWorld<Server extends Host = Host> {
  readonly network: Network
  readonly seed: number
  readonly traffic: number
  /** The share of its requests that a failing release fails. */
  readonly failingShare?: number
  readonly isDatabaseDown: boolean
  buildOf(release: string): Build
  onStart(server: Server, release: string): void
  /** The release has exited on the server, or has failed requests. */
  onFailure(server: Server, release: string): void
  /** A full disk has kept the release from being downloaded. */
  onBlocked(release: string): void
  /** The server has downloaded and unpacked the release `times` times since it last ran it. */
  onUnpack?(server: Server, release: string, times: number): void
  /** Set if the servers do shadow runs, and called when one begins. */
  readonly onShadow?: ((server: Host, release: string) => void) | undefined
}

export class App extends FakeDeployer {
  lacksVariable = false
  isDiskFull = false
  hasShadows: boolean
  /** Added to the time that each start takes. */
  startDelayMs = 0
  /** The releases that the operator's settings have refused. */
  readonly refused = new Set<string>()
  /** The releases that were installed when a cluster member's app exited. */
  readonly crashed = new Set<string | undefined>()
  /** How often a process has become healthy. */
  healthyStarts = 0
  readonly runs = new RunKeeper()
  readonly #server: Host
  readonly #world: AppWorld
  #clock: Clock | null = null
  #counters = new Map<object, { series: string; good: number; bad: number }>()
  #countedMs = 0
  #series = 0
  #cancelShadow = (): void => undefined
  /** When each build with a late crash begins to crash here. */
  readonly #crashesFromMs = new Map<Build, number>()
  readonly #unpacks = new Map<string, number>()

  constructor(server: Host, world: AppWorld) {
    super(server.disk, [])
    this.#server = server
    this.#world = world
    this.hasShadows = world.onShadow !== undefined
  }

  /** If `alive`, the processes have outlived the last daemon. */
  boot(clock: Clock, alive = false): void {
    this.#clock = clock
    this.recover(alive)
    const { lines, pointer, slots, routed } = this
    const found = { lines, fault: null, pointer, slots: { ...slots }, routed, alive }
    this.recovered = recover({ ...found, lastRun: this.runs.open(clock, alive) }, clock.wallMs())
  }

  override async append(...args: Parameters<FakeDeployer['append']>): Promise<void> {
    const [, state] = args
    // A note comes with a replayed state, which has no processes.
    if (state !== this.state) this.runs.follow(state)
    await super.append(...args)
  }

  override perform(command: Command): boolean {
    this.count()
    this.#countUnpacks(command)
    // A first install has no shadow run.
    if (command.tag === 'prepare' && (this.hasShadows || 'shadow' in this.plan)) {
      const shadow = command.from !== null && this.hasShadows ? 'prefer' : 'off'
      this.plan = { ...this.plan, shadow }
    }
    if (command.tag === 'end-shadow') this.#cancelShadow()
    if (command.tag === 'start') this.#start(command.slot, command.release)
    else if (command.tag === 'shadow') this.#shadow(command.op, command.release)
    else if (command.tag === 'preflight' && this.isDiskFull) {
      this.#world.onBlocked(command.release)
      this.tell({ tag: 'failed', op: command.op, reason: 'disk' })
    } else return super.perform(command)
    return true
  }

  measure(): Measurements {
    this.count()
    const apps = (['a', 'b'] as const).flatMap((slot): AppMeasurement[] => {
      const process = this.slots[slot]
      if (process?.status !== 'healthy') return []
      const { series, good, bad } = this.#countersOf(process)
      const routes = { 'GET /': route(Math.floor(good), 40, { failures: Math.floor(bad) }) }
      const unknown = { http: null, unmeasured: null, cpuMs: null, memoryBytes: null, metrics: {} }
      const { release } = process
      return [{ slot, release, series, isRouted: slot === this.routed, routes, ...unknown }]
    })
    return { apps, split: null }
  }

  /** Adds the requests since the last call. Call it before their fate changes. */
  count(): void {
    const { network, traffic, isDatabaseDown, failingShare = 1 / 3 } = this.#world
    const requests = (traffic * (network.nowMs - this.#countedMs)) / SECOND
    this.#countedMs = network.nowMs
    const process = this.routed === null ? null : this.slots[this.routed]
    if (process?.status !== 'healthy') return
    const share = isDatabaseDown ? 1 : this.failsRequests(process.release) ? failingShare : 0
    if (share * requests > 0) this.#world.onFailure(this.#server, process.release)
    const counters = this.#countersOf(process)
    counters.bad += requests * share
    counters.good += requests * (1 - share)
  }

  /** The process is up. */
  protected onStarted(slot: SlotName): void {
    this.becomeHealthy(slot)
  }

  protected becomeHealthy(slot: SlotName): void {
    this.count()
    this.slots[slot] = { ...this.slots[slot]!, status: 'healthy' }
    this.healthyStarts++
    this.tell({ tag: 'healthy', slot })
  }

  protected failsRequests(release: string): boolean {
    return this.#world.buildOf(release).quality === 'errors'
  }

  /** Whether the build would exit if it were started now. */
  cannotStart(build: Build): boolean {
    const { isDatabaseDown, network } = this.#world
    if (isDatabaseDown || build.quality === 'crash') return true
    if (this.lacksVariable && build.number > 1) return true
    if (build.quality === 'partial') return this.#draw(build) < 0.5
    return network.nowMs >= (this.#crashesFromMs.get(build) ?? Infinity)
  }

  #countUnpacks(command: Command): void {
    if (command.tag === 'start') this.#unpacks.delete(command.release)
    if (command.tag !== 'verify') return
    const times = (this.#unpacks.get(command.release) ?? 0) + 1
    this.#unpacks.set(command.release, times)
    this.#world.onUnpack?.(this.#server, command.release, times)
  }

  #start(slot: SlotName, release: string): void {
    const build = this.#world.buildOf(release)
    const starting = { release, status: 'starting' as const, exits: [] }
    this.slots[slot] = starting
    this.#world.onStart(this.#server, release)
    this.#clock!.after(build.startMs + this.startDelayMs, () => {
      if (this.slots[slot] !== starting) return
      if (this.cannotStart(build)) return this.#exit(slot, release)
      this.onStarted(slot)
      if (build.quality !== 'late') return
      const healthy = this.slots[slot]
      const { nowMs } = this.#world.network
      const atMs = this.#crashesFromMs.get(build) ?? nowMs + (2 + 30 * this.#draw(build)) * MINUTE
      this.#crashesFromMs.set(build, atMs)
      this.#clock!.after(
        atMs - nowMs,
        () => this.slots[slot] === healthy && this.#exit(slot, release)
      )
    })
  }

  /** The jail has no database and no variables, so it shows only the faults of the build itself. */
  #shadow(op: number, release: string): void {
    const build = this.#world.buildOf(release)
    const fails =
      build.quality === 'crash' || (build.quality === 'partial' && this.#draw(build) < 0.5)
    this.#world.onShadow?.(this.#server, release)
    this.#cancelShadow = this.#clock!.after(build.startMs + (fails ? 0 : MINUTE), () => {
      if (!fails) return this.tell({ tag: 'shadowed', op, shadow: 'pass', egress: 'off' })
      this.#world.onFailure(this.#server, release)
      this.tell({ tag: 'failed', op, reason: 'exit' })
    })
  }

  #exit(slot: SlotName, release: string): void {
    this.count()
    this.slots[slot] = null
    this.#world.onFailure(this.#server, release)
    const cause = this.#world.isDatabaseDown ? { loggedConnectionError: true as const } : {}
    this.tell({ tag: 'exited', slot, restarting: false, ...cause })
  }

  /** A number in [0, 1) that depends on the build and the server. */
  #draw({ number }: Build): number {
    return new SeededRandom((this.#world.seed * 64 + number) * 256 + this.#server.id).next()
  }

  #countersOf(process: object) {
    const counters = this.#counters.get(process) ?? { series: `${++this.#series}`, good: 0, bad: 0 }
    this.#counters.set(process, counters)
    return counters
  }
}
