/** A member whose app is failing, while the server that tries a change may not stop its own. */
import test from 'brittle'
import { decideVariables } from '../../../../lib/core/variables/decide.ts'
import {
  emptyVariablesState,
  type ChangeFacts,
  type VariablesState
} from '../../../../lib/core/variables/state.ts'
import type { AppFacts } from '../../../../lib/core/variables/trial.ts'

const nowMs = 1_000_000
const change = {
  ref: 'change',
  edits: [{ name: 'PASSWORD', action: 'set' }],
  values: ['new'],
  stated: null,
  isLapsed: false,
  reports: [{ result: 'trying', signedMs: nowMs }],
  ownReport: null,
  isFresh: true,
  position: 2
} as unknown as ChangeFacts
const failing: AppFacts = {
  release: 'release',
  failedInstalls: 0,
  handover: 'done',
  hasStandby: false,
  isIdle: true,
  isInRollout: false,
  blocksGroup: true,
  health: 'bad',
  exitMs: 0,
  analysis: 'passed'
}
const installed: VariablesState = { ...emptyVariablesState, workingRelease: 'release' }

function decide(app: Partial<AppFacts>, state = installed) {
  const facts = { nowMs, changes: [change], isComplete: true, own: {}, isServedElsewhere: true }
  return decideVariables({ ...facts, app: { ...failing, ...app } }, state)
}

test('it gets an open change out of turn only if the others wait for it', (t) => {
  t.alike(decide({ blocksGroup: false }).running.changes, [])
  t.alike(
    decide({}).running.variables.map(({ value }) => value),
    ['new']
  )
})

test('its failure with the change does not count against the change', (t) => {
  const { votes, running } = decide({ handover: 'failed' }, decide({}).state)
  t.alike([votes.map(({ result }) => result), running.changes], [['skipped'], []])
})

/** The minute in which a healthy server begins, while this many others keep saying that they try. */
function firstTry(others: number): number | null {
  const app = { ...failing, blocksGroup: false, health: 'healthy' } as const
  let state = installed
  for (let minute = 0; minute < 240; minute++) {
    const ms = nowMs + minute * 60_000
    const reports = Array.from({ length: others }, () => ({ result: 'trying', signedMs: ms }))
    const changes = [{ ...change, reports } as unknown as ChangeFacts]
    const facts = { nowMs: ms, changes, isComplete: true, own: {}, isServedElsewhere: true }
    state = decideVariables({ ...facts, app }, state).state
    if (state.trial !== null) return minute
  }
  return null
}

test('one server that keeps trying a change holds the others for an hour', (t) => {
  t.alike([0, 1, 2].map(firstTry), [1, 61, null])
})

/** The vote on the change, if the workers are in these states before and during its trial. */
function voteWith(before: AppFacts['worker'], during: NonNullable<AppFacts['worker']>): string {
  const changes = [{ ...change, reports: [], position: 0 }]
  let state = installed
  for (let ms = nowMs; ms < nowMs + 120_000; ms += 1_000) {
    const worker =
      state.trial?.phase === 'watching' ? during : state.trial === null ? before : undefined
    const health = worker === undefined ? 'healthy' : worker.isCrashing ? 'bad' : 'starting'
    const analysis = state.trial?.test ? 'works' : 'passed'
    const app = {
      ...failing,
      blocksGroup: false,
      health,
      analysis,
      ...(worker && { worker })
    } as const
    const facts = { nowMs: ms, changes, isComplete: true, own: {}, isServedElsewhere: true }
    const decision = decideVariables({ ...facts, app }, state)
    const vote = decision.votes.find(({ result }) => result !== 'trying')
    if (vote !== undefined) return vote.result
    state = decision.state
  }
  return 'none'
}

test('a change is not blamed for a worker that kept crashing before it', (t) => {
  const mailer = { name: 'mailer', isCrashing: true }
  const starting = { ...mailer, isCrashing: false }
  t.alike([voteWith(mailer, mailer), voteWith(mailer, starting)], ['passed', 'passed'])
  t.alike([voteWith(undefined, mailer), voteWith(starting, mailer)], ['failed', 'failed'])
  t.is(voteWith(mailer, { ...mailer, name: 'other' }), 'failed')
})
