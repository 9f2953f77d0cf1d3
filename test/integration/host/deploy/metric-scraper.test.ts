/** What the scraper makes of a page that lacks a series. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'brittle'
import { MetricScraper } from '../../../../lib/host/deploy/measure/metric-scraper.ts'

test('a missing counter of errors is zero, and any other missing metric has no value', async (t) => {
  const server = createServer((_, response) => response.end('uptime 1\n')).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => void server.close())
  const series = { name: 'errors_total', labels: [] }
  const read = [
    { name: 'errors', counter: series, per: null, bad: 'up', scale: 1 },
    { name: 'work', counter: series, per: null, bad: 'down', scale: 1 },
    { name: 'share', counter: series, per: series, bad: 'up', scale: 1 },
    { name: 'level', gauge: series, bad: 'up', scale: 1 }
  ] as const
  const scraper = new MetricScraper({
    clock: { wallMs: () => 0, steadyMs: () => 0, after: () => () => undefined },
    log: () => undefined,
    slot: 'a',
    endpoint: { listen: 'admin', path: '/metrics', intervalMs: 5_000, read },
    locate: async () => ({ address: `127.0.0.1:${(server.address() as AddressInfo).port}` }),
    run: () => Promise.reject(new Error('no metric has a command')),
    onReadings: () => undefined
  })
  const results = (await scraper.read()) ?? []
  t.alike(
    results.map(({ value }) => value),
    [0, null, null, null]
  )
  t.ok(results.every(({ failure }) => failure?.isMissing))
})
