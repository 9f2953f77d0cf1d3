import test from 'brittle'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { currentEvents } from '../../../../lib/publisher/dashboard/events.ts'
import { formatFleetMetrics } from '../../../../lib/publisher/dashboard/metrics.ts'
import { pageData } from '../../../../lib/publisher/dashboard/page-data.ts'
import { serveDashboard } from '../../../../lib/publisher/dashboard/server.ts'
import type { DashboardData } from '../../../../lib/publisher/fleet/types.ts'
import { makeFleet, makeRow } from '../../../support/publisher/dashboard/samples.ts'

const halted = makeFleet('halted')
const eventIds = (fleet: DashboardData, before = fleet) =>
  currentEvents(fleet, before).map(({ id }) => id)

test('the server checks the host name and is read-only', async (t) => {
  const options = { host: '127.0.0.1', port: 0, allowedHosts: ['fleet.test'], read: () => halted }
  const server = await serveDashboard(options)
  t.teardown(() => server.close())
  const { url } = server
  const statuses = {
    'localhost:9': 200,
    '[::1]': 200,
    'FLEET.test': 200,
    'other.test': 403,
    'localhost.test': 403,
    '192.0.2.1': 403
  }
  for (const [host, status] of Object.entries(statuses)) {
    const [response] = (await once(get(`${url}api/fleet`, { headers: { host } }), 'response')) as [
      IncomingMessage
    ]
    t.is(response.resume().statusCode, status, host)
  }
  t.is((await fetch(url, { method: 'POST' })).status, 405)
  t.is((await fetch(`${url}tsconfig.json`)).status, 404)
  const policy = (await fetch(url)).headers.get('content-security-policy') ?? ''
  t.ok(policy.startsWith("default-src 'none'") && !/unsafe-|https?:/.test(policy))
  await t.exception(serveDashboard({ ...options, port: Number(new URL(url).port) }), /in use/)
})

test('metrics omit what is unknown and take no label from a node', (t) => {
  const fleet = makeFleet('baking', [
    makeRow('a', { state: 'failed' }),
    makeRow('b', { state: 'custom' })
  ])
  const text = formatFleetMetrics(fleet)
  t.ok(text.includes('upswell_fleet_nodes{state="failed"} 1\n'))
  t.ok(text.includes('upswell_fleet_error_ratio{channel="stable",version="new"} 0.25\n'))
  t.ok(text.includes('upswell_fleet_serving_nodes{channel="stable"} 2\n'))
  t.absent(text.includes('custom'))
  t.absent(formatFleetMetrics({ ...fleet, peers: 0 }).includes('fleet_nodes'))
})

test('events cover halts, stalls, completions and expiry', (t) => {
  for (const state of ['halted', 'stalled', 'completed'])
    t.alike(eventIds(makeFleet(state)), [`${state}/two/0`])
  const unknown = makeFleet('unknown')
  t.alike(eventIds(unknown), [])
  t.alike(eventIds({ ...halted, rollouts: [] }), [], 'earlier releases are not announced')
  t.alike(eventIds({ ...halted, rollouts: [] }, makeFleet('baking')), ['halted/two/0'])
  const trust = { ...unknown.trust!, warning: 'renew it' }
  t.alike(eventIds({ ...unknown, trust }), ['trust-expiring/net/1'])
  t.alike(eventIds({ ...unknown, trust, atMs: trust.expiresMs }), ['trust-expired/net/1'])
})

test('the chart counts only serving nodes, is bounded and keeps both ends', (t) => {
  const upgraded = makeRow('a', { release: 'two' })
  const record = (before: DashboardData['adoption'], atMs: number, fields: object) =>
    pageData({ ...makeFleet('baking', [{ ...upgraded, ...fields }, makeRow('b')]), atMs }, before)
      .adoption
  const stopped = { state: 'offline', departure: 'stopped' }
  let adoption = record({}, 0, { release: 'one' })
  for (let atMs = 1; atMs <= 2_000; atMs++)
    adoption = record(adoption, atMs, atMs % 2 === 0 ? stopped : {})
  const points = adoption['two']!
  t.ok(points.length <= 600)
  t.alike(points[0], [0, 0, 2])
  t.alike(points.slice(-2), [
    [1_999, 1, 2],
    [2_000, 0, 1]
  ])
  t.alike(record(adoption, 2_001, { unconfirmed: true, release: 'one' }), adoption)
})
