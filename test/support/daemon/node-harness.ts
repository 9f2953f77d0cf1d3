/** Runs a real node in memory, with a fake deployer, store and network. */
import type { TestContext } from 'brittle'
import { Authority } from '../../../lib/core/authority/authority.ts'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import type { Facts } from '../../../lib/core/base/errors.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { PeerView } from '../../../lib/net/gossip/options.ts'
import { OwnEvidenceLog } from '../../../lib/core/authority/own-evidence-log.ts'
import type { EraPorts } from '../../../lib/daemon/node/eras/ports.ts'
import type { TrafficPort } from '../../../lib/core/records/measurement.ts'
import { Node } from '../../../lib/daemon/node/node.ts'
import type { NodeOptions, NodeDeps } from '../../../lib/daemon/node/dependencies.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { SimClock } from '../../../lib/publisher/sim/tick-scheduler.ts'
import type { AdmissionVerdict } from '../../../lib/core/trust/intake/admit.ts'
import { formatJoin } from '../../../lib/core/trust/join-string.ts'
import { FakeStore } from './fake-store.ts'
import { MemoryDisk } from '../core/memory-disk.ts'
import { nodePair, testNowMs, wire, type TestNetwork } from '../core/statements.ts'
import { FakeDeployer } from './fake-deployer.ts'
import { EVIDENCE } from '../../../lib/core/records/evidence/types.ts'

type Wire = NodeDeps['gossip']

/** Timers in one run. A node that sets more is probably in a loop. */
const maxSteps = 20_000
const idleTickMs = 10 * MINUTE

/** A fake gossip network, without peers by default. */
export class FakeGossipNetwork implements Wire {
  readonly actions: string[]
  readonly published: Bytes[] = []
  views: readonly PeerView[] = []
  skewMs: number | null = null
  searching = false
  changed: Parameters<Wire['onChange']>[0] = () => {}

  readonly #pool: Pool
  readonly #clock: SimClock

  constructor(actions: string[], pool: Pool, clock: SimClock) {
    this.actions = actions
    this.#pool = pool
    this.#clock = clock
  }

  /** Published evidence also enters the node's own pool. */
  publish(bytes: Bytes): ReturnType<Wire['publish']> {
    // Unlike other evidence, presence records are repeated and never stored.
    if (bytes[1] !== EVIDENCE.presence) {
      this.published.push(bytes)
      this.actions.push('publish')
    }
    return this.#pool.offer(bytes, this.#clock.wallMs())
  }

  onStream(): () => void {
    return () => {}
  }

  onChange(fn: Parameters<Wire['onChange']>[0]): () => void {
    this.changed = fn
    return () => (this.changed = () => {})
  }

  peers(): readonly PeerView[] {
    return this.views
  }

  address(): null {
    return null
  }

  startSyncRound(): void {}

  settled(): boolean {
    return true
  }

  coverage(): number {
    return 1_000_000
  }

  clockSkewMs(): number | null {
    return this.skewMs
  }

  search(on: boolean): void {
    this.searching = on
    this.actions.push(on ? 'search' : 'search off')
  }
}

export interface LoggedEvent {
  readonly event: string
  readonly facts: Facts
}

/** Flushes microtasks, which is all that the fakes and the in-memory disk need. */
export async function settle(): Promise<void> {
  await new Promise<void>((resolve) => setImmediate(resolve))
}

export interface NodeHarnessOptions {
  readonly before?: NodeHarness | null
  readonly level?: NodeOptions['level']
  /** Other node options. */
  readonly wants?: Partial<NodeOptions>
  /** Source of supported eras and app counters. */
  readonly eras?: EraPorts
  readonly traffic?: TrafficPort
  readonly verifyCommand?: NodeDeps['verifyCommand']
  /** Start time in Unix milliseconds. */
  readonly startMs?: number
}

/** A real node, authority and evidence pool, with fake I/O and a simulated clock. */
export class NodeHarness {
  readonly network: TestNetwork
  readonly disk: MemoryDisk
  readonly actions: string[]
  readonly deployer: FakeDeployer
  readonly store = new FakeStore()
  readonly gossip: FakeGossipNetwork
  readonly clock: SimClock
  readonly logged: LoggedEvent[] = []
  readonly failures: unknown[] = []
  readonly authority: Authority
  readonly pool: Pool
  readonly node: Node
  /** The error of the wall clock that the node reads. */
  clockErrorMs = 0
  #idleEndMs = 0

