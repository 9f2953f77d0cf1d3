import { createServer, type Server, type Socket } from 'node:net'
import { inBackground } from '../../base/life.ts'
import { noop } from '../../base/noop.ts'

/** Handshakes under way at one time; one more, and the oldest gives way. */
const greetingMax = 32

export interface ListenerPorts {
  /** Whether a peer of the swarm speaks from this address; nobody else is listened to. */
  readonly isPeer: (host: string) => boolean
  /** Greets whoever is at the other end; done when its key is proved, or the socket closed. */
  readonly greet: (socket: Socket) => Promise<void>
}

/**
 * The TCP port for data connections. A flood of strangers costs an `accept` each; one from the
 * address of a peer costs handshakes, of which few are under way, so that an honest one, which
 * takes two ways of a packet, gets through.
 */
export class Listener {
  readonly #ports: ListenerPorts
  readonly #greeting = new Set<Socket>()
  #server: Server | null = null

  constructor(ports: ListenerPorts) {
    this.#ports = ports
  }

  /** The port it listens on; null while it does not. */
  get port(): number | null {
    const address = this.#server?.address() ?? null
    return typeof address === 'object' ? (address?.port ?? null) : null
  }

  /** Handshakes under way. */
  get greeting(): number {
    return this.#greeting.size
  }

  /** Throws what the system says, if this port cannot be had; 0 is any free one. */
  async open(host: string, port: number): Promise<void> {
    this.close()
    const server = createServer((socket) => this.#accept(socket))
    this.#server = server
    await new Promise<void>((resolve, reject) => {
      server.on('error', reject)
      // It may be closed before it listens.
      server.once('close', resolve)
      server.listen({ host, port }, resolve)
    })
  }

  close(): void {
    this.#server?.close()
    this.#server = null
    for (const socket of this.#greeting) socket.destroy()
  }

  #accept(socket: Socket): void {
    // A broken socket closes, and the peer falls back to the swarm connection.
    socket.on('error', noop)
    if (!this.#ports.isPeer(socket.remoteAddress ?? '')) {
      socket.destroy()
      return
    }
    const [oldest] = this.#greeting
    if (this.#greeting.size >= greetingMax) oldest?.destroy()
    this.#greeting.add(socket)
    const over = (): boolean => this.#greeting.delete(socket)
    socket.once('close', over)
    this.#ports.greet(socket).finally(over).catch(inBackground)
  }
}
