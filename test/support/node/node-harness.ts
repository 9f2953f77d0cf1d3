/** Runs a real node in memory, with a fake deployer, store and network. */
import { Authority } from '../../../lib/authority/authority.ts'
import { unreachable } from '../../../lib/base/assert.ts'
import type { Bytes } from '../../../lib/base/bytes.ts'
import type { Facts } from '../../../lib/base/errors.ts'
import { Pool } from '../../../lib/evidence/pool.ts'
import type { Command } from '../../../lib/cutover/commands.ts'
import type { Step } from '../../../lib/cutover/step-builder.ts'
import type { Event } from '../../../lib/cutover/events.ts'
import { applyLine, emptyState } from '../../../lib/cutover/journal-replay.ts'
import { recover, type RecoveryInput } from '../../../lib/cutover/recover.ts'
import {
  type SlotName,
  type CutoverState,
  defaultHandoverPlan,
  type HandoverPlan
} from '../../../lib/cutover/state.ts'
import { Home } from '../../../lib/deploy/home/home.ts'
import type { LauncherView } from '../../../lib/host/launcher/types.ts'
import type { PeerView } from '../../../lib/gossip/options.ts'
import { OwnEvidenceLog } from '../../../lib/authority/own-evidence-log.ts'
import type { EraPorts } from '../../../lib/node/eras/ports.ts'
import { Node } from '../../../lib/node/node.ts'
import type { NodeOptions, NodeDeps } from '../../../lib/node/dependencies.ts'
import type { Statement } from '../../../lib/records/authority/statement.ts'
import type { JournalDraft } from '../../../lib/records/journal-line.ts'
import type { Pointer } from '../../../lib/records/current-pointer.ts'
import { SimClock } from '../../../lib/sim/clock.ts'
import type { AdmissionVerdict } from '../../../lib/trust/intake/admit.ts'
import { formatJoin } from '../../../lib/trust/join-string.ts'
import { FakeStore } from './fake-store.ts'
import { MemoryDisk } from '../memory-disk.ts'
import { nodePair, testNowMs, wire, type TestNetwork } from '../statements.ts'

type Machine = NodeDeps['machine']
type Wire = NodeDeps['wire']

const noTraffic = { connections: 0, open: 0, lost: 0 }

/**
 * A fake deployer whose journal, pointer and processes outlive node restarts. It records every call
 * in `actions`, in order.
 */
export class FakeDeployer implements Machine {
  readonly home: Home
  readonly actions: string[]
  notes = new Map<string, string>()
  lines: JournalDraft[] = []
  pointer: Pointer | null = null
  slots: Record<SlotName, CutoverState['slots']['a']> = { a: null, b: null }
  routed: SlotName | null = null
  recovered: Step
  recoveredMs = 0
  /** Called before lines are appended; may throw to simulate a disk error. */
  beforeAppend: (lines: readonly JournalDraft[]) => void | Promise<void> = () => {}
  /** Releases that exit as soon as they are started. */
  readonly broken = new Set<string>()
  /** Releases whose files no longer match the signed tree. */
  readonly changed = new Set<string>()
  /** Releases whose requirements this machine does not meet. */
  readonly unfit = new Set<string>()
  #listener: ((event: Event) => void) | null = null
  #buffered: Event[] = []

  /** Overrides for the default handover plan. */
  plan: Partial<HandoverPlan> = {}
  /** The start time that a rehearsal reports. */
  startMs = 0

  constructor(disk: MemoryDisk, actions: string[]) {
    this.home = new Home(disk, 'home')
    this.actions = actions
    this.recovered = this.recover(true)
  }

  /** Runs startup recovery. If `alive`, app processes survived. */
  recover(alive: boolean): Step {
    if (!alive) {
      this.slots = { a: null, b: null }
      this.routed = null
    }
    this.#listener = null
    this.#buffered = []
    const { lines, pointer, slots, routed } = this
    const found: RecoveryInput = { lines, fault: null, pointer, slots, routed, alive }
    this.recovered = recover(found, testNowMs)
    return this.recovered
  }

  /** The state that a replay of the journal gives. */
  get state(): CutoverState {
    return this.lines.reduce(applyLine, emptyState)
  }

