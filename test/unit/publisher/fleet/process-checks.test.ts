// What has judged each process, from a node's analysis to the publisher's status.
import test from 'brittle'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import {
  decodeStatusReport,
  encodeStatusReport
} from '../../../../lib/core/records/status-report.ts'
import { checksOf } from '../../../../lib/core/rollout/analysis/view.ts'
import { combineChecks, endChecks } from '../../../../lib/publisher/fleet/node-rows.ts'
import { AnalysedNode, newRelease, route, type Behaviour } from '../../../support/core/analysis.ts'
import { activityAt, queues } from '../../../support/core/queues.ts'
import { makeFleet, makeReport, makeRow } from '../../../support/publisher/dashboard/samples.ts'

const processes = ['web', 'mailer', 'video', 'report'].map((name) => ({
  name,
  hasProbe: name === 'web',
  isScheduled: name === 'report'
}))
const app: Behaviour = {
  routes: { 'GET /': route(100) },
  usage: {},
  workers: (ms) => ({
    mailer: activityAt(queues.sidekiq, 2, ms),
    video: activityAt(queues.sidekiq, 0, ms)
  })
}
const upgraded = (old: Behaviour) =>
  new AnalysedNode({ isPaced: true }).serve(old, 5 * MINUTE).upgrade()
const checked = ({ view }: AnalysedNode, running = newRelease) => checksOf(processes, running, view)
const firstTwo = (...args: Parameters<typeof checked>) =>
  checked(...args)
    .slice(0, 2)
    .map(({ checks }) => checks.join())
const fleet = makeFleet('completed')

test('status lists each process with what judged it on any node', (t) => {
  const nodes = [MINUTE, 5 * MINUTE].map((ms) => {
    const report = { ...makeReport(), checks: checked(upgraded(app).serve(app, ms)) }
    return makeRow('a', {
      release: 'two',
      checks: decodeStatusReport(encodeStatusReport(report)).checks!
    })
  })
  const rollouts = [{ ...fleet.rollouts[0]!, processes: combineChecks(nodes, 'two') }]
  const lines = statusLines({ ...fleet, rollouts })
  const first = lines.findIndex((line) => line.startsWith('judged by'))
  t.alike(lines.slice(first, first + 4), [
    'judged by   web: requests, errors in its output, a probe',
    '            mailer: errors in its output, activity',
    '            video: nothing (it only had to keep running)',
    '            report: its runs, if any were due'
  ])
  t.alike(combineChecks(nodes, 'three'), [])
})

test('a node claims no check that it has not made', (t) => {
  const quiet = { ...app, routes: {} }
  t.is(firstTwo(upgraded(app).serve(app, MINUTE))[0], 'measuring,errors,probe')
  t.is(firstTwo(upgraded(quiet).serve(quiet, 5 * MINUTE))[0], 'errors,probe', 'without traffic')
  t.alike(firstTwo(upgraded({}).serve(app, 5 * MINUTE)), ['probe', ''], 'without a baseline')
  t.alike(firstTwo(upgraded(app).serve(app), 'other'), ['probe', ''], 'on another release')
  const accepted = Object.assign(upgraded(app), {
    context: { accepted: ['idle', 'error-lines'] as const }
  })
  t.alike(firstTwo(accepted.serve(app)), ['requests,probe', ''], 'after a widen')
})

test('the checks displace no label from a full report', (t) => {
  const labels = Array.from({ length: 32 }, (_, i) => ({
    name: `label-${i}`,
    value: 'x'.repeat(20)
  }))
  const report = { ...makeReport(), labels }
  t.alike(
    encodeStatusReport({ ...report, checks: checked(upgraded(app)) }),
    encodeStatusReport(report)
  )
})

test('status does not count an offline node as one that runs the release', (t) => {
  const inService = { release: 'two', label: '2.0.0', running: 4, offline: 1 }
  const lines = statusLines({
    ...fleet,
    rollouts: [{ ...fleet.rollouts[0]!, nodes: 4, inService }]
  })
  t.ok(lines.includes('in service  2.0.0  two  on 3 of 4 nodes (and on 1 offline, when last seen)'))
})

test('a release that was rolled back no longer awaits a result', (t) => {
  const [web] = endChecks([{ name: 'web', checks: ['measuring', 'probe'], text: '' }])
  t.alike(web, { name: 'web', checks: ['requests', 'probe'], text: 'requests, a probe' })
})
