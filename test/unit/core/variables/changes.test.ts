import test from 'brittle'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { TrialReport } from '../../../../lib/core/evidence/change-trials.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import {
  changeRef,
  channelChanges,
  variablesDigest
} from '../../../../lib/core/trust/state/variable-changes.ts'
import { judgedChanges, listEarlier } from '../../../../lib/core/variables/current.ts'
import { applyChanges } from '../../../../lib/core/variables/values.ts'
import { nextVerdict, type Report } from '../../../../lib/core/variables/verdict.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { changeProgress, lostNames } from '../../../../lib/publisher/variables/change-result.ts'
import { draftConfirmation } from '../../../../lib/publisher/variables/draft-confirmation.ts'
import { changeToUndo } from '../../../../lib/publisher/variables/undo.ts'
import {
  foundNetwork,
  headUnder,
  idOf,
  idOfStatement,
  signed,
  testNowMs,
  unsigned
} from '../../../support/core/statements.ts'

const network = foundNetwork()

function admitAll(
  statements: readonly Statement[],
  start = emptyTrustState(network.id)
): TrustState {
  return statements.reduce((state, statement) => {
    const verdict = admit(state, statement, testNowMs)
    return ('trustState' in verdict && verdict.trustState) || state
  }, start)
}

/** A change fails if its value says so. */
function fleetOf(trustState: TrustState) {
  const reports = ({ id }: { id: Uint8Array }) => {
    const { body } = channelChanges(trustState, 'stable').changes.find((known) => known.id === id)!
    return [
      {
        result: toText(body.sealed).startsWith('bad') ? 'failed' : 'passed',
        signedMs: 0
      } as TrialReport
    ]
  }
  return { trustState, trials: { reports }, nowMs: testNowMs }
}

function draft(trustState: TrustState, name: string, value: string): Statement {
  const changes = judgedChanges(fleetOf(trustState), 'stable')
  const variables = {
    head: headUnder(1, network.id),
    channel: 'stable',
    seq: (changes.at(-1)?.known.body.seq ?? 0) + 1,
    edits: [{ name, action: value === '' ? 'unset' : 'set' }] as const,
    earlier: listEarlier(changes),
    group: idOf(1),
    channelKey: idOf(1),
    sealed: fromText(value),
    ext: []
  }
  return signed(unsigned(network.id, { tag: 'variables', variables }), [1, 2])
}

function valuesIn(trustState: TrustState): Record<string, string> {
  const passed = judgedChanges(fleetOf(trustState), 'stable').filter(
    ({ verdict }) => verdict === 'passed'
  )
  const { variables } = applyChanges(
    passed.map(({ known }) => ({
      ref: changeRef(known),
      edits: known.body.edits,
      values: [toText(known.body.sealed)]
    }))
  )!
  return Object.fromEntries(variables.map(({ name, value }) => [name, value]))
}

test('dropping old changes never alters the values, in whatever order they arrive', (t) => {
  for (let seed = 1; seed <= 4; seed++) {
    const random = new SeededRandom(seed)
    const below = (count: number): number => Math.floor(random.next() * count)
    const start = admitAll([network.first])
    const [all, expected] = [[] as Statement[], {} as Record<string, string>]
    let state = start
    for (let step = 0; step < 60; step++) {
      // The first names change rarely. Sometimes two people draft from the same statements.
      const names =
        step < 3
          ? [`OLD${step}`]
          : below(4) === 0
            ? ['A', 'B']
            : [below(12) === 0 ? 'OLD0' : 'ABC'[below(3)]!]
      const drafts = names.map((name) => {
        const value = ['', `bad ${step}`][step < 3 ? 2 : below(5)] ?? `good ${step}`
        if (value === '') delete expected[name]
        else if (value.startsWith('good')) expected[name] = value
        return draft(state, name, value)
      })
      all.push(...drafts)
      state = admitAll(drafts, state)
    }
    t.alike(valuesIn(state), expected, `seed ${seed}`)
    t.ok(
      channelChanges(state, 'stable').changes.length < 40 &&
        channelChanges(state, 'stable').isComplete
    )
    // Peers offer a statement again after each change.
    const shuffled = all.toSorted(() => random.next() - 0.5)
    t.alike(variablesDigest(admitAll([...shuffled, ...shuffled], start)), variablesDigest(state))
    t.alike(authorityDigest(state), authorityDigest(start), 'older nodes agree on the digest')
  }
})

