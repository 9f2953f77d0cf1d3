import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import type { StatusReport } from '../../../../lib/core/records/status-report.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { answerMs, NodePoller } from '../../../../lib/publisher/fleet/node-poller.ts'
import { absenceOf, countServing, isServing } from '../../../../lib/publisher/fleet/node-rows.ts'
import { mergeNodes } from '../../../../lib/publisher/members/known-nodes.ts'
import { makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'

const release = alloc(32).fill(7)
const keyOf = (index: number) => alloc(32).fill(index + 1)

/** A poller whose peers hold the statuses in `table`. */
function setUp() {
  const world = { nowMs: 30 * DAY, peers: 1, knowsMembers: true }
  const table = new Map<number, { atMs: number; report: StatusReport }>()
  const presence = new Map<string, object>()
  const list = () =>
    [...table].map(([index, { atMs, report }]) => ({
      key: keyOf(index),
      ageMs: world.nowMs - atMs,
      report
    }))
  const clock = { steadyMs: () => world.nowMs, wallMs: () => world.nowMs }
  const gossip = {
    peers: () => Array.from({ length: world.peers }, () => ({ ready: true })),
    whyNoPeers: () => null,
    names: { list },
    status: { poll: () => undefined, table: { list } }
  }
  const memberOf = () => (world.knowsMembers ? { labels: {} } : null)
  const pool = { isOpen: false, members: () => [], memberOf, presence }
  const releases = [{ id: release, body: { label: '1.0.0', channel: 'stable' } }]
  const start = () =>
    new NodePoller(
      clock as never,
      { trustState: { releases } } as never,
      { gossip, pool, census: () => 0 } as never
    )
  const report = (index: number, fields: Partial<StatusReport> = {}) => {
    const all = { name: `web-${index}`, running: release, hasStopped: false, ...fields }
    table.set(index, { atMs: world.nowMs, report: makeReport(all) })
  }
  const remember = () => mergeNodes([], { statuses: list(), memberships: [] }, world.nowMs)
  return { world, table, presence, start, report, remember }
}

const summary = (poller: NodePoller) => countServing(poller.read().nodes).text

test('the list is not complete before any node has answered or had the time to', (t) => {
  const { world, table, start, report } = setUp()
  const poller = start()
  poller.read()
  world.nowMs += 3 * SECOND
  t.absent(poller.isComplete, 'a peer is connected, but has sent nothing')
  report(0)
  t.ok(poller.isComplete, 'the only known node has answered')
  table.clear()
  world.nowMs += 3 * SECOND
  t.ok(poller.isComplete, 'a fleet without nodes')
})

test('a node counts as serving only after it has answered, and until its goodbye', (t) => {
  const { world, start, report } = setUp()
  for (const index of [0, 1, 2]) report(index)
  world.nowMs += SECOND
  const poller = start()
  t.is(summary(poller), '0 of 3 nodes serving (3 unknown)', 'reports from before the connection')
  report(0)
  report(1)
  t.is(summary(poller), '2 of 3 nodes serving (1 unknown)')
  report(1, { hasStopped: true })
  t.is(summary(poller), '1 of 3 nodes serving (1 shut down, 1 unknown)')
  const { state, departure, lastState } = poller.read().nodes[1]!
  t.alike([state, departure, lastState], ['offline', 'stopped', 'running'])
  world.nowMs += answerMs
  t.is(summary(poller), '1 of 3 nodes serving (1 shut down, 1 not answering)')
  world.peers = 0
  t.is(summary(poller), '0 of 3 nodes serving (1 shut down, 2 unknown)')
  world.peers = 1
  world.nowMs += SECOND
  report(1)
  t.is(summary(poller), '1 of 3 nodes serving (2 unknown)', 'after a new connection')
})

test('a home lists the servers that it remembers and its peers have forgotten', (t) => {
  const { world, table, presence, start, report, remember } = setUp()
  for (const index of [0, 1, 2]) report(index)
  report(3, { hasStopped: true })
  report(4, { kind: 'library' })
  const known = remember()
  table.clear()
  world.nowMs += HOUR
  presence.set(toHex(keyOf(2)), { state: 'left', signedMs: world.nowMs - 1, running: '' })
  const poller = start()
  poller.remember(known)
  poller.read()
  report(0)
  const departures = () => poller.read().nodes.map(({ departure }) => departure ?? null)
  t.is(summary(poller), '1 of 4 nodes serving (2 shut down, 1 unknown)')
  t.alike(departures(), [null, null, 'stopped', 'stopped'], 'none is lost before it could answer')
  world.nowMs += answerMs
  t.alike(departures(), [null, 'lost', 'stopped', 'stopped'])
  const { key, name, version, state, ageMs } = poller.read().nodes[1]!
  t.alike(
    [key, name, version, state, ageMs],
    [toZ32(keyOf(1)), 'web-1', '1.0.0', 'offline', HOUR + answerMs]
  )
  world.knowsMembers = false
  t.is(poller.read().nodes.length, 1, 'their memberships have ended')
  world.knowsMembers = true
  world.nowMs += 7 * DAY
  t.is(poller.read().nodes.length, 1, 'peers would have dropped their statuses too')
})

test('a node without a working app does not serve, whatever its state', (t) => {
  const faults = { app: { health: 'starting', forMs: 0 } }
  const absent = [{ state: 'down' }, { state: 'unhealthy' }, { release: null }, { faults }]
  for (const fields of absent) t.is(absenceOf(makeRow('web', fields)), 'down')
  t.ok(isServing(makeRow('web', { state: 'failed' })), 'it has gone back to the old version')
  const closed = makeRow('app', { kind: 'library', state: 'offline', lastState: 'running' })
  const rows = [makeRow('web'), closed, makeRow('old', { revoked: true })]
  t.is(countServing(rows).text, '1 of 1 node serving')
  t.is(countServing(rows, 40).text, 'about 40 of 40 nodes serving')
})
