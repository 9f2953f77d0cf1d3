/**
 * Decides which environment variables a node's app gets. The signers publish changes. One server tries a
 * change first (a trial) and votes, and the others follow that verdict. Until it is final, all undo the
 * change if half of those that tried it have failed. A change without a verdict is "open". See
 * spec/variables.md.
 */
import { backoffMs } from '../base/backoff.ts'
import { nextAttempt, noAttempts } from '../blame/attempts.ts'
import { DAY, MINUTE, SECOND } from '../base/units.ts'
import { advanceTrial, vote } from './advance-trial.ts'
import type { ChangeFacts, Step, VariablesInput, VariablesState, Vote } from './state.ts'
import { beginWatch } from './trial.ts'
import { applyChanges, haveSameValues, withoutOverridden, type VariableSet } from './values.ts'
import {
  countResults,
  isFinal,
  majorityOf,
  nextVerdict,
  type RememberedVerdict,
  type Verdict
} from './verdict.ts'

const delays = {
  /** The wait before trying a change that was just signed, so that it reaches the other servers. */
  freshMs: 3 * SECOND,
  /** The wait before trying an older change, since peers may already have its verdict. */
  syncMs: 45 * SECOND,
  /** The same for a server that has no app, while no other has one either. */
  emptySyncMs: 10 * SECOND,
  /** Added for each server that is ahead of this one in the change's order. */
  turnMs: 10 * SECOND,
  /** Added if this server's result would say little, as during a rollout or if it overrides the change. */
  unsuitedMs: 40 * SECOND,
  /** Half of the servers apply a passed change this much later, so that not all restart at once. */
  secondHalfMs: 15 * SECOND
}
/** A server repeats that it is trying a change, and others wait while they hear that. */
const trying = { everyMs: 30 * SECOND, lastsMs: 150 * SECOND, oneServerMs: 60 * MINUTE }
const retryBackoff = { leastMs: 5 * MINUTE, mostMs: DAY, factor: 4 }
/** A release may need a variable that was set just before it, so its upgrade waits this long. */
const upgradeWaitMs = 3 * MINUTE
/** Live servers repeat a final verdict until it has this many reports. */
const reportsKept = 3

export type VariablesPhase =
  | 'applied'
  | 'waiting'
  | 'trying'
  | 'failed'
  | 'restart'
  | 'unreadable'
  | 'incomplete'
  | 'lapsed'

export interface VariablesDecision extends Step {
  readonly phase: VariablesPhase
  /** The values for the installed release. Others get `state.approved`. */
  readonly running: VariableSet
  readonly delaysUpgrade: boolean
}

type Progress = Step & Pick<VariablesDecision, 'phase'>

export function decideVariables(facts: VariablesInput, before: VariablesState): VariablesDecision {
  const input = { ...facts, changes: facts.changes.flatMap((one) => withValues(one, before)) }
  const noted = noteChanges(input, before)
  const {
    state,
    votes,
    phase,
    endsStandby = false
  } = input.app.release === null
    ? prepareFirstInstall(input, noted)
    : advance(input, followRelease(input, noted, input.app.release), input.app.release)
  const { trial, working, approved } = state
  const tried = trial?.phase === 'reverting' ? trial.previous : trial?.tried
  const isRecent = Object.values(state.seenMs).some((ms) => input.nowMs < ms + upgradeWaitMs)
  const isPending = phase === 'waiting' || phase === 'trying' || phase === 'incomplete'
  return {
    state,
    phase: phase === 'applied' && usesLapsedChange(input, working) ? 'lapsed' : phase,
    endsStandby,
    votes: [
      ...votes,
      ...repeatedVotes(input, state).filter(({ ref }) => !votes.some((one) => one.ref === ref))
    ],
    running: input.app.release === null ? approved : (tried ?? working),
    delaysUpgrade: input.app.release === null ? phase !== 'applied' : isPending && isRecent
  }
}

/** A change has lapsed if its signers were removed. If it no longer decrypts, stored values are used. */
function withValues(change: ChangeFacts, { approved }: VariablesState): readonly ChangeFacts[] {
  if (!change.isLapsed || change.values !== null) return [change]
  if (!approved.changes.includes(change.ref)) return []
  const valueOf = (name: string): string =>
    approved.variables.find((one) => one.name === name)?.value ?? ''
  return [{ ...change, values: change.edits.map(({ name }) => valueOf(name)) }]
}

/** New servers cannot get such a value, so the operator must set it again. */
function usesLapsedChange({ changes }: VariablesInput, set: VariableSet): boolean {
  const lastEdits = changes
    .filter(({ ref }) => set.changes.includes(ref))
    .flatMap(({ edits, isLapsed }) => edits.map(({ name }) => [name, isLapsed] as const))
  return [...new Map(lastEdits).values()].includes(true)
}

