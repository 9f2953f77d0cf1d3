/** Starts proxies and raw TCP clients on loopback. */
import { connect, type Server, type Socket } from 'node:net'
import type { TestContext } from 'brittle'
import { HoldProxy, type HoldBounds } from '../../../lib/host/launcher/http-proxy/proxy.ts'
import { RouteMemory } from '../../../lib/host/launcher/measure/route-memory.ts'
import { SlotMeter } from '../../../lib/host/launcher/measure/slot-meter.ts'
import { addressOf, bindRaw, type RawSocket } from '../../../lib/host/launcher/sockets/listening.ts'
import type { RelayTarget } from '../../../lib/host/launcher/tcp-proxy/connection.ts'
import { Relay } from '../../../lib/host/launcher/tcp-proxy/relay.ts'
import { listenOnFreePort } from '../ports.ts'
import { until } from '../wait.ts'

/** Stops `performance.now()` until the test ends. */
export function stopClock(t: TestContext): { advance(ms: number): void } {
  let nowMs = performance.now()
  performance.now = () => nowMs
  t.teardown(() => void Reflect.deleteProperty(performance, 'now'))
  return { advance: (ms) => void (nowMs += ms) }
}

/** Blocks this process, as a busy machine or a long garbage collection would. */
export function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

/** Listens on a free loopback port until the test ends. */
export async function listen(t: TestContext, server: Server): Promise<number> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => socket.destroy())))
  const port = await listenOnFreePort(server)
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return port
}

/** A hold proxy that routes to `app` under the key `a`. */
export async function holdFor(
  t: TestContext,
  app: Server,
  bounds?: HoldBounds,
  trustedProxies?: readonly string[]
): Promise<{ proxy: HoldProxy; port: number }> {
  const proxy = new HoldProxy(bounds)
  proxy.flow({ key: 'a', ports: { http: await listen(t, app) }, trustedProxies })
  return { proxy, port: await listen(t, proxy.serve('http')) }
}

interface Relayed {
  readonly relay: Relay
  readonly port: number
  readonly target: RelayTarget
  readonly meter: SlotMeter
  readonly route: (to: RelayTarget | null) => void
  /** Resolves when the relay next starts to connect, before that connection is established. */
  readonly connecting: () => Promise<void>
}

/** A byte proxy that routes to `app`. */
export async function relayFor(t: TestContext, app: Server): Promise<Relayed> {
  const ports = { tcp: await listen(t, app) }
  const meter = new SlotMeter(new RouteMemory())
  const target: RelayTarget = {
    ports,
    links: new Set(),
    counts: { connections: 0, lost: 0 },
    meter: meter.requests,
    served: false
  }
  let routed: RelayTarget | null = target
  const waiters: (() => void)[] = []
  const relay = new Relay(() => {
    waiters.shift()?.()
    return routed
  })
  const socket = bindRaw('127.0.0.1', 0) as RawSocket
  await relay.open('tcp', socket)
  t.teardown(() => relay.close('tcp'))
  return {
    relay,
    target,
    meter,
    port: Number(addressOf(socket)?.split(':')[1]),
    route: (to) => void (routed = to),
    connecting: async () => await new Promise((resolve) => waiters.push(resolve))
  }
}

/** A TCP client that records what it receives. */
export class RawClient {
  readonly socket: Socket
  text = ''
  error: string | undefined

  constructor(t: TestContext, port: number, request: string, localAddress = '127.0.0.1') {
    this.socket = connect({ port, host: '127.0.0.1', localAddress, noDelay: true })
    this.socket.setEncoding('latin1').on('data', (part: string) => (this.text += part))
    this.socket.on('error', (error: NodeJS.ErrnoException) => (this.error = error.code))
    this.socket.write(request, 'latin1')
    t.teardown(() => void this.socket.destroy())
  }

  /** Waits for `part`; false if the connection closed without it. */
  async receives(part: string): Promise<boolean> {
    await until(() => this.text.includes(part) || this.socket.closed)
    return this.text.includes(part)
  }

  /** Everything received until the connection closed. */
  async all(): Promise<string> {
    await until(() => this.socket.closed)
    return this.text
  }
}
