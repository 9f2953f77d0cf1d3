import { Agent, request, type ClientRequest, type IncomingMessage } from 'node:http'
import { requestHeaders } from './headers.ts'

/**
 * How a transfer ended. `unsent`: the app was unreachable and got no byte, so the request can be
 * retried. `left`: the client disconnected or its request was invalid.
 */
export type Outcome = 'passed' | 'lost' | 'unsent' | 'left'

/** A request or an upgraded connection between a client and one process. */
export interface Transfer {
  /** An event stream or upgraded connection: it is not expected to end by itself. */
  readonly isLongLived: boolean
  start(): void
  /** Ends it now, with the outcome `lost`. */
  cut(): void
}

export interface TransferOptions {
  readonly backend: Backend
  readonly port: number
  /** Called exactly once. */
  readonly onEnd: (outcome: Outcome) => void
}

/** The timeout is short so that the app never closes an idle connection as it is reused. */
const agentOptions = { keepAlive: true, timeout: 1_000, scheduling: 'lifo', noDelay: true } as const

/** One app process, with its own connection pool: routing elsewhere does not affect it. */
export class Backend {
  readonly ports: Readonly<Record<string, number>>
  readonly transfers = new Set<Transfer>()
  readonly #agent = new Agent(agentOptions)
  lost = 0

  constructor(ports: Readonly<Record<string, number>>) {
    this.ports = ports
  }

  /** Prepares the request to the app. Null if Node parsed it but refuses to send it. */
  request(
    port: number,
    incoming: IncomingMessage,
    kind: 'plain' | 'upgrade'
  ): ClientRequest | null {
    const { method, url: path } = incoming
    const headers = requestHeaders(incoming, kind)
    // Many servers stop parsing HTTP on a connection after an upgrade request, even a declined one.
    const agent = kind === 'plain' ? this.#agent : false
    try {
      return request({ host: '127.0.0.1', port, method, path, headers, setHost: false, agent })
    } catch {
      return null
    }
  }

  /** Cuts all transfers and closes the idle connections. */
  disconnect(): void {
    for (const transfer of this.transfers) transfer.cut()
    this.#agent.destroy()
  }
}

export function whenConnected(upstream: ClientRequest, send: () => void): void {
  upstream.on('socket', (socket) => {
    if (socket.connecting) socket.once('connect', send)
    else send()
  })
}