function noteChanges(
  { changes, isComplete, nowMs }: VariablesInput,
  state: VariablesState
): VariablesState {
  const verdicts = changes.flatMap(({ ref, stated, reports }): [string, RememberedVerdict][] => {
    const known = state.verdicts[ref]
    if (stated !== null) return [[ref, { verdict: stated, sinceMs: 0 }]]
    const verdict = nextVerdict(known, reports, nowMs)
    if (verdict === null) return []
    return [[ref, known?.verdict === verdict ? known : { verdict, sinceMs: nowMs }]]
  })
  // The operator may drop the old password now, so values that failed here get another try at once.
  const isNewlyStated = changes.some(
    ({ ref, stated }) => stated === 'passed' && state.verdicts[ref]?.sinceMs !== 0
  )
  return {
    ...state,
    rejected: isNewlyStated && state.rejected?.why === 'failed' ? null : state.rejected,
    verdicts: { ...(!isComplete && state.verdicts), ...Object.fromEntries(verdicts) },
    seenMs: Object.fromEntries(changes.map(({ ref }) => [ref, state.seenMs[ref] ?? nowMs])),
    skipped: state.skipped.filter((ref) => changes.some((change) => change.ref === ref))
  }
}

function verdictOn({ verdicts }: VariablesState, { ref }: ChangeFacts): Verdict | null {
  return verdicts[ref]?.verdict ?? null
}

/** The changes that have passed, and the open ones among `extra`. */
function passedAnd(
  input: VariablesInput,
  state: VariablesState,
  extra: readonly string[]
): VariableSet | null {
  return applyChanges(
    input.changes.filter(
      (change) =>
        (verdictOn(state, change) ?? (extra.includes(change.ref) && 'passed')) === 'passed'
    )
  )
}

/**
 * While other servers run the app, they judge the open changes, and a first install begins without
 * them. Otherwise it begins with all of them. Each failed attempt then takes one more, or one fewer.
 */
function prepareFirstInstall(input: VariablesInput, before: VariablesState): Progress {
  const { changes, nowMs, isServedElsewhere, app } = input
  const state = { ...before, trial: null, workingRelease: null }
  if (!input.isComplete) return { state, votes: [], phase: 'incomplete' }
  const open = changes.filter((change) => verdictOn(state, change) === null)
  const waitMs = isServedElsewhere ? delays.syncMs : delays.emptySyncMs
  const isAwaited = (change: ChangeFacts): boolean =>
    nowMs <
    (state.seenMs[change.ref] ?? nowMs) +
      (isAnyRecent(triesElsewhere(change), nowMs) ? upgradeWaitMs : waitMs)
  if (open.some(isAwaited)) return { state, votes: [], phase: 'waiting' }
  const hasPassed = changes.some((change) => verdictOn(state, change) === 'passed')
  // An app that has never run without variables might start with unsafe defaults.
  const fewest = isServedElsewhere || hasPassed ? 0 : Math.min(1, open.length)
  const step = app.failedInstalls % (open.length - fewest + 1)
  const taken = open.slice(0, isServedElsewhere ? step : open.length - step)
  const approved = passedAnd(
    input,
    state,
    taken.map(({ ref }) => ref)
  )
  if (approved === null) return { state, votes: [], phase: 'unreadable' }
  return { state: { ...state, approved }, votes: [], phase: 'applied' }
}

/** Another release has started with the approved values. A first install also tries its open changes. */
function followRelease(
  input: VariablesInput,
  state: VariablesState,
  release: string
): VariablesState {
  if (state.workingRelease === release) return state
  const next = {
    ...state,
    working: state.approved,
    workingRelease: release,
    trial: null,
    rejected: null
  }
  const judged = next.working.changes.filter((ref) => state.verdicts[ref] === undefined)
  return judged.length === 0
    ? next
    : beginTrial(input, next, { tried: next.working, previous: null, judged })
}

function beginTrial(
  { app, nowMs }: VariablesInput,
  state: VariablesState,
  plan: { tried: VariableSet; previous: VariableSet | null; judged: readonly string[] }
): VariablesState {
  const release = state.workingRelease ?? ''
  return {
    ...state,
    trial: {
      ...plan,
      ...beginWatch(app),
      ...nextAttempt(noAttempts),
      phase: 'watching',
      sinceMs: nowMs,
      release,
      ...(app.worker?.isCrashing === true && { brokenWorker: app.worker.name })
    }
  }
}

/**
 * Ends a trial without a vote once forced changes replace all of its values. An app that is healthy
 * keeps the values on trial until it gets those, and does not return to the previous values first.
 */
