/** HTTP conformance of the hold proxy. */
import { createServer, type Server, type ServerResponse } from 'node:http'
import * as net from 'node:net'
import { text } from 'node:stream/consumers'
import test from 'brittle'
import { holdFor, listen, RawClient } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const get = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n'
const upgrade = 'Host: x\r\nConnection: Upgrade\r\nUpgrade: x\r\nX-Forwarded-For: 127.9.9.9\r\n'

/** Answers in two chunks: the named request header, then the request body. */
function mirror(header: string): Server {
  return createServer((request, response) => {
    void text(request).then((body) => {
      response.write(`${String(request.headers[header])}|`)
      response.end(body)
    })
  })
}

test('requests in flight survive a route change and a rollback', async (t) => {
  const pending: ServerResponse[] = []
  const app = createServer((_, response) => void pending.push(response))
  const { proxy, port } = await holdFor(t, app)
  const first = new RawClient(t, port, get)
  await until(() => pending.length === 1)
  const next = createServer((_, response) => void pending.push(response))
  proxy.flow({ key: 'b', ports: { http: await listen(t, next) } })
  const second = new RawClient(t, port, get)
  await until(() => pending.length === 2)
  proxy.flow({ key: 'a', ports: { http: (app.address() as net.AddressInfo).port } })
  const drains = [proxy.drain('a', 60_000, 0), proxy.drain('b', 60_000, 0)]
  for (const response of pending) response.end('done')
  t.ok(await first.receives('done'))
  t.ok(await second.receives('done'))
  t.alike(await Promise.all(drains), [0, 0])
})

test('a request that the app drops during a drain is reported', async (t) => {
  const pending: ServerResponse[] = []
  const { proxy, port } = await holdFor(
    t,
    createServer((_, response) => void pending.push(response))
  )
  const client = new RawClient(t, port, get)
  await until(() => pending.length === 1)
  const drained = proxy.drain('a', 60_000)
  pending[0]?.destroy()
  t.ok(await client.receives(' 502 '))
  t.is(await drained, 1)
})

test('connections to the app are reused', async (t) => {
  const app = createServer((request, response) => response.end(`|${request.socket.remotePort}`))
  const { port } = await holdFor(t, app)
  const ask = async () =>
    (await new RawClient(t, port, 'GET / HTTP/1.0\r\n\r\n').all()).split('|')[1]
  const ports = [await ask(), await ask(), await ask(), await ask()]
  t.ok(ports.every(Boolean) && new Set(ports).size < ports.length)
})

test('HTTP/1.0 needs no Host and gets no chunks', async (t) => {
  const { port } = await holdFor(t, mirror('host'))
  for (const headers of ['', 'Connection: keep-alive\r\n']) {
    const answer = await new RawClient(t, port, `GET / HTTP/1.0\r\n${headers}\r\n`).all()
    t.ok(answer.endsWith(`\r\n\r\n127.0.0.1:${port}|`))
    t.absent(/transfer-encoding/i.test(answer))
  }
})

test('a POST without a body is not turned into a chunked one', async (t) => {
  const { port } = await holdFor(t, mirror('transfer-encoding'))
  t.ok(await new RawClient(t, port, 'POST / HTTP/1.0\r\n\r\n').receives('undefined|'))
})

test('an HTTP/1.0 client can tell that a response was cut', async (t) => {
  const { proxy, port } = await holdFor(
    t,
    createServer((_, response) => response.write('part'))
  )
  const client = new RawClient(t, port, 'GET / HTTP/1.0\r\n\r\n')
  await client.receives('part')
  t.is(await proxy.drain('a', 0), 1)
  await client.all()
  t.is(client.error, 'ECONNRESET')
})

test('headers pass unchanged in both directions before any body', async (t) => {
  const app = createServer(({ socket, headers }) => {
    socket.write(`HTTP/1.1 200 OK\r\nX-Echo: ${String(headers['x-name'])}\r\n\r\n`, 'latin1')
  })
  const { port } = await holdFor(t, app)
  for (const framing of ['Content-Length: 5', 'Transfer-Encoding: chunked']) {
    const head = `POST / HTTP/1.1\r\nHost: x\r\nX-Name: caf\u00e9\r\n${framing}\r\n\r\n`
    t.ok(await new RawClient(t, port, head).receives('X-Echo: caf\u00e9\r\n'))
  }
})

