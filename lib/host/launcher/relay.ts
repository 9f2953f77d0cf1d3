import { createServer, type Server, type Socket } from 'node:net'
import {
  RelayConnection,
  type LinkOptions,
  type RelayTarget,
  type UpstreamAddress
} from './relay-connection.ts'
import type { RawSocket } from './raw-socket.ts'
import { listenName, type ListenNames, defaultBacklog } from './listening-sockets.ts'
import type { DrainTimeouts, EarlyStop } from './drain-timeouts.ts'
import { RelayDrain } from './relay-drain.ts'
import { queueLengthMax, WaitQueue } from './wait-queue.ts'

/**
 * The proxy `bytes`: a TCP relay from the public ports to the active process. A handover changes
 * only `target`.
 */
export class Relay {
  readonly #servers = new Map<string, Server>()
  readonly #public = new Map<string, UpstreamAddress>()
  readonly #target: (client: Socket) => RelayTarget | null
  readonly #queue = new WaitQueue<RelayConnection>({
    isServed: (link) => link.hasTarget,
    send: (link, done) => link.connect(done),
    expire: (link) => link.expire()
  })
  /** When the first client began to wait because no process serves. */
  #stalledSinceMs: number | null = null
  refused = 0
  /** Those of the active process. Without them, the key of a socket is its name. */
  names: ListenNames | undefined

  /** `target` returns the process for a client, or null while it must wait. */
  constructor(target: (client: Socket) => RelayTarget | null) {
    this.#target = target
  }

  isOpen(key: string): boolean {
    return this.#servers.has(key)
  }

  /** Accepts connections on a bound socket, which it closes in the end. */
  async open(key: string, socket: RawSocket, backlog = defaultBacklog): Promise<void> {
    const options: LinkOptions = {
      name: (client) => listenName(this.names, key, client),
      isListening: () => this.isOpen(key),
      target: this.#target,
      address: (target, name) => this.#upstreamFor(key, name, target),
      enqueue: (link) =>
        this.#queue.size < queueLengthMax ? this.#queue.add(link) : link.refuse(),
      refused: () => void this.refused++,
      stalled: () => void (this.#stalledSinceMs ??= performance.now())
    }
    const server = createServer(
      { allowHalfOpen: true, pauseOnConnect: true },
      (client) => new RelayConnection(client, options)
    )
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(socket, backlog, resolve)
    })
    const bound = server.address()
    const { address = '', port } = typeof bound === 'object' && bound !== null ? bound : { port: 0 }
    this.#public.set(key, { host: loopbackOf(address), port })
    this.#servers.set(key, server)
  }

  /** Stops accepting on a socket; existing connections stay open. */
  close(key: string): void {
    this.#servers.get(key)?.close()
    this.#servers.delete(key)
  }

  /** To be called when a process serves again. */
  endStall(): void {
    this.#stalledSinceMs = null
    this.#queue.flush()
  }

  /** Ends the connections of a process, and returns the number of requests cut off. */
  async drain(target: RelayTarget, limits: DrainTimeouts, stop?: EarlyStop): Promise<number> {
    return await new RelayDrain(target, limits, stop).run(() => this.#stalledSinceMs)
  }

  /** The process's private port, or else the public address once the relay has left it. */
  #upstreamFor(key: string, name: string, target: RelayTarget): UpstreamAddress | null {
    const { host = '127.0.0.1', ports, proxyProtocol = {} } = target
    const port = ports[name]
    const version = Object.hasOwn(proxyProtocol, name) ? proxyProtocol[name] : undefined
    if (port !== undefined)
      return target.blocked?.has(port) === true ? null : { host, port, proxyProtocol: version }
    return this.#servers.has(key) ? null : (this.#public.get(key) ?? null)
  }
}

function loopbackOf(address: string): string {
  return address === '0.0.0.0' ? '127.0.0.1' : address === '::' ? '::1' : address
}
