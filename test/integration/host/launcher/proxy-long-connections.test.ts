/** What the proxies count of WebSockets and of connections with unknown protocols. */
import { createServer } from 'node:http'
import * as net from 'node:net'
import test, { type TestContext } from 'brittle'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'
import { SlotMeter } from '../../../../lib/host/launcher/measure/slot-meter.ts'
import { holdFor, RawClient, relayFor } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n'

async function proxied(t: TestContext, proxy: string, app: net.Server) {
  const relay = proxy === 'bytes' ? await relayFor(t, app) : null
  const hold = relay === null ? await holdFor(t, app) : null
  const meter = relay?.meter ?? new SlotMeter(new RouteMemory())
  const streams = () => {
    for (const [, ...taken] of hold?.proxy.takeRequests() ?? []) meter.add(...taken)
    return meter.view('relay').streams
  }
  return { streams, ask: (text: string) => new RawClient(t, (relay ?? hold)!.port, text) }
}

for (const proxy of ['bytes', 'hold']) {
  test(`${proxy}: only a WebSocket that the app closes at once is dropped`, async (t) => {
    const held: net.Socket[] = []
    const app = createServer((_, response) => response.end('page'))
    app.on('upgrade', ({ url }, socket: net.Socket) => {
      socket.write(`HTTP/1.1 101 Switching Protocols\r\n${upgrade}`)
      socket.on('end', () => socket.end()).resume()
      if (url === '/drop') socket.end()
      else held.push(socket)
    })
    const { streams, ask } = await proxied(t, proxy, app)
    const open = (path: string) => ask(`GET ${path} HTTP/1.1\r\nHost: x\r\n${upgrade}`)
    await ask('GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n').all()
    t.is(streams(), undefined, 'a request is no stream')
    const [stays, leaves] = [open('/hold'), open('/hold')]
    for (const client of [stays, leaves]) await client.receives('101')
    await open('/drop').all()
    t.alike(streams(), { open: 2, dropped: 1 })
    leaves.socket.end()
    await leaves.all()
    await until(() => streams()?.open === 1)
    const now = performance.now.bind(performance)
    performance.now = () => now() + 3_000
    t.teardown(() => void (performance.now = now))
    for (const socket of held) socket.end()
    await stays.all()
    t.alike(streams(), { open: 0, dropped: 1 })
  })
}

test('a connection of another protocol is dropped with or without an answer', async (t) => {
  const app = net.createServer((socket) => {
    socket.once('data', (bytes: Buffer) => {
      const how = bytes.subarray(1).toString()
      if (how === 'hold') socket.write('welcome')
      else if (how === 'http') socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')
      else socket.end(how === 'refuse' ? 'no' : '')
    })
  })
  const { streams, ask } = await proxied(t, 'bytes', app)
  await ask('\x10http').all()
  t.is(streams(), undefined, 'stray bytes on an HTTP port')
  await ask('\x10hold').receives('welcome')
  for (const how of ['refuse', 'close']) await ask(`\x10${how}`).all()
  t.alike(streams(), { open: 1, dropped: 2 })
})
