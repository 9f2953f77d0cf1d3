/** "Works" and "fails" need recent evidence, and a remedy undoes the change that a trouble has followed. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { ChangeFacts, ChannelFacts, NodeFacts } from '../../../../lib/core/problems/facts.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { findTrial } from '../../../../lib/core/problems/variables.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

const releases = [
  { release: 'two', label: '2.0.0', hasSelector: false },
  { release: 'one', label: '1.0.0', hasSelector: false }
]
const rollback = { release: 'three', label: '1.0.0', hasSelector: false, rollsBack: 'two' }
const open = { release: 'two', outcome: null, passes: 1, retrying: new Set<string>() }
const errors = { outcome: 'failed', count: 20, requests: 100, spanMs: MINUTE, usualPpm: 0 }

const seen = (result: string, forMs: number, ageMs = 0, runningMs: number | null = null) => ({
  observation: { result, forMs, ageMs, runningMs, variablesMs: null }
})
const nodeOn = (release: string, fields: Partial<NodeFacts>, name = release): NodeFacts => ({
  ...makeRow(name, { release, target: release, state: 'running', ageMs: 0 }),
  ...fields
})
const failing = (release: string, fields: Partial<NodeFacts>, name = 'a'): NodeFacts =>
  nodeOn(release, { faults: { errors }, ...fields }, name)

function problemOf(nodes: readonly NodeFacts[], facts: Partial<ChannelFacts> = {}) {
  const channel = { channel: 'stable', releases, rollout: open, inService: null, nodes, ...facts }
  const { severity, text, remedies } = listProblems({ channels: [channel] })[0]!
  return { severity, text, hints: remedies.map(({ purpose, command }) => `${purpose}: ${command}`) }
}

const completed = (release: string): Partial<ChannelFacts> => ({
  releases: release === 'three' ? [rollback, ...releases] : releases,
  rollout: { ...open, release, outcome: 'completed' },
  inService: { release, forMs: HOUR }
})
const logs = 'to see the errors: ota-publish logs a'

test('a release works only if its canary has succeeded while the old version failed', (t) => {
  const old = failing('one', seen('fails', 20 * SECOND, 5 * SECOND))
  const hint = (canary: Partial<NodeFacts>) => problemOf([old, nodeOn('two', canary)]).hints[0]
  const works = seen('works', HOUR, 5 * SECOND)
  t.is(hint(works), 'to give every node 2.0.0, which works: ota-publish widen two --all')
  t.is(hint(seen('works', HOUR, 25 * SECOND)), logs, 'its last success is older than the failure')
  t.is(hint({ ...works, ageMs: 20 * SECOND }), logs, 'so is its report')
  t.is(hint(seen('works', 3 * SECOND)), logs, 'it has worked only since the failure has ended')
  t.is(hint(seen('passes', HOUR)), logs, 'a probe says nothing about requests')
  t.is(hint({}), logs, 'it has seen nothing')
  const { text, hints } = problemOf([old, nodeOn('two', works)], {
    rollout: { ...open, passes: 0 }
  })
  t.alike(hints, [logs, 'if 2.0.0 works, to give it to every node: ota-publish widen two --all'])
  t.ok(
    text.endsWith('they succeed on 2.0.0 so far'),
    'until it has passed, that is only a measurement'
  )
})

test('errors of the old version alone say whether they began before the release', (t) => {
  const published = {
    nowMs: HOUR,
    releases: releases.map((one) => ({ ...one, issuedMs: HOUR - 5 * MINUTE }))
  }
  const textOf = (old: NodeFacts, canary = seen('works', HOUR)) =>
    problemOf([old, nodeOn('two', canary)], published).text
  for (const fields of [{}, { state: 'down', faults: {} }]) {
    const since = (forMs: number) => failing('one', { ...fields, ...seen('fails', forMs) })
    t.ok(textOf(since(4 * MINUTE)).includes('during the rollout of 2.0.0, which may have migrated'))
    t.ok(textOf(since(6 * MINUTE)).endsWith('this began before 2.0.0 was published'))
    t.absent(textOf(since(MINUTE), seen('unknown', 0)).includes('began'), 'it may be an outage')
  }
})

const spreads = (...nodes: NodeFacts[]): boolean =>
  listProblems({
    channels: [{ channel: 'stable', releases, rollout: open, inService: null, nodes }]
  })
    .flatMap(({ remedies }) => remedies)
    .some(({ kind }) => kind === 'widen-all')

test('no command spreads a release against which any node has seen something', (t) => {
  const fails = seen('fails', 20 * SECOND, 5 * SECOND)
  const [old, works] = [failing('one', fails), nodeOn('two', seen('works', HOUR, 5 * SECOND))]
  const back = { target: 'two', state: 'waiting' }
  const doubts: Record<string, NodeFacts> = {
    leaving: failing('one', { ...fails, ...back, state: 'rolling-back' }, 'c'),
    crashed: nodeOn('one', { ...back, faults: { unexplained: { release: 'two' } } }, 'c'),
    rejected: nodeOn('one', { ...back, reason: statusReason('operator', '') }, 'c'),
    failed: nodeOn('one', { ...back, state: 'failed' }, 'c'),
    asking: { ...works, key: 'c', faults: { finding: { state: 'hold', text: 'memory rose' } } }
  }
  t.ok(spreads(old, works, nodeOn('one', back, 'c')))
  for (const [name, node] of Object.entries(doubts)) t.absent(spreads(old, works, node), name)
  t.absent(spreads(doubts['leaving']!, works), 'its errors are not those of the old version')
  const both = problemOf([doubts['leaving']!, failing('two', fails)])
  t.ok(both.text.includes('fail on 2.0.0 while it rolls back'), 'nor are they an outage')
})

const offers = (forMs: number) =>
  problemOf([
    nodeOn('one', { state: 'down', ...seen('fails', forMs) }),
    nodeOn('two', seen('passes', HOUR))
  ]).hints.some((hint) => hint.includes('widen'))

test("a canary's probe counts once it has had the time to fail too", (t) => {
  t.alike([5 * SECOND, MINUTE].map(offers), [false, true])
})

test('failures that may have ended are a warning, without advice to roll back', (t) => {
  const { severity, text, hints } = problemOf(
    [failing('two', seen('unconfirmed', 0))],
    completed('two')
  )
  t.alike([severity, hints], ['warning', [logs]])
  t.ok(text.startsWith('20.0 % of requests failed on 2.0.0'))
})

const hintsOn = (release: string, runningMs: number) =>
  problemOf([failing(release, seen('fails', MINUTE, 0, runningMs))], completed(release)).hints

test('a switch is undone first only if the trouble has followed it', (t) => {
  const forward = 'to go forward to 2.0.0 again: ota-publish rollback --to two --force'
  const back = 'if 2.0.0 is the cause: ota-publish rollback'
  t.alike(hintsOn('three', 2 * MINUTE), [forward, logs])
  t.alike(hintsOn('three', 48 * HOUR), [logs, `if the rollback is the cause, ${forward}`])
  t.alike(hintsOn('two', 2 * MINUTE), [back, logs])
  t.alike(hintsOn('two', 48 * HOUR), [logs, back])
})

test("an operator's rollback that fails requests is undone by clearing the quarantine", (t) => {
  const fields = { state: 'held', reason: statusReason('operator', ''), target: 'two' }
  const { hints } = problemOf([failing('one', fields)], completed('two'))
  t.ok(
    hints[0]!.endsWith('to start 2.0.0 again, on the server: ota-node quarantine clear two --force')
  )
})

const first: ChangeFacts = {
  ref: 'aa',
  names: ['URL'],
  issuedMs: 1,
  ageMs: 48 * HOUR,
  verdict: 'passed'
}
const change: ChangeFacts = {
  ref: 'bb',
  names: ['KEY'],
  issuedMs: 2,
  ageMs: 2 * MINUTE,
  verdict: null
}
const trying = { variables: { state: 'trying', changes: ['aa'] } }
const applied = { variables: { state: 'applied', changes: ['aa', 'bb'] } }
const afterChange = seen('fails', MINUTE, 0, 10 * MINUTE)
const withChanges = (...changes: Partial<ChangeFacts>[]) => ({
  ...completed('three'),
  changes: [first, ...changes.map((one) => ({ ...change, ...one }))]
})

test('variables that the trouble has followed are named, and undone in place of the version', (t) => {
  const onTrial = problemOf([failing('three', { ...afterChange, ...trying })], withChanges({}))
  t.ok(onTrial.text.endsWith('; it has a new value of KEY on trial'))
  t.alike(onTrial.hints, ['to restore the previous values: ota-publish env undo --force', logs])
  const node = failing('three', { ...afterChange, ...applied })
  const inForce = problemOf([node], withChanges({ verdict: 'passed' }))
  t.ok(inForce.text.endsWith('; it began after a change of KEY'))
  t.alike(inForce.hints, ['to restore the previous values: ota-publish env undo', logs])
})

test('env undo is not suggested where it would be refused, or would reverse another change', (t) => {
  const node = failing('three', { ...afterChange, ...trying })
  const failed = problemOf([node], withChanges({ verdict: 'failed' }))
  t.ok(failed.text.endsWith('; it is going back to the previous value of KEY'))
  t.alike(failed.hints, [logs])
  t.alike(problemOf([node], withChanges({}, { ref: 'cc', ageMs: SECOND })).hints, [logs])
})

test('variables are not suspected of a trouble that has not followed them', (t) => {
  const isSuspected = (nodes: readonly NodeFacts[], facts = withChanges({ verdict: 'passed' })) =>
    problemOf(nodes, facts).text.includes('KEY')
  t.absent(isSuspected([failing('three', { ...seen('fails', 5 * MINUTE), ...applied })]), 'earlier')
  const late = { observation: { ...afterChange.observation, variablesMs: 10 * SECOND } }
  t.absent(isSuspected([failing('three', { ...late, ...applied })]), 'it got them only later')
  const afterSwitch = seen('fails', 30 * SECOND, 0, MINUTE)
  t.absent(isSuspected([failing('three', { ...afterSwitch, ...applied })]), 'a switch came between')
  const later = { ...releases[0]!, issuedMs: 3 }
  const rolling = {
    ...withChanges({ verdict: 'passed' }),
    releases: [later, releases[1]!],
    rollout: open
  }
  const old = failing('one', { ...afterChange, ...applied })
  t.absent(isSuspected([old], rolling), 'a later release may have migrated the data')
  t.ok(isSuspected([old, failing('two', { ...afterSwitch, ...applied })], rolling), 'both fail')
  const settled = withChanges({ verdict: 'passed', ageMs: 5 * MINUTE })
  const recent = failing('three', { ...seen('fails', MINUTE), ...applied })
  const outage = { error: 'ECONNREFUSED' }
  const inOutage = { ...recent, faults: { ...recent.faults, outage } } as NodeFacts
  t.alike([isSuspected([recent], settled), isSuspected([inOutage], settled)], [true, false])
  const long = withChanges({ verdict: 'passed', ageMs: 2 * HOUR })
  t.absent(isSuspected([failing('three', { ...seen('fails', MINUTE), ...applied })], long))
  const other = failing('three', { variables: { state: 'waiting', changes: ['aa'] } }, 'other')
  const nodes = [failing('three', { ...afterChange, ...trying }), other]
  t.absent(isSuspected(nodes, withChanges({})), 'the previous values fail too')
})

test('an outage is over once requests succeed, although their output is still compared', (t) => {
  const regression = { state: 'outage', attempt: 1, finding: 'regression in error output' }
  const severityAfter = (result: string): string => {
    const diagnosis = {
      worksAgain: false,
      isUnblamed: false,
      shared: null,
      risenRoute: null,
      compared: null
    }
    const faults = { errors, regression, diagnosis } as NodeFacts['faults'] & {}
    return problemOf([
      nodeOn('one', { target: 'two', state: 'waiting', faults, ...seen(result, 30 * SECOND) })
    ]).severity
  }
  t.alike(['fails', 'works'].map(severityAfter), ['critical', 'warning'])
})

test('a trial is found from what nodes of any version report', (t) => {
  const nodes = [nodeOn('two', trying, 'a'), nodeOn('two', {}, 'b')]
  t.alike(findTrial(nodes, [first, change]), { names: ['KEY'], isReverting: false, nodes: ['a'] })
  t.is(findTrial([nodeOn('two', applied)], [first, change]), null)
})

test('the dates are extension 222 of a status', (t) => {
  const none = { running: null, target: null, reason: null, rollout: null, rates: null }
  const plain = { ...none, name: '', labels: [], kind: 'daemon', channel: '', state: '' } as const
  const report = { ...plain, ...seen('works', 3, 2, 1) }
  const bytes = encodeStatusReport(report)
  t.ok(toHex(bytes).endsWith('01de0b05776f726b730302010100'), toHex(bytes))
  t.alike(decodeStatusReport(bytes), report)
})
