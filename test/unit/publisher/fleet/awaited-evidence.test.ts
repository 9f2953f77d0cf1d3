import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { planSentence } from '../../../../lib/cli/publish/output/plan.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { durationMs } from '../../../../lib/core/rollout/plan/duration.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { findAwaited } from '../../../../lib/publisher/fleet/awaited-evidence.ts'
import { fleetPace, unknownPace } from '../../../../lib/publisher/estimate/fleet-pace.ts'
import { makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'

const awaits = { kind: 'requests', requests: 640, needed: 1_000, leftMs: 45 * SECOND }
const pace = { requestsPerHour: 28_800, awaits }
const row = (name: string, fields = {}) =>
  makeRow(name, { key: name, release: 'two', target: 'two', ageMs: 5 * SECOND, pace, ...fields })

test('a status carries the pace of its node', (t) => {
  t.alike(decodeStatusReport(encodeStatusReport(makeReport({ pace }))).pace, pace)
})

test('the wait is explained by the nodes that have no result yet', (t) => {
  const shadow = { pace: { ...pace, awaits: { ...awaits, kind: 'shadow' } }, release: 'one' }
  const nodes = [row('web-1'), row('web-2'), row('web-3', shadow)]
  t.alike(findAwaited(nodes, 'two', new Set(['web-2'])), {
    text: 'web-2: 640 of 1,000 requests',
    leftMs: 40 * SECOND
  })
  t.alike(findAwaited(nodes, 'two', new Set()), { text: 'web-3: shadow run', leftMs: null })
})

test('an older node, a later kind of wait or another release gives no time', (t) => {
  const later = { pace: { ...pace, awaits: { ...awaits, kind: 'constructor' } } }
  for (const fields of [{ pace: undefined }, later, { release: 'one' }]) {
    const nodes = [row('web-1'), row('web-2', fields)]
    t.alike(findAwaited(nodes, 'two', new Set(['web-1', 'web-2'])), {
      text: 'web-1: 640 of 1,000 requests',
      leftMs: null
    })
  }
})

test("the review uses the servers' traffic only if all have reported it", (t) => {
  t.alike(fleetPace([row('a'), row('b', { state: 'offline', pace: undefined })]).traffic, [8])
  t.is(fleetPace([row('a'), row('b', { pace: undefined })]).traffic, null)
  const policy = compilePlan('auto', { nodes: 3 })
  t.alike(
    [[10, 10, 10], [1, 1, 1], [0, 0, 0], null].map((traffic) =>
      planSentence(policy, { ...unknownPace, traffic })
    ),
    [
      '3 nodes, one first; about 5 min at 10 requests a second on each',
      '3 nodes, one first; about 12 min at 1 request a second on each',
      '3 nodes, one first; about 13 min with so little traffic, or 5 min with verify.run',
      '3 nodes, one first; about 5 min with traffic, 13 min without'
    ]
  )
})

test('no fleet is estimated to be faster than a smaller one', (t) => {
  for (const rate of [0, 1, 10]) {
    const sizes = [...Array.from({ length: 60 }, (_, i) => i + 1), 199, 200, 1_999, 2_000]
    const minutes = sizes.map(
      (nodes) => durationMs(compilePlan('auto', { nodes }), [rate]) / MINUTE
    )
    t.alike(
      sizes.filter((_, i) => minutes[i]! < (minutes[i - 1] ?? 0)),
      []
    )
  }
})
