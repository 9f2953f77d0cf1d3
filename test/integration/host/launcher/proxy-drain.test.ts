/** Draining long-lived connections while new clients wait. */
import { createServer, type ServerResponse } from 'node:http'
import * as net from 'node:net'
import { setImmediate } from 'node:timers/promises'
import test from 'brittle'
import { defaultHoldBounds } from '../../../../lib/host/launcher/http-proxy/proxy.ts'
import { drainLeftMs } from '../../../../lib/host/launcher/sockets/routing.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import {
  holdFor,
  listen,
  RawClient,
  relayFor,
  stall,
  stopClock
} from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

/** Longer than any test may run. */
const hour = 3_600_000
const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`

const serve = (name: string) =>
  createServer(({ url }, response) => response.end(`<${name} ${url}>`))

function stallMaxOf(handover: object): number {
  const ota = { ota: 1, name: 'a', start: ['a'], state: { class: 'none' }, handover }
  return decodeOtaJson(Buffer.from(JSON.stringify(ota))).handover.stallMaxMs
}

test('the stall limit applies only while a client waits, and yields to drainMax', (t) => {
  const limits = { drainMaxMs: 30_000, stallMaxMs: 10_000 }
  t.is(drainLeftMs(limits, 12_000, null), 18_000)
  t.is(drainLeftMs(limits, 12_000, 4_000), 6_000)
  t.is(drainLeftMs(limits, 29_000, 0), 1_000)
  t.alike([{}, { maxPause: 4 }, { drainMax: 30 }].map(stallMaxOf), [10_000, 2_000, 30_000])
})

test('bytes: busy connections close for a waiting client; a slow request finishes', async (t) => {
  const slowSockets: net.Socket[] = []
  const app = net.createServer((socket) => {
    socket.on('data', (bytes) =>
      String(bytes) === 'slow' ? slowSockets.push(socket) : socket.write(bytes)
    )
  })
  const { relay, port, target, route } = await relayFor(t, app)
  const slow = new RawClient(t, port, 'slow')
  const busy = [1, 100].map((pauseMs) => {
    const { socket } = new RawClient(t, port, 'x')
    return socket.on('data', () => setTimeout(() => socket.write('x'), pauseMs))
  })
  await until(() => target.links.size === 3)
  route(null)
  const waiting = new RawClient(t, port, 'hello')
  const drained = relay.drain(target, { lingerMs: hour, drainMaxMs: 2 * hour })
  await until(() => busy.every((socket) => socket.closed))
  slowSockets[0]?.end('done')
  t.is(await slow.all(), 'done')
  await drained
  route(target)
  t.ok(await waiting.receives('hello'))
})

test('bytes: a busy connection closes in a short gap before the deadline', async (t) => {
  const app = createServer(({ url }, response) => response.end(`<${url}>`))
  const { relay, port, target } = await relayFor(t, app)
  const clock = stopClock(t)
  const client = new RawClient(t, port, get('/first'))
  await client.receives('</first>')
  const drained = relay.drain(target, { lingerMs: 1_500, drainMaxMs: 1_000 })
  // Every gap is shorter than a tenth of `linger`.
  for (const path of ['/1', '/2', '/3']) {
    client.socket.write(get(path))
    t.ok(await client.receives(`<${path}>`))
    clock.advance(100)
  }
  t.is(await drained, 0, 'the clock is still short of the deadline')
})

test('bytes: a busy HTTP/1 connection moves to the new version between two requests', async (t) => {
  const { relay, port, target, route } = await relayFor(t, serve('old'))
  const client = new RawClient(t, port, get('/0'))
  await client.receives('<old /0>')
  const ports = { tcp: await listen(t, serve('new')) }
  route({ ...target, ports, links: new Set(), counts: { connections: 0, lost: 0 } })
  const drained = relay.drain(target, { lingerMs: hour, drainMaxMs: hour })
  // The client never pauses, so its requests also arrive while the connection moves.
  let sent = 0
  while (!client.text.includes('<new')) {
    client.socket.write(get(`/${++sent}`))
    if (!(await client.receives(` /${sent}>`))) return t.fail(`request ${sent} was lost`)
    await setImmediate()
  }
  t.is(await drained, 0)
  t.is(client.text.split('HTTP/1.1 200').length - 1, sent + 1, 'each request has one answer')
})

test('bytes: a connection does not move inside an upload that was answered early', async (t) => {
  const app = createServer(({ url }, response) => response.end(`<${url}>`))
  const { port, target, route } = await relayFor(t, app)
  const head = 'PUT /file HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\n'
  const client = new RawClient(t, port, `${head}ab`)
  await client.receives('</file>')
  route({ ...target, links: new Set() })
  const [link] = target.links
  t.absent(link!.moveBetweenRequests())
  client.socket.write('cd')
  await until(() => link!.moveBetweenRequests())
  client.socket.write(get('/next'))
  t.ok(await client.receives('</next>'))
})

const statefulExchanges = {
  WebSocket: [
    'GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n',
    'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
  ],
  'CONNECT tunnel': ['CONNECT x:1 HTTP/1.1\r\nHost: x:1\r\n\r\n', 'HTTP/1.1 200 OK\r\n\r\n'],
  'HTTP/2': ['PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0', '\0\0\0\x04\0\0\0\0\0'],
  TLS: ['\x16\x03\x01\0\x01\x01', '\x16\x03\x03\0\x01\x02']
} as const

for (const [protocol, [request, answer]] of Object.entries(statefulExchanges)) {
  test(`bytes: a connection that has become ${protocol} does not move`, async (t) => {
    const app = net.createServer((socket) => socket.once('data', () => socket.write(answer)))
    const { port, target, route } = await relayFor(t, app)
    t.ok(await new RawClient(t, port, request).receives(answer))
    route({ ...target, links: new Set() })
    const [link] = target.links
    t.absent(link!.moveBetweenRequests())
  })
}

test('bytes: an unanswered request is cut at the stall limit', async (t) => {
  const { relay, port, target, route } = await relayFor(
    t,
    net.createServer((socket) => socket.resume())
  )
  const blocked = new RawClient(t, port, 'block')
  await until(() => [...target.links].some((link) => link.requests === 1))
  route(null)
  const waiting = new RawClient(t, port, 'hello')
  t.is(await relay.drain(target, { lingerMs: 50, drainMaxMs: hour, stallMaxMs: 100 }), 1)
  t.is(await blocked.all(), '')
  route(target)
  await until(() => [...target.links].some((link) => link.requests === 1))
  t.absent(waiting.socket.closed)
})

test('bytes: a request that arrives while the launcher is stalled is not cut', async (t) => {
  const app = createServer(({ url }, response) => response.end(`<${url}>`))
  const { relay, port, target } = await relayFor(t, app)
  const client = new RawClient(t, port, get('/first'))
  await client.receives('</first>')
  // Timers are the next phase of the event loop after this.
  await setImmediate()
  client.socket.write(get('/second'))
  // The drain sees the connection as recently used, and its next timer is overdue at once.
  const clock = stopClock(t)
  const lingerMs = 60_000
  const drained = relay.drain(target, { lingerMs, drainMaxMs: hour })
  clock.advance(lingerMs + 1)
  stall(150)
  t.ok(await client.receives('</second>'))
  clock.advance(2 * lingerMs)
  t.is(await drained, 0)
})

test('bytes: a drain waits for a connection that is still being established', async (t) => {
  let isAnswered = false
  const app = net.createServer((socket) => {
    socket.once('data', () => {
      isAnswered = true
      socket.end('done')
    })
  })
  const { relay, port, target, route, connecting } = await relayFor(t, app)
  const client = new RawClient(t, port, 'hello')
  await connecting()
  route(null)
  t.is(await relay.drain(target, { lingerMs: 50, drainMaxMs: hour }), 0)
  t.ok(isAnswered, 'the app may be stopped now')
  t.is(await client.all(), 'done')
})

test('bytes: a connection still being established at the deadline waits for the next process', async (t) => {
  const app = net.createServer((socket) => socket.pipe(socket))
  const { relay, port, target, route, connecting } = await relayFor(t, app)
  const client = new RawClient(t, port, 'hello')
  await connecting()
  route(null)
  t.is(await relay.drain(target, { lingerMs: 0, drainMaxMs: 0 }), 0)
  t.is(client.text, '')
  route(target)
  t.ok(await client.receives('hello'))
  t.alike(target.counts, { connections: 1, lost: 0 })
})

test('hold: an event stream closes for a waiting client, which outlasts the drain', async (t) => {
  const pending: ServerResponse[] = []
  const app = createServer(({ url }, response) => {
    if (url === '/slow') pending.push(response)
    else response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
  })
  const next = await listen(
    t,
    createServer((_, response) => response.end('next'))
  )
  const { proxy, port } = await holdFor(t, app, { ...defaultHoldBounds, ms: 2_500 })
  const events = new RawClient(t, port, get('/events'))
  const slow = new RawClient(t, port, get('/slow'))
  await until(() => pending.length === 1 && events.text !== '')
  await proxy.hold(0)
  const waiting = new RawClient(t, port, get('/'))
  const drained = proxy.drain('a', hour)
  await events.all()
  pending[0]?.end('done')
  t.is(await drained, 1)
  proxy.flow({ key: 'b', ports: { http: next } })
  t.ok(await slow.receives('done'))
  t.ok(await waiting.receives('next'))
})
