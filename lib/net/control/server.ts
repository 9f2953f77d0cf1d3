/**
 * The daemon's control socket, through which `ota-node` commands read its status and events and give it
 * orders.
 */

import { rm } from 'node:fs/promises'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { fromText } from '../../core/base/bytes.ts'
import { EXIT } from '../../core/base/error-codes.ts'
import { isOtaError, OtaError, type Facts } from '../../core/base/errors.ts'
import { socketLineBytesMax } from '../../core/base/limits.ts'
import { Resource } from '../../core/base/resource.ts'

/** The node operations exposed on the control socket. */
export interface ControlApi {
  /** The node's status as JSON: running and next release, peers, freshness. */
  status(): Promise<object>
  /** Explains why a release (id prefix of 6 or more characters; null: newest) is not installed. */
  why(release: string | null): Promise<object>
  /** The trust state as JSON, for `ota-node trust`. */
  trust(): Promise<object>
  /**
   * Runs an operator command such as `hold` or `apply`. Rejects with `OtaError`: `USAGE` for an
   * unknown command, `NOTHING_TO_DO`, `ROLLBACK_REFUSED`.
   */
  command(name: string, args: Readonly<Record<string, string>>): Promise<object>
  /** Subscribes to events. Returns a function that unsubscribes. */
  onEvent(listener: (event: string, facts: Facts) => void): () => void
}

/**
 * Serves the control API over HTTP on a home's Unix socket. File permissions (folder 0700, socket
 * 0600) are the only authentication; there is no network listener.
 */
export class ControlServer extends Resource {
  readonly #node: ControlApi
  readonly #path: string

  constructor(node: ControlApi, path: string) {
    super()
    this.#node = node
    this.#path = path
  }

  protected async start(): Promise<void> {
    const server = createServer((request, response) => {
      this.#handle(request, response).catch((error: unknown) => sendError(response, error))
    })
    // Remove a stale socket. This is safe because we hold the home's lock.
    await rm(this.#path, { force: true })
    await listen(server, this.#path)
    this.own({ close: () => closeServer(server) })
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '/', 'http://control')
    const [, route = '', name = ''] = url.pathname.split('/')
    if (request.method === 'GET' && route === 'status') {
      return send(response, await this.#node.status())
    }
    if (request.method === 'GET' && route === 'why') {
      return send(response, await this.#node.why(name === '' ? null : decodeSegment(name)))
    }
    if (request.method === 'GET' && route === 'trust') {
      return send(response, await this.#node.trust())
    }
    if (request.method === 'GET' && route === 'events') return this.#stream(response)
    if (request.method === 'POST' && route === 'command') {
      return send(response, await this.#node.command(decodeSegment(name), await readArgs(request)))
    }
    throw new OtaError('USAGE', `unknown daemon route "${request.method} ${url.pathname}"`)
  }

  /** Sends server-sent events until the client disconnects. */
  #stream(response: ServerResponse): void {
    response.writeHead(200, { 'content-type': 'text/event-stream' })
    response.flushHeaders()
    const unsubscribe = this.#node.onEvent((event, facts) => {
      response.write(`event: ${event}\ndata: ${JSON.stringify(facts)}\n\n`)
    })
    response.on('close', unsubscribe)
  }
}

async function readArgs(request: IncomingMessage): Promise<Readonly<Record<string, string>>> {
  const value = parseArgs(await readBody(request))
  const args: Record<string, string> = {}
  if (typeof value !== 'object' || value === null) return args
  for (const [key, item] of Object.entries(value)) if (typeof item === 'string') args[key] = item
  return args
}

function decodeSegment(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch (cause) {
    throw new OtaError('USAGE', `invalid URL encoding in "${name}"`, { cause })
  }
}

async function readBody(request: IncomingMessage): Promise<string> {
  request.setEncoding('utf8')
  let text = ''
  for await (const chunk of request) {
    text += String(chunk)
    if (fromText(text).byteLength > socketLineBytesMax) {
      throw new OtaError('OVER_LIMIT', `command exceeds the limit of ${socketLineBytesMax} bytes`)
    }
  }
  return text
}

function parseArgs(text: string): unknown {
  try {
    return text === '' ? {} : JSON.parse(text)
  } catch (cause) {
    throw new OtaError('USAGE', 'command arguments are not valid JSON', { cause })
  }
}

function send(response: ServerResponse, value: object): void {
  response.writeHead(200, { 'content-type': 'application/json' })
  response.end(`${JSON.stringify(value)}\n`)
}

function sendError(response: ServerResponse, error: unknown): void {
  const coded = isOtaError(error)
  const code = coded ? error.code : isLauncherLost(error) ? 'NO_PEERS' : 'INTERNAL'
  response.writeHead(coded ? 409 : 500, { 'content-type': 'application/json' })
  const message = error instanceof Error ? error.message : 'unknown error'
  const hint = coded ? error.hint : null
  response.end(`${JSON.stringify({ code, exit: EXIT[code], message, hint })}\n`)
}

/** The daemon lost its launcher connection and is exiting; a replacement may be starting. */
function isLauncherLost(error: unknown): boolean {
  return error instanceof Error && 'errno' in error && error.errno === 'EPIPE'
}

function listen(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    // `listen` binds synchronously, so the socket is never accessible to other users.
    const previousUmask = process.umask(0o177)
    server.listen(path, () => resolve())
    process.umask(previousUmask)
  })
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve())
    server.closeAllConnections()
  })
}
