/** Requests that succeed without a proxy also succeed through one. */
import { createServer, type ServerResponse } from 'node:http'
import * as net from 'node:net'
import { text as readText } from 'node:stream/consumers'
import test from 'brittle'
import { holdFor, RawClient, relayFor, stopClock } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const request = (start: string, lines = ''): string =>
  `${start} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n${lines}\r\n`
const reply = (status: number, body: string): string =>
  `HTTP/1.1 ${status} X\r\nContent-Length: ${body.length}\r\n\r\n${body}`

/** Answers with the request, once the client has ended or at the end of a head that says so. */
function echo(): net.Server {
  return net.createServer({ allowHalfOpen: true }, (socket) => {
    let text = ''
    socket.on('data', (bytes) => {
      text += String(bytes)
      if (text.endsWith('\r\n\r\n') && !text.includes('/half')) socket.end(reply(200, text))
    })
    socket.on('end', () => socket.writable && socket.end(reply(200, text)))
  })
}

test('hold: half-closes, unknown methods and large heads reach the app', async (t) => {
  const { port } = await holdFor(t, echo())
  const half = new RawClient(t, port, request('GET /half'))
  half.socket.end()
  t.ok(await half.receives('GET /half HTTP/1.1'))
  t.ok(await new RawClient(t, port, request('VERSION-CONTROL /')).receives('\nVERSION-CONTROL / '))
  const cookie = `Cookie: ${'a'.repeat(100_000)}\r\n`
  t.ok(await new RawClient(t, port, request('GET /', cookie)).receives(cookie))
})

test('hold: headers named in Connection are removed, unless they frame the message', async (t) => {
  const { port } = await holdFor(t, echo())
  const lines = 'Connection: X-Hop, content-length\r\nx-hop: 1\r\nContent-Length: 0\r\nX-End: 1\r\n'
  const [, seen] = (await new RawClient(t, port, request('GET /', lines)).all()).split('GET /')
  t.ok(seen!.includes('Content-Length: 0\r\nX-End: 1\r\n') && !/x-hop/i.test(seen!))
})

test('hold: a closing pooled connection loses no request and is not counted', async (t) => {
  const seen: string[] = []
  const app = net.createServer((socket) => {
    socket.once('data', (bytes) => {
      seen.push(String(bytes).split(' ', 1)[0]!)
      socket.write(reply(200, 'ok'))
      socket.once('data', () => socket.destroy())
    })
  })
  const { port, proxy } = await holdFor(t, app)
  // A FIN counts as a half-close only if it is read soon after the request.
  stopClock(t)
  const methods = ['GET', 'POST', 'PUT', 'PATCH', 'GET', 'DELETE', 'HEAD']
  for (const method of methods) {
    const body = method.startsWith('P') ? 'a' : ''
    const head = request(`${method} /`, `Content-Length: ${body.length}\r\n`)
    const client = new RawClient(t, port, head + body)
    if (method === 'DELETE') client.socket.end()
    t.ok(await client.receives(' 200 '), method)
  }
  t.alike(seen, methods)
  const { requests, resets } = proxy.takeRequests()[0]![1]
  t.alike([requests, resets], [7, 0])
})

test('hold: a 408 that closes a pooled connection does not reach the client', async (t) => {
  const app = net.createServer((socket) => {
    socket.once('data', () => {
      socket.write(reply(200, 'ok'))
      socket.once('data', () => socket.end(reply(408, '')))
    })
  })
  const { port } = await holdFor(t, app)
  for (const round of [1, 2])
    t.ok(await new RawClient(t, port, request('GET /')).receives(' 200 '), `request ${round}`)
})

test('hold: POSTs share connections only in great numbers, and are not repeated then', async (t) => {
  const sockets = new Set<net.Socket>()
  let drops = 0
  const app = createServer(({ url, socket }, response) => {
    sockets.add(socket)
    if (url === '/') response.end('ok')
    else if (++drops > 0) socket.destroy()
  })
  const { port } = await holdFor(t, app)
  // The budget is per second.
  stopClock(t)
  const posts = 'POST / HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(270)
  const answers = await new RawClient(t, port, posts + request('POST /drop')).all()
  t.alike([answers.match(/ 200 /g)?.length, sockets.size, drops], [270, 250, 1])
  t.ok(answers.includes(' 502 '))
})

