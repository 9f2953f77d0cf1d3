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
