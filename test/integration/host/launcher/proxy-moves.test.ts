/** How the byte proxy moves clients that keep their connection. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import * as net from 'node:net'
import { setImmediate } from 'node:timers/promises'
import * as tls from 'node:tls'
import test, { type TestContext } from 'brittle'
import { offeredProtocols } from '../../../../lib/host/launcher/http/client-hello.ts'
import { goAwayFrame } from '../../../../lib/host/launcher/http/http2-reader.ts'
import type { RelayTarget } from '../../../../lib/host/launcher/tcp-proxy/connection.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { listen, RawClient, relayFor, stopClock } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
const goAway = goAwayFrame().toString('latin1')

function frame(type: number, flags: number, payload = ''): string {
  const { length } = payload
  return String.fromCharCode(0, length >> 8, length & 255, type, flags, 0, 0, 0, 1) + payload
}

const settings = frame(4, 0)
const splitHeaders = frame(1, 0, '\x88') + frame(9, 0, '\x90') + frame(9, 4, '\x90')

/** Has the app send `before`, asks the client to leave, sends `after`, and returns what arrived. */
async function relayAround(
  t: TestContext
): Promise<(before: string, after: string) => Promise<string>> {
  const app = net.createServer()
  const { port, target } = await relayFor(t, app)
  return async (before, after) => {
    const client = new RawClient(t, port, preface)
    const [socket] = (await once(app, 'connection')) as [net.Socket]
    await once(socket, 'data')
    socket.write(before, 'latin1')
    while (client.text.length < before.length) await setImmediate()
    for (const link of target.links) link.askToLeave()
    socket.end(after, 'latin1')
    await once(client.socket, 'close')
    return client.text
  }
}

test('one GOAWAY is added at the first place where HTTP/2 allows it', async (t) => {
  const relay = await relayAround(t)
  const random = new SeededRandom(1)
  const below = (limit: number): number => Math.floor(random.next() * limit)
  for (let round = 0; round < 100; round++) {
    const data = (): string => frame(0, 0, 'x'.repeat(below(round % 10 === 0 ? 9_000 : 4)))
    const units = [settings, ...Array.from({ length: 4 }, () => (below(2) ? data() : splitHeaders))]
    const sent = units.join('')
    const at = below(sent.length + 1)
    const gap = units.map((_, i) => units.slice(0, i + 1).join('').length).find((end) => end >= at)
    const received = await relay(sent.slice(0, at), sent.slice(at))
    t.ok(received === sent.slice(0, gap) + goAway + sent.slice(gap), `round ${round}`)
  }
})

test("nothing is added after the app's own GOAWAY, or to another protocol", async (t) => {
  const relay = await relayAround(t)
  for (const sent of [
    settings + goAwayFrame(1).toString('latin1'),
    frame(0, 0),
    'HTTP/1.1 400 Bad\r\n\r\n'
  ])
    t.is(await relay(sent, settings), sent + settings)
})

const echo = (name: string): net.Server =>
  createServer((request, response) => {
    let length = 0
    request.on('data', (bytes: Buffer) => (length += bytes.length))
    request.on('end', () => response.end(`<${name} ${length}>`))
  })
const post = (length: number): string =>
  `POST / HTTP/1.1\r\nHost: x\r\nContent-Length: ${length}\r\n\r\n${'x'.repeat(length)}`

test('an HTTP/1 client finishes its request, and sends the next to the active version', async (t) => {
  const { port, target, route } = await relayFor(t, echo('old'))
  const next = { ...target, ports: { tcp: await listen(t, echo('new')) }, links: new Set<never>() }
  const client = new RawClient(t, port, post(1) + post(2).slice(0, -1))
  await client.receives('<old 1>')
  const [link] = target.links
  route(next)
  link!.askToLeave()
  client.socket.write('x')
  t.ok(await client.receives('<old 2>'))
  client.socket.write(post(500_000))
  t.ok(await client.receives('<new 500000>'))
  route(target)
  link!.askToLeave()
  client.socket.end(post(3))
  t.ok(await client.receives('<old 3>'), 'after a rollback, and with a half-close')
  t.is(target.counts.lost, 0)
})

