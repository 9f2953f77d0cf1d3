/**
 * Advances a node's trial of changed environment variables. If the app fails with the new values, the node
 * returns to the previous ones: if those work, the change is at fault, and otherwise an outage is likely. The
 * result is published as a vote, from which the fleet's verdict on the change follows.
 */
import { MINUTE, SECOND } from '../base/units.ts'
import { judgeAttempt, nextAttempt, type OldVersionTest } from '../blame/attempts.ts'
import type { Step, VariablesInput, VariablesState, Vote } from './state.ts'
import {
  beginWatch,
  excuseWorker,
  failureOf,
  hasPassed,
  observe,
  type PreviousTest,
  type Trial
} from './trial.ts'
import { applyChanges, haveSameValues, type VariableSet } from './values.ts'
import { isFinal, isVotingOver } from './verdict.ts'

const testTimes = {
  /** The previous values count as working after this long, which exceeds the default `badFor`. */
  worksMs: 20 * SECOND,
  /** For this long after the return, a failing worker is still put down to the new values. */
  aftermathMs: 10 * SECOND,
  /** The test of the previous values is unclear after this long without a result, unless a worker is idle. */
  resultMs: 2 * MINUTE,
  /**
   * How long the node waits for an outage to end. With a second attempt, that fits the ten minutes of
   * `--wait`.
   */
  outageMs: 5 * MINUTE
}

export function advanceTrial(given: VariablesInput, state: VariablesState, before: Trial): Step {
  const input = { ...given, app: excuseWorker(before, given.app) }
  const { app, nowMs } = input
  if (before.test !== undefined) return testPrevious(input, state, before, before.test)
  const trial = observe(before, app, nowMs)
  if (trial.phase === 'reverting') return advanceRevert(input, state, trial)
  if (app.handover === 'restart')
    return { state: reject(state, trial.tried, 'restart', nowMs), votes: [] }
  const failure = failureOf(trial, app)
  const open = undecided(input, state, trial)
  const cause = failure ?? (app.analysis === 'idle' ? 'errors' : null)
  if (open.length > 0 && cause !== null && trial.previous !== null) {
    const kept = input.changes.filter(
      ({ ref }) => trial.tried.changes.includes(ref) && !open.includes(ref)
    )
    const previous = (cause === 'start' ? null : applyChanges(kept)) ?? trial.previous
    const wasIdle = failure === null || trial.wasIdle === true
    const test = { cause, hasFailed: false }
    const next = { ...enterPhase(input, trial, 'reverting'), previous, test, wasIdle }
    return { state: { ...state, trial: next }, votes: [] }
  }
  // The handover has gone back to the old process by itself.
  if (failure === 'start') {
    const working = trial.previous ?? state.working
    const rejected = { ...reject(state, trial.tried, 'failed', nowMs), working }
    return vote(input, rejected, trial, { result: 'failed', cause: failure })
  }
  if (open.length > 0 && failure !== null) return failFirstInstall(input, state, trial)
  const isOver = open.length === 0 || (hasPassed(trial, nowMs) && app.analysis === 'passed')
  if (!isOver || app.handover !== 'done' || app.hasStandby)
    return { state: { ...state, trial }, votes: [], endsStandby: isOver }
  const next = { ...state, trial: null, working: trial.tried, rejected: null }
  return vote(input, next, trial, { result: 'passed', cause: 'none' })
}

function enterPhase({ app, nowMs }: VariablesInput, trial: Trial, phase: Trial['phase']): Trial {
  return { ...trial, ...beginWatch(app), phase, sinceMs: nowMs }
}

/** Watches the previous values after a failure. `core/blame/` then says: fail, wait or try again. */
function testPrevious(
  input: VariablesInput,
  state: VariablesState,
  before: Trial,
  { cause, hasFailed: hadFailed }: PreviousTest
): Step {
  const { app, nowMs } = input
  // If the previous values do not start, the recovery of the present process ends the outage.
  const isStuck = app.handover === 'failed' || app.handover === 'restart'
  const watched = observe(before, isStuck ? { ...app, handover: 'done' } : app, nowMs)
  const isAftermath = app.worker !== undefined && nowMs < before.sinceMs + testTimes.aftermathMs
  const isDown = app.handover === 'done' && app.health === 'bad' && !isAftermath
  const isAffected = app.analysis === 'fails' || app.analysis === 'recovered'
  const hasFailed = hadFailed || isStuck || isDown || isAffected || watched.exits > 0
  const trial = { ...watched, test: { cause, hasFailed } }
  const seen = { signal: 'variables', ...previousResult(input, trial, hasFailed) } as const
  const { row, attempts } = judgeAttempt(trial, seen)
  const isRefused = trial.judged.some((ref) => state.verdicts[ref]?.verdict === 'failed')
  const isDecided = undecided(input, state, trial).length === 0
  if (isRefused || (row.action === 'roll-back' && !isDecided)) {
    const reverting = { ...trial, test: undefined, judged: [] }
    return vote(input, { ...state, trial: reverting }, trial, { result: 'failed', cause })
  }
  if (row.action === 'wait' && !isDecided)
    return { state: { ...state, trial }, votes: [], endsStandby: true }
  const again = { ...enterPhase(input, trial, 'watching'), ...nextAttempt(attempts) }
  return { state: { ...state, trial: { ...again, test: undefined } }, votes: [] }
}

