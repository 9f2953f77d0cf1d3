import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { formatTable } from '../../../../lib/core/base/format-text.ts'
import { problemRows } from '../../../../lib/cli/shared/problem-rows.ts'
import type { ChannelFacts, NodeFacts } from '../../../../lib/core/problems/facts.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { findServiceError } from '../../../../lib/daemon/status/service-error.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

type Outcome = NonNullable<ChannelFacts['rollout']>['outcome']

function problemsOf(outcome: Outcome, ...nodes: readonly NodeFacts[]) {
  const releases = [
    { release: 'two', label: '2.0.0', hasSelector: false },
    { release: 'one', label: '1.0.0', hasSelector: false }
  ]
  const rollout = { release: 'two', outcome, retrying: new Set<string>() }
  const inService = { release: outcome === 'completed' ? 'two' : 'one', forMs: 0 }
  return listProblems({ channels: [{ channel: 'stable', releases, rollout, inService, nodes }] })
}
const shown = (outcome: Outcome, ...nodes: readonly NodeFacts[]) =>
  formatTable(problemRows(problemsOf(outcome, ...nodes))).filter((line) => /^problem/i.test(line))
const hasOutage = (outcome: Outcome, ...nodes: readonly NodeFacts[]) =>
  problemsOf(outcome, ...nodes).some(({ kind }) => kind === 'outage')

const refused = { release: '', error: 'ECONNREFUSED, port 5432' }
const errors = { outcome: 'failed', count: 90, requests: 100, spanMs: MINUTE, usualPpm: 0 }
const worker = { name: 'worker', state: 'crashing', dueMs: null, exit: '' }
const failing = (name: string, release = 'one', outage = refused) =>
  makeRow(name, {
    release,
    faults: { errors, processes: [worker, { ...worker, name: 'mail', state: 'unstable' }], outage }
  })

test('an outage during a rollout is one problem, with the error', (t) => {
  const stuck = makeRow('a', {
    state: 'failed',
    reason: statusReason('TAKE_BACK_FAILED', 'the rollback failed'),
    faults: { unexplained: { release: 'two' }, outage: { ...refused, release: 'two' } }
  })
  for (const canary of [stuck, failing('a', 'two')]) {
    const nodes = [canary, failing('b'), failing('c')]
    t.alike(shown(null, ...nodes), [
      `PROBLEM  both 2.0.0 and the previous version fail, with "ECONNREFUSED, port 5432", as in an outage; affected: a, b, c; 2.0.0 is not blamed`
    ])
    const rest = problemsOf(null, ...nodes).slice(1)
    t.alike(new Set(rest.map(({ node }) => node?.name)), new Set(['a', 'b', 'c']), 'for programs')
  }
})

test('an outage without a rollout is one problem, and other faults stay listed', (t) => {
  const full = makeRow('c', {
    release: 'two',
    faults: { disk: { code: 'NO_SPACE', freeBytes: 0 } }
  })
  const lines = shown('completed', failing('a', 'two'), failing('b', 'two'), full)
  t.is(lines.length, 2)
  t.ok(lines[0]!.includes('the app fails on a, b, with "ECONNREFUSED, port 5432"'))
  t.ok(lines[1]!.includes('c: out of disk space'))
})

test('a bad release that resembles an outage is not called one', (t) => {
  t.absent(hasOutage(null, failing('a', 'two'), failing('b', 'two'), makeRow('c')), 'a wrong host')
  const noError = { release: '', error: '' }
  const old = [failing('b', 'one', noError), failing('c', 'one', noError)]
  t.absent(hasOutage(null, makeRow('a', { release: 'two' }), ...old), 'a migration')
  t.absent(hasOutage('halted', failing('a', 'two', { release: 'two', error: '' })), 'once blamed')
  const other = failing('b', 'one', { release: '', error: 'ENOTFOUND' })
  t.absent(hasOutage(null, failing('a', 'two'), other), 'two different errors')
})

test('only fixed words and a port of the output leave the node', (t) => {
  for (const [text, error, line = text] of [
    ['Error: connect ECONNREFUSED 127.0.0.1:5432', 'ECONNREFUSED, port 5432'],
    [
      '{"level":50,"password":"x","err":{"message":"connect ECONNREFUSED 127.0.0.1:5432"}}',
      'ECONNREFUSED, port 5432',
      'connect ECONNREFUSED 127.0.0.1:5432'
    ],
    ['connection to server at "db", port 5432 failed', 'connection to server, port 5432'],
    [
      `OperationalError: (2003, "Can't connect to MySQL server on 'db' (refused)")`,
      "Can't connect",
      "Can't connect to MySQL server on 'db' (refused)"
    ],
    ['Connection refused at 12:30:45', 'Connection refused'],
    ['getaddrinfo ENOTFOUND user:secret@db', 'ENOTFOUND']
  ] as const) {
    t.alike(findServiceError([{ text }, { text: 'listening' }], true), { error, line })
    t.is(findServiceError([{ text }], false)?.error, error.split(',')[0])
  }
  t.is(findServiceError([{ text: 'TypeError: x is undefined' }], true), null)
})