  /** Emits a process event, buffering it until there is a listener. */
  tell(event: Event): void {
    if (this.#listener === null) this.#buffered.push(event)
    else this.#listener(event)
  }

  onEvent(listener: (event: Event) => void): void {
    this.#listener = listener
    for (const event of this.#buffered.splice(0)) listener(event)
  }

  async append(
    lines: readonly JournalDraft[],
    _state: CutoverState,
    notes: readonly (readonly [string, string])[] = []
  ): Promise<void> {
    if (lines.length === 0 && notes.length === 0) return
    await this.beforeAppend(lines)
    this.lines.push(...lines)
    for (const [key, text] of notes) this.notes.set(key, text)
    const edges = lines.map((line) => (line.tag === 'edge' ? String(line.edge) : line.tag))
    this.actions.push(`journal ${[...edges, ...notes.map(([key]) => key)].join(' ')}`)
  }

  async note(key: string, text: string): Promise<void> {
    await this.append([], this.state, [[key, text]])
  }

  perform(command: Command): boolean {
    this.actions.push(`do ${command.tag}`)
    for (const event of this.#respond(command)) this.tell(event)
    return !['fetch', 'confirm', 'report', 'alarm'].includes(command.tag)
  }

  view(): Promise<LauncherView> {
    const plain = { pid: 1, daemonStarts: 1, routed: this.routed, armed: null, listens: {} }
    const traffic = { a: noTraffic, b: noTraffic }
    return Promise.resolve({ ...plain, slots: { a: null, b: null }, traffic, refused: 0 })
  }

  #respond(command: Command): readonly Event[] {
    switch (command.tag) {
      case 'preflight':
        return [{ tag: 'preflighted', op: command.op }]
      case 'verify':
        return [{ tag: 'verified', op: command.op }]
      case 'place':
        return [{ tag: 'placed', op: command.op }]
      case 'prepare': {
        const { op, release } = command
        if (this.unfit.has(release)) return [{ tag: 'failed', op, reason: 'not-eligible' }]
        const times = { warmMs: 60_000, observeMs: 600_000 }
        const defaults = {
          ...defaultHandoverPlan,
          gen: '0-1',
          handover: 'overlap' as const,
          ...times
        }
        const plan = { ...defaults, ...this.plan }
        return [{ tag: 'prepared', op: command.op, plan }]
      }
      case 'start': {
        const { slot, release } = command
        if (this.broken.has(release)) return [{ tag: 'exited', slot, restarting: false }]
        this.slots[slot] = { release, status: 'healthy', exits: [] }
        return [{ tag: 'healthy', slot }]
      }
      case 'end':
        this.slots[command.slot] = null
        return [{ tag: 'ended', slot: command.slot }]
      case 'route':
        this.routed = command.slot
        return []
      case 'flip':
        this.pointer = command.pointer
        return [{ tag: 'flipped', seq: command.pointer.seq }]
      case 'snapshot':
        return [{ tag: 'snapped', op: command.op }]
      case 'rehearse':
        return [{ tag: 'rehearsed', op: command.op }]
      case 'shadow': {
        const passed = { shadow: 'pass', phoneHome: 'off' } as const
        return [{ tag: 'shadowed', op: command.op, ...passed, readyMs: this.startMs }]
      }
      case 'fetch':
      case 'confirm':
      case 'keep':
      case 'arm':
      case 'disarm':
      case 'report':
      case 'gc':
      case 'discard':
      case 'alarm':
      case 'end-shadow':
      case 'migrate':
      case 'down':
      case 'release':
      case 'takeover':
      case 'resume':
      case 'tell':
        return []
      default:
        return unreachable(command)
    }
  }
}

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
    this.published.push(bytes)
    this.actions.push('publish')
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

  walk(): void {}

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
  /** Start time in Unix milliseconds. */
  readonly startMs?: number
}

/** A real node, authority and evidence pool, with fake I/O and a simulated clock. */
export class NodeHarness {
  readonly network: TestNetwork
  readonly disk: MemoryDisk
  readonly actions: string[]
  readonly machine: FakeDeployer
  readonly store = new FakeStore()
  readonly wire: FakeGossipNetwork
  readonly clock: SimClock
  readonly logged: LoggedEvent[] = []
  readonly failures: unknown[] = []
  readonly authority: Authority
  readonly pool: Pool
  readonly node: Node
  /** The error of the wall clock that the node reads. */
  clockErrorMs = 0

  private constructor(
    network: TestNetwork,
    durable: { readonly disk: MemoryDisk; readonly machine: FakeDeployer },
    deps: {
      readonly authority: Authority
      readonly ownEvidence: OwnEvidenceLog
      readonly options: NodeOptions
      readonly eras: EraPorts | undefined
      readonly startMs: number
    }
  ) {
    this.clock = new SimClock(deps.startMs)
    this.network = network
    this.disk = durable.disk
    this.machine = durable.machine
    this.actions = durable.machine.actions
    this.authority = deps.authority
    const pool = (this.pool = new Pool(deps.authority.trustState))
    this.wire = new FakeGossipNetwork(this.actions, pool, this.clock)
    const { disk, machine, store, authority } = this
    const clock = {
      wallMs: () => this.clock.wallMs() + this.clockErrorMs,
      steadyMs: () => this.clock.steadyMs(),
      after: this.clock.after.bind(this.clock)
    }
    this.node = new Node(
      { clock, disk, log: (event, facts = {}) => this.logged.push({ event, facts }) },
      {
        authority,
        pool,
        ownEvidence: deps.ownEvidence,
        machine,
        store,
        wire: this.wire,
        verify: async (name) =>
          await Promise.resolve(machine.changed.has(name) ? 'tree-rule' : null),
        ...(deps.eras === undefined ? {} : { eras: deps.eras })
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
      startMs = testNowMs
    }: NodeHarnessOptions = {}
  ): Promise<NodeHarness> {
    const disk = before?.disk ?? new MemoryDisk()
    const machine = before?.machine ?? new FakeDeployer(disk, [])
    machine.actions.length = 0
    disk.beforeWrite = (verb, path) => {
      if (path === 'home/said') machine.actions.push(`${verb} said`)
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
      { disk, machine },
      { authority, ownEvidence, options, eras, startMs }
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
    for (let guard = 0; guard < 2_000 && this.clock.step(endMs); guard++) await settle()
  }

  async close(): Promise<void> {
    await this.node.close()
  }
}