test('an idle HTTP/1 connection outlasts a drain, whether or not a version serves', async (t) => {
  for (const isPaused of [false, true]) {
    const { relay, port, target, route } = await relayFor(t, echo('old'))
    const ports = { tcp: await listen(t, echo('new')) }
    const next: RelayTarget = { ...target, ports, links: new Set() }
    const [client, leaving] = [new RawClient(t, port, post(1)), new RawClient(t, port, post(1))]
    await Promise.all([client.receives('<old 1>'), leaving.receives('<old 1>')])
    route(isPaused ? null : next)
    t.is(await relay.drain(target, { lingerMs: 0, drainMaxMs: 0 }), 0)
    t.is(next.links.size, 0, 'the new version gets no connection without a request')
    client.socket.write(post(2))
    leaving.socket.end()
    await leaving.all()
    route(next)
    t.ok(await client.receives('<new 2>'))
  }
})

test('an idle connection ends with its address, unless another covers it', async (t) => {
  for (const host of ['0.0.0.0', '127.0.0.2']) {
    const { relay, port, target } = await relayFor(t, echo('old'))
    const client = new RawClient(t, port, post(1))
    await client.receives('<old 1>')
    relay.names = { [`${host}:${port}`]: 'tcp' }
    await relay.drain(target, { lingerMs: 0, drainMaxMs: 0 })
    client.socket.write(post(2))
    t.is(await client.receives('<old 2>'), host === '0.0.0.0')
  }
})

test('a pipelined request stays whole, wherever the handover divides it', async (t) => {
  const { port, target, route } = await relayFor(t, echo('old'))
  const next = { ...target, ports: { tcp: await listen(t, echo('new')) }, links: new Set<never>() }
  const second = `\r\n${post(2)}`
  for (let at = 0; at < second.length; at++) {
    route(target)
    const client = new RawClient(t, port, post(1) + second.slice(0, at))
    while (!client.text.endsWith('<old 1>')) await once(client.socket, 'data')
    route(next)
    for (const link of target.links) link.askToLeave()
    client.socket.end(second.slice(at))
    await once(client.socket, 'close')
    t.ok(client.text.endsWith(at <= 2 ? '<new 2>' : '<old 2>'), `after ${at} bytes`)
  }
})

async function helloOf(t: TestContext, ALPNProtocols: string[]): Promise<Buffer> {
  const server = net.createServer()
  const port = await listen(t, server)
  const client = tls.connect({ port, host: '127.0.0.1', servername: 'a.test', ALPNProtocols })
  const [socket] = (await once(server, 'connection')) as [net.Socket]
  const [hello] = (await once(socket, 'data')) as [Buffer]
  client.destroy()
  return hello
}

test('the protocols of a TLS hello are read whole or not at all', async (t) => {
  for (const names of [[], ['grpc-exp', 'h2'], ['h2', 'http/1.1']]) {
    const hello = (await helloOf(t, names)).subarray(5)
    const read = [...hello.keys(), hello.length].map((end) =>
      offeredProtocols(hello.subarray(0, end))
    )
    t.alike(new Set(read.map(String)), new Set(['', String(names)]))
  }
})

for (const sendsGoAway of [true, false]) {
  test(`TLS that may be HTTP/2 is closed only after the signal; GOAWAY: ${sendsGoAway}`, async (t) => {
    const record = '\x16\x03\x03\0\x01\x02'
    const app = net.createServer()
    const { relay, port, target } = await relayFor(t, app)
    const hello = await helloOf(t, ['h2', 'http/1.1'])
    const client = new RawClient(t, port, hello.toString('latin1'))
    const [socket] = (await once(app, 'connection')) as [net.Socket]
    socket.once('data', () => socket.write(record))
    await client.receives(record)
    const clock = stopClock(t)
    const pass = async (ms: number): Promise<readonly number[]> => {
      clock.advance(ms)
      let polls = 0
      await until(() => ++polls > 5)
      return [signals, target.links.size]
    }
    let signals = 0
    const stop = { signal: () => void signals++, extraMs: 10_000 }
    const drained = relay.drain(target, { lingerMs: 20, drainMaxMs: 30_000 }, stop)
    t.alike(await pass(29_000), [0, 1], 'a slow HTTP/1 answer keeps all of drainMax')
    t.alike(await pass(1_001), [1, 1])
    if (sendsGoAway) {
      socket.write(record)
      await client.receives(record + record)
    }
    t.alike(await pass(2_000), [1, Number(sendsGoAway)])
    clock.advance(8_000)
    t.is(await drained, 0)
  })
}
