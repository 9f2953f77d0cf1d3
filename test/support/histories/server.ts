/** A server: a real `Node` whose app, downloads and traffic are simulated. */
import { OwnEvidenceLog } from '../../../lib/core/authority/own-evidence-log.ts'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../lib/core/base/errors.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { sleep } from '../../../lib/core/base/sleep.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { recover } from '../../../lib/core/cutover/recover.ts'
import { Node } from '../../../lib/daemon/node/node.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import type { AppMeasurement, Measurements } from '../../../lib/core/records/measurement.ts'
import { route } from '../core/analysis.ts'
import { FakeDeployer } from '../daemon/fake-deployer.ts'
import { FakeStore } from '../daemon/fake-store.ts'
import { makeMembership, nodePair } from '../core/statements.ts'
import type { Quality } from './history.ts'
import { founded, Host, type Network, type Process } from './network.ts'

export interface Build {
  readonly quality: Quality
  readonly startMs: number
  readonly artifact: Artifact
}

export interface ServerWorld {
  readonly network: Network
  readonly seed: number
  readonly traffic: number
  buildOf(release: string): Build
  onStart(server: Server, release: string): void
  onEvent(server: Server, event: string, facts: Readonly<Record<string, unknown>>): void
  onFatal(error: unknown): void
}

export class Server extends Host {
  readonly app: App
  node: Node | null = null
  /** The trees for which it has found no source. */
  readonly missed = new Set<string>()
  readonly #world: ServerWorld
  readonly #pair
  readonly #membership

  constructor(world: ServerWorld) {
    super(world.network, 'server')
    const number = (world.seed * 256 + this.id) % 2 ** 24
    this.#world = world
    this.#pair = nodePair(number)
    this.key = this.#pair.key
    this.app = new App(this, world)
    this.#membership = makeMembership({
      network: founded.id,
      slot: this.id,
      node: number,
      inviteFields: { slots: 256 },
      certificateFields: { issuedMs: this.network.nowMs }
    }).wire
  }

  /** The release that serves its traffic. */
  get runs(): string | null {
    const { routed, slots } = this.app
    return routed === null ? null : (slots[routed]?.release ?? null)
  }

  async boot(): Promise<void> {
    const process = await this.spawn()
    const { authority, pool, clock } = process
    const { disk, app } = this
    const identity = { network: founded.id, pair: this.#pair }
    app.boot(clock)
    const node = new Node(
      { clock, disk, log: noop },
      {
        authority,
        pool,
        ownEvidence: await OwnEvidenceLog.open(disk, 'home/said', identity),
        deployer: app,
        store: this.#store(process),
        gossip: process,
        traffic: { read: async () => app.measure(), split: async () => false }
      },
      {
        ...identity,
        membership: this.#membership,
        platform: 'linux-x64',
        channel: 'stable',
        tier: 0,
        level: 'auto',
        daemon: VERSION,
        pids: { daemon: 2, launcher: 1 }
      },
      (error) => this.#world.onFatal(error)
    )
    node.onEvent((event, facts) => this.#world.onEvent(this, event, facts))
    await node.ready()
    const announce = () => process.publish(this.#membership)
    announce()
    authority.onChange(announce)
    await node.attach()
    this.node = node
    this.process = process
    this.network.rewire()
  }

  async stop(isOrderly: boolean): Promise<void> {
    if (isOrderly) {
      const leaving = this.node?.leave()
      await this.network.run(SECOND)
      await leaving
    }
    this.node = null
    this.kill()
  }

  #store({ clock }: Process): FakeStore {
    const isOffered = ({ key }: Artifact['tree']): boolean =>
      [this, ...this.peers].some(({ trees }) => trees.has(toHex(key)))
    const fetchTree = async ({ tree }: Artifact, { signal }: { signal: AbortSignal }) => {
      await sleep(clock, (2 + 15 * this.network.random.next()) * SECOND, signal)
      signal.throwIfAborted()
      if (!isOffered(tree)) {
        this.missed.add(toHex(tree.key))
        throw new OtaError('NO_PEERS', 'no peer has the release')
      }
      this.trees.add(toHex(tree.key))
    }
    const waitForHolder = async (tree: Artifact['tree'], signal: AbortSignal) => {
      while (!signal.aborted && !isOffered(tree)) await sleep(clock, 20 * SECOND, signal)
    }
    const drop = async ({ key }: Artifact['tree']) => void this.trees.delete(toHex(key))
    return Object.assign(new FakeStore(), { fetchTree, waitForHolder, drop })
  }
}

/** Starts releases slowly or not at all, and counts the requests that they answer. */
class App extends FakeDeployer {
  readonly #server: Server
  readonly #world: ServerWorld
  #clock: Clock | null = null
  #counters = new Map<object, { series: string; good: number; bad: number }>()
  #countedMs = 0
  #series = 0

  constructor(server: Server, world: ServerWorld) {
    super(server.disk, [])
    this.#server = server
    this.#world = world
  }

  boot(clock: Clock): void {
    this.#clock = clock
    this.recover(false)
    const { lines, pointer, slots, routed } = this
    const found = { lines, fault: null, pointer, slots, routed, alive: false }
    this.recovered = recover(found, clock.wallMs())
  }

  override perform(command: Command): boolean {
    this.#count()
    if (command.tag !== 'start') return super.perform(command)
    const { slot, release } = command
    const { quality, startMs } = this.#world.buildOf(release)
    const starting = { release, status: 'starting' as const, exits: [] }
    this.slots[slot] = starting
    this.#world.onStart(this.#server, release)
    this.#clock!.after(startMs, () => {
      if (this.slots[slot] !== starting) return
      this.#count()
      const hasCrashed = quality === 'crash'
      this.slots[slot] = hasCrashed ? null : { ...starting, status: 'healthy' }
      this.tell(hasCrashed ? { tag: 'exited', slot, restarting: false } : { tag: 'healthy', slot })
    })
    return true
  }

  measure(): Measurements {
    this.#count()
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

  #countersOf(process: object) {
    const counters = this.#counters.get(process) ?? { series: `${++this.#series}`, good: 0, bad: 0 }
    this.#counters.set(process, counters)
    return counters
  }

  #count(): void {
    const { nowMs } = this.#world.network
    const requests = (this.#world.traffic * (nowMs - this.#countedMs)) / SECOND
    this.#countedMs = nowMs
    const process = this.routed === null ? null : this.slots[this.routed]
    if (process?.status !== 'healthy') return
    const share = this.#world.buildOf(process.release).quality === 'errors' ? 1 / 3 : 0
    const counters = this.#countersOf(process)
    counters.bad += requests * share
    counters.good += requests * (1 - share)
  }
}
