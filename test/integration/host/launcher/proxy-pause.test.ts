/** A pause delays requests, and fails none: the queue, and the wait for long requests before it. */
import { createServer, get as httpGet, type ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { awaitLongRequests } from '../../../../lib/host/launcher/tcp-proxy/relay.ts'
import { holdFor, listen, RawClient, relayFor, stopClock } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const hour = 3_600_000
const wait = { forMs: 60_000, stallMaxMs: 30_000 }
const request = (line: string): string => `${line} HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n`

async function statusOf(port: number): Promise<number | string | undefined> {
  return await new Promise((resolve) => {
    httpGet({ host: '127.0.0.1', port, agent: false }, (reply) =>
      resolve(reply.resume().statusCode)
    ).on('error', (error) => resolve(error.message))
  })
}

/** Answers `/download` and `/slow` only when the test ends their responses. */
function slowApp(name: string) {
  const open: ServerResponse[] = []
  const app = createServer(({ url }, response) => {
    if (url === '/') return void response.end(`<${name}>`)
    if (url === '/download') response.write('<first>')
    open.push(response)
  })
  return { app, open }
}

async function nextVersion(t: TestContext) {
  const app = createServer((_, response) => response.end('<new>'))
  return { key: 'b', ports: { http: await listen(t, app) } }
}

test('hold: thousands of requests wait for 59 s, reach the app in turn, and are not measured', async (t) => {
  const count = 2_000
  let [open, mostOpen] = [0, 0]
  const app = createServer((_, response) => {
    mostOpen = Math.max(mostOpen, ++open)
    setTimeout(() => response.end(String(open--)), 20)
  })
  const next = { key: 'b', ports: { http: await listen(t, app) } }
  const { proxy, port } = await holdFor(t, createServer())
  const clock = stopClock(t)
  await proxy.hold(0)
  const statuses = []
  while (statuses.length < count) {
    statuses.push(...Array.from({ length: 250 }, async () => await statusOf(port)))
    await until(() => proxy.counts.held + proxy.counts.turnedAway === statuses.length)
  }
  clock.advance(59_000)
  await sleep(300)
  proxy.flow(next)
  clock.advance(400)
  t.alike(new Set(await Promise.all(statuses)), new Set([200]))
  t.ok(mostOpen <= 256, `${mostOpen} at once`)
  t.alike(proxy.takeRequests(), [])
  await until(async () => (await statusOf(port)) === 200 && proxy.takeRequests().length > 0)
})

test('hold: a request whose client has given up in the queue never reaches the app', async (t) => {
  const { app, open } = slowApp('new')
  const next = { key: 'b', ports: { http: await listen(t, app) } }
  const { proxy, port } = await holdFor(t, createServer())
  const clock = stopClock(t)
  await proxy.hold(0)
  const gone = new RawClient(t, port, request('GET /slow'))
  const patient = new RawClient(t, port, request('GET /'))
  await until(() => proxy.counts.held === 2)
  clock.advance(5_000)
  gone.socket.end()
  t.is(await gone.all(), '')
  proxy.flow(next)
  t.ok(await patient.receives('<new>'))
  t.is(open.length, 0)
})

test('bytes: connections wait for a minute, and no longer', async (t) => {
  const { relay, port, target, route } = await relayFor(t, slowApp('app').app)
  const clock = stopClock(t)
  route(null)
  const first = new RawClient(t, port, request('GET /'))
  await sleep(100)
  clock.advance(2_000)
  const statuses = Array.from({ length: 100 }, async () => await statusOf(port))
  await sleep(100)
  clock.advance(59_000)
  t.is(await first.all(), '')
  route(target)
  t.alike(new Set(await Promise.all(statuses)), new Set([200]))
  t.is(relay.refused, 1)
})

test('hold: everybody is served until a download ends, and the next one waits', async (t) => {
  const { app, open } = slowApp('old')
  const { proxy, port } = await holdFor(t, app)
  const clock = stopClock(t)
  const download = new RawClient(t, port, request('GET /download') + request('GET /download'))
  await download.receives('<first>')
  const waited = proxy.awaitLongRequests(wait)
  const early = new RawClient(t, port, request('GET /'))
  await until(() => proxy.counts.held === 1)
  clock.advance(2_001)
  t.ok(await early.receives('<old>'), 'the download has turned out to be long')
  clock.advance(50_001)
  t.ok(await new RawClient(t, port, request('GET /')).receives('<old>'))
  open[0]?.end('<last>')
  await waited
  t.is(await proxy.drain('a', 0), 0)
  t.is(open.length, 1)
  proxy.flow(await nextVersion(t))
  t.ok(await download.receives('<new>'))
  t.ok(download.text.includes('<last>'))
})

for (const isEndless of [false, true]) {
  const title = isEndless
    ? 'hold: a download that outlasts the wait is cut at the usual limit'
    : 'hold: downloads that keep overlapping may finish during the drain'
  test(title, async (t) => {
    const { app, open } = slowApp('old')
    const { proxy, port } = await holdFor(t, app)
    const clock = stopClock(t)
    await new RawClient(t, port, request('GET /download')).receives('<first>')
    clock.advance(3_000)
    const waited = proxy.awaitLongRequests(wait)
    clock.advance(50_001)
    await new RawClient(t, port, request('GET /download')).receives('<first>')
    clock.advance(5_000)
    if (!isEndless) open[0]?.end()
    await until(() => isEndless || proxy.counts.passed === 1)
    clock.advance(5_000)
    await waited
    await proxy.hold(0)
    const queued = new RawClient(t, port, request('GET /'))
    await until(() => proxy.counts.held === 1)
    const drained = proxy.drain('a', 30_000, 10_000)
    clock.advance(15_000)
    await sleep(50)
    open[1]?.end()
    t.is(await drained, isEndless ? 2 : 0)
    proxy.flow(await nextVersion(t))
    t.ok(await queued.receives('<new>'))
  })
}

test('hold: at the end of a drain, only a request that is safe to repeat goes to the new version', async (t) => {
  const { app, open } = slowApp('old')
  const { proxy, port } = await holdFor(t, app)
  const clock = stopClock(t)
  const poll = new RawClient(t, port, request('GET /slow'))
  const order = new RawClient(t, port, request('POST /slow'))
  await until(() => open.length === 2)
  clock.advance(hour)
  await proxy.hold(0)
  t.is(await proxy.drain('a', 0), 1)
  proxy.flow(await nextVersion(t))
  t.ok(await poll.receives('<new>'))
  t.ok((await order.all()).startsWith('HTTP/1.1 503'))
})

test('bytes: the wait ends with the last long request, or at its bound', async (t) => {
  const { app, open } = slowApp('old')
  const { port, target } = await relayFor(t, app)
  const clock = stopClock(t)
  await new RawClient(t, port, request('GET /')).receives('<old>')
  await awaitLongRequests(target, hour)
  await new RawClient(t, port, request('GET /download')).receives('<first>')
  const ended: string[] = []
  const bounded = awaitLongRequests(target, 5_000).then(() => ended.push('bounded'))
  const patient = awaitLongRequests(target, hour).then(() => ended.push('patient'))
  clock.advance(5_000)
  await bounded
  await sleep(50)
  t.alike(ended, ['bounded'])
  open[0]?.end()
  await patient
})
