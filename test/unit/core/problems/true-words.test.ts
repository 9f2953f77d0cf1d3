/** The words for what a node adds to its faults. The histories check them against what happened. */
import test from 'brittle'
import { formatTable } from '../../../../lib/core/base/format-text.ts'
import { problemRows } from '../../../../lib/cli/shared/problem-rows.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { ChannelFacts, NodeFacts } from '../../../../lib/core/problems/facts.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import type { Diagnosis } from '../../../../lib/core/records/diagnosis.ts'
import type { NodeFaults } from '../../../../lib/core/records/node-faults.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

const releases = [
  { release: 'two', label: '2.0.0', hasSelector: false },
  { release: 'one', label: '1.0.0', hasSelector: false }
]
const open = { release: 'two', outcome: null, retrying: new Set<string>() }

function linesOf(node: NodeFacts, facts: Partial<ChannelFacts> = {}): readonly string[] {
  const channel = { channel: 'stable', releases, rollout: open, inService: null, nodes: [node] }
  const lines = formatTable(problemRows(listProblems({ channels: [{ ...channel, ...facts }] })))
  return lines.map((line) => line.trim().replace(/ +/g, ' '))
}

const nothing = { worksAgain: false, isUnblamed: false, shared: null, risenRoute: null }
const nodeWith = (diagnosis: Partial<Diagnosis>, faults: NodeFaults = {}, fields = {}) =>
  makeRow('a', {
    release: 'two',
    target: 'two',
    faults: { ...faults, diagnosis: { ...nothing, compared: null, ...diagnosis } },
    ...fields
  })

const errors = { outcome: 'failed', count: 20, requests: 100, spanMs: MINUTE, usualPpm: 0 }
const pay = { measure: 'failed', old: 0, new: 1e6, others: 0, alias: 1, name: 'POST /pay' }
const slow = { ...pay, measure: 'p95', old: 5_000, new: 400_000, name: 'GET /products' }
const retry = { regression: { state: 'measuring', attempt: 2, finding: '' } }
const over = { worksAgain: true, shared: { release: 'two', isOngoing: false, awaitsVerdict: true } }

test('after an outage, a second attempt is no alarm, and still names the outage', (t) => {
  t.is(
    linesOf(nodeWith(over, retry))[0],
    'problem both 2.0.0 and the previous version were affected on a, as in an outage; the app works again; 2.0.0 is not blamed'
  )
  const older = makeRow('a', { release: 'two', target: 'two', faults: retry })
  t.is(linesOf(older)[0], 'problem a: is trying 2.0.0 again after a rollback')
})

test('an earlier outage does not hide a second attempt that fails', (t) => {
  const node = nodeWith({ ...over, worksAgain: false, risenRoute: pay }, { ...retry, errors })
  const [first, hint] = linesOf(node)
  t.ok(
    /^PROBLEM a: 20.0 % of requests fail on 2.0.0 .*; errors on POST \/pay \(0 → 100 %\)$/.test(
      first!
    )
  )
  t.is(hint, 'to see the errors: ota-publish logs a')
})

test('a node that could not roll back says "failed" only of a release that it blames', (t) => {
  const stuck = { state: 'failed', reason: statusReason('TAKE_BACK_FAILED', 'the rollback failed') }
  const first = (diagnosis: Partial<Diagnosis>) => linesOf(nodeWith(diagnosis, {}, stuck))[0]!
  t.ok(
    first({ worksAgain: true, isUnblamed: true }).startsWith(
      'problem a: stays on 2.0.0, which is not blamed'
    )
  )
  t.ok(first({}).startsWith('PROBLEM a: 2.0.0 failed and is still installed'))
  const observation = { result: 'works', forMs: 0, ageMs: 0 }
  const serving = linesOf(nodeWith({ isUnblamed: true }, {}, { ...stuck, observation }))[0]
  t.is(serving, first({ worksAgain: true, isUnblamed: true }), 'as soon as its requests succeed')
})

test('a route that fails before and after a rollback is an outage, without advice to go forward', (t) => {
  const rollback = { release: 'three', label: '1.0.0', hasSelector: false, rollsBack: 'two' }
  const facts = {
    releases: [rollback, ...releases],
    rollout: { ...open, release: 'three', outcome: 'completed' }
  } as const
  const lines = (diagnosis: Partial<Diagnosis>) =>
    linesOf(nodeWith({ risenRoute: pay, ...diagnosis }, { errors }, { release: 'three' }), facts)
  const shared = lines({ shared: { release: 'three', isOngoing: true, awaitsVerdict: false } })
  t.is(
    shared[0],
    'PROBLEM both 1.0.0 and 2.0.0 fail on a, as in an outage: errors on POST /pay (0 → 100 %); neither is blamed'
  )
  t.absent(shared.some((line) => line.includes('go forward')))
  t.ok(
    lines({}).some((line) => line.includes('go forward')),
    'only the old files fail'
  )
})

test('a doubt names the slow route, on one version or on both', (t) => {
  const compared = { release: 'two', isInDoubt: true, route: slow }
  t.is(
    linesOf(nodeWith({ compared }))[0],
    'problem a: 2.0.0 measures worse so far: slower on GET /products (p95 5 → 400 ms)'
  )
  const both = { regression: { state: 'outage', attempt: 1, finding: 'regression in p95 latency' } }
  const node = nodeWith({ compared: { ...compared, isInDoubt: false } }, both, { release: 'one' })
  t.ok(
    /^PROBLEM both 2.0.0 and the previous version are slow .*GET \/products/.test(linesOf(node)[0]!)
  )
})

test('a doubt lasts while the node leaves the release, and promises no further measurement', (t) => {
  const compared = { release: 'two', isInDoubt: true, route: slow }
  const leaving = nodeWith({ compared }, {}, { release: 'one', state: 'rolling-back' })
  const doubt = 'problem a: 2.0.0 measures worse so far: slower on GET /products (p95 5 → 400 ms)'
  t.is(linesOf(leaving)[0], doubt)
  const aborted = { releases: [{ ...releases[0]!, isAborted: true }, releases[1]!] }
  t.is(linesOf(nodeWith({ compared }), aborted)[0], doubt)
})

const routeLines = (risenRoute: Diagnosis['risenRoute']) =>
  linesOf(nodeWith({ risenRoute }, { errors }))

test('the name of a route stays text, and an unknown name or measure does no harm', (t) => {
  const [first = '', ...hints] = routeLines({ ...pay, name: 'GET /\u001B[2J\n$(reboot)' })
  t.ok(first.includes('$(reboot)') && !first.includes('\u001B') && !first.includes('\n'))
  t.alike(hints, routeLines(pay).slice(1))
  const { name: _name, ...unnamed } = pay
  t.ok(routeLines(unnamed)[0]!.endsWith('; errors on one route (0 → 100 %)'))
  t.alike(routeLines({ ...pay, measure: 'later' }), routeLines(null))
})
