import { createServer, type Server, type Socket } from 'node:net'
import { inBackground } from '../../../core/base/resource.ts'
import { noop } from '../../../core/base/noop.ts'

/** Beyond this many pending handshakes, the oldest is dropped. */
const maxPendingHandshakes = 32

export interface DataListenerDeps {
  /** Whether a swarm peer has this address. Other connections are refused. */
  readonly isPeer: (host: string) => boolean
  /** Runs the handshake. Resolves once the peer is authenticated or the socket is closed. */
  readonly greet: (socket: Socket) => Promise<void>
}

/**
 * The TCP server for data connections. A connection from an unknown address costs only an `accept`.
 * Pending handshakes are capped and evicted oldest first, so an honest one, which takes a single
 * round trip, completes even during a flood.
 */
export class DataListener {
  readonly #deps: DataListenerDeps
  readonly #handshaking = new Set<Socket>()
  #server: Server | null = null

  constructor(deps: DataListenerDeps) {
    this.#deps = deps
  }

  /** Null while not listening. */
  get port(): number | null {
    const address = this.#server?.address() ?? null
    return typeof address === 'object' ? (address?.port ?? null) : null
  }

  /** Number of pending handshakes. */
  get pendingHandshakes(): number {
    return this.#handshaking.size
  }

  /** Port 0 picks a free port. Throws the system error if binding fails. */
  async open(host: string, port: number): Promise<void> {
    this.close()
    const server = createServer((socket) => this.#accept(socket))
    this.#server = server
    await new Promise<void>((resolve, reject) => {
      server.on('error', reject)
      // The server may be closed before it starts listening.
      server.once('close', resolve)
      server.listen({ host, port }, resolve)
    })
  }

  close(): void {
    this.#server?.close()
    this.#server = null
    for (const socket of this.#handshaking) socket.destroy()
  }

  #accept(socket: Socket): void {
    // A broken socket closes, and the peer falls back to the swarm connection.
    socket.on('error', noop)
    if (!this.#deps.isPeer(socket.remoteAddress ?? '')) {
      socket.destroy()
      return
    }
    const [oldest] = this.#handshaking
    if (this.#handshaking.size >= maxPendingHandshakes) oldest?.destroy()
    this.#handshaking.add(socket)
    const untrack = (): boolean => this.#handshaking.delete(socket)
    socket.once('close', untrack)
    this.#deps.greet(socket).finally(untrack).catch(inBackground)
  }
}
