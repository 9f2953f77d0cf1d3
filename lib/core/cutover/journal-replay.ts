/**
 * Converts between the upgrade state machine's state and the lines of its journal, from which a restarted
 * daemon rebuilds that state. An `edge` line records a transition with the whole op (the upgrade attempt)
 * after it.
 */
import { unreachable } from '../base/assert.ts'
import type { EdgeLine, JournalDraft, VerdictsLine } from '../records/journal-line.ts'
import { isRestartOp } from './edges/operation.ts'
import { applyQuarantine } from './quarantine.ts'
import { isReason, type Reason } from './failure-reasons.ts'
import type { Op, CutoverState, ScheduledRollback } from './state.ts'
import { edgeNumbers } from './edges/edge-numbers.ts'
import { installedFailureOf, withInstalledFailure } from './failure-state.ts'

/** The state of a new node. */
export const emptyState: CutoverState = {
  pointer: null,
  op: null,
  lastOp: 0,
  quarantine: [],
  scheduledRollback: null,
  lastGood: null,
  gcAt: null,
  held: false,
  noRollbackTo: [],
  suspended: [],
  forbiddenTargets: [],
  handover: 'overlap',
  level: 0,
  prevLevel: 0,
  restarts: true,
  live: 'a',
  routed: null,
  pending: null,
  slots: { a: null, b: null },
  gap: null,
  failure: null,
  failedAttempt: null,
  lastFailedRollback: null,
  migration: null,
  lastDecision: null,
  group: null,
  healthPeriod: null,
  workedHere: [],
  workedElsewhere: null,
  lastServed: null,
  conversion: null,
  lacksService: [],
  recoveredMs: null,
  isRebooted: false,
  trialPausedMs: null,
  trialGapMs: 0,
  isStartAfterBoot: false,
  uncleanStops: null,
  machineTest: null,
  isMachineTestDue: false,
  isDaemon: false,
  restartAt: null,
  fault: null
}

/** Each failure of the installed version belongs to certain states of the op, and ends with them. */
function failureAfter(
  state: CutoverState,
  line: Extract<JournalDraft, { tag: 'edge' }>
): Partial<CutoverState> {
  const failure = installedFailureOf(state)
  if (failure === null) return {}
  const ended = withInstalledFailure(state, null)
  if (failure.kind === 'held') return line.state === 'trial' ? {} : ended
  if (failure.kind === 'rollback-failed')
    return line.state === 'stuck' ? {} : { ...ended, lastFailedRollback: failure }
  if (failure.kind !== 'late') return line.state === 'stuck' ? {} : ended
  const isOver =
    line.state === 'trial' || line.state === 'stuck' || line.edge === edgeNumbers.finishRollback
  return isOver ? ended : {}
}

/**
 * Applies a journal line. `step` makes its persistent changes through this function too, so a
 * replay always reaches the same state.
 */
export function applyLine(state: CutoverState, line: JournalDraft): CutoverState {
  switch (line.tag) {
    case 'edge': {
      const lastOp = Math.max(state.lastOp, line.op)
      const scheduledRollback = readScheduledRollback(line)
      const after = {
        ...state,
        op: readOp(line),
        lastOp,
        scheduledRollback,
        ...failureAfter(state, line)
      }
      const { level, fromLevel, from, release } = line
      // A baseline restart leaves the recorded levels unchanged.
      if (release !== null && isRestartOp({ release, from })) return after
      if (line.edge === edgeNumbers.finishRollback) {
        return { ...after, level: fromLevel, prevLevel: 0, restarts: true }
      }
      if (line.state !== 'trial') return after
      const handover = line.handover ?? state.handover
      const { restarts } = line
      return { ...after, handover, level, prevLevel: fromLevel, restarts, recoveredMs: null }
    }
    case 'exec': {
      const { op } = state
      const isCurrent = op !== null && op.op === line.op
      return isCurrent ? { ...state, op: { ...op, starts: line.boots } } : state
    }
    case 'quarantine':
    case 'unquarantine': {
      const code = line.tag === 'quarantine' ? readReason(line.code, line.why) : 'operator'
      return { ...state, quarantine: applyQuarantine(state.quarantine, line, code) }
    }
    case 'completed': {
      const lastGood = line.how === 'completed' ? line.release : state.lastGood
      return { ...state, lastGood, gcAt: line.gcAt }
    }
    case 'hold':
      return { ...state, held: line.on }
    case 'gc':
      return { ...state, gcAt: null }
    case 'base': {
      const { pointer, lastOp, lastGood, gcAt, held, handover, level, prevLevel, restarts } = line
      const levels = { level, prevLevel, restarts }
      return { ...emptyState, pointer, lastOp, lastGood, gcAt, held, handover, ...levels }
    }
    case 'note':
      return state
    default:
      return unreachable(line)
  }
}