function previousResult(
  { app, changes, nowMs }: VariablesInput,
  { healthyMs, sinceMs, judged, wasIdle }: Trial,
  hasFailed: boolean
): Pick<OldVersionTest, 'oldVersion' | 'course'> {
  const isCalm = app.analysis === 'works' || app.analysis === 'recovered'
  const works = isCalm && healthyMs !== null && nowMs >= healthyMs + testTimes.worksMs
  if (!hasFailed) {
    if (works) return { oldVersion: 'works' }
    const isLate = nowMs >= sinceMs + testTimes.resultMs && (wasIdle !== true || healthyMs === null)
    return isLate ? { oldVersion: 'unclear', course: 'lasting' } : { oldVersion: 'pending' }
  }
  if (works) return { oldVersion: 'fails', course: 'ended' }
  // A later change may be what the app needs, and it cannot begin before this one has a verdict.
  const isAwaited = changes
    .slice(changes.findLastIndex(({ ref }) => judged.includes(ref)) + 1)
    .some(({ stated }) => stated !== 'failed')
  const isLasting = isAwaited || nowMs >= sinceMs + testTimes.outageMs
  return { oldVersion: 'fails', course: isLasting ? 'lasting' : 'present' }
}

/** The changes in the trial whose verdict is not final. Only these can be taken back. */
function undecided(
  { changes, nowMs }: VariablesInput,
  state: VariablesState,
  { judged }: Pick<Trial, 'judged'>
): readonly string[] {
  return changes
    .filter(({ ref, stated }) => judged.includes(ref) && stated === null)
    .filter(({ ref, reports }) => {
      const known = state.verdicts[ref]
      return known === undefined || !(isFinal(known, nowMs) || isVotingOver(reports, nowMs))
    })
    .map(({ ref }) => ref)
}

/** The release may be at fault, so the failure counts only once the app has worked without the newest change. */
function failFirstInstall(input: VariablesInput, state: VariablesState, trial: Trial): Step {
  const { changes, isServedElsewhere } = input
  const suspects = undecided(input, state, trial).slice(-1)
  const previous = applyChanges(
    changes.filter(({ ref }) => trial.tried.changes.includes(ref) && !suspects.includes(ref))
  )
  // An app that has never run without variables might start with unsafe defaults.
  const isSafe = previous !== null && (previous.variables.length > 0 || isServedElsewhere)
  const reverting = { ...enterPhase(input, trial, 'reverting'), previous, judged: suspects }
  return { state: { ...state, trial: isSafe ? reverting : null }, votes: [] }
}

function advanceRevert(input: VariablesInput, state: VariablesState, trial: Trial): Step {
  const { app, nowMs } = input
  const { tried, judged } = trial
  const previous = trial.previous ?? tried
  const failure = failureOf(trial, app)
  const isTest = judged.length > 0
  if (app.handover === 'restart' || failure === 'start' || (isTest && failure !== null))
    return { state: { ...reject(state, previous, 'failed', nowMs), working: tried }, votes: [] }
  if (app.handover !== 'done' || app.hasStandby || (isTest && !hasPassed(trial, nowMs)))
    return { state: { ...state, trial }, votes: [], endsStandby: true }
  const rejected = { ...reject(state, tried, 'failed', nowMs), working: previous }
  return vote(input, rejected, trial, { result: 'failed', cause: 'health' })
}

function reject(
  state: VariablesState,
  set: VariableSet,
  why: 'failed' | 'restart',
  nowMs: number
): VariablesState {
  const { rejected } = state
  const earlier =
    rejected && haveSameValues(rejected.set.variables, set.variables) ? rejected.tries : 0
  return { ...state, trial: null, rejected: { set, why, tries: earlier + 1, atMs: nowMs } }
}

/** The server's own result stands until others are heard, since its report may not be accepted. */
export function vote(
  input: VariablesInput,
  state: VariablesState,
  trial: Pick<Trial, 'judged'>,
  result: Omit<Vote, 'ref'> & { readonly result: 'passed' | 'failed' }
): Step {
  const refs = undecided(input, state, trial)
  const own = input.changes
    .filter(({ ref }) => refs.includes(ref))
    .filter(({ reports, ownReport }) =>
      reports.every((one) => one === ownReport || one.result === 'skipped')
    )
    .map(({ ref }) => [ref, { verdict: result.result, sinceMs: input.nowMs }] as const)
  const verdicts = { ...state.verdicts, ...Object.fromEntries(own) }
  return { state: { ...state, verdicts }, votes: refs.map((ref) => ({ ref, ...result })) }
}