function withoutOverruledTrial(
  { changes, app }: VariablesInput,
  state: VariablesState
): VariablesState {
  const { trial } = state
  const isSettled = app.handover === 'done' && app.health === 'healthy' && !app.hasStandby
  if (trial?.phase !== 'watching' || app.analysis !== 'pending' || !isSettled) return state
  const isJudged = ({ ref }: ChangeFacts): boolean => trial.judged.includes(ref)
  const forced = changes
    .slice(changes.findLastIndex(isJudged) + 1)
    .filter(({ stated }) => stated === 'passed')
    .flatMap(({ edits }) => edits.map(({ name }) => name))
  const tried = changes.filter(isJudged).flatMap(({ edits }) => edits)
  const isOverruled = tried.length > 0 && tried.every(({ name }) => forced.includes(name))
  return isOverruled ? { ...state, trial: null, working: trial.tried } : state
}

function advance(input: VariablesInput, given: VariablesState, release: string): Progress {
  const before = withoutOverruledTrial(input, given)
  const { trial } = before
  const hasFailedElsewhere =
    trial?.phase === 'watching' &&
    trial.judged.some((ref) => before.verdicts[ref]?.verdict === 'failed')
  const step =
    trial?.release === release && !hasFailedElsewhere
      ? advanceTrial(input, before, trial)
      : { state: { ...before, trial: null }, votes: [] }
  const approved = input.isComplete
    ? passedAnd(input, step.state, step.state.working.changes)
    : null
  const state = { ...step.state, approved: approved ?? step.state.approved }
  if (state.trial !== null) return { ...step, state, phase: 'trying' }
  if (approved === null)
    return { ...step, state, phase: input.isComplete ? 'unreadable' : 'incomplete' }
  const followed = followVerdicts(input, state)
  const next =
    followed.phase === 'trying' || followed.phase === 'waiting'
      ? followed
      : tryOpenChange(input, followed)
  return { ...next, votes: [...new Set([...step.votes, ...followed.votes, ...next.votes])] }
}

/** Hands over to the approved values, if the app has others. */
function followVerdicts(input: VariablesInput, state: VariablesState): Progress {
  const { approved, working } = state
  const added = input.changes.filter(
    ({ ref }) => approved.changes.includes(ref) && !working.changes.includes(ref)
  )
  if (!affectsApp(input, working, approved)) {
    const votes = added
      .filter((change) => change.stated === null && overrides(input, change))
      .map(({ ref }) => ({ ref, result: 'skipped', cause: 'none' }) as const)
    return { state: { ...state, working: approved }, votes, phase: 'applied' }
  }
  const refusal = refusalOf(input, state, approved)
  if (refusal !== null) return { state, votes: [], phase: refusal }
  const passedMs = (ref: string): number =>
    Math.max(state.verdicts[ref]?.sinceMs ?? 0, state.seenMs[ref] ?? 0)
  const isEarly = added.some(
    ({ ref, position, isFresh }) =>
      isFresh && position % 2 === 0 && input.nowMs < passedMs(ref) + delays.secondHalfMs
  )
  if (isEarly || !input.app.isIdle) return { state, votes: [], phase: 'waiting' }
  const plan = { tried: approved, previous: working, judged: added.map(({ ref }) => ref) }
  return { state: beginTrial(input, state, plan), votes: [], phase: 'trying' }
}

/**
 * Tries the oldest change without a verdict, if it is this server's turn. Those that the app got with
 * its first install come last, since a later change may be what the app needs to work.
 */
function tryOpenChange(input: VariablesInput, current: Progress): Progress {
  const { state } = current
  const { working } = state
  const open = input.changes.filter(
    (one) => verdictOn(state, one) === null && !state.skipped.includes(one.ref)
  )
  const change = open.find((one) => !working.changes.includes(one.ref)) ?? open[0]
  if (change === undefined) return current
  const { ref } = change
  const isInstalled = working.changes.includes(ref)
  const tried = passedAnd(input, state, [...working.changes, ref])
  const isNew = tried !== null && !haveSameValues(tried.variables, working.variables)
  if (
    tried === null ||
    (isNew && !affectsApp(input, working, tried) && overrides(input, change)) ||
    refusalOf(input, state, tried) !== null
  ) {
    const skipping = { ...state, skipped: [...state.skipped, ref] }
    const phase = tried === null ? 'unreadable' : current.phase
    return { state: skipping, votes: [{ ref, result: 'skipped', cause: 'none' }], phase }
  }
  if (!isOwnTurn(input, state, change)) {
    if (!input.app.blocksGroup || !input.app.isIdle || !affectsApp(input, working, tried))
      return { ...current, phase: 'waiting' }
    // The change may be the fix. The app may also fail for another reason, so it does not vote.
    const repair = { tried, previous: working, judged: [] }
    return { state: beginTrial(input, state, repair), votes: [], phase: 'trying' }
  }
  // The app has these values already.
  if (!isInstalled && !affectsApp(input, working, tried))
    return {
      ...vote(input, state, { judged: [ref] }, { result: 'passed', cause: 'none' }),
      phase: 'waiting'
    }
  if (!input.app.isIdle || (!isNew && input.app.health !== 'healthy'))
    return { ...current, phase: 'waiting' }
  const plan = { tried, previous: isNew ? working : null, judged: [ref] }
  return { state: beginTrial(input, state, plan), votes: [], phase: 'trying' }
}

