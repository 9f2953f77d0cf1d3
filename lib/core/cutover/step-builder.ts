/**
 * `StepBuilder` collects what one event does to the upgrade state machine (new state, journal lines,
 * commands), and asserts that each change is legal. An op is an upgrade attempt, an edge a journaled
 * transition, a slot the place of one app process, and a row a rule of `core/blame/`.
 */

import { assert } from '../base/assert.ts'
import type { Decision } from '../blame/blame.ts'
import type { Pair, Pointer, ReleaseName } from '../records/current-pointer.ts'
import type { JournalDraft } from '../records/journal-line.ts'
import type { Command, Report } from './commands.ts'
import { edgeNumbers, type EdgeName } from './edges/edge-numbers.ts'
import {
  isBefore,
  isRestartOp,
  isSettingsHandover,
  needsPreInstallCheck
} from './edges/operation.ts'
import { quarantineKind, type Reason } from './failure-reasons.ts'
import {
  installedFailureOf,
  withInstalledFailure,
  type InstalledFailure,
  type LateFailure
} from './failure-state.ts'
import { applyLine, edgeLine } from './journal-replay.ts'
import { quarantineLine } from './quarantine.ts'
import type { CutoverState, Op, OpState, ReleaseDecision, Slot, SlotName } from './state.ts'

/**
 * Asserts that a switch of releases records its ground, the rule that allows it (see `core/grounds/`). Only
 * its first edge is checked, so a switch that an older daemon began can finish. Restarts and first installs
 * need none.
 */
function assertGround(before: Op | null, after: Op | null): void {
  if (after === null || after.from === null || isRestartOp(after)) return
  const { state, turn, next, ground } = after
  const isWayBack = ground === 'rollback' || ground === 'return'
  if (state === 'back' && before?.state !== 'back')
    assert(ground === 'rollback', 'a rollback requires its ground')
  else if (state === 'stuck' && next !== null && before?.next === null)
    assert(isWayBack, 'a switch after a failed rollback requires its ground')
  else if (turn === 'upgrade' && before?.turn !== 'upgrade')
    assert(ground !== undefined && !isWayBack, 'an upgrade requires a ground')
}

/** A late failure goes by the name of its phase. */
type StateName = 'none' | Exclude<InstalledFailure['kind'], 'late'> | LateFailure['phase']

/** What may follow each state. Any failure may also end. */
const successors: Readonly<Record<StateName, readonly StateName[]>> = {
  // A new daemon derives the last three from the stuck op.
  none: ['held', 'observing', 'cannot-roll-back', 'cannot-return', 'rollback-failed'],
  held: [],
  observing: ['stopping', 'testing', 'no-target', 'waiting'],
  stopping: ['testing', 'observing'],
  testing: ['confirming', 'both-fail', 'observing'],
  confirming: ['retrying', 'both-fail', 'observing'],
  retrying: ['confirmed', 'both-fail', 'observing', 'waiting'],
  confirmed: ['both-fail', 'observing', 'no-target', 'waiting'],
  'both-fail': ['stopping', 'testing', 'no-target', 'waiting'],
  'no-target': ['observing', 'waiting'],
  waiting: [],
  'cannot-roll-back': [],
  'cannot-return': ['rollback-failed'],
  'rollback-failed': ['cannot-return']
}

/** The state of the op that each kind of failure belongs to. A late failure belongs to any other. */
const opStates: Readonly<Record<InstalledFailure['kind'], 'trial' | 'stuck' | 'other'>> = {
  held: 'trial',
  late: 'other',
  'cannot-roll-back': 'stuck',
  'cannot-return': 'stuck',
  'rollback-failed': 'stuck'
}

function stateName(state: CutoverState): StateName {
  const failure = installedFailureOf(state)
  return failure?.kind === 'late' ? failure.phase : (failure?.kind ?? 'none')
}

function assertFailureTransition(before: CutoverState, after: CutoverState): void {
  if (before.failure === after.failure) return
  const [from, to] = [stateName(before), stateName(after)]
  const isPermitted = to === from || to === 'none' || successors[from].includes(to)
  assert(isPermitted, `the failure state ${from} cannot become ${to}`)
}

/** Holds after each step. Within a step, the op and the failure change one after the other. */
function assertFailureFitsOp(state: CutoverState): void {
  const kind = installedFailureOf(state)?.kind
  const opState = groupOf(state.op?.state)
  if (kind === undefined) assert(opState !== 'stuck', 'a stuck op has a failure state')
  else assert(opStates[kind] === opState, `the failure state ${kind} does not fit the op`)
}

