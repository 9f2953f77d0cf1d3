/** Framing, ordering and backpressure in both proxies. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, request, type IncomingMessage } from 'node:http'
import * as net from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import test from 'brittle'
import { holdFor, RawClient, relayFor } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const get = (path: string, lines = ''): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n${lines}\r\n`
const last = get('/last', 'Connection: close\r\n')
const ok = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'

function echo(seen: string[] = []): net.Server {
  return createServer((incoming, response) => {
    seen.push(incoming.url!)
    text(incoming).then(
      (body) => response.end(`<${incoming.method} ${incoming.url} ${body}>`),
      () => response.destroy()
    )
  })
}

const answering = (answer: string): net.Server =>
  net.createServer((socket) => socket.on('data', () => socket.write(answer)))

for (const [name, proxyFor] of [
  ['bytes', relayFor],
  ['hold', holdFor]
] as const) {
  test(`${name}: large concurrent bodies arrive intact at clients that read late`, async (t) => {
    const { port } = await proxyFor(
      t,
      createServer((incoming, response) => incoming.pipe(response))
    )
    const transfer = async (headers: Record<string, string>): Promise<void> => {
      const body = randomBytes(16_000_000)
      const sent = request({ host: '127.0.0.1', port, method: 'PUT', headers, agent: false }).end(
        body
      )
      const [response] = (await once(sent, 'response')) as [IncomingMessage]
      let polls = 0
      await until(() => ++polls > 40)
      t.ok(body.equals(await buffer(response)))
    }
    await Promise.all([transfer({}), transfer({ 'transfer-encoding': 'chunked' })])
  })

  test(`${name}: a client that does not read stops the app from sending`, async (t) => {
    const chunk = Buffer.alloc(1_000_000)
    let [sent, quietPolls] = [0, 0]
    const app = createServer((_, response) => {
      const send = (error?: Error | null): void => {
        quietPolls = 0
        if (!error && ++sent < 200) response.write(chunk, send)
      }
      send()
    })
    new RawClient(t, (await proxyFor(t, app)).port, get('/')).socket.pause()
    await until(() => sent > 0 && ++quietPolls > 40)
    t.ok(sent < 100, `${sent} MB`)
  })

  test(`${name}: pipelined requests are answered in order, however they are split`, async (t) => {
    const { port } = await proxyFor(t, echo())
    const requests = [
      get('/many', 'A: b\r\n'.repeat(70)),
      'HEAD / HTTP/1.1\r\nHost: x\r\n\r\n',
      'PUT /c HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1;e\r\na\r\n0\r\nT: 1\r\n\r\n',
      'QUERY /q HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nb',
      last
    ].join('')
    for (const size of [Infinity, 3]) {
      const client = new RawClient(t, port, '')
      for (let at = 0; at < requests.length; at += size) {
        await new Promise((resolve) =>
          client.socket.write(requests.slice(at, at + size), () => setImmediate(resolve))
        )
      }
      const answer = await client.all()
      t.is(answer.match(/<.*?>/g)?.join(''), '<GET /many ><PUT /c a><QUERY /q b><GET /last >')
      t.is(answer.match(/ 200 OK/g)?.length, 5)
    }
  })
}

test('hold: invalid and ambiguous requests never reach the app', async (t) => {
  const seen: string[] = []
  const { port } = await holdFor(t, echo(seen))
  const upgrade = 'Connection: upgrade\r\nUpgrade: x\r\n'
  const invalid = [
    [400, get('/', 'Content-Length: 1\r\nTransfer-Encoding: chunked\r\n')],
    [400, get('/', 'Transfer-Encoding: \r\nContent-Length: 1\r\n')],
    [400, get('/', 'Content-Length: 1\r\nContent-Length: 2\r\n')],
    [400, get('/', `${upgrade}Transfer-Encoding: gzip\r\n`)],
    [400, `${get('/', `${upgrade}Transfer-Encoding: chunked\r\n`)}zz\r\n`],
    [400, get('/', 'A: b\nC: d\r\n')],
    [400, get('/', 'Content-Length : 1\r\n')],
    [400, 'GET / HTTP/1.1\r\n\r\n'],
    [400, 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'],
    [405, 'CONNECT a.test:1 HTTP/1.1\r\nHost: x\r\n\r\n'],
    [417, get('/', 'Expect: more\r\n')],
    [431, get('/', `A: ${'a'.repeat(270_000)}\r\n`)]
  ] as const
  for (const [status, bytes] of invalid) {
    const answer = await new RawClient(t, port, get('/valid') + bytes + last).all()
    t.is(answer.match(/(?<=HTTP\/1.1 )\d+/g)?.join(), `200,${status}`)
  }
  t.alike(new Set(seen), new Set(['/valid']))
})

test('hold: bytes after a response never reach the next request', async (t) => {
  for (const extra of ['extra', 'HTTP/1.1 500 extra\r\nA: ', ok.replace('OK', 'extra')]) {
    const { port } = await holdFor(t, answering(ok + extra))
    const answer = await new RawClient(t, port, get('/') + last).all()
    t.is(answer.match(/200 OK|extra/g)?.join(), '200 OK,200 OK')
  }
})

test('hold: the body after an early response is discarded, not parsed as a request', async (t) => {
  const { port } = await holdFor(t, answering(ok))
  const body = get('/hidden')
  const client = new RawClient(t, port, get('/', `Content-Length: ${body.length}\r\n`))
  await client.receives('ok')
  client.socket.write(body + last)
  t.is((await client.all()).match(/(?<=HTTP\/1.1 )\d+/g)?.join(), '200,200')
})

test('hold: a close-delimited response keeps the client connected', async (t) => {
  const app = net.createServer((socket) =>
    socket.once('data', () => socket.end('HTTP/1.0 200 OK\r\n\r\nbody'))
  )
  const { port } = await holdFor(t, app)
  const answer = await new RawClient(t, port, get('/') + last).all()
  t.is(answer.split('4\r\nbody\r\n0\r\n\r\n').length, 3)
})

test('a client that leaves is not a failure of the app', async (t) => {
  const sockets: net.Socket[] = []
  const silent = () => createServer(({ socket }) => void sockets.push(socket))
  const [relay, hold] = [await relayFor(t, silent()), await holdFor(t, silent())]
  const clients = [relay, relay, hold, hold].map(({ port }) => new RawClient(t, port, get('/')))
  await until(() => sockets.length === 4)
  clients.forEach(({ socket }, i) => (i % 2 === 0 ? socket.destroy() : socket.resetAndDestroy()))
  await until(() => sockets.every(({ closed }) => closed) && relay.target.links.size === 0)
  for (const counts of [relay.target.meter.counts, hold.proxy.takeRequests()[0]![1]]) {
    t.alike([counts.requests, counts.resets, counts.aborted], [0, 0, 2])
  }
})
