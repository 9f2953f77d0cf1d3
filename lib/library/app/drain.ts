/** Graceful shutdown of a server without losing requests. */
import type { Server as HttpServer, IncomingMessage, ServerResponse } from 'node:http'
import { Server, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { Server as TlsServer } from 'node:tls'
import { currentIncarnation } from './control-stream.ts'

export interface DrainOptions {
  /** How long an idle keep-alive connection stays open. Should cover the clients' think time. */
  readonly lingerMs?: number
  /** Deadline after which remaining requests receive a 503 or are disconnected. */
  readonly drainMaxMs?: number
}

const pollMs = 20
/** Time allowed for a finished response to leave the buffers. */
const flushMs = 50

/** An HTTP/2 session. `close` lets its streams finish and refuses new ones. */
interface Session {
  close(): void
}

type HttpLike = Pick<HttpServer, 'closeIdleConnections' | 'closeAllConnections'>

interface ConnectionState {
  /** Number of requests without a complete response. */
  open: number
  /** Not plain HTTP (a WebSocket, for example), so never considered idle. */
  raw: boolean
  /** Bytes read when the last response ended; more indicate an incoming request. */
  seen: number
  sinceMs: number
}

/** Tracks a server's connections and pending responses. */
class ConnectionTracker {
  readonly sockets = new Map<Socket, ConnectionState>()
  readonly sessions = new Set<Session>()
  readonly answers = new Set<ServerResponse>()
  readonly #isHttp: boolean
  closing = false

  constructor(server: Server) {
    this.#isHttp = isHttp(server)
    const event = server instanceof TlsServer ? 'secureConnection' : 'connection'
    server.prependListener(event, (socket: Socket) => {
      const [seen, sinceMs] = [socket.bytesRead, performance.now()]
      this.sockets.set(socket, { open: 0, raw: !this.#isHttp, seen, sinceMs })
      socket.once('close', () => this.sockets.delete(socket))
    })
    server.prependListener('session', (session: Session) => this.sessions.add(session))
    if (!this.#isHttp) return
    server.prependListener('request', (request: IncomingMessage, response: ServerResponse) => {
      this.#onRequest(request, response)
    })
    const markRaw = (request: IncomingMessage): void => {
      const connection = this.sockets.get(request.socket)
      if (connection !== undefined) connection.raw = true
    }
    // Adding the first listener for these events would change how Node handles them.
    for (const name of ['upgrade', 'connect']) {
      if (server.listenerCount(name) > 0) server.prependListener(name, markRaw)
      else addWhenListened(server, name, markRaw)
    }
  }

  /** Whether the socket can be closed without losing a known request. */
  isIdle(socket: Socket, lingerMs: number): boolean {
    const connection = this.sockets.get(socket)
    if (connection === undefined || connection.raw || connection.open > 0) return false
    return socket.bytesRead <= connection.seen && performance.now() - connection.sinceMs >= lingerMs
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request
    const connection = this.sockets.get(socket)
    if (connection === undefined) return
    connection.open++
    this.answers.add(response)
    const writeHead = response.writeHead.bind(response)
    const writeHeadWithClose = (...args: unknown[]): ServerResponse => {
      // Only on the last response, or pipelined requests would be dropped.
      if (this.closing && connection.open === 1) response.setHeader('connection', 'close')
      return Reflect.apply(writeHead, response, args)
    }
    Object.assign(response, { writeHead: writeHeadWithClose })
    response.once('close', () => {
      this.answers.delete(response)
      connection.open--
      connection.seen = socket.bytesRead
      connection.sinceMs = performance.now()
    })
  }
}

const trackers = new WeakMap<Server, ConnectionTracker>()

/**
 * Starts tracking a server's connections, so that `drain` knows which have pending requests. Call
 * it before the server listens. `Door` does this automatically.
 */
export function track(server: Server): void {
  if (!trackers.has(server)) trackers.set(server, new ConnectionTracker(server))
}

/**
 * Shuts a server down gracefully. It stops accepting, sends `Connection: close` with the last
 * response on each connection, and closes connections idle for `lingerMs` (1.5 s). The rest, such
 * as WebSockets or long downloads, are destroyed after `drainMaxMs` (30 s). A request still
 * unanswered then gets a 503 with `OTA-Upgraded: N`, this process's incarnation number: a newer
 * version is available, and the request may have been partly processed. Resolves to the number of
 * connections destroyed.
 */
export async function drain(server: Server, options: DrainOptions = {}): Promise<number> {
  const { lingerMs = 1_500, drainMaxMs = 30_000 } = options
  const existing = trackers.get(server)
  track(server)
  const tracker = trackers.get(server)
  if (tracker === undefined) return 0
  tracker.closing = true
  const startMs = performance.now()
  if (server.listening) Server.prototype.close.call(server)
  for (const session of tracker.sessions) session.close()
  while ((await countConnections(server)) > 0) {
    const elapsedMs = performance.now() - startMs
    if (elapsedMs >= drainMaxMs) break
    // Only Node knows whether connections opened before tracking are idle.
    if (existing === undefined && elapsedMs >= lingerMs && isHttp(server))
      server.closeIdleConnections()
    if (elapsedMs >= lingerMs) endIdle(tracker, Math.min(lingerMs, drainMaxMs - elapsedMs))
    await sleep(Math.min(pollMs, Math.max(1, drainMaxMs - elapsedMs)))
    // Timers run before reads, so after a stall a connection with unread bytes would look idle.
    await setImmediate()
  }
  const remaining = await countConnections(server)
  await respondUpgraded(tracker.answers)
  for (const socket of tracker.sockets.keys()) socket.destroy()
  if (isHttp(server)) server.closeAllConnections()
  return remaining
}

function endIdle(tracker: ConnectionTracker, lingerMs: number): void {
  for (const socket of tracker.sockets.keys()) {
    if (!tracker.isIdle(socket, Math.max(flushMs, lingerMs))) continue
    // Do not wait for the client to close its side.
    socket.end()
    socket.destroySoon()
  }
}

/** Sends a 503 for each unanswered request. Responses already started cannot be replaced. */
async function respondUpgraded(responses: ReadonlySet<ServerResponse>): Promise<void> {
  const unanswered = [...responses].filter(({ headersSent }) => !headersSent)
  if (unanswered.length === 0) return
  const body = JSON.stringify({ code: 'UPGRADED', incarnation: currentIncarnation() })
  const headers = {
    connection: 'close',
    'content-type': 'application/json',
    'content-length': body.length,
    'retry-after': '0',
    'ota-upgraded': currentIncarnation()
  }
  for (const response of unanswered) response.writeHead(503, headers).end(body)
  await sleep(flushMs)
}

/** Checks by shape, because an HTTPS server is not an instance of `http.Server`. */
function isHttp(server: Server): server is Server & HttpLike {
  return 'closeIdleConnections' in server && 'closeAllConnections' in server
}

/** Adds `listener` once another listener is registered for the event. */
function addWhenListened(
  server: Server,
  name: string,
  listener: (request: IncomingMessage) => void
): void {
  let isAdded = false
  server.on('newListener', (added) => {
    if (isAdded || added !== name) return
    isAdded = true
    server.prependListener(name, listener)
  })
}

async function countConnections(server: Server): Promise<number> {
  return await new Promise((resolve) => {
    server.getConnections((error, connections) => resolve(error === null ? connections : 0))
  })
}

async function sleep(ms: number): Promise<void> {
  await new Promise((resolve) => {
    setTimeout(resolve, ms)
  })
}