/** Whether the server's own settings give one of the change's names another value. */
function overrides({ own }: VariablesInput, { edits, values }: ChangeFacts): boolean {
  return edits.some(({ name }, index) => Object.hasOwn(own, name) && own[name] !== values?.[index])
}

function isOwnTurn(input: VariablesInput, state: VariablesState, change: ChangeFacts): boolean {
  const { nowMs, app } = input
  const isUnsuited = overrides(input, change) || app.isInRollout || state.working !== state.approved
  const waitMs =
    (change.isFresh ? delays.freshMs : delays.syncMs) +
    change.position * delays.turnMs +
    (isUnsuited ? delays.unsuitedMs : 0)
  const seenMs = state.seenMs[change.ref] ?? nowMs
  const limitMs = seenMs + trying.oneServerMs
  const tries = triesElsewhere(change).toSorted((a, b) => Math.abs(nowMs - a) - Math.abs(nowMs - b))
  // One server could claim to be trying for ever, so after the limit it takes two to make the others wait.
  const passedOver = nowMs < limitMs ? [] : tries.splice(0, 1)
  // If the server that was trying has gone, the others take their turns from then on.
  const freeMs = Math.max(
    seenMs,
    ...passedOver.map((signedMs) => Math.min(signedMs + trying.lastsMs, limitMs)),
    ...tries.map((signedMs) => signedMs + trying.lastsMs).filter((ms) => ms <= nowMs)
  )
  return !isAnyRecent(tries, nowMs) && nowMs >= freeMs + waitMs
}

/** When each other server last said that it is trying the change. */
function triesElsewhere({ reports, ownReport }: ChangeFacts): readonly number[] {
  return reports
    .filter((report) => report !== ownReport && report.result === 'trying')
    .map(({ signedMs }) => signedMs)
}

function isAnyRecent(tries: readonly number[], nowMs: number): boolean {
  return tries.some((signedMs) => Math.abs(nowMs - signedMs) < trying.lastsMs)
}

function affectsApp({ own }: VariablesInput, from: VariableSet, to: VariableSet): boolean {
  return !haveSameValues(
    withoutOverridden(from.variables, own),
    withoutOverridden(to.variables, own)
  )
}

/** Why these values, which failed here, are not tried again yet. Retries get rarer if the app works. */
function refusalOf(
  { nowMs, app }: VariablesInput,
  { rejected }: VariablesState,
  set: VariableSet
): 'failed' | 'restart' | null {
  if (rejected === null || !haveSameValues(rejected.set.variables, set.variables)) return null
  const delayMs = app.health === 'healthy' ? backoffMs(rejected.tries, retryBackoff) : MINUTE
  return nowMs < rejected.atMs + delayMs ? rejected.why : null
}

/** Says that a trial goes on, and keeps final verdicts among the servers that are left. */
function repeatedVotes({ changes, nowMs }: VariablesInput, state: VariablesState): readonly Vote[] {
  const { trial, verdicts } = state
  return changes.flatMap(({ ref, stated, reports, ownReport }): Vote[] => {
    const known = verdicts[ref]
    if (known === undefined) {
      const isJudging = trial?.phase === 'watching' || trial?.test !== undefined
      const isTrying = isJudging && trial.judged.includes(ref)
      const isSaid = ownReport?.result === 'trying' && nowMs < ownReport.signedMs + trying.everyMs
      return isTrying && !isSaid ? [{ ref, result: 'trying', cause: 'none' }] : []
    }
    const { verdict } = known
    if (stated !== null || ownReport?.result === verdict) return []
    // A revocation removes reports, and a new server would then try a refused value.
    const isLost = majorityOf(reports) === null && nowMs >= known.sinceMs + trying.everyMs
    if (!isLost && !isFinal(known, nowMs)) return []
    const opposing = countResults(reports, verdict === 'passed' ? 'failed' : 'passed')
    const isThin = countResults(reports, verdict) < reportsKept + opposing
    return isThin ? [{ ref, result: verdict, cause: 'fleet' }] : []
  })
}
