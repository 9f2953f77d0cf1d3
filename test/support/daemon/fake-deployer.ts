import { unreachable } from '../../../lib/core/base/assert.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import type { Step } from '../../../lib/core/cutover/step-builder.ts'
import type { Event } from '../../../lib/core/cutover/events.ts'
import { applyLine, emptyState } from '../../../lib/core/cutover/journal-replay.ts'
import { recover, type RecoveryInput } from '../../../lib/core/cutover/recover.ts'
import {
  type SlotName,
  type CutoverState,
  defaultHandoverPlan,
  type HandoverPlan
} from '../../../lib/core/cutover/state.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import type { LauncherView } from '../../../lib/host/launcher/types.ts'
import type { NodeDeps } from '../../../lib/daemon/node/dependencies.ts'
import type { JournalDraft } from '../../../lib/core/records/journal-line.ts'
import type { Pointer } from '../../../lib/core/records/current-pointer.ts'
import type { MemoryDisk } from '../core/memory-disk.ts'
import { testNowMs } from '../core/statements.ts'

type DeployerPort = NodeDeps['deployer']

const noTraffic = { connections: 0, open: 0, lost: 0 }

/**
 * A fake deployer whose journal, pointer and processes outlive node restarts. It records every call
 * in `actions`, in order.
 */
export class FakeDeployer implements DeployerPort {
  readonly home: Home
  readonly actions: string[]
  notes = new Map<string, string>()
  /** Only grows, unless it is replaced. */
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
  #replayed: { lines: JournalDraft[]; count: number; state: CutoverState } | null = null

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
    const { lines } = this
    const from = this.#replayed?.lines === lines ? this.#replayed : { count: 0, state: emptyState }
    const state = lines.slice(from.count).reduce(applyLine, from.state)
    this.#replayed = { lines, count: lines.length, state }
    return state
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
        return [{ tag: 'snapshot-taken', op: command.op }]
      case 'rehearse':
        return [{ tag: 'rehearsed', op: command.op }]
      case 'shadow': {
        const passed = { shadow: 'pass', egress: 'off' } as const
        return [{ tag: 'shadowed', op: command.op, ...passed, readyMs: this.startMs }]
      }
      case 'fetch':
      case 'confirm':
      case 'keep':
      case 'arm':
      case 'release-command':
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
      case 'update-params':
        return []
      default:
        return unreachable(command)
    }
  }
}