  private constructor(
    network: TestNetwork,
    durable: { readonly disk: MemoryDisk; readonly deployer: FakeDeployer },
    deps: {
      readonly authority: Authority
      readonly ownEvidence: OwnEvidenceLog
      readonly options: NodeOptions
      readonly eras: EraPorts | undefined
      readonly traffic: TrafficPort | undefined
      readonly verifyCommand: NodeDeps['verifyCommand']
      readonly startMs: number
    }
  ) {
    this.clock = new SimClock(deps.startMs)
    this.network = network
    this.disk = durable.disk
    this.deployer = durable.deployer
    this.actions = durable.deployer.actions
    this.authority = deps.authority
    const pool = (this.pool = new Pool(deps.authority.trustState))
    this.gossip = new FakeGossipNetwork(this.actions, pool, this.clock)
    const { disk, deployer, store, authority } = this
    const clock = {
      wallMs: () => this.clock.wallMs() + this.clockErrorMs,
      steadyMs: () => this.clock.steadyMs(),
      after: this.#after.bind(this)
    }
    this.node = new Node(
      { clock, disk, log: (event, facts = {}) => this.logged.push({ event, facts }) },
      {
        authority,
        pool,
        ownEvidence: deps.ownEvidence,
        deployer,
        store,
        gossip: this.gossip,
        verify: async (name) =>
          await Promise.resolve(deployer.changed.has(name) ? 'tree-rule' : null),
        ...(deps.eras === undefined ? {} : { eras: deps.eras }),
        ...(deps.traffic === undefined ? {} : { traffic: deps.traffic }),
        ...(deps.verifyCommand === undefined ? {} : { verifyCommand: deps.verifyCommand })
      },
      deps.options,
      (error) => this.failures.push(error)
    )
  }

  /**
   * Opens a node. With `before`, it reuses that harness's disk and deployer, as after a restart.
   */
  static async open(
    network: TestNetwork,
    {
      before = null,
      level = 'auto',
      wants = {},
      eras,
      traffic,
      verifyCommand,
      startMs = testNowMs
    }: NodeHarnessOptions = {}
  ): Promise<NodeHarness> {
    const disk = before?.disk ?? new MemoryDisk()
    const deployer = before?.deployer ?? new FakeDeployer(disk, [])
    deployer.actions.length = 0
    disk.beforeWrite = (verb, path) => {
      if (path === 'home/said') deployer.actions.push(`${verb} said`)
    }
    const pair = wants.pair ?? nodePair(1)
    const authority = await Authority.open(disk, () => {}, {
      folder: 'home/statements',
      join: formatJoin(network.id, { version: 1, id: network.id }),
      nowMs: () => testNowMs
    })
    const ownEvidence = await OwnEvidenceLog.open(disk, 'home/said', { network: network.id, pair })
    const options: NodeOptions = {
      network: network.id,
      pair,
      membership: null,
      platform: 'linux-x64',
      channel: 'stable',
      tier: 1,
      level,
      daemon: '0.1.0',
      pids: { daemon: 2, launcher: 1 },
      ...wants
    }
    const harness = new NodeHarness(
      network,
      { disk, deployer },
      { authority, ownEvidence, options, eras, traffic, verifyCommand, startMs }
    )
    await harness.node.ready()
    return harness
  }

  /** Delivers statements in order and returns the last verdict. */
  async deliver(...statements: readonly Statement[]): Promise<AdmissionVerdict | null> {
    let verdict: AdmissionVerdict | null = null
    for (const statement of statements)
      verdict = await this.authority.intake(wire(statement), 'test')
    return verdict
  }

  /** Advances the clock, running everything that becomes due. */
  async run(ms: number): Promise<void> {
    const endMs = this.clock.wallMs() + ms
    await settle()
    for (let steps = 0; this.clock.step(endMs); steps++) {
      if (steps === maxSteps)
        throw new Error(`${maxSteps} timers fired in ${ms} ms; use runIdle() for long idle times`)
      await settle()
    }
  }

  /** Advances the clock by days at little cost: the node's timers fire only every ten minutes. */
  async runIdle(ms: number): Promise<void> {
    this.#idleEndMs = this.clock.wallMs() + ms
    this.clock.after(ms, noop)
    await this.run(ms)
  }

  #after(delayMs: number, fn: () => void): () => void {
    const nowMs = this.clock.wallMs()
    const tickMs = Math.ceil((nowMs + delayMs) / idleTickMs) * idleTickMs
    const idleDelayMs = delayMs === 0 ? 0 : Math.min(tickMs, this.#idleEndMs) - nowMs
    return this.clock.after(Math.max(delayMs, idleDelayMs), fn)
  }

  async close(): Promise<void> {
    await this.node.close()
  }
}

/** Opens a node, and closes it at teardown. */
export async function openNode(
  t: TestContext,
  network: TestNetwork,
  options: NodeHarnessOptions = {}
): Promise<NodeHarness> {
  const harness = await NodeHarness.open(network, options)
  t.teardown(() => harness.close())
  return harness
}