function confirmation(trustState: TrustState, change: Statement, verdict: 'passed' | 'failed') {
  const verdicts = new Map([[changeRef({ id: idOfStatement(change) }), verdict]])
  return signed(draftConfirmation(fleetOf(trustState), 'stable', verdicts).statement, [1, 2])
}

test('a confirmation outranks reports, and what an outdated home states', (t) => {
  const start = admitAll([network.first])
  const change = draft(start, 'A', 'bad for the servers that report')
  const before = admitAll([change], start)
  const [outdated, confirmed] = [draft(before, 'B', 'good'), confirmation(before, change, 'passed')]
  t.alike(Object.keys(valuesIn(admitAll([outdated], before))), ['B'])
  let state = admitAll([outdated, confirmed], before)
  for (let step = 0; step < 40; step++) state = admitAll([draft(state, 'B', `good ${step}`)], state)
  t.alike(Object.keys(valuesIn(state)), ['A', 'B'], 'also after the confirmation is dropped')
})

test('of two simultaneous changes of a name, the confirmed one wins and the other is told', (t) => {
  const start = admitAll([network.first])
  const both = ['good one', 'good two'].map((value) => draft(start, 'A', value))
  for (const [index, winner] of both.entries()) {
    const state = admitAll(
      [...both, confirmation(admitAll([winner], start), winner, 'passed')],
      start
    )
    t.alike(valuesIn(state), { A: ['good one', 'good two'][index] })
    const changes = judgedChanges(fleetOf(state), 'stable')
    const lost = both.map((change) => {
      const ref = changeRef({ id: idOfStatement(change) })
      const own = changes.find(({ known }) => changeRef(known) === ref)!
      return lostNames(changes, own, ({ sealed }) => [toText(sealed)]).join()
    })
    t.alike(lost, index === 0 ? ['', 'A'] : ['A', ''])
  }
})

test('undo does not reach past a change that has failed', async (t) => {
  let state = admitAll([network.first])
  for (const value of ['good 1', 'good 2', 'bad'])
    state = admitAll([draft(state, 'A', value)], state)
  await t.exception(() => changeToUndo(fleetOf(state), 'stable'), /has failed/)
})

test('a change needs the release quorum', (t) => {
  const start = admitAll([network.first])
  const change = draft(start, 'A', 'good')
  const count = (signers: number[]) =>
    channelChanges(admitAll([signed({ ...change, entries: [] }, signers)], start), 'stable').changes
      .length
  t.alike([count([1]), count([1, 9]), count([1, 2])], [0, 0, 1])
})

const reports = (...results: Report['result'][]): Report[] =>
  results.map((result) => ({ result, cause: 'none', signedMs: 0 }))

test('a final verdict survives the loss of reports, and yields only to two', (t) => {
  const passed = { verdict: 'passed', sinceMs: 0 } as const
  t.is(nextVerdict(undefined, reports('trying', 'skipped'), 0), null)
  t.is(nextVerdict(passed, reports('passed', 'failed'), MINUTE), 'failed', 'a tie fails')
  t.is(nextVerdict(passed, reports('failed'), 11 * MINUTE), 'passed')
  t.is(nextVerdict(passed, [], 11 * MINUTE), 'passed')
  t.is(nextVerdict(passed, reports('failed', 'failed', 'passed'), 11 * MINUTE), 'failed')
})

test('--wait ends only when every server has the change, has left it, or cannot take it', (t) => {
  const id = idOf(5)
  const server = (n: number, state: string, hasIt = false) => ({
    key: idOf(n),
    name: `web-${n}`,
    report: {
      variables: { state, changes: hasIt ? [id.subarray(0, 8)] : [] },
      ...(state === 'failed' && { faults: { variables: { state } } })
    }
  })
  const [has, lacks, trying, stuck] = [
    server(1, 'applied', true),
    server(2, 'applied'),
    server(3, 'trying'),
    server(4, 'failed')
  ]
  const stateOf = (verdict: 'passed' | 'failed' | null, ...servers: (typeof has)[]) =>
    changeProgress(id, verdict, [{ key: lacks.key, result: 'skipped' }], servers).state
  t.alike(
    [
      stateOf('passed'),
      stateOf('passed', has, lacks),
      stateOf('passed', has),
      stateOf('passed', has, stuck)
    ],
    ['waiting', 'waiting', 'applied', 'partly-applied']
  )
  t.alike(
    [stateOf('failed', has), stateOf('failed', trying), stateOf('failed', lacks)],
    ['reverting', 'reverting', 'failed']
  )
  t.alike([stateOf(null, lacks), stateOf(null, lacks, stuck)], ['overridden', 'waiting'])
})
