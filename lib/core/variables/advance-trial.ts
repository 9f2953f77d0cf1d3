/** Moves a trial of new values through its phases, and votes with its result. */
import type { Step, VariablesInput, VariablesState, Vote } from './state.ts'
import { beginWatch, failureOf, hasPassed, observe, type Failure, type Trial } from './trial.ts'
import { haveSameValues } from './values.ts'
import { isFinal, isVotingOver, votingMs } from './verdict.ts'

export function advanceTrial(input: VariablesInput, state: VariablesState, before: Trial): Step {
  const { app, nowMs } = input
  const trial = observe(before, app, nowMs)
  const failure = failureOf(trial, app)
  if (app.handover === 'restart' && trial.phase === 'watching')
    return { state: reject(state, trial, 'restart', nowMs), votes: [] }
  if (trial.phase === 'reverting') return advanceRevert(input, state, trial, failure)
  if (failure !== null) return fail(input, state, trial, failure)
  if (trial.phase === 'watching' && hasPassed(trial, nowMs)) {
    const passed = { ...trial, phase: 'passed', sinceMs: nowMs } as const
    const next = { ...state, trial: passed, working: trial.tried, rejected: null }
    return vote(input, next, trial, { result: 'passed', cause: 'none' })
  }
  const isOver = trial.phase === 'passed' && nowMs >= trial.sinceMs + votingMs
  return { state: { ...state, trial: isOver ? null : trial }, votes: [] }
}

function fail(input: VariablesInput, state: VariablesState, trial: Trial, cause: Failure): Step {
  const { app, nowMs } = input
  const { previous, phase } = trial
  const result = { result: 'failed', cause } as const
  // The handover has gone back to the old process by itself.
  if (cause === 'start') {
    const rejected = {
      ...reject(state, trial, 'failed', nowMs),
      working: previous ?? state.working
    }
    return vote(input, rejected, trial, result)
  }
  // Without an earlier process to compare with, the release may be at fault.
  if (previous === null) {
    const again = phase === 'passed' ? null : { ...trial, ...beginWatch(app) }
    return { state: { ...state, trial: again }, votes: [] }
  }
  const reverting = { ...trial, ...beginWatch(app), phase: 'reverting', sinceMs: nowMs } as const
  // A late failure may be an outage. It counts only once the previous values have worked.
  if (phase === 'passed') return { state: { ...state, trial: reverting }, votes: [] }
  return vote(input, { ...state, trial: { ...reverting, judged: [] } }, trial, result)
}

function advanceRevert(
  input: VariablesInput,
  state: VariablesState,
  trial: Trial,
  failure: Failure | null
): Step {
  const { app, nowMs } = input
  if (failure !== null || app.handover === 'restart') {
    // The previous values do no better, so the new ones were not the cause.
    const rejected = reject(state, { tried: trial.previous ?? trial.tried }, 'failed', nowMs)
    return { state: { ...rejected, working: trial.tried }, votes: [] }
  }
  if (!hasPassed(trial, nowMs)) return { state: { ...state, trial }, votes: [] }
  const rejected = {
    ...reject(state, trial, 'failed', nowMs),
    working: trial.previous ?? state.working
  }
  return vote(input, rejected, trial, { result: 'failed', cause: 'health' })
}

function reject(
  state: VariablesState,
  { tried }: Pick<Trial, 'tried'>,
  why: 'failed' | 'restart',
  nowMs: number
): VariablesState {
  const { rejected } = state
  const earlier =
    rejected && haveSameValues(rejected.set.variables, tried.variables) ? rejected.tries : 0
  return { ...state, trial: null, rejected: { set: tried, why, tries: earlier + 1, atMs: nowMs } }
}

/** The server's own result stands until others are heard, since its report may not be accepted. */
export function vote(
  { changes, nowMs }: VariablesInput,
  state: VariablesState,
  { judged }: Pick<Trial, 'judged'>,
  result: Omit<Vote, 'ref'> & { readonly result: 'passed' | 'failed' }
): Step {
  const open = changes.filter(
    ({ ref, stated, reports }) =>
      judged.includes(ref) &&
      stated === null &&
      !isVotingOver(reports, nowMs) &&
      !isFinal(state.verdicts[ref], nowMs)
  )
  const own = open
    .filter(({ reports, ownReport }) =>
      reports.every((one) => one === ownReport || one.result === 'skipped')
    )
    .map(({ ref }) => [ref, { verdict: result.result, sinceMs: nowMs }] as const)
  const verdicts = { ...state.verdicts, ...Object.fromEntries(own) }
  return { state: { ...state, verdicts }, votes: open.map(({ ref }) => ({ ref, ...result })) }
}
