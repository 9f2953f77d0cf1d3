import { nextDeadlineMs } from '../../../../lib/core/cutover/edges/deadlines.ts'
import { emptyState, applyLine } from '../../../../lib/core/cutover/journal-replay.ts'
import { recover, type RecoveryInput } from '../../../../lib/core/cutover/recover.ts'
import {
  defaultHandoverPlan,
  type Slot,
  type CutoverState,
  type HandoverPlan,
  type SlotName,
  type Verdict
} from '../../../../lib/core/cutover/state.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import type { Step } from '../../../../lib/core/cutover/step-builder.ts'
import type { Command } from '../../../../lib/core/cutover/commands.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { decodeJournal, encodeJournalLine } from '../../../../lib/core/records/journal.ts'
import type { JournalDraft } from '../../../../lib/core/records/journal-line.ts'
import type { Pair, Pointer } from '../../../../lib/core/records/current-pointer.ts'
import { unreachable } from '../../../../lib/core/base/assert.ts'
import { concat, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Reason } from '../../../../lib/core/cutover/failure-reasons.ts'

/** Scripted behaviour of the simulated host and its releases. Omitted steps succeed. */
export interface HostBehavior {
  /** Start result per release; healthy by default. `silent` gives no result. */
  readonly start?: Readonly<Record<string, 'healthy' | 'exit' | 'timeout' | 'silent'>>
  /** Overrides for the new release's handover plan. */
  readonly plan?: Partial<HandoverPlan>
  readonly snapshot?: 'snapshot-taken' | 'unavailable' | Reason
  readonly rehearse?: 'rehearsed' | 'unavailable' | 'retry-later' | Reason
  /** `silent` runs until cancelled. */
  readonly shadow?: Verdict | 'silent' | Reason
  /** The result of the release's `release` command; by default it has none. */
  readonly releaseCommand?: 'done' | 'failed' | 'silent'
  readonly migrate?: 'sealed' | 'silent' | Reason
  /** Durations of the rehearsed migration and of the shadow's start. */
  readonly tookMs?: { readonly migration?: number; readonly start?: number }
  readonly mayPause?: boolean
  /** The machine has no memory for two processes at once. */
  readonly mustStopFirst?: boolean
  /** `same`: there is no down migration, and the release declares the data loss. */
  readonly down?: 'sealed' | 'same' | Reason
  readonly release?: 'released' | 'release-timeout'
  readonly takeover?: 'primary' | 'takeover-timeout'
  readonly resume?: 'primary' | 'takeover-timeout'
  /** Answer to the parameters of a release: default primary. */
  readonly paramsReply?: Readonly<Record<string, 'primary' | 'refused'>>
}

/** An app process. It outlives the daemon, and the launcher remembers its exit. */
interface Proc {
  readonly release: string
  readonly gen: string
  readonly role: 'waiting' | 'primary' | 'released' | 'down'
  /** The release whose tree it was started from. */
  readonly tree: string
}

function slotOf(proc: Proc | null): Slot | null {
  if (proc === null) return null
  const { release, role, tree } = proc
  const status = role === 'down' || role === 'released' ? role : 'starting'
  return { release, tree, status, exits: [] }
}

export const releaseA = 'a'.repeat(52)
export const releaseB = 'b'.repeat(52)
export const releaseC = 'c'.repeat(52)

/** Thrown when the simulated daemon is killed. */
export class Killed extends Error {}

/**
 * In-memory host for the cutover state machine. Journal, pointer and generations are durable;
 * processes survive a daemon crash but not a reboot. Each journal write and command is a kill point
 * at which invariants are checked. The daemon dies after `killAfter` points.
 */
