/** Measurements and the traffic split, from a real launcher to the metrics output. */
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { formatPrometheus } from '../../../../lib/core/base/prometheus.ts'
import { measuredMetrics } from '../../../../lib/cli/node/views/metrics.ts'
import { AppMeasurements } from '../../../../lib/host/deploy/measure/app-measurements.ts'
import { fetchMetrics } from '../../../../lib/host/deploy/measure/metric-scraper.ts'
import { LauncherRefusal } from '../../../../lib/host/launcher/client.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import type { AppMeasurement } from '../../../../lib/core/records/measurement.ts'
import { LauncherRig, type OtaOverrides } from '../../../support/host/launcher-rig.ts'
import { listen, RawClient } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const [one, two] = ['1'.repeat(52), '2'.repeat(52)]
/** Matches paths anywhere in its input, so that it also accepts a PROXY protocol header. */
const app = (
  name: string
): string => String.raw`require('net').createServer((c) => c.on('error', () => {}).on('data', (d) => {
  if (/GET .drop/.test(d)) c.destroy()
  else if (/GET .cut/.test(d)) c.end('HTTP/1.1 200 X\r\nContent-Length: 9\r\n\r\n')
  else if (/GET .fail/.test(d)) c.end('HTTP/1.0 500 X\r\n\r\n')
  else if (/GET /.test(d)) c.end('HTTP/1.0 200 X\r\n\r\nversion ${name}')
})).listen(process.argv[2], '127.0.0.1')`

async function setUp(t: TestContext, overrides: OtaOverrides) {
  const rig = await LauncherRig.open(await t.tmp())
  const logs: string[] = []
  const log = (_: string, facts?: object): void => void logs.push(JSON.stringify(facts))
  const sources = { home: rig.home, launcher: () => rig.client }
  const traffic = new AppMeasurements({ clock: realClock(), disk: realDisk(), log, ...sources })
  t.teardown(async () => {
    traffic.close()
    await rig.close()
  })
  for (const release of [one, two]) {
    await rig.install(release, 'good', overrides)
    await writeFile(join(rig.home.tree(release), 'server.js'), app(release.charAt(0)))
  }
  await rig.serve('a', one)
  const port = await rig.port()
  const ask = async (path: string, from?: string) =>
    (await new RawClient(t, port, `GET ${path} HTTP/1.0\r\n\r\n`, from).all()).at(-1)
  const when = async (index: number, holds: (measured: AppMeasurement) => boolean) => {
    for (; ; await sleep(20)) {
      const measured = (await traffic.read()).apps[index]!
      if (holds(measured)) return measured
    }
  }
  return { rig, traffic, logs, ask, when }
}

for (const proxy of ['bytes', 'hold']) {
  test(`${proxy}: requests are counted per version, also during a split`, async (t) => {
    const { rig, traffic, ask, when } = await setUp(t, { handover: { class: 'overlap', proxy } })
    const half = { slot: 'b', share: 0.5, sticky: false } as const
    for (const path of ['/cut', '/fail', '/drop', '/']) await ask(path)
    const first = await when(0, ({ http }) => http!.requests >= 4)
    t.alike([first.http!.requests, first.http!.serverErrors, first.http!.resets], [4, 1, 2])
    t.ok(first.cpuMs! > 0 && first.memoryBytes! > 10_000_000)
    const text = formatPrometheus(measuredMetrics(await traffic.read()))
    t.ok(text.includes(`upswell_app_resets_total{release="${one}",slot="a"} 2\n`))
    t.ok(text.includes(`latency_seconds_bucket{release="${one}",slot="a",le="+Inf"} 3\n`))
    t.absent(await traffic.split(half), 'needs two versions')

    await rig.overlap('b', two)
    const many = async (from = (_index: number) => '127.0.0.1') =>
      await Promise.all(Array.from({ length: 40 }, async (_, i) => await ask('/', from(i))))
    t.ok(await traffic.split(half))
    const toNew = (await many()).filter((version) => version === '2').length
    t.ok(toNew > 0 && toNew < 40)
    t.is((await when(1, ({ http }) => http!.requests >= toNew)).http!.requests, toNew)
    t.is((await when(0, ({ http }) => http!.requests >= 44 - toNew)).series, first.series)

    await traffic.split({ ...half, sticky: true })
    await rig.disconnect()
    await rig.connect()
    const sticky = await many((i) => `127.0.0.${i + 1}`)
    t.alike(await many((i) => `127.0.0.${i + 1}`), sticky)
    t.is(new Set(sticky).size, 2)

    process.kill(await rig.pid('a'), 'SIGKILL')
    await rig.waitFor('exited', 'a')
    t.is((await traffic.read()).split, null)
    t.alike(new Set(await many()), new Set(['2']))
  })
}

test('metrics are scraped and requests counted with the PROXY protocol', async (t) => {
  const read = { found: { gauge: 'version' }, typo: { gauge: 'verison' } }
  const { rig, traffic, logs, ask, when } = await setUp(t, {
    listen: [{ name: 'http', default: '127.0.0.1:0', proxyProtocol: 'v2' }],
    'x-upswell-metrics': { http: 'http:/metrics', interval: 0.1, read }
  })
  traffic.startScraping()
  await ask('/')
  const { metrics, http } = await when(0, (now) => (now.metrics['found']?.count ?? 0) >= 2)
  t.is(metrics['found']!.sum, metrics['found']!.count)
  t.is(http!.requests, 1, 'probes and scrapes do not count')
  await until(() => logs.length > 0)
  t.is(logs.filter((line) => line.includes('no series for typo')).length, 1)

  const { requests: _, ...oldView } = await rig.view()
  const old = {
    view: () => Promise.resolve(oldView),
    request: async (): Promise<never> => {
      throw new LauncherRefusal('unknown verb', 'INTERNAL')
    }
  }
  const behindOld = new AppMeasurements({
    clock: realClock(),
    disk: realDisk(),
    log: () => undefined,
    home: rig.home,
    launcher: () => old
  })
  t.is((await behindOld.read()).apps[0]!.unmeasured, 'old-launcher')
  t.absent(await behindOld.split({ slot: 'a', share: 1, sticky: false }))
})

test('a metrics page must be complete, successful and of bounded size', async (t) => {
  const server = createServer(({ url }, response) => {
    if (url === '/large') response.end('#'.repeat(5_000_000))
    else if (url === '/cut') response.write('a 1', () => response.destroy())
    else response.writeHead(302, { location: '/large' }).end()
  })
  const address = `127.0.0.1:${await listen(t, server)}`
  await t.exception(fetchMetrics(address, '/large'), /larger than 4 MiB/)
  await t.exception(fetchMetrics(address, '/cut'), /aborted/)
  await t.exception(fetchMetrics(address, '/moved'), /HTTP 302/)
})
