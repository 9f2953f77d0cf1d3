/** Socket handling and connection draining in the app library. */
import { connect as connectHttp2, createServer as createHttp2 } from 'node:http2'
import type { ServerHttp2Stream } from 'node:http2'
import { once } from 'node:events'
import { Agent, createServer, get, type Server } from 'node:http'
import * as net from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { Door, drain, ota, sockets, track, watchdog } from '../../../../lib/library/app/index.ts'
import { canBind, ListeningSockets } from '../../../../lib/host/launcher/sockets/listening.ts'
import { stall, stopClock } from '../../../support/host/proxies.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

interface Opened {
  readonly server: Server
  readonly port: number
}

async function listening(t: TestContext, answerMs: number): Promise<Opened> {
  const server = createServer((request, response) => {
    const answer = (): void => void setTimeout(() => response.end('answer'), answerMs).unref()
    if (request.url === '/long') response.write('begun ')
    else if (request.url === '/held') server.once('answer', answer)
    else answer()
  })
  track(server)
  const port = await listenOnFreePort(server)
  t.teardown(() => server.closeAllConnections())
  return { server, port }
}

/** Resolves after the server has received `count` more requests. */
async function arrived(server: Server, count: number): Promise<void> {
  await new Promise<void>((resolve) => {
    let left = count
    server.on('request', () => {
      if (--left === 0) resolve()
    })
  })
}

async function ask(port: number, agent: Agent | false = false, path = '/'): Promise<string> {
  return await new Promise((resolve, reject) => {
    get({ port, agent, path, host: '127.0.0.1' }, (response) => {
      let body = ''
      response.setEncoding('utf8').on('data', (text: string) => (body += text))
      response.on('end', () => resolve(`${response.headers.connection} ${body}`))
    }).on('error', reject)
  })
}

/** Sends raw text and collects the response. */
async function raw(port: number, text: string): Promise<{ socket: net.Socket; all: string[] }> {
  const socket = net.connect(port, '127.0.0.1')
  const all: string[] = []
  socket.setEncoding('latin1').on('data', (part: string) => all.push(part))
  socket.on('error', () => undefined)
  await once(socket, 'connect')
  socket.write(text)
  return { socket, all }
}

const plain = 'GET / HTTP/1.1\r\nhost: x\r\n\r\n'

test('Node can bind without accepting', (t) => {
  t.ok(canBind(), 'net._createServerHandle')
})

test('a held socket queues connections, and its address cannot be bound twice', async (t) => {
  const held = new ListeningSockets({})
  t.teardown(() => held.close())
  const address = await held.listen('http', 'localhost:0')
  t.is(await held.listen('http', '127.0.0.1:0'), address, 'listen is idempotent')
  const port = Number(address.split(':').at(-1))
  const { socket } = await raw(port, plain)
  t.pass('connects without an accept')
  socket.destroy()
  await t.exception(new ListeningSockets({}).listen('http', address), /EADDRINUSE/)
  held.unlisten('http')
  const [error] = await once(net.connect(port, '127.0.0.1'), 'error')
  t.is((error as NodeJS.ErrnoException).code, 'ECONNREFUSED')
})

test('the library is inert in an unsupervised app', (t) => {
  const { send, supervised } = ota({ drain: () => t.fail('unexpected drain') }, {})
  t.absent(supervised)
  send('READY', 1)
  watchdog(send, {})()
  t.is(sockets({ LISTEN_FDS: '1', LISTEN_PID: '1', LISTEN_FDNAMES: 'http' }).size, 0)
  const env = { LISTEN_FDS: '2', LISTEN_PID: String(process.pid), LISTEN_FDNAMES: 'a:b' }
  const found = sockets({ ...env, OTA_SPARE_FDS: '6,7,8,9' })
  t.alike(found.get('b'), { name: 'b', fd: 4, spares: [7, 9] })
})

test('a drain answers pending requests with Connection: close', async (t) => {
  const { server, port } = await listening(t, 150)
  const agent = new Agent({ keepAlive: true })
  const both = arrived(server, 2)
  const [keepAlive, fresh] = [ask(port, agent, '/held'), ask(port, false, '/held')]
  await both
  const drained = drain(server, { lingerMs: 100, drainMaxMs: 60_000 })
  server.emit('answer')
  t.is(await keepAlive, 'close answer')
  t.is(await fresh, 'close answer')
  t.is(await drained, 0)
})

test('pipelined requests are all answered before their connection ends', async (t) => {
  const { server, port } = await listening(t, 100)
  const three = arrived(server, 3)
  const { socket, all } = await raw(port, plain.repeat(3))
  await three
  const drained = drain(server, { lingerMs: 100, drainMaxMs: 60_000 })
  await once(socket, 'close')
  t.is(all.join('').split('answer').length - 1, 3)
  t.is(await drained, 0)
})