test('early hints and trailers reach HTTP/1.1 clients only', async (t) => {
  const app = createServer((_, response) => {
    response.writeEarlyHints({ link: '</a.css>; rel=preload' })
    response.writeHead(200, { Trailer: 'Sum' }).addTrailers({ Sum: '7' })
    response.end('body')
  })
  const { port } = await holdFor(t, app)
  const client = new RawClient(t, port, get)
  t.ok(await client.receives('0\r\nSum: 7\r\n\r\n'))
  t.ok(client.text.startsWith('HTTP/1.1 103'))
  const old = await new RawClient(t, port, 'GET / HTTP/1.0\r\n\r\n').all()
  t.ok(old.startsWith('HTTP/1.1 200') && old.endsWith('\r\n\r\nbody'))
})

test('invalid messages get an error and do not stop the proxy', async (t) => {
  const switched = 'HTTP/1.1 101 X\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n'
  for (const answer of ['HTTP/1.1 099 Low\r\n\r\n', 'nonsense\r\n', switched]) {
    const app = net.createServer((socket) => socket.once('data', () => socket.write(answer)))
    const { port } = await holdFor(t, app)
    t.ok(await new RawClient(t, port, get).receives(' 502 '))
    t.ok(await new RawClient(t, port, 'GET / HTTP/1.0\r\nA b\r\n\r\n').receives(' 400 '))
  }
})

test('a request with two Host headers is rejected', async (t) => {
  const { port } = await holdFor(t, mirror('host'))
  for (const rest of [
    '1.1\r\nHost: a\r\nHost: b',
    '1.1\r\nA: b\r\nhost: a\r\nHOST: a',
    '1.0\r\nHost: a\r\nHost:'
  ])
    t.ok(await new RawClient(t, port, `GET / HTTP/${rest}\r\n\r\n`).receives(' 400 '))
  const similar = 'GET / HTTP/1.1\r\nHost: a\r\nX-Host: b\r\nHosts: c\r\n\r\n'
  t.ok(await new RawClient(t, port, similar).receives('a|'))
})

test('only a 426 keeps its Upgrade header', async (t) => {
  const app = createServer(({ url = '' }, response) => {
    response.writeHead(Number(url.slice(1)), { Connection: 'Upgrade', Upgrade: 'websocket' })
    response.end('end')
  })
  const { port } = await holdFor(t, app)
  for (const status of [426, 200]) {
    const client = new RawClient(t, port, get.replace('/', `/${status}`))
    await client.receives('end')
    t.is(client.text.includes('Upgrade: websocket\r\nConnection: Upgrade\r\n'), status === 426)
  }
})

test('an upgrade carries the client address, early bytes and all final bytes', async (t) => {
  const last = 'z'.repeat(4_000_000)
  const app = createServer().on('upgrade', ({ headers }, socket) => {
    socket.write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n')
    socket.write(`${String(headers['x-forwarded-for'])}|`)
    socket.once('data', (bytes) => socket.end(String(bytes) + last))
  })
  const { port } = await holdFor(t, app)
  const client = new RawClient(t, port, `GET / HTTP/1.1\r\n${upgrade}\r\nearly`, '127.0.0.7')
  t.ok((await client.all()).endsWith(`127.9.9.9, 127.0.0.7|early${last}`))
})

test('a declined upgrade keeps its body and lets no later request bypass the proxy', async (t) => {
  const { port } = await holdFor(t, mirror('x-forwarded-for'))
  for (const body of ['', 'b'.repeat(300_000)]) {
    const request = `POST / HTTP/1.1\r\n${upgrade}Content-Length: ${body.length}\r\n\r\n${body}`
    const answer = await new RawClient(t, port, request + get).all()
    t.ok(answer.endsWith(`\r\n\r\n127.9.9.9, 127.0.0.1|${body}`))
  }
  const chunked = `POST / HTTP/1.1\r\n${upgrade}Transfer-Encoding: chunked\r\n\r\n3\r\none\r\n`
  const client = new RawClient(t, port, `${chunked}20000\r\n${'c'.repeat(0x20000)}\r\n0\r\n\r\n`)
  t.ok(await client.receives('c\r\n0\r\n\r\n'))
  t.ok(client.text.includes('127.9.9.9, 127.0.0.1|') && client.text.includes('onec'))
})