function groupOf(state: OpState | undefined): 'trial' | 'stuck' | 'other' {
  return state === 'trial' || state === 'stuck' ? state : 'other'
}

/** The result of one event. Persist `lines` before executing `commands`. */
export interface Step {
  readonly state: CutoverState
  readonly lines: readonly JournalDraft[]
  readonly commands: readonly Command[]
  /** The rows of the table of blame that the step has carried out, in order. */
  readonly decisions: readonly ReleaseDecision[]
  /** The event matched no edge and changed nothing. */
  readonly ignored: boolean
}

export function otherSlot(slot: SlotName): SlotName {
  return slot === 'a' ? 'b' : 'a'
}

interface StartOptions {
  readonly restart?: boolean
  readonly mode?: 'live' | 'wait'
}

/** Accumulates the state changes, journal lines and commands of a single step. */
export class StepBuilder {
  readonly nowMs: number
  #state: CutoverState
  readonly #lines: JournalDraft[] = []
  readonly #commands: Command[] = []
  readonly #decisions: ReleaseDecision[] = []

  constructor(state: CutoverState, nowMs: number) {
    this.#state = state
    this.nowMs = nowMs
  }

  get state(): CutoverState {
    return this.#state
  }

  #enter(state: CutoverState): void {
    assertFailureTransition(this.#state, state)
    this.#state = state
  }

