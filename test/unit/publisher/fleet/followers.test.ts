/** Tests that views count a public network's followers apart, in a fixed number of lines. */
import test from 'brittle'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { lostServers } from '../../../../lib/core/problems/list.ts'
import { followerSupport } from '../../../../lib/publisher/fleet/follower-eras.ts'
import { summarizeFollowers } from '../../../../lib/publisher/fleet/followers.ts'
import { buildNodeRows } from '../../../../lib/publisher/fleet/node-rows.ts'
import { sampleScale } from '../../../../lib/publisher/fleet/rollout-state.ts'
import type { NodeList, NodeRow } from '../../../../lib/publisher/fleet/types.ts'
import { makeFleet, makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'

function followers(count: number, fields: Partial<NodeRow> = {}): readonly NodeRow[] {
  return Array.from({ length: count }, (_, i) =>
    makeRow(`stranger-${i}`, { member: false, follower: true, version: '1.0.0', ...fields })
  )
}

function statusOf(others: readonly NodeRow[], list: Partial<NodeList> = {}): string {
  const fleet = { ...makeFleet('filling', [makeRow('a'), makeRow('b'), ...others]), ...list }
  const rollouts = fleet.rollouts.map((one) => ({
    ...one,
    followers: summarizeFollowers(fleet, one)!
  }))
  return statusLines({ ...fleet, rollouts }).join('\n')
}

test('status counts followers by version, and gives their failures as one hint', (t) => {
  const reason = statusReason('CRASH_LOOP', 'it exited\u001B[2J')
  const text = statusOf([
    ...followers(500, { version: '2.0.0' }),
    ...followers(300, { state: 'failed', target: 'two', reason }),
    ...followers(7, { state: 'offline' })
  ])
  t.ok(text.includes('807 followers: 500 on 2.0.0, 307 on 1.0.0 (7 offline)'), text)
  t.ok(text.includes('2.0.0 failed on 300 followers, which does not affect the rollout: it exited'))
  t.ok(/^nodes +2 of 2 serving: 2 \w+$/m.test(text))
  t.absent(text.includes('stranger') || text.includes('\u001B'))
})

test('followers without an era are counted, apart from members and those that have left', (t) => {
  const rows = [
    makeRow('member', { version: '1.0.0' }),
    ...followers(5, { version: '2.0.0' }),
    ...followers(2),
    ...followers(1, { state: 'offline' }),
    ...followers(4, { state: 'offline', departure: 'stopped' }),
    ...followers(1, { release: null, version: null }),
    ...followers(2, { version: '0.9.0' })
  ]
  const eras: Record<string, boolean> = { '2.0.0': true, '1.0.0': false }
  const support = (nodes: readonly NodeRow[], list: Partial<NodeList> = {}) =>
    followerSupport(
      { ...makeFleet('completed', nodes), ...list },
      'mesh-2',
      ({ version }) => eras[version!] ?? null
    )
  const { text, ...counts } = support(rows)!
  t.alike(counts, { total: 10, lacking: 3, unknown: 2 })
  t.ok(text.startsWith('3 of 10 followers run a release without mesh-2 (1.0.0); for 2 of 10'), text)
  t.is(support(rows.slice(0, 6))?.text, '5 of 5 followers support mesh-2')
  t.is(support(rows.slice(0, 1)), null)
  t.is(support(rows.slice(0, 8), { sample: true, total: 7_001 })?.lacking, 2_000)
})

test('status counts the installations that lack a requirement, also while they are off', (t) => {
  const reason = statusReason('requirements', 'needs installer 2.0\u001B[2J')
  const held = { kind: 'library', state: 'waiting', target: 'two', reason } as const
  const text = statusOf([
    ...followers(3, held),
    ...followers(2, { ...held, state: 'offline', lastState: 'waiting' }),
    ...followers(1, { ...held, target: 'an earlier release' }),
    ...followers(1, { ...held, reason: statusReason('place', 'not its turn') })
  ])
  t.ok(/^held back +5 installations: 2\.0\.0 needs installer 2\.0/m.test(text), text)
  t.absent(text.includes('\u001B'))
})

test('made-up versions do not lengthen the line', (t) => {
  const rows = Array.from({ length: 50 }, (_, i) => followers(1, { version: `v${i}` })).flat()
  t.ok(statusOf(rows).includes('1 on v3, 46 on other versions'))
})

test('a sample scales the followers, and not the members', (t) => {
  const sample = { sample: true, total: 10_002 }
  const text = statusOf(followers(1_000), sample)
  t.ok(text.includes('about 10000 followers: 10000 on 1.0.0'), text)
  t.ok(/^nodes +2 of 2 serving: 2 \w+$/m.test(text))
  t.is(sampleScale({ ...makeFleet('filling', [makeRow('a'), ...followers(9)]), ...sample }), 1)
})

test('a node that needs an invite, or whose slot is contested, is no follower', (t) => {
  const cases = [
    [true, false],
    [false, false],
    [true, true]
  ] as const
  const rows = cases.flatMap(([isPublic, isContested]) =>
    buildNodeRows({
      statuses: [{ key: alloc(32), ageMs: 0, report: makeReport() }],
      census: [],
      releases: [],
      pool: { isOpen: false, memberOf: () => null, isContested: () => isContested },
      isPublic,
      nowMs: 0,
      ageMaxMs: 1
    })
  )
  t.alike(
    rows.map(({ follower }) => follower),
    [true, undefined, undefined]
  )
})

const problemsOf = (isInvited: boolean) =>
  lostServers(
    buildNodeRows({
      statuses: [{ key: alloc(32), ageMs: HOUR, report: makeReport({ hasStopped: false }) }],
      census: [],
      releases: [],
      pool: { isOpen: false, memberOf: () => null, isContested: () => isInvited },
      isPublic: true,
      nowMs: HOUR,
      ageMaxMs: 1
    })
  )

test('a silent follower is never lost, unlike a node with an invite', (t) => {
  t.alike([problemsOf(false).length, problemsOf(true).length], [0, 1])
})