test('idle connections close after the linger; partial requests may finish', async (t) => {
  const { server, port } = await listening(t, 1)
  const seen = new Promise<void>((resolve) => {
    let bytes = 0
    server.on('connection', (socket) => {
      socket.on('data', (part) => {
        bytes += part.length
        if (bytes === plain.length + half.length) resolve()
      })
    })
  })
  const half = 'GET / HTTP/1.1\r\nhos'
  const idle = await raw(port, plain)
  const silent = await raw(port, '')
  const slow = await raw(port, half)
  await seen
  while (!idle.all.join('').includes('answer')) await sleep(5)
  const begun = performance.now()
  const drained = drain(server, { lingerMs: 300, drainMaxMs: 60_000 })
  // A keep-alive connection may still send a request during the linger.
  idle.socket.write(plain)
  await Promise.all([once(idle.socket, 'close'), once(silent.socket, 'close')])
  t.is(idle.all.join('').split('answer').length - 1, 2)
  t.ok(performance.now() - begun >= 290)
  slow.socket.write('t: x\r\n\r\n')
  await once(slow.socket, 'close')
  t.ok(slow.all.join('').includes('answer'), 'an in-flight request is answered')
  t.is(await drained, 0)
})

test('a request that arrives while the app is stalled is answered', async (t) => {
  const { server, port } = await listening(t, 1)
  const { socket, all } = await raw(port, plain)
  while (!all.join('').includes('answer')) await sleep(5)
  // Timers are the next phase of the event loop after this.
  await setImmediate()
  const clock = stopClock(t)
  const drained = drain(server, { lingerMs: 60_000, drainMaxMs: 600_000 })
  // The drain first looks at the connections after one tick.
  for (let tick = 0; tick < 2; tick++) await new Promise((resolve) => process.nextTick(resolve))
  socket.write(plain)
  clock.advance(60_001)
  stall(50)
  await new Promise((resolve) => socket.once('close', resolve))
  t.is(all.join('').split('answer').length - 1, 2)
  t.is(await drained, 0)
})

test('a WebSocket and a long download last until drainMax and are counted', async (t) => {
  const { server, port } = await listening(t, 1)
  server.on('upgrade', (_request, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nupgrade: x\r\nconnection: upgrade\r\n\r\n')
    socket.on('data', (bytes: Buffer) => socket.write(bytes))
  })
  const tunnel = await raw(port, 'GET / HTTP/1.1\r\nupgrade: x\r\nconnection: upgrade\r\n\r\n')
  const long = await raw(port, 'GET /long HTTP/1.1\r\nhost: x\r\n\r\n')
  while (!tunnel.all.join('').includes('101')) await sleep(5)
  while (!long.all.join('').includes('begun')) await sleep(5)
  const clock = stopClock(t)
  const drained = drain(server, { lingerMs: 50, drainMaxMs: 4_000 })
  clock.advance(3_900)
  await sleep(300)
  tunnel.socket.write('still here')
  while (!tunnel.all.join('').includes('still here')) await sleep(5)
  clock.advance(101)
  t.is(await drained, 2)
  t.absent(server.listening)
  long.socket.destroy()
  tunnel.socket.destroy()
})

test('a listener can close and reopen without breaking connections', async (t) => {
  const server = createServer((_request, response) => response.end('here'))
  const listener = new Door(server, 'http', { port: 0, host: '127.0.0.1' })
  t.ok(await listener.open())
  t.ok(await listener.open(), 'open is idempotent')
  const bound = server.address()
  const port = typeof bound === 'object' && bound !== null ? bound.port : 0
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  t.ok((await ask(port, agent)).endsWith('here'))
  listener.shut()
  t.ok((await ask(port, agent)).endsWith('here'), 'a keep-alive connection still works')
  await t.exception(ask(port), /ECONNREFUSED/)
  t.ok(await listener.open())
  listener.shut()
})

test('HTTP/2: open streams are answered, and their connection takes no new ones', async (t) => {
  const streams: ServerHttp2Stream[] = []
  const server = createHttp2()
  track(server)
  const allHere = new Promise<void>((resolve) => {
    server.on('stream', (stream: ServerHttp2Stream) => {
      streams.push(stream)
      if (streams.length === 100) resolve()
    })
  })
  const port = await listenOnFreePort(server)
  const client = connectHttp2(`http://127.0.0.1:${port}`)
  const goaway = once(client, 'goaway')
  const answers = Array.from({ length: 100 }, async (_, index) => {
    const request = client.request({ ':path': `/${index}` })
    let body = ''
    for await (const part of request.setEncoding('utf8')) body += String(part)
    return body
  })
  await allHere
  const drained = drain(server, { lingerMs: 50, drainMaxMs: 60_000 })
  await goaway
  await t.exception(
    once(client.request({ ':path': '/late' }), 'response'),
    /GOAWAY/,
    'new streams are refused'
  )
  for (const stream of streams) stream.end(`answer ${stream.id}`)
  const bodies = await Promise.all(answers)
  t.is(bodies.filter((body) => body.startsWith('answer ')).length, 100)
  t.is(await drained, 0, 'none was cut off')
})