export class SimulatedHost {
  state: CutoverState = emptyState
  nowMs = 1_000_000
  #journal: readonly Bytes[] = []
  pointer: Pointer | null = null
  readonly procs: Record<SlotName, Proc | null> = { a: null, b: null }
  routed: SlotName | null = null
  readonly placed = new Set<string>()
  readonly gens = new Map<string, { sealed: boolean; op: number; rejected: boolean }>()
  readonly snapshots = new Set<number>()
  readonly done: Command[] = []
  readonly edges: number[] = []
  readonly states: CutoverState[] = []
  ignored: Event[] = []
  /** Journal writes. */
  writes = 0
  /** Journal writes and commands. */
  points = 0
  killAfter = Infinity
  /** How many more stop commands arrive; later ones are lost when the daemon dies. */
  stopsDelivered = Infinity
  rules: HostBehavior
  /** Sees each step before it takes effect. */
  onStep: (before: CutoverState, result: Step) => void = () => undefined
  #queue: Event[] = []
  #seq = 0
  /** The op whose release command succeeded, which a new daemon forgets. */
  releasedOp: number | null = null

  constructor(rules: HostBehavior = {}) {
    this.rules = rules
  }

  /** Dispatches an event and all events that result from it. */
  dispatch(event: Event): void {
    this.#queue.push(event)
    this.#drain()
  }

  /** Advances time, ticking at each deadline. */
  advance(ms: number): void {
    const end = this.nowMs + ms
    for (let ticks = 0; ; ticks++) {
      const due = nextDeadlineMs(this.state, this.nowMs)
      if (due === null || due > end) break
      if (ticks === 1_000) throw new Error(`${ticks} deadlines within ${ms} ms`)
      this.nowMs = Math.max(this.nowMs, due)
      this.dispatch({ tag: 'tick' })
    }
    this.nowMs = end
  }

  /** Restarts the daemon. If `alive`, app processes survived. */
  restart(alive: boolean, lastRun?: RecoveryInput['lastRun']): void {
    this.#queue = []
    this.releasedOp = null
    this.stopsDelivered = Infinity
    if (!alive) {
      this.procs.a = null
      this.procs.b = null
      this.routed = null
    }
    const { lines, fault } = decodeJournal(this.journal)
    // Startup removes snapshots and unsealed generations.
    for (const [gen, { sealed }] of this.gens) if (!sealed) this.gens.delete(gen)
    this.snapshots.clear()
    const { pointer, routed, slots } = this
    const found: RecoveryInput = { lines, fault, pointer, slots, routed, alive, lastRun }
    this.#applyStep(recover(found, this.nowMs))
    for (const name of ['a', 'b'] as const) this.#probe(name, (event) => this.#queue.push(event))
    this.#drain()
  }

  exit(slot: SlotName, restarting = false): void {
    this.kill(slot)
    this.dispatch({ tag: 'exited', slot, restarting })
  }

  /** The process exits with 0 after its work. An armed launcher resumes the standby. */
  exitAsPlanned(slot: SlotName): void {
    this.kill(slot)
    const other = slot === 'a' ? 'b' : 'a'
    const standby = this.procs[other]
    if (standby?.role === 'released') this.procs[other] = { ...standby, role: 'primary' }
    if (standby !== null && this.state.op?.warm === true) this.routed = other
    this.dispatch({ tag: 'exited', slot, restarting: false, isPlanned: true })
  }

  /** Kills the process without reporting its exit. */
  kill(slot: SlotName): void {
    const proc = this.procs[slot]
    if (proc !== null) this.procs[slot] = { ...proc, role: 'down' }
  }

  get journal(): Bytes {
    return concat(this.#journal)
  }

  set journal(bytes: Bytes) {
    this.#journal = [bytes]
  }

  /** The slots as reported to a daemon. */
  get slots(): Record<SlotName, Slot | null> {
    return { a: slotOf(this.procs.a), b: slotOf(this.procs.b) }
  }

  /** The release that new connections reach. */
  get serving(): string | null {
    const proc = this.routed === null ? null : this.procs[this.routed]
    return proc?.role === 'primary' ? proc.release : null
  }

  commands(tag: Command['tag']): readonly Command[] {
    return this.done.filter((command) => command.tag === tag)
  }

  #drain(): void {
    for (let event = this.#queue.shift(); event !== undefined; event = this.#queue.shift()) {
      const result = step(this.state, event, this.nowMs)
      if (result.ignored) this.ignored.push(event)
      this.#applyStep(result)
    }
  }