  result(ignored: boolean): Step {
    assertFailureFitsOp(this.#state)
    const [lines, commands, decisions] = [this.#lines, this.#commands, this.#decisions]
    return { state: this.state, lines, commands, decisions, ignored }
  }

  /** Records the row that the step carries out, and returns it. */
  follow<Answer extends Decision>(row: Answer, release = releaseInQuestion(this.state)): Answer {
    this.#decisions.push({ release, row })
    this.set({ lastDecision: { release, row } })
    return row
  }

  command(command: Command): void {
    this.#commands.push(command)
  }

  line(line: JournalDraft): void {
    this.#lines.push(line)
    this.#enter(applyLine(this.state, line))
  }

  lines(lines: readonly JournalDraft[]): void {
    for (const line of lines) this.line(line)
  }

  /** Journals an edge that replaces the current op with `op`; null ends it. */
  edge(edge: EdgeName, op: Op | null): void {
    assertGround(this.state.op, op)
    const ended = op === null ? this.state.op : null
    this.line(edgeLine({ ...this.state, op }, edgeNumbers[edge], ended))
  }

  /** Changes the state without journaling. */
  set(change: Partial<CutoverState>): void {
    this.#enter({ ...this.state, ...change })
  }

  /** Sets or ends the failure of the installed version. */
  failure(failure: InstalledFailure | null): void {
    this.set(withInstalledFailure(this.state, failure))
  }

  slot(name: SlotName, slot: Slot | null): void {
    this.set({ slots: { ...this.state.slots, [name]: slot } })
  }

  route(slot: SlotName | null): void {
    if (this.state.routed === slot) return
    this.set({ routed: slot })
    this.command({ tag: 'route', slot })
  }

  /** Starts `pair` in `slot`, which must be free; a suspended release is not started. */
  start(slot: SlotName, pair: Pair, { restart = false, mode = 'live' }: StartOptions = {}): void {
    if (this.state.suspended.includes(pair.release)) {
      this.slot(slot, null)
      this.set({ restartAt: null })
      return
    }
    const before = this.state.slots[slot]
    const exits = before?.exits ?? []
    // Workers keep running through a restart of the main process.
    const finding = before?.release === pair.release ? before.finding : undefined
    this.slot(slot, {
      release: pair.release,
      status: 'starting',
      exits,
      ...(finding && { finding })
    })
    this.set({ restartAt: null })
    const { release, gen } = pair
    this.command({ tag: 'start', slot, release, gen, restart, mode })
  }

  /** Journals a start of the op's release, then starts it. */
  exec(slot: SlotName, op: Op, mode: 'live' | 'wait'): void {
    const { release, gen } = op
    assert(gen !== null, 'starting a release requires a generation')
    this.line({ tag: 'exec', op: op.op, release, boots: op.starts + 1 })
    this.start(slot, { release, gen }, { mode })
  }

  /** Asks a waiting or released process to become active. */
  takeOver(slot: SlotName): void {
    this.#setStatus(slot, 'taking')
    this.command({ tag: 'takeover', slot })
  }

  /** Reactivates a previously active process. */
  resume(slot: SlotName): void {
    this.#setStatus(slot, 'taking')
    this.command({ tag: 'resume', slot })
    this.route(slot)
  }

  /** Marks the slot released before the process confirms; only `resume` reverses that. */
  release(slot: SlotName): void {
    this.#setStatus(slot, 'released')
    this.command({ tag: 'release', slot })
  }

  #setStatus(slot: SlotName, status: 'taking' | 'released'): void {
    const current = this.state.slots[slot]
    if (current !== null) this.slot(slot, { ...current, status })
  }

  /** Stops the process in `slot`. A repeated request to drain is ignored. */
  end(slot: SlotName, drain: boolean): void {
    const current = this.state.slots[slot]
    if (current === null) return
    if (current.status === 'down') {
      this.slot(slot, null)
      return
    }
    if (current.status === 'ending' && drain) return
    this.slot(slot, { ...current, status: 'ending' })
    this.command({ tag: 'end', slot, drain })
  }

  flip(pointer: Pointer): void {
    this.command({ tag: 'flip', pointer })
  }

  /** Abandons the op. `reason` determines the quarantine, if any. */
  drop(edge: EdgeName, reason: Reason): void {
    const { op } = this.state
    if (op === null) return
    this.edge(edge, null)
    if (!isRestartOp(op)) this.quarantine(op.release, reason)
    if (isChecking(op)) this.command({ tag: 'end-shadow', op: op.op })
    this.command({ tag: 'discard', op: op.op })
    const isOwn = quarantineKind(reason) === 'own'
    // A node that only ran a shadow does not count as a canary.
    const result = op.turn === 'shadow' ? 'shadowed' : isOwn ? 'failed' : 'dropped'
    this.report(op, result, reason)
  }

  quarantine(release: ReleaseName, reason: Reason, isCompleted = false): boolean {
    const why = quarantineKind(reason)
    if (why === null) return false
    const line = quarantineLine(this.state, release, { why, code: reason, isCompleted }, this.nowMs)
    if (line === null) return false
    this.line(line)
    return true
  }

  report(
    op: Op,
    result: Report['result'],
    reason: Reason | null,
    more: Pick<Report, 'isConfirmed'> = {}
  ): void {
    if (isSettingsHandover(op)) return
    const why = reason === null ? null : quarantineKind(reason)
    const { release, verdicts } = op
    const again = isRestartOp(op) ? { again: true as const } : {}
    this.command({
      tag: 'report',
      op: op.op,
      release,
      result,
      why,
      reason,
      verdicts,
      ...again,
      ...more
    })
  }
}

/** The release that is being installed or rolled back, or else the installed one. */
function releaseInQuestion({ op, pointer }: CutoverState): ReleaseName {
  return op !== null && !isBefore(op.state, 'cutover') ? op.release : (pointer?.release ?? '')
}

/** Whether a shadow or state copy may exist and need cleanup. */
function isChecking(op: Op): boolean {
  return needsPreInstallCheck(op) && op.turn !== 'no' && op.state !== 'cutover'
}

/** Whether the process exists and is not being stopped. */
export function isUp(status: string | undefined): boolean {
  return status !== undefined && status !== 'down' && status !== 'ending'
}

/** The sequence number of the next pointer. */
export function nextSeq({ pointer, pending, op }: CutoverState): number {
  return Math.max(pointer?.seq ?? 0, pending?.seq ?? 0, op?.next?.seq ?? 0) + 1
}

/** The versions in use, which cleanup must keep. */
export function versionsInUse({
  pointer,
  lastGood,
  op,
  slots
}: CutoverState): readonly ReleaseName[] {
  const referenced = [
    pointer?.release,
    pointer?.prev?.release,
    lastGood,
    op?.release,
    op?.from?.release
  ]
  const running = [slots.a, slots.b].flatMap((slot) => [slot?.release, slot?.tree])
  return [...new Set([...referenced, ...running])].filter((name) => typeof name === 'string')
}

/** When the scheduled rollback is due; null if there is none, or it is impossible. */
export function rollbackDueMs({ scheduledRollback }: CutoverState): number | null {
  return scheduledRollback?.atMs ?? null
}

/** The slot whose process runs `release`, or null. */
export function slotRunning(
  { slots }: Pick<CutoverState, 'slots'>,
  release: string
): SlotName | null {
  return slots.a?.release === release ? 'a' : slots.b?.release === release ? 'b' : null
}
