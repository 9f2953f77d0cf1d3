/** The request and the failure messages of the HTTP health probe. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import test from 'brittle'
import * as v from 'valibot'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { probes } from '../../../../lib/host/config/value-schemas.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { runSpecFormat } from '../../../../lib/host/deploy/spec/runspec-format.ts'
import { fetchMetrics } from '../../../../lib/host/deploy/measure/metric-scraper.ts'
import { parse, stringify } from '../../../../lib/core/records/json-format.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import type { OtaJson } from '../../../../lib/core/records/ota-json/types.ts'
import { listen } from '../../../support/host/proxies.ts'
import { isRejection, probeFailure } from '../../../../lib/host/deploy/health/health-probe.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { listenOnFreePort } from '../../../support/ports.ts'
import { withInheritedHeaders } from '../../../../lib/core/records/ota-json/probes.ts'

const noCommand = async () => await Promise.reject(new Error('not a command probe'))

test('a failed HTTP probe returns the answer it got', async (t) => {
  const server = createServer(({ url, socket }, response) => {
    if (url === '/down') response.writeHead(503).end('no database')
    if (url === '/redis') socket.end('-ERR unknown command\r\n')
    if (url === '/closed') socket.end()
  })
  const port = await listenOnFreePort(server)
  const web = `127.0.0.1:${port}`
  const at = { run: noCommand, addresses: { web }, startedMs: 0 }
  const expect = async (path: string, answer: string, timeoutMs = 10_000) => {
    const probe = { tag: 'http', listen: 'web', path, expect: 200 } as const
    t.is(await probeFailure(realClock(), probe, at, timeoutMs), `GET ${web}${path}: ${answer}`)
  }
  await expect('/down', 'HTTP 503, expected 200: no database')
  await expect('/redis', 'not an HTTP response: -ERR unknown command')
  await expect('/closed', 'connection closed without an answer')
  await expect('/hangs', 'no answer within 20 ms', 20)
  await once(server.close(), 'close')
  await expect('/', 'connect ECONNREFUSED')
})

test('only an app that has started rejects a probe', async (t) => {
  const server = createServer(({ url }, response) => {
    response.writeHead(Number(url!.slice(1))).end('GET /: HTTP 404, from another service')
  })
  const at = {
    run: noCommand,
    addresses: { web: `127.0.0.1:${await listen(t, server)}` },
    startedMs: 0
  }
  const rejections = []
  for (const status of [200, 202, 301, 400, 404, 408, 425, 429, 500, 503]) {
    const probe = { tag: 'http', listen: 'web', path: `/${status}`, expect: 200 } as const
    if (isRejection(await probeFailure(realClock(), probe, at, 10_000))) rejections.push(status)
  }
  t.alike(rejections, [301, 400, 404])
})

function otaWith(probe: object, more: object = {}): OtaJson {
  const entries = ['web', 'admin'].map((name) => ({ name, default: '127.0.0.1:0' }))
  const file = { ota: 1, name: 'a', start: ['a'], state: { class: 'none' }, listen: entries }
  return decodeOtaJson(fromText(JSON.stringify({ ...file, health: { probe }, ...more })))
}

const production = { host: 'shop.test', 'x-forwarded-proto': 'https' }

test('probes and scrapes pass an app that checks the host and the scheme', async (t) => {
  const server = createServer(({ headers, headersDistinct }, response) => {
    if (headersDistinct['host']?.join() !== 'shop.test') response.writeHead(400).end()
    else if (headers['x-forwarded-proto'] === 'https') response.end(headers.authorization)
    else response.writeHead(301, { location: 'https://shop.test/' }).end()
  })
  const web = `127.0.0.1:${await listen(t, server)}`
  const at = { run: noCommand, addresses: { web, admin: web }, startedMs: 0 }
  const answers = async (headers: object, local: object[] = []) => {
    const ota = otaWith({ http: 'web:/', headers })
    const settings = { ...noLocalApp, probes: v.parse(probes, local) }
    const spec = mergeRunSpec({ ota, release: 'a' }, settings)
    const stored = parse(runSpecFormat, stringify(runSpecFormat, spec), 'run spec')
    return await Promise.all(
      stored.probes.map(async (probe) => await probeFailure(realClock(), probe, at, 10_000))
    )
  }
  t.ok((await answers({}))[0]?.includes('set Host in health.probe.headers'))
  t.ok((await answers({ Host: 'shop.test' }))[0]?.includes('set X-Forwarded-Proto to "https"'))
  const local = [
    { http: 'web:/ready' },
    { http: 'admin:/', expect: 400 },
    { http: 'web:/', expect: 400, headers: { HOST: 'other.test' } }
  ]
  t.alike(await answers(production, local), [null, null, null, null])

  const scrape = { http: 'web:/m', headers: { Authorization: 'a' }, read: { a: { gauge: 'a' } } }
  const ota = otaWith({ http: 'web:/', headers: production }, { 'x-upswell-metrics': scrape })
  t.is(await fetchMetrics(web, '/m', withInheritedHeaders(ota.metrics!, ota.health.probe)), 'a')
})

test('headers that would corrupt the request are refused', async (t) => {
  const refused = [
    [{ 'A b': 'c' }, /not a valid header name/],
    [{ A: 'b\r\nC: d' }, /control character|printable ASCII/],
    [{ Host: 'bücher.test' }, /printable ASCII/],
    [{ 'content-length': '1' }, /set by the node/]
  ] as const
  for (const [headers, message] of refused) {
    await t.exception(() => otaWith({ http: 'web:/', headers }), message)
    await t.exception(() => v.parse(probes, [{ http: 'web:/', headers }]), message)
  }
  await t.exception(() => otaWith({ http: 'web:/', headers: { a: '', A: '' } }), /listed twice/)
  await t.exception(() => otaWith({ tcp: 'web', headers: {} }), /only valid for an http probe/)
})