  #applyStep(result: Step): void {
    this.onStep(this.state, result)
    if (result.lines.length > 0) {
      this.#append(result.lines)
      this.writes++
      this.#killPoint()
    }
    this.state = result.state
    this.states.push(result.state)
    for (const command of result.commands) {
      this.done.push(command)
      this.#perform(command, (event) => void this.#queue.push(event))
      this.#killPoint()
    }
  }

  #killPoint(): void {
    const { pointer } = this
    if (pointer !== null && !this.placed.has(pointer.release)) throw new Error('missing tree')
    if (pointer !== null && this.gens.get(pointer.gen)?.sealed !== true) {
      throw new Error(`unsealed generation: ${pointer.gen}`)
    }
    if (++this.points >= this.killAfter) throw new Killed()
  }

  #append(lines: readonly JournalDraft[]): void {
    const bytes = lines.map((line) => encodeJournalLine(line, ++this.#seq, this.nowMs))
    this.#journal = [...this.#journal, ...bytes]
    for (const line of lines) if (line.tag === 'edge') this.edges.push(line.edge)
  }

  #perform(command: Command, emit: (event: Event) => void): void {
    switch (command.tag) {
      case 'preflight':
        return emit({ tag: 'preflighted', op: command.op })
      case 'fetch':
        return emit({ tag: 'fetched', op: command.op })
      case 'verify':
        return emit({ tag: 'verified', op: command.op })
      case 'place':
        this.placed.add(command.release)
        return emit({ tag: 'placed', op: command.op })
      case 'prepare':
        return emit({ tag: 'prepared', op: command.op, plan: this.#plan(command) })
      case 'confirm':
        return emit({
          tag: 'confirmed',
          op: command.op,
          mayPause: this.rules.mayPause === true,
          mustStopFirst: this.rules.mustStopFirst === true,
          needsReleaseCommand: 'releaseCommand' in this.rules && this.releasedOp !== command.op
        })
      case 'release-command': {
        const [{ op }, result] = [command, this.rules.releaseCommand]
        if (result === 'failed') emit({ tag: 'failed', op, reason: 'release-command' })
        if (result !== 'done') return
        this.releasedOp = op
        return emit({ tag: 'release-command-done', op })
      }
      case 'snapshot':
      case 'rehearse':
      case 'shadow':
      case 'end-shadow':
        return this.#rehearse(command, emit)
      case 'migrate':
      case 'down':
        return this.#migrate(command, emit)
      case 'start':
      case 'end':
      case 'release':
      case 'takeover':
      case 'resume':
        return this.#process(command, emit)
      case 'route':
        this.routed = command.slot
        return
      case 'flip':
        return this.#flip(command.pointer, emit)
      case 'discard':
        for (const [gen, { op }] of this.gens) {
          const isUsed = gen === this.pointer?.gen || gen === this.pointer?.prev?.gen
          if (op === command.op && !isUsed) this.gens.delete(gen)
        }
        return
      case 'update-params': {
        const { slot, release } = command
        const proc = this.procs[slot]
        if (proc === null || proc.role === 'down') return
        this.procs[slot] = { ...proc, release }
        return emit({ tag: this.rules.paramsReply?.[release] ?? 'primary', slot })
      }
      case 'gc':
        for (const proc of [this.procs.a, this.procs.b]) {
          if (proc === null || proc.role === 'down') continue
          if (!command.keep.includes(proc.tree)) throw new Error('a tree in use is removed')
        }
        return
      case 'keep':
      case 'arm':
      case 'disarm':
      case 'report':
      case 'alarm':
        return
      default:
        return unreachable(command)
    }
  }

  #plan({ from }: Command & { tag: 'prepare' }): HandoverPlan {
    const gen = from?.gen ?? '1-1'
    if (from === null) this.gens.set(gen, { sealed: true, op: 0, rejected: false })
    const times = { warmMs: 60_000, observeMs: 600_000 }
    return { ...defaultHandoverPlan, handover: 'overlap', ...times, ...this.rules.plan, gen }
  }

  #rehearse(
    command: Command & { tag: 'snapshot' | 'rehearse' | 'shadow' | 'end-shadow' },
    emit: (event: Event) => void
  ): void {
    const { tag, op } = command
    const { snapshot = 'snapshot-taken', rehearse = 'rehearsed', shadow = 'pass' } = this.rules
    if (tag === 'end-shadow') {
      this.snapshots.delete(op)
      // A cancelled rehearsal emits no more events.
      const mute = [
        'snapshot-taken',
        'rehearsed',
        'retry-later',
        'unavailable',
        'shadowed',
        'failed'
      ]
      this.#queue = this.#queue.filter((event) => !mute.includes(event.tag))
    } else if (tag === 'snapshot') {
      if (snapshot === 'snapshot-taken') this.snapshots.add(op)
      if (snapshot === 'snapshot-taken') emit({ tag: 'snapshot-taken', op })
      else if (snapshot === 'unavailable') emit({ tag: 'unavailable', op, what: 'snapshot' })
      else emit({ tag: 'failed', op, reason: snapshot })
    } else if (tag === 'rehearse') {
      const { migration: pauseMs = 0 } = this.rules.tookMs ?? {}
      if (rehearse === 'rehearsed') emit({ tag: rehearse, op, pauseMs })
      else if (rehearse === 'retry-later') emit({ tag: rehearse, op })
      else if (rehearse === 'unavailable') emit({ tag: 'unavailable', op, what: 'rehearse' })
      else emit({ tag: 'failed', op, reason: rehearse })
    } else {
      emit({ tag: 'shadow-ready', op })
      if (shadow === 'silent') return
      const isVerdict = shadow === 'pass' || shadow === 'unavailable' || shadow === 'off'
      const { start: readyMs = 0 } = this.rules.tookMs ?? {}
      if (isVerdict) emit({ tag: 'shadowed', op, shadow, egress: shadow, readyMs })
      else emit({ tag: 'failed', op, reason: shadow === 'fail' ? 'health' : shadow })
    }
  }

  /** Migrates state, checking that no writer is active. */
  #migrate(command: Command & { tag: 'migrate' | 'down' }, emit: (event: Event) => void): void {
    const { tag, op, from } = command
    for (const proc of [this.procs.a, this.procs.b]) {
      if (proc?.role === 'primary') throw new Error(`${tag} beside a writer`)
    }
    const outcome = this.rules[tag] ?? 'sealed'
    if (outcome === 'same')
      return emit({ tag: 'sealed', op, gen: (command as { to: Pair }).to.gen })
    if (outcome !== 'sealed' && outcome !== 'silent')
      return emit({ tag: 'failed', op, reason: outcome })
    if (outcome === 'silent') return
    const gen = `${tag === 'migrate' ? 2 : 1}-${this.gens.size + 10 * op}`
    this.gens.set(gen, { sealed: false, op, rejected: false })
    // Allow a kill between creating and sealing.
    if (this.points + 1 >= this.killAfter) return
    this.gens.set(gen, { sealed: true, op, rejected: false })
    emit({ tag: 'sealed', op, gen })
    if (this.gens.get(from.gen)?.sealed !== true) throw new Error('source is not sealed')
  }

  #process(
    command: Command & { tag: 'start' | 'end' | 'release' | 'takeover' | 'resume' },
    emit: (event: Event) => void
  ): void {
    const { slot } = command
    const proc = this.procs[slot]
    if (command.tag === 'start') return this.#start(command, emit)
    if (command.tag === 'end' && this.stopsDelivered-- <= 0) return
    if (proc === null || proc.role === 'down') {
      if (command.tag === 'end') this.procs[slot] = null
      return command.tag === 'end' ? emit({ tag: 'ended', slot }) : undefined
    }
    switch (command.tag) {
      case 'end':
        this.procs[slot] = null
        return emit({ tag: 'ended', slot })
      case 'release': {
        const { release = 'released' } = this.rules
        if (release === 'released') this.procs[slot] = { ...proc, role: 'released' }
        return emit({ tag: release, slot })
      }
      case 'takeover':
      case 'resume': {
        const answer = this.rules[command.tag] ?? 'primary'
        if (answer === 'primary') this.#promote(slot, proc)
        return emit({ tag: answer, slot })
      }
      default:
        return unreachable(command)
    }
  }

  #start(command: Command & { tag: 'start' }, emit: (event: Event) => void): void {
    const { slot, release, gen, mode } = command
    const existing = this.procs[slot]
    if (existing !== null && existing.role !== 'down') throw new Error(`slot ${slot} is in use`)
    const sibling = this.procs[slot === 'a' ? 'b' : 'a']
    if (this.rules.mustStopFirst === true && sibling !== null && sibling.role !== 'down') {
      throw new Error('two at once, and memory for one')
    }
    if (!this.placed.has(release)) throw new Error(`${release} is not in its folder`)
    if (this.gens.get(gen)?.sealed !== true) throw new Error(`${gen} is not sealed`)
    const proc: Proc = { release, gen, role: 'waiting', tree: release }
    if ((this.rules.start?.[release] ?? 'healthy') === 'exit') {
      this.procs[slot] = { ...proc, role: 'down' }
      return emit({ tag: 'exited', slot, restarting: false })
    }
    this.procs[slot] = proc
    if (mode === 'live') this.#promote(slot, proc)
    this.#probe(slot, emit)
  }

  /** Emits the result of a health probe. */
  #probe(slot: SlotName, emit: (event: Event) => void): void {
    const proc = this.procs[slot]
    if (proc === null || proc.role === 'down' || proc.role === 'released') return
    const outcome = this.rules.start?.[proc.release] ?? 'healthy'
    const waits = proc.role === 'waiting' && this.rules.plan?.handover === 'exclusive'
    if (outcome === 'silent') return
    if (outcome !== 'healthy') emit({ tag: 'start-timeout', slot })
    else emit({ tag: waits ? 'loaded' : 'healthy', slot })
  }

  /** Makes a process primary, checking exclusivity and that its generation is current. */
  #promote(slot: SlotName, proc: Proc): void {
    const others = this.procs[slot === 'a' ? 'b' : 'a']
    const isExclusive = this.rules.plan?.handover === 'exclusive'
    if (isExclusive && others?.role === 'primary') throw new Error('two writers')
    if (this.pointer !== null && this.pointer.gen !== proc.gen) {
      throw new Error(`writes ${proc.gen} while ${this.pointer.gen} is named`)
    }
    this.procs[slot] = { ...proc, role: 'primary' }
  }

  #flip(pointer: Pointer, emit: (event: Event) => void): void {
    const before = this.pointer
    if (before !== null && before.gen !== pointer.gen && pointer.prev === null) {
      const left = this.gens.get(before.gen)
      if (left !== undefined) left.rejected = true
    }
    this.pointer = pointer
    emit({ tag: 'flipped', seq: pointer.seq })
  }
}

/** A simulated host with `release` installed and committed. */
export function installed(release: string, rules: HostBehavior = {}): SimulatedHost {
  const level = rules.plan?.level ?? 0
  const sim = new SimulatedHost({ plan: { level } })
  upgrade(sim, release)
  sim.advance(700_000)
  sim.rules = rules
  sim.done.length = 0
  sim.edges.length = 0
  sim.writes = 0
  sim.points = 0
  return sim
}

/** Requests `release` and allows its cutover. */
export function upgrade(sim: SimulatedHost, release: string): void {
  sim.dispatch({ tag: 'set-target', release, kind: 'code' })
  sim.dispatch({ tag: 'upgrade', release, ground: 'turn' })
}

/** Replays the journal. The result must match the persistent part of the live state. */
export function replay(sim: SimulatedHost): CutoverState {
  return decodeJournal(sim.journal).lines.reduce(applyLine, emptyState)
}
