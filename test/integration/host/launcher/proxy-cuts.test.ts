/** What the byte proxy cuts in a drain, and what both proxies count against the app. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import * as net from 'node:net'
import * as tls from 'node:tls'
import test, { type TestContext } from 'brittle'
import { unansweredAfterMs } from '../../../../lib/core/records/measurement.ts'
import { holdFor, RawClient, relayFor } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const hour = 3_600_000
const get = (path: string, lines = ''): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n${lines}\r\n`
const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n'
const switched = `HTTP/1.1 101 OK\r\n${upgrade}\r\n`
const done = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ndone'
const chunked = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n'

/** A request, the part of the answer before a pause, and whether a cut can be counted. */
const pauses = {
  'a declared length': [get('/'), 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\na', 1],
  'HTTP/1.0': ['GET / HTTP/1.0\r\n\r\n', 'HTTP/1.0 200 OK\r\n\r\na', 1],
  'early hints': [get('/'), 'HTTP/1.1 103 Early Hints\r\n\r\n', 1],
  '100 Continue': [
    get('/', 'Expect: 100-continue\r\nContent-Length: 1\r\n'),
    'HTTP/1.1 100 Continue\r\n\r\n',
    1
  ],
  'an event stream': [
    get('/'),
    chunked.replace('\r\n', '\r\nContent-Type: text/event-stream\r\n'),
    1
  ],
  'a WebSocket': [get('/', upgrade), switched, 1],
  'an unknown method': ['VERSION-CONTROL / HTTP/1.1\r\nHost: x\r\n\r\n', chunked, 0]
} as const

/** Resolves once a drain has closed a connection that became idle after all the others. */
async function lingerPassed(t: TestContext, port: number, drain: () => void): Promise<void> {
  // It is not HTTP, which would move instead.
  const idle = new RawClient(t, port, '\0/idle')
  await idle.receives('done')
  drain()
  await idle.all()
}

for (const [name, [request, first, lost]] of Object.entries(pauses)) {
  test(`bytes: a pause in ${name} lasts until drainMax`, async (t) => {
    const app = net.createServer((socket) => {
      socket.once('data', (bytes) => socket.write(String(bytes).includes('/idle') ? 'done' : first))
    })
    const { relay, port, target } = await relayFor(t, app)
    const client = new RawClient(t, port, request)
    await client.receives(first)
    await lingerPassed(t, port, () => void relay.drain(target, { lingerMs: 30, drainMaxMs: hour }))
    t.is(target.links.size, 1)
    t.is(await relay.drain(target, { lingerMs: 0, drainMaxMs: 0 }), lost)
    t.is(target.meter.counts.resets, 0, 'the app is not blamed')
  })
}

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
  test(`bytes: a slow ${maxVersion} answer outlasts a drain, and its close is no cut`, async (t) => {
    const psk = Buffer.alloc(32, 1)
    const shared = { maxVersion, ciphers: 'TLS_AES_128_GCM_SHA256:PSK-AES128-GCM-SHA256' }
    const sockets: net.Socket[] = []
    const app = tls.createServer({ ...shared, pskCallback: () => psk }, (socket) =>
      socket.once('data', () => sockets.push(socket))
    )
    const { relay, port, target } = await relayFor(t, app)
    const client = tls.connect({
      ...shared,
      port,
      host: '127.0.0.1',
      pskCallback: () => ({ psk, identity: 'a' }),
      checkServerIdentity: () => undefined
    })
    client.write(get('/'))
    await until(() => sockets.length === 1)
    const drained = relay.drain(target, { lingerMs: 5, drainMaxMs: hour })
    for (const part of ['begin', 'end']) {
      let polls = 0
      await until(() => ++polls > 10)
      sockets[0]!.write(part)
      t.is(String((await once(client, 'data'))[0]), part)
    }
    sockets[0]!.end()
    await once(client, 'close')
    t.is(await drained, 0)
  })
}

test('bytes: a refused upload and a closed WebSocket are not counted as cut', async (t) => {
  const app = net.createServer((socket) =>
    socket.once('data', (bytes) => {
      if (String(bytes).startsWith('GET')) socket.once('data', () => socket.end()).write(switched)
      else socket.pause().write(done.replace('200', '413'), () => socket.destroy())
    })
  )
  const { port, target } = await relayFor(t, app)
  const upload = `PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 4000000\r\n\r\n${'x'.repeat(4e6)}`
  for (let round = 0; round < 5; round++) await new RawClient(t, port, upload).all()
  const client = new RawClient(t, port, get('/', upgrade))
  await client.receives(switched)
  client.socket.write('close')
  await until(() => target.links.size === 0)
  t.alike([target.counts.lost, target.meter.counts.resets], [0, 0])
})

test('a client that stops reading is not counted against the app', async (t) => {
  const responses: ServerResponse[] = []
  const block = Buffer.alloc(1_000_000)
  let quietPolls = 0
  const endless = (): net.Server =>
    createServer((_, response) => {
      const send = (error?: Error | null): void => {
        quietPolls = 0
        if (!error) response.write(block, send)
      }
      responses.push(response)
      send()
    })
  const [relay, hold] = [await relayFor(t, endless()), await holdFor(t, endless())]
  const clients = [relay, hold].map(({ port }) => new RawClient(t, port, get('/')).socket.pause())
  await until(() => responses.length === 2 && ++quietPolls > 40)
  const now = performance.now.bind(performance)
  performance.now = () => now() + 2 * unansweredAfterMs
  t.teardown(() => void Reflect.deleteProperty(performance, 'now'))
  t.is(relay.meter.view('relay').outcomes?.unanswered, 0)
  t.alike(hold.proxy.takeRequests()[0]![2], [])

  // The app gives up, as it would without a proxy.
  for (const response of responses) response.destroy()
  await Promise.all(clients.map(async (socket) => await until(() => socket.resume().closed)))
  t.is(relay.target.meter.counts.resets, 0)
  t.alike(hold.proxy.takeRequests(), [])
})
