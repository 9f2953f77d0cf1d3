import { createServer, type Server, type Socket } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { RelayConnection, type RelayTarget, type UpstreamAddress } from './relay-connection.ts'
import { rawOfServer, type RawSocket } from './raw-socket.ts'
import { splitAddress } from './listening-sockets.ts'
import { busyCloseMs, drainLeftMs, type DrainTimeouts } from './drain-timeouts.ts'

/** How long a connection waits for the app, which may be starting. */
const findMs = 30_000
/** A connection is busy if it started this many requests during the drain. */
const busyRequests = 2
/** On a busy connection, silence of this length is taken for the end of a response. */
const busyGapMs = 50
/** How long to look for such a gap before closing at the next request instead. */
const gapSearchMs = 1_000

/**
 * The proxy `bytes`: a TCP relay from the public ports to the active process. A handover changes
 * only `target`.
 */
export class Relay {
  readonly #servers = new Map<string, Server>()
  readonly #public = new Map<string, UpstreamAddress>()
  readonly #target: (client: Socket) => RelayTarget | null
  /** When the first client began to wait because no process serves. */
  #stalledSinceMs: number | null = null
  refused = 0

  /** `target` returns the process for a client, or null while it must wait. */
  constructor(target: (client: Socket) => RelayTarget | null) {
    this.#target = target
  }

  /** The socket of `name`; null if it is not open here. */
  socket(name: string): RawSocket | null {
    const server = this.#servers.get(name)
    return server === undefined ? null : rawOfServer(server)
  }

  /**
   * Accepts for `name` on `host:port` or on a bound socket, and returns the actual address. A
   * previous listener of that name closes once the new one is open. Rejects with the system error
   * if the address is in use.
   */
  async open(name: string, endpoint: string | RawSocket, backlog: number): Promise<string> {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (client) => {
      const refused = (): void => void this.refused++
      const findUpstream = (target: RelayTarget): UpstreamAddress | null =>
        this.#upstreamFor(name, target)
      const stalled = (): void => void (this.#stalledSinceMs ??= performance.now())
      new RelayConnection(client, {
        name,
        target: this.#target,
        address: findUpstream,
        findMs,
        refused,
        stalled
      }).isIdle(0, false)
    })
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      if (typeof endpoint === 'string')
        server.listen({ ...splitAddress(endpoint), backlog }, resolve)
      else server.listen(endpoint, resolve)
    })
    const bound = server.address()
    const { address = '', port } = typeof bound === 'object' && bound !== null ? bound : { port: 0 }
    this.#public.set(name, { host: loopbackOf(address), port })
    this.#servers.get(name)?.close()
    this.#servers.set(name, server)
    const host = typeof endpoint === 'string' ? endpoint.slice(0, endpoint.lastIndexOf(':')) : ''
    return `${host}:${port}`
  }

  /** Stops accepting for `name`; existing connections stay open. */
  close(name: string): void {
    this.#servers.get(name)?.close()
    this.#servers.delete(name)
  }

  /** To be called when a process serves again. */
  endStall(): void {
    this.#stalledSinceMs = null
  }

  /**
   * Closes the connections of a process: idle ones after `lingerMs`, busy ones between two requests
   * once they keep new clients waiting or the deadline is near, and the rest at the deadline.
   * Busy HTTP/1 connections move instead if another process serves. Returns the requests cut off.
   */
  async drain(target: RelayTarget, limits: DrainTimeouts): Promise<number> {
    const { lingerMs } = limits
    const startMs = performance.now()
    const lostBefore = target.counts.lost
    const requestsBefore = new Map([...target.links].map((link) => [link, link.requests]))
    while (target.links.size > 0) {
      const nowMs = performance.now()
      const stalledMs = this.#stalledSinceMs === null ? null : nowMs - this.#stalledSinceMs
      const leftMs = drainLeftMs(limits, nowMs - startMs, stalledMs)
      const overdueMs = (stalledMs ?? 0) - busyCloseMs
      // Near the deadline, prefer a short gap between requests to a cut inside one.
      const quietMs = leftMs > lingerMs ? lingerMs : lingerMs / 10
      const isUrgent = overdueMs >= 0 || leftMs <= lingerMs
      const seeksGap = overdueMs >= 0 || leftMs <= Math.min(lingerMs / 2, gapSearchMs)
      for (const link of target.links) {
        const isBusy = link.requests - (requestsBefore.get(link) ?? 0) >= busyRequests
        if (isBusy && isUrgent && link.moveBetweenRequests()) continue
        const isInGap = (isBusy || link.isStream) && seeksGap && link.isIdle(busyGapMs, true)
        if (leftMs <= 0 || isInGap || link.isIdle(quietMs, isUrgent)) link.cut()
        else if (isBusy && overdueMs >= gapSearchMs) link.cutAtNextRequest()
      }
      await sleep(seeksGap ? 10 : Math.max(5, Math.min(100, lingerMs / 4)))
      // Timers run before reads, so after a stall a connection with unread bytes would look idle.
      await setImmediate()
    }
    return target.counts.lost - lostBefore
  }

  /** The process's private port, or else the public address once the relay has left it. */
  #upstreamFor(name: string, target: RelayTarget): UpstreamAddress | null {
    const { host = '127.0.0.1', ports, proxyProtocol = {} } = target
    const port = ports[name]
    const version = Object.hasOwn(proxyProtocol, name) ? proxyProtocol[name] : undefined
    if (port !== undefined)
      return target.blocked?.has(port) === true ? null : { host, port, proxyProtocol: version }
    return this.#servers.has(name) ? null : (this.#public.get(name) ?? null)
  }
}

function loopbackOf(address: string): string {
  return address === '0.0.0.0' ? '127.0.0.1' : address === '::' ? '::1' : address
}
