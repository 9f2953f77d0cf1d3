/** The permitted changes of the failure state. `StepBuilder` asserts them at every change. */
import { assert } from '../base/assert.ts'
import { installedFailureOf, type InstalledFailure, type LateFailure } from './failure-state.ts'
import type { CutoverState, OpState } from './state.ts'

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

export function assertFailureTransition(before: CutoverState, after: CutoverState): void {
  if (before.failure === after.failure) return
  const [from, to] = [stateName(before), stateName(after)]
  const isPermitted = to === from || to === 'none' || successors[from].includes(to)
  assert(isPermitted, `the failure state ${from} cannot become ${to}`)
}

/** Holds after each step. Within a step, the op and the failure change one after the other. */
export function assertFailureFitsOp(state: CutoverState): void {
  const kind = installedFailureOf(state)?.kind
  const opState = groupOf(state.op?.state)
  if (kind === undefined) assert(opState !== 'stuck', 'a stuck op has a failure state')
  else assert(opStates[kind] === opState, `the failure state ${kind} does not fit the op`)
}

function groupOf(state: OpState | undefined): 'trial' | 'stuck' | 'other' {
  return state === 'trial' || state === 'stuck' ? state : 'other'
}