test('hold: a POST is never repeated, and an app that drops each one is counted', async (t) => {
  let posts = 0
  const app = createServer(({ method, socket }, response) => {
    if (method === 'GET') response.end('ok')
    else if (++posts > 0) socket.destroy()
  })
  const { port, proxy } = await holdFor(t, app)
  for (let round = 0; round < 3; round++) {
    await new RawClient(t, port, request('GET /')).all()
    t.ok(await new RawClient(t, port, request('POST /')).receives(' 502 '))
  }
  t.alike([posts, proxy.takeRequests()[0]![1].resets], [3, 3])
})

test('hold: the app decides whether an upload continues', async (t) => {
  const app = createServer().on('checkContinue', (incoming, response) => {
    if (incoming.url === '/no') response.writeHead(413).end()
    else {
      response.writeContinue()
      incoming.pipe(response)
    }
  })
  const { port } = await holdFor(t, app)
  const lines = ' HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\n'
  t.ok((await new RawClient(t, port, `PUT /no${lines}`).all()).startsWith('HTTP/1.1 413'))
  const client = new RawClient(t, port, `PUT /yes${lines}`)
  await client.receives(' 100 ')
  client.socket.write('body')
  t.ok(await client.receives('body'))
})

test('hold: an answer arrives although the app closes during the upload', async (t) => {
  const app = net.createServer((socket) =>
    socket.once('data', () => socket.pause().write(reply(413, 'no'), () => socket.destroy()))
  )
  const { port, proxy } = await holdFor(t, app)
  const upload = `PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 4000000\r\n\r\n${'x'.repeat(4e6)}`
  for (let round = 0; round < 5; round++)
    t.ok(await new RawClient(t, port, upload).receives(' 413 '))
  t.is(proxy.takeRequests()[0]![1].resets, 0)
})

test('hold: an upload that the app accepts early still arrives whole', async (t) => {
  const uploads: Promise<string>[] = []
  const app = createServer((incoming, response) => {
    uploads.push(readText(incoming))
    response.writeHead(202).end('accepted')
  })
  const { port } = await holdFor(t, app)
  const body = 'x'.repeat(3e6)
  const forms = [
    [`Content-Length: ${body.length}`, body],
    ['Transfer-Encoding: chunked', `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`]
  ] as const
  for (const [line, rest] of forms) {
    const client = new RawClient(t, port, request('POST /', `${line}\r\n`))
    await client.receives('accepted')
    client.socket.write(rest)
    t.is((await uploads.at(-1))?.length, body.length, line)
    await client.all()
  }
})

test('hold: a client may finish a slow upload before it reads the refusal', async (t) => {
  const { port } = await holdFor(
    t,
    createServer((_, response) => response.writeHead(413).end())
  )
  const socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  t.teardown(() => void socket.destroy())
  const errors: unknown[] = []
  socket
    .on('error', (error) => errors.push(error))
    .write(request('PUT /', 'Content-Length: 999\r\n'))
  // Longer than the proxy waits for a silent client.
  const untilMs = Date.now() + 2_500
  await until(() => !socket.write('x') || Date.now() > untilMs)
  t.alike(errors, [])
  t.ok(String(socket.read()).includes(' 413 '))
})

test('bytes: a drain waits for a response that pauses, and counts one that it cuts', async (t) => {
  const open: ServerResponse[] = []
  const app = createServer(({ url }, response) => {
    if (url === '/idle') response.end('done')
    else response.write('begin', () => open.push(response))
  })
  const { relay, port, target } = await relayFor(t, app)
  const [paused, idle] = ['/', '/idle'].map(
    (path) => new RawClient(t, port, `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`)
  )
  await Promise.all([paused!.receives('begin'), idle!.receives('done')])
  const drained = relay.drain(target, { lingerMs: 0, drainMaxMs: 3_600_000 })
  t.is(target.links.size, 1)
  open[0]!.end('end')
  t.ok(await paused!.receives('end'))
  t.is(await drained, 0)

  await new RawClient(t, port, request('GET /')).receives('begin')
  t.is(await relay.drain(target, { lingerMs: 20, drainMaxMs: 100 }), 1)
})
