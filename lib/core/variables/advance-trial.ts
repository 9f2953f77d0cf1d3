/** Moves a trial of new values through its phases, and votes with its result. */
import type { Step, VariablesInput, VariablesState, Vote } from './state.ts'
import {
  beginWatch,
  blameVariables,
  excuseWorker,
  failureOf,
  hasPassed,
  observe,
  type Failure,
  type Trial
} from './trial.ts'
import { applyChanges, haveSameValues, type VariableSet } from './values.ts'
import { isFinal, isVotingOver } from './verdict.ts'

export function advanceTrial(given: VariablesInput, state: VariablesState, before: Trial): Step {
  const input = { ...given, app: excuseWorker(before, given.app) }
  const { app, nowMs } = input
  const trial = observe(before, app, nowMs)
  if (trial.queue === 'in-doubt') return testQueue(input, state, trial)
  if (trial.phase === 'reverting') return advanceRevert(input, state, trial)
  if (app.handover === 'restart')
    return { state: reject(state, trial.tried, 'restart', nowMs), votes: [] }
  const failure = failureOf(trial, app)
  // The handover has gone back to the old process by itself.
  if (failure === 'start') {
    const working = trial.previous ?? state.working
    const rejected = { ...reject(state, trial.tried, 'failed', nowMs), working }
    return vote(input, rejected, trial, { result: 'failed', cause: failure })
  }
  const open = undecided(input, state, trial)
  if (open.length > 0 && failure !== null) return fail(input, state, trial, failure)
  if (open.length > 0 && app.analysis === 'idle') {
    const test = { ...enterPhase(input, trial, 'reverting'), queue: 'in-doubt' } as const
    return { state: { ...state, trial: test }, votes: [] }
  }
  const isOver = open.length === 0 || (hasPassed(trial, nowMs) && app.analysis === 'passed')
  if (!isOver || app.handover !== 'done' || app.hasStandby)
    return { state: { ...state, trial }, votes: [], endsStandby: isOver }
  const next = { ...state, trial: null, working: trial.tried, rejected: null }
  return vote(input, next, trial, { result: 'passed', cause: 'none' })
}

function enterPhase({ app, nowMs }: VariablesInput, trial: Trial, phase: Trial['phase']): Trial {
  return { ...trial, ...beginWatch(app), phase, sinceMs: nowMs }
}

/** An idle worker counts against the new values only if it is busy again with the previous ones. */
function testQueue(input: VariablesInput, state: VariablesState, trial: Trial): Step {
  const { app, nowMs } = input
  const rejected = reject(state, trial.tried, 'failed', nowMs)
  if (trial.judged.some((ref) => state.verdicts[ref]?.verdict === 'failed'))
    return { state: rejected, votes: [] }
  if (app.analysis === 'failed')
    return vote(input, rejected, trial, { result: 'failed', cause: 'errors' })
  const canTell = app.handover !== 'restart' && failureOf(trial, app) === null
  if (canTell && app.analysis !== 'passed' && undecided(input, state, trial).length > 0)
    return { state: { ...state, trial }, votes: [], endsStandby: true }
  const again = { ...enterPhase(input, trial, 'watching'), queue: 'empty' } as const
  return { state: { ...state, trial: again }, votes: [] }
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

function fail(input: VariablesInput, state: VariablesState, trial: Trial, cause: Failure): Step {
  const { changes, isServedElsewhere } = input
  const open = undecided(input, state, trial)
  const isFirstInstall = trial.previous === null
  const suspects = isFirstInstall ? open.slice(-1) : open
  const previous = applyChanges(
    changes.filter(({ ref }) => trial.tried.changes.includes(ref) && !suspects.includes(ref))
  )
  const reverting = enterPhase(input, trial, 'reverting')
  if (blameVariables(trial, input.app).action === 'roll-back') {
    const next = { ...reverting, previous: previous ?? trial.previous, judged: [] }
    return vote(input, { ...state, trial: next }, trial, { result: 'failed', cause })
  }
  // An app that has never run without variables might start with unsafe defaults.
  const isSafe = previous !== null && (previous.variables.length > 0 || isServedElsewhere)
  // The release may be at fault, so the failure counts only once the previous values have worked.
  const next = isSafe ? { ...reverting, previous, judged: suspects } : null
  return { state: { ...state, trial: next }, votes: [] }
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
