/** The HTTP proxy that holds requests during an exclusive handover. */
import { once } from 'node:events'
import { Agent, createServer, request, type RequestListener } from 'node:http'
import * as net from 'node:net'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  HoldProxy,
  defaultHoldBounds,
  type HoldBounds
} from '../../../../lib/host/launcher/http-proxy/proxy.ts'
import { startLoad } from '../../../support/host/http-load.ts'
import { openRig } from '../../../support/host/launcher-rig.ts'
import { listen, stopClock } from '../../../support/host/proxies.ts'
import { reservePort, listenOnFreePort } from '../../../support/ports.ts'
import { until } from '../../../support/wait.ts'

async function startApp(t: TestContext, listener: RequestListener): Promise<number> {
  const server = createServer(listener)
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return await listenOnFreePort(server)
}

async function startProxy(
  t: TestContext,
  bounds: HoldBounds = defaultHoldBounds
): Promise<{ proxy: HoldProxy; port: number }> {
  const instance = new HoldProxy(bounds)
  return { proxy: instance, port: await listen(t, instance.serve('http')) }
}

interface Answer {
  readonly status: number
  readonly body: string
  readonly retryAfter: string | undefined
}

interface RequestOptions {
  readonly method: string
  readonly body: string
  readonly agent: Agent | false
}

async function send(
  port: number,
  { method = 'GET', body = '', agent = false }: Partial<RequestOptions> = {}
): Promise<Answer> {
  return await new Promise((resolve, reject) => {
    const asked = request({ port, method, agent, host: '127.0.0.1' }, (response) => {
      let text = ''
      response.setEncoding('utf8').on('data', (part: string) => (text += part))
      const { statusCode: status = 0, headers } = response
      response.on('end', () => resolve({ status, body: text, retryAfter: headers['retry-after'] }))
      response.on('error', reject)
    })
    asked.on('error', reject)
    asked.end(body)
  })
}

test('held requests reach the next version intact', async (t) => {
  const seen: string[] = []
  const next = await startApp(t, (asked, response) => {
    let text = ''
    asked.setEncoding('utf8').on('data', (part: string) => (text += part))
    asked.on('end', () => {
      seen.push(text)
      response.setHeader('x-own', 'kept').end(`next ${asked.method} ${text.length}`)
    })
  })
  const first = await startApp(t, (_, response) => response.end('first'))
  const { proxy: holdProxy, port } = await startProxy(t)
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  holdProxy.flow({ key: 'a', ports: { http: first } })
  t.is((await send(port, { agent })).body, 'first')
  await holdProxy.hold(1_000)
  const kept = send(port, { agent, method: 'POST', body: 'one' })
  const large = send(port, { method: 'POST', body: 'x'.repeat(300_000) })
  while (holdProxy.counts.held < 2) await sleep(5)
  holdProxy.flow({ key: 'b', ports: { http: next } })
  t.is((await kept).body, 'next POST 3')
  t.is((await large).body, 'next POST 300000')
  t.ok(seen.includes('one'))
  t.is(holdProxy.counts.lost, 0)
})

test('requests over the count, size or time limit get 503 and are counted', async (t) => {
  const { proxy: holdProxy, port } = await startProxy(t, { requests: 2, bytes: 10_000, ms: 100 })
  const clock = stopClock(t)
  const waiting = [send(port), send(port)]
  while (holdProxy.counts.held < 2) await sleep(5)
  const third = await send(port)
  t.is(third.status, 503)
  t.is(third.retryAfter, '1')
  clock.advance(101)
  for (const item of await Promise.all(waiting)) t.is(item.status, 503, 'timed out')
  const big = await send(port, { method: 'POST', body: 'x'.repeat(20_000) })
  t.is(big.status, 503, 'bytes')
  t.alike(holdProxy.counts, { passed: 0, held: 2, lost: 4, turnedAway: 4 })
})

test('a request sent to a process that dies is not retried', async (t) => {
  let asked = 0
  const dying = await startApp(t, (incoming) => {
    asked++
    incoming.socket.destroy()
  })
  const other = await startApp(t, (_, response) => response.end('other'))
  const { proxy: holdProxy, port } = await startProxy(t)
  holdProxy.flow({ key: 'a', ports: { http: dying } })
  t.is((await send(port, { method: 'POST', body: 'pay' })).status, 502)
  t.is(asked, 1)
  t.is(holdProxy.counts.lost, 1)
  holdProxy.flow({ key: 'b', ports: { http: other } })
  t.is((await send(port)).body, 'other')
})

test('a request whose connect failed is retried on the next process', async (t) => {
  const closedPort = await reservePort()
  const next = await startApp(t, (_, response) => response.end('next'))
  const { proxy: holdProxy, port } = await startProxy(t)
  holdProxy.flow({ key: 'a', ports: { http: closedPort } })
  const asked = send(port)
  await until(() => holdProxy.counts.held > 0)
  holdProxy.flow({ key: 'b', ports: { http: next } })
  t.is((await asked).body, 'next')
  t.is(holdProxy.counts.lost, 0)
})

test('a WebSocket upgrade is held, then relayed both ways', async (t) => {
  const server = createServer()
  server.on('upgrade', (_incoming, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nupgrade: x\r\nconnection: upgrade\r\n\r\n')
    socket.pipe(socket)
  })
  const appPort = await listenOnFreePort(server)
  t.teardown(() => server.close())
  const { proxy: holdProxy, port } = await startProxy(t)
  const client = net.connect(port, '127.0.0.1')
  const all: string[] = []
  client.setEncoding('latin1').on('data', (part: string) => all.push(part))
  client.write('GET / HTTP/1.1\r\nhost: x\r\nupgrade: x\r\nconnection: upgrade\r\n\r\n')
  while (holdProxy.counts.held === 0) await sleep(5)
  holdProxy.flow({ key: 'a', ports: { http: appPort } })
  while (!all.join('').includes('101')) await sleep(10)
  client.write('echo')
  while (!all.join('').includes('echo')) await sleep(10)
  t.is(await holdProxy.drain('a', 100), 1, 'cut off at the end of a drain, and counted')
  await once(client, 'close')
})

test('an exclusive handover behind the hold proxy loses no request', async (t) => {
  const rig = await openRig(t)
  const [one, two] = ['1'.repeat(52), '2'.repeat(52)]
  const handover = { class: 'exclusive', proxy: 'hold' }
  for (const release of [one, two]) {
    await rig.install(release, 'good', {
      handover,
      start: ['node', 'server.js', '${PORT}', release.charAt(0)]
    })
  }
  await rig.serve('a', one)
  const load = startLoad(await rig.port(), 10)
  await load.answered('1')
  await rig.perform({ tag: 'route', slot: null })
  await rig.perform({ tag: 'end', slot: 'a', drain: true })
  await rig.waitFor('ended', 'a')
  await rig.serve('b', two)
  await load.answered('2')
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.ok((load.answers.get('1') ?? 0) > 0 && (load.answers.get('2') ?? 0) > 0)
  // The proxy process reports its counters with a delay.
  while (((await rig.view()).hold?.held ?? 0) === 0) await sleep(20)
  t.is((await rig.view()).hold?.lost, 0)
})
