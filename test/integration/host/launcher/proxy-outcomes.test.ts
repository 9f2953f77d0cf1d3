/** What the proxies count per route, for HTTP/1, HTTP/2, gRPC, TLS and plain TCP. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import * as http2 from 'node:http2'
import * as net from 'node:net'
import * as tls from 'node:tls'
import test from 'brittle'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'
import { SlotMeter } from '../../../../lib/host/launcher/measure/slot-meter.ts'
import { unansweredAfterMs } from '../../../../lib/core/records/measurement.ts'
import { describeSignal } from '../../../../lib/core/rollout/analysis/checks/requests/words.ts'
import { addSamples, sampleBetween } from '../../../../lib/core/rollout/analysis/sample.ts'
import { holdFor, RawClient, relayFor } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

/** Successes, failures, refusals, unanswered and late, by route. */
function summary(meter: SlotMeter): Record<string, string> {
  const entries = meter.routes(0).routes.map(([name, counts]) => {
    const { successes, failures, refusals, unanswered, late } = counts
    return [name, [successes, failures, refusals, unanswered, late].join(' ')] as const
  })
  return Object.fromEntries(entries)
}

for (const proxy of ['bytes', 'hold']) {
  test(`${proxy}: outcomes are counted per route, and a hang while the client waits`, async (t) => {
    const waiting: (() => void)[] = []
    const app = createServer(({ url = '' }, response) => {
      const how = url.split('?')[1] ?? ''
      if (/^\d/.test(how)) response.writeHead(Number(how)).end()
      else if (how === 'empty') response.writeHead(200, { 'content-length': 0 }).end()
      else if (how === 'cut') response.write('part', () => response.destroy())
      else if (how === 'events')
        response.setHeader('content-type', 'text/event-stream').flushHeaders()
      else if (how === 'stall') response.write('part', () => waiting.push(() => response.end()))
      else if (how === 'hang') waiting.push(() => response.end('late'))
      else response.write('body', () => response.end())
    })
    const relay = proxy === 'bytes' ? await relayFor(t, app) : null
    const hold = relay === null ? await holdFor(t, app) : null
    const meter = relay?.meter ?? new SlotMeter(new RouteMemory())
    const read = (): Record<string, string> => {
      for (const [, ...taken] of hold?.proxy.takeRequests() ?? []) meter.add(...taken)
      meter.view('relay')
      return summary(meter)
    }
    const ask = (request: string): RawClient =>
      new RawClient(
        t,
        (relay ?? hold)!.port,
        `${request} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`
      )
    const hows = ['', '204', '302', '304', '500', 'cut', '200', 'empty', '403']
    for (const [id, how] of hows.entries()) await ask(`GET /a/${id}?${how}`).all()
    for (const request of ['HEAD /a/1', 'GET /.env?404', 'GET /poll']) await ask(request).all()
    await ask('GET /feed?events').receives('200')
    const clients = [ask('GET /poll?hang'), ask('GET /poll?stall')]
    await until(() => waiting.length === 2)
    await clients[1]!.receives('part')
    t.alike(read(), {
      unmatched: '0 0 1 0 0',
      'GET /a/:id': '4 2 3 0 0',
      'HEAD /a/:id': '1 0 0 0 0',
      'GET /poll': '1 0 0 0 0',
      'GET /feed': '1 0 0 0 0'
    })
    const now = performance.now.bind(performance)
    performance.now = () => now() + unansweredAfterMs
    t.teardown(() => void (performance.now = now))
    t.alike([read()['GET /poll'], read()['GET /feed']], ['1 0 0 2 0', '1 0 0 0 0'])
    for (const answer of waiting) answer()
    for (const client of clients) await client.all()
    t.is(read()['GET /poll'], '3 0 0 2 2')
  })
}

