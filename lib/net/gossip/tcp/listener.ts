import { createServer, type Server, type Socket } from 'node:net'
import { noop } from '../../../core/base/noop.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { originOf, pickPendingToDrop } from '../admission/inbound-limits.ts'

interface ListenerOptions {
  readonly pendingMax: number
  /** Connections from other addresses cost only an `accept`. By default all are greeted. */
  readonly accepts?: (host: string) => boolean
  /** Runs the handshake. Resolves once the peer is authenticated or the socket is closed. */
  readonly greet: (socket: Socket) => Promise<void>
}

/**
 * A TCP server that limits its pending handshakes. A new connection is never refused for that, so
 * an honest handshake, which takes a single round trip, completes even during a flood.
 */
export class TcpListener {
  readonly #options: ListenerOptions
  /** Sockets in a handshake, with their origins. */
  readonly #pending = new Map<Socket, string>()
  #server: Server | null = null

  constructor(options: ListenerOptions) {
    this.#options = options
  }

  /** Null while not listening. */
  get port(): number | null {
    const address = this.#server?.address() ?? null
    return typeof address === 'object' ? (address?.port ?? null) : null
  }

  /**
   * A null host means all IPv4 and IPv6 addresses, and port 0 a free port. Throws the system error
   * if binding fails.
   */
  async open(host: string | null, port: number): Promise<void> {
    this.close()
    const server = createServer((socket) => this.#accept(socket))
    this.#server = server
    await new Promise<void>((resolve, reject) => {
      server.on('error', reject)
      // The server may be closed before it starts listening.
      server.once('close', resolve)
      server.listen({ host: host ?? undefined, port }, resolve)
    })
  }

  close(): void {
    this.#server?.close()
    this.#server = null
    for (const socket of this.#pending.keys()) socket.destroy()
  }

  #accept(socket: Socket): void {
    const { pendingMax, accepts, greet } = this.#options
    // A broken socket also closes, which its users handle.
    socket.on('error', noop)
    const host = socket.remoteAddress
    if (host === undefined || accepts?.(host) === false) return void socket.destroy()
    this.#pending.set(socket, originOf(host))
    const dropped = this.#pending.size > pendingMax && pickPendingToDrop(this.#pending)
    if (dropped) this.#pending.delete(dropped.destroy())
    greet(socket)
      .finally(() => this.#pending.delete(socket))
      .catch(inBackground)
  }
}
