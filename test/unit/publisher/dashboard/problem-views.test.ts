// Every view shows the list of problems before anything else.
import test from 'brittle'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { nodeTable } from '../../../../lib/cli/publish/output/nodes.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { Problem } from '../../../../lib/core/problems/problem.ts'
import { statusBodyBytesMax } from '../../../../lib/core/records/frames/status.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { toShortZ32, toZ32 } from '../../../../lib/core/trust/z32.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { formatFleetMetrics } from '../../../../lib/publisher/dashboard/metrics.ts'
import { ProblemEvents } from '../../../../lib/publisher/dashboard/problem-events.ts'
import { webhookBody } from '../../../../lib/publisher/dashboard/webhook-formats.ts'
import { buildNodeRows } from '../../../../lib/publisher/fleet/node-rows.ts'
import { makeFleet, makeProblem, makeReport } from '../../../support/publisher/dashboard/samples.ts'

const fleetWith = (...problems: readonly Problem[]) => ({ ...makeFleet('baking'), problems })

test('status begins with the nodes that serve and the problems, and names a shared command once', (t) => {
  const lines = statusLines(fleetWith(makeProblem('web'), makeProblem('a\u001b[2J')))
  t.alike(lines.slice(0, 4), [
    'nodes       1 of 1 serving: 1 running',
    'PROBLEM     web: 25.0 % of requests fail on 2.0.0',
    'PROBLEM     a\\u{1b}[2J: 25.0 % of requests fail on 2.0.0',
    '              to stop 2.0.0: ota-publish abort two'
  ])
  const many = Array.from({ length: 25 }, (_, i) => makeProblem(`web-${i}`))
  t.ok(statusLines(fleetWith(...many))[12]?.includes('15 more problems'))
})

test('the metrics begin with the problems, and nodes cannot create many series', (t) => {
  const strangers = Array.from({ length: 500 }, (_, i) => makeProblem(`stranger-${i}`))
  const metrics = formatFleetMetrics(fleetWith(makeProblem('web'), ...strangers))
  const labels = 'kind="errors",channel="stable",node="web",name="web"'
  t.ok(metrics.startsWith('# HELP upswell_fleet_problems '))
  t.ok(metrics.includes('upswell_fleet_problems{kind="errors",severity="critical"} 501\n'))
  t.ok(metrics.includes(`info{${labels},severity="critical",command="ota-publish abort two"} 1\n`))
  t.ok(metrics.includes(`upswell_fleet_problem_figure{${labels},unit="ratio"} 0.25\n`))
  t.is(metrics.match(/^upswell_fleet_problem_info/gm)?.length, 50)
  t.absent(metrics.includes('name="stranger'))
  const twice = formatFleetMetrics(fleetWith(makeProblem('web'), makeProblem('web')))
  t.is(twice.match(/^upswell_fleet_problem_(?:info|figure)/gm)?.length, 2, 'no series is repeated')
})

test('the webhook announces a lasting problem once, and again after it has ended', (t) => {
  const events = new ProblemEvents()
  let nowMs = 0
  const during = (seconds: number, ...problems: readonly Problem[]) =>
    Array.from({ length: seconds }, () => {
      nowMs += SECOND
      return events.next({ ...fleetWith(...problems), atMs: nowMs }, nowMs) ?? []
    }).flat()
  const problem = makeProblem('web')
  t.alike([...during(5, problem), ...during(100)], [], 'a moment is not enough')
  const [first, ...rest] = [...during(200, problem), ...during(30), ...during(200, problem)]
  t.alike([first?.event, first?.problems, rest], ['problems', [problem], []])
  t.is(
    (JSON.parse(webhookBody('slack', first!)) as { text: string }).text,
    'shop: 1 problem. 1 of 1 node serving. web: 25.0 % of requests fail on 2.0.0; to stop 2.0.0: ota-publish abort two'
  )
  t.alike(
    during(200).map(({ event }) => event),
    ['problems-ended']
  )
  const [again] = during(20, problem)
  t.ok(again?.event === 'problems' && again.id !== first?.id)
})

test('a row shows faults, names other nodes, and tells a revoked node from a stranger', (t) => {
  const keys = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte))
  const reason = statusReason('place', `waiting for ${toShortZ32(keys[1]!)} to report`)
  const reports = [
    makeReport({ name: 'a', reason, faults: { disk: { code: 'NO_SPACE', freeBytes: 0 } } }),
    makeReport({ name: 'b' }),
    makeReport({ name: 'c' })
  ]
  const rows = buildNodeRows({
    statuses: reports.map((report, i) => ({ key: keys[i]!, ageMs: 0, report })),
    known: new Map([
      [toZ32(keys[2]!), { key: 'c', names: [], slots: [], seenMs: 0, isRevoked: true }]
    ]),
    census: [],
    releases: [],
    pool: { memberOf: () => null, isOpen: false },
    nowMs: 0,
    ageMaxMs: SECOND
  })
  const detail = `out of disk space (0 B free); waiting for b (${toShortZ32(keys[1]!)}) to report`
  t.is(rows[0]?.detail, detail)
  const [, , stranger, revoked] = nodeTable(rows, false)
  t.ok(stranger?.startsWith('b (no invite)') && /^c  .* revoked$/.test(revoked ?? ''), revoked)
})

test('the longest report with every fault fits, and a damaged fault is skipped', (t) => {
  const [long, id, most] = ['x'.repeat(300), new Uint8Array(32), Number.MAX_SAFE_INTEGER]
  const counts = { requests: most, errors: most, p50Us: most, p95Us: most }
  const faults = {
    errors: { outcome: 'unanswered', count: most, requests: most, spanMs: most, usualPpm: 1 },
    disk: { code: 'NO_PERMISSION', freeBytes: most },
    app: { health: 'starting', forMs: most },
    behind: { forMs: most },
    regression: { state: 'verifying', attempt: 5, finding: 'y'.repeat(96) }
  }
  const bytes = encodeStatusReport(
    makeReport({
      name: long,
      channel: long,
      state: long,
      running: id,
      target: id,
      faults,
      version: '10.10.10',
      hasInvite: true,
      sharesFailures: true,
      reason: statusReason(long, long, { exitCode: 1, signal: long }),
      rollout: { release: id, phase: long },
      rates: { release: id, old: counts, new: counts }
    })
  )
  t.ok(bytes.byteLength <= statusBodyBytesMax, `${bytes.byteLength} bytes`)
  t.alike(decodeStatusReport(bytes).faults, faults)
  const damaged = encodeStatusReport(makeReport({ faults: { behind: { forMs: 1 } } }))
  damaged[damaged.length - 1] = 0xff
  t.alike(decodeStatusReport(damaged), makeReport())
})