test('HTTP/2 requests and gRPC calls are counted by their status', async (t) => {
  const app = http2.createServer().on('stream', (stream: http2.ServerHttp2Stream, headers) => {
    const [how, value] = String(headers['how']).split(' ')
    const grpc = { ':status': 200, 'content-type': 'application/grpc+proto' }
    stream.on('error', () => stream.destroy()).resume()
    if (how === 'only') stream.respond({ ...grpc, 'grpc-status': value }, { endStream: true })
    else if (how === 'reset') stream.close(Number(value))
    else {
      const head = how === 'trailer' ? grpc : { ':status': Number(value), long: headers['long'] }
      stream.respond(head, { waitForTrailers: how === 'trailer' })
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': value }))
      stream.end(how === 'empty' ? '' : 'x'.repeat(40_000))
    }
  })
  const { port, meter } = await relayFor(t, app)
  const session = http2.connect(`http://127.0.0.1:${port}`, { paddingStrategy: 1 })
  t.teardown(() => session.destroy())
  let sent = 0
  const call = async (path: string, how: string): Promise<void> => {
    // Long values force evictions from the header table, and continuation frames.
    const long = `é~{${sent}`.repeat(sent++ % 5 === 0 ? 4_000 : 100)
    const stream = session.request({ ':method': 'POST', ':path': path, how, long })
    await new Promise((resolve) => stream.on('error', resolve).on('close', resolve).resume().end())
  }
  const calls = ['trailer 0', 'only 0', 'trailer 13', 'only 14', 'only 5', 'reset 2', 'reset 7']
  await call('/shop.Cart/Get', 'trailer 0')
  for (let round = 0; round < 10; round++) {
    await Promise.all(calls.map(async (how) => await call('/shop.Cart/Get', how)))
    for (const how of ['http 200', 'empty 200', 'http 503']) await call(`/items/${round}`, how)
  }
  t.alike(summary(meter), {
    'POST /shop.Cart/Get': '21 30 10 0 0',
    'POST /items/:id': '10 10 10 0 0'
  })
  const { http } = meter.view('relay')
  t.alike([http?.requests, http?.serverErrors, http?.resets], [91, 30, 10])
  const read = () =>
    structuredClone({ http, metrics: {}, routes: Object.fromEntries(meter.routes(0).routes) })
  const before = read()
  t.alike(before.routes['POST /shop.Cart/Get']?.grpc, {
    INTERNAL: 10,
    UNAVAILABLE: 10,
    NOT_FOUND: 10
  })
  for (const how of ['only 12', 'only 15', 'only 15']) await call('/shop.Cart/Get', how)
  await call('/items/1', 'http 503')
  const [old, next] = [sampleBetween(null, before, 1), sampleBetween(before, read(), 1)]
  const name = (kind: 'errors' | 'refusals', route: string | null): string =>
    describeSignal({ kind }, route, old, addSamples(next, next))
  t.is(name('refusals', null), 'calls with gRPC status UNIMPLEMENTED')
  t.is(name('errors', 'POST /shop.Cart/Get'), 'errors with gRPC status DATA_LOSS')
  t.is(name('errors', 'POST /items/:id'), 'errors')
})

test('TCP connections count once the client has sent something', async (t) => {
  const app = net.createServer((socket) => {
    socket.write('hello\r\n')
    socket.on('data', (bytes) => void (bytes.includes('PING') ? socket.end('+PONG') : socket.end()))
  })
  const { port, meter, target } = await relayFor(t, app)
  for (const request of ['PING\r\n', '*1\r\n$4\r\nPING\r\n', 'drop\r\n', '']) {
    const client = new RawClient(t, port, '')
    await client.receives('hello')
    if (request === '') client.socket.end()
    else client.socket.write(request)
    await client.all()
  }
  await until(() => target.links.size === 0)
  t.alike(summary(meter), { 'TCP tcp': '2 1 0 0 0' })
  t.is(meter.view('relay').unmeasured, 'not-http')
})

const command = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a.test'

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
  test(`${maxVersion}: a handshake is not an answer`, async (t) => {
    const pem = execFileSync('openssl', [...command.split(' '), '-keyout', '-'], { stdio: 'pipe' })
    const app = tls.createServer({ key: pem, cert: pem, maxVersion }, (socket) => {
      socket.on('error', () => socket.destroy())
      socket.once('data', (bytes) => {
        const [, size] = String(bytes).split(' ')
        if (size === 'reset') socket.destroy()
        else socket.end('x'.repeat(Number(size)))
      })
    })
    const { port, meter, target } = await relayFor(t, app)
    for (const request of ['get 5', 'get 200', 'get 90000', 'get 0', 'get reset', '']) {
      const client = tls.connect({ port, host: '127.0.0.1', ca: pem, servername: 'a.test' })
      await once(client.resume(), 'secureConnect')
      if (request === '') client.end()
      else client.write(request)
      await once(client, 'close')
    }
    await until(() => target.links.size === 0)
    t.alike(summary(meter), { 'TLS tcp': '3 2 0 0 0' })
    t.is(meter.view('relay').unmeasured, 'tls')
    t.is(target.counts.lost, 2)
  })
}