/** The journal line for an edge that results in `state`. `ended` is the op it ended, if any. */
export function edgeLine(state: CutoverState, edge: number, ended: Op | null = null): EdgeLine {
  const op = state.op ?? ended
  const { scheduledRollback } = state
  const slot = op?.slot ?? null
  const awaitsTurn = op?.state === 'waiting' && op.turn === 'no'
  const line: EdgeLine = {
    tag: 'edge',
    edge,
    op: op?.op ?? 0,
    state: state.op === null ? 'idle' : state.op.state,
    release: op?.release ?? null,
    gen: op?.gen ?? null,
    from: op?.from ?? null,
    handover: op?.handover ?? null,
    warmMs: op?.warmMs ?? 0,
    observeMs: op?.observeMs ?? 0,
    level: op?.level ?? 0,
    fromLevel: op?.fromLevel ?? 0,
    split: op?.split ?? false,
    back: op?.back ?? 'code',
    transition: op?.transition ?? false,
    maxPauseMs: op?.maxPauseMs ?? null,
    pauseMs: op?.pauseMs ?? 0,
    restarts: op?.restarts ?? true,
    shadow: op?.shadow ?? 'off',
    phoneHome: op?.egress ?? 'off',
    verdicts: verdictsLine(op),
    loss: op?.acceptsDataLoss ?? false,
    warm: op?.warm ?? false,
    boots: op?.starts ?? 0,
    rehearsals: op?.checkAttempts ?? 0,
    tries: op?.tries ?? 0,
    turn: op?.turn === 'upgrade' ? 'go' : (op?.turn ?? 'no'),
    deadline: op?.deadline ?? null,
    reason: op?.reason ?? null,
    next: op?.next ?? null,
    undo: scheduledRollback?.release ?? null,
    undoAt: scheduledRollback?.atMs ?? null,
    undoWhy: scheduledRollback?.why ?? null,
    ...(op?.hasServed && { served: true }),
    ...(op?.ground !== undefined && !awaitsTurn && { ground: op.ground })
  }
  return slot === null ? line : { slot, ...line }
}

/** The op's verdicts under the names that the journal and the status use. */
export function verdictsLine(op: Op | null): VerdictsLine | null {
  return op?.verdicts ? { shadow: op.verdicts.shadow, phoneHome: op.verdicts.egress } : null
}

/** Everything persistent, as the lines of a fresh journal (without notes). */
export function compactLines(state: CutoverState): readonly JournalDraft[] {
  const { pointer, lastOp, lastGood, gcAt, held, handover, level, prevLevel, restarts } = state
  const quarantine: JournalDraft[] = state.quarantine.map(({ nextMs, ...rest }) => ({
    tag: 'quarantine',
    ...rest,
    next: nextMs
  }))
  const persistent = { lastOp, pointer, lastGood, gcAt, held, handover, level, prevLevel, restarts }
  const base: JournalDraft = { tag: 'base', ...persistent }
  return [base, ...quarantine, edgeLine(state, edgeNumbers.recover)]
}

function readOp(line: EdgeLine): Op | null {
  const { state, release, verdicts } = line
  if (state === 'idle' || release === null) return null
  return {
    handover: line.handover,
    level: line.level,
    split: line.split,
    back: line.back,
    transition: line.transition,
    restarts: line.restarts,
    warmMs: line.warmMs,
    observeMs: line.observeMs,
    maxPauseMs: line.maxPauseMs,
    shadow: line.shadow,
    egress: line.phoneHome,
    starts: line.boots,
    checkAttempts: line.rehearsals,
    tries: line.tries,
    deadline: line.deadline,
    pauseMs: line.pauseMs,
    op: line.op,
    release,
    state,
    from: line.from,
    gen: line.gen,
    fromLevel: line.fromLevel,
    ...(line.served === true && { hasServed: true }),
    ...(line.ground !== undefined && { ground: line.ground }),
    verdicts: verdicts && { shadow: verdicts.shadow, egress: verdicts.phoneHome },
    acceptsDataLoss: line.loss,
    warm: line.warm,
    turn: line.turn === 'go' ? 'upgrade' : line.turn,
    next: line.next,
    slot: line.slot ?? null,
    reason: isReason(line.reason) ? line.reason : null,
    isQuiesced: false
  }
}

function readScheduledRollback({ undo, undoAt, undoWhy }: EdgeLine): ScheduledRollback | null {
  if (undo === null) return null
  const why = undoWhy === 'aborted' || undoWhy === 'operator' ? undoWhy : 'halted'
  return { release: undo, atMs: undoAt, why }
}

function readReason(code: string, why: 'host' | 'own' | 'fleet'): Reason {
  if (isReason(code)) return code
  return why === 'host' ? 'unavailable' : why === 'own' ? 'operator' : 'halted'
}
