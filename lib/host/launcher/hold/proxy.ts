import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { Server as NetServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { busyCloseMs, drainLeftMs } from '../stall-limits.ts'
import { Backend, type Outcome, type Transfer, type TransferOptions } from './backend.ts'
import { Exchange } from './exchange.ts'
import { encodeHead, headSize, isChunked, without } from './headers.ts'
import { rejectUpgrade, Tunnel } from './tunnel.ts'

/** Queue limits. A request beyond them is rejected and counts as lost. */
export interface HoldBounds {
  readonly requests: number
  readonly bytes: number
  readonly ms: number
}

export const defaultHoldBounds: HoldBounds = { requests: 1_024, bytes: 16 * 1_048_576, ms: 10_000 }

/** The process that serves: its own port for each listen name. */
export interface Upstream {
  readonly key: string
  readonly ports: Readonly<Record<string, number>>
}

export interface HoldCounts {
  /** Requests answered by the app. */
  readonly passed: number
  /** Requests that had to wait. */
  readonly held: number
  /** Requests sent to an app that did not answer them, or cut off at the end of a drain. */
  readonly lost: number
  /** Requests beyond the bounds, answered 503; lost as well. */
  readonly turnedAway: number
}

/** A request that has not been sent to the app yet. */
interface Entry {
  readonly name: string
  readonly request: IncomingMessage
  /** Null for an upgrade request. */
  readonly response: ServerResponse | null
  readonly sinceMs: number
}

interface QueuedEntry extends Entry {
  readonly bytes: number
  timer: NodeJS.Timeout
}

const clientIdleMs = 75_000
const retryMs = 20
/** Up to this much time spent waiting for a drain does not count against `HoldBounds.ms`. */
const drainCreditMs = 30_000
const bodyBytesMax = 65_536

/**
 * An HTTP/1.1 proxy that queues requests while no process serves. A request that was even partly
 * forwarded is never sent again.
 */
export class HoldProxy {
  #bounds: HoldBounds
  readonly #servers = new Map<string, Server>()
  readonly #backends = new Map<string, Backend>()
  #queue: QueuedEntry[] = []
  #queuedBytes = 0
  #active: Backend | null = null
  /** When a drain last kept requests waiting. */
  #lastStallMs = 0
  #counts = { passed: 0, held: 0, lost: 0, turnedAway: 0 }

  constructor(bounds: HoldBounds = defaultHoldBounds) {
    this.#bounds = bounds
  }

  /** Sets how long a request may be queued. */
  set maxWaitMs(ms: number) {
    this.#bounds = { ...this.#bounds, ms }
  }

  get counts(): HoldCounts {
    return { ...this.#counts }
  }

  /** Creates the server for `name`; the caller makes it listen. */
  serve(name: string): Server {
    const server = createServer({ keepAliveTimeout: clientIdleMs, requestTimeout: 0 })
    server.on('request', (request, response) => {
      // Another listener has the address now: make the client reconnect.
      if (!this.#servers.has(name)) response.shouldKeepAlive = false
      this.#send({ name, request, response, sinceMs: performance.now() })
    })
    server.on('upgrade', (request, socket, head) => {
      socket.unshift(head)
      if (isChunked(request)) {
        ignoreUpgrade(server, request)
        return
      }
      socket.on('error', () => socket.destroy())
      this.#send({ name, request, response: null, sinceMs: performance.now() })
    })
    this.close(name)
    this.#servers.set(name, server)
    return server
  }

  /** Stops accepting for `name`; existing connections stay open. */
  close(name: string): void {
    const server = this.#servers.get(name)
    this.#servers.delete(name)
    if (server !== undefined) stopAccepting(server)
  }

  /** Starts queueing. Resolves when requests in flight finish, or after `settleMs`. */
  async hold(settleMs: number): Promise<void> {
    const backend = this.#active
    this.#active = null
    if (backend === null) return
    const until = performance.now() + settleMs
    const isBusy = (): boolean => [...backend.transfers].some((pending) => !pending.isLongLived)
    while (isBusy() && performance.now() < until) await sleep(2)
  }

  /** Sends waiting and new requests to this process. Requests in flight stay where they are. */
  flow({ key, ports }: Upstream): void {
    const known = this.#backends.get(key)
    const isSame = known !== undefined && isDeepStrictEqual(known.ports, ports)
    this.#active = isSame ? known : new Backend(ports)
    this.#backends.set(key, this.#active)
    const queue = this.#queue
    this.#queue = []
    this.#queuedBytes = 0
    for (const waiting of queue) {
      clearTimeout(waiting.timer)
      this.#send(waiting)
    }
  }

  /** Waits for the transfers of a process to end, and returns how many of them were lost. */
  async drain(key: string, drainMaxMs: number, stallMaxMs?: number): Promise<number> {
    const backend = this.#backends.get(key)
    if (backend === undefined) return 0
    const lostBefore = backend.lost
    const startMs = performance.now()
    while (backend.transfers.size > 0) {
      const nowMs = performance.now()
      const oldest = this.#active === null ? this.#queue[0] : undefined
      const stalledMs = oldest === undefined ? null : nowMs - oldest.sinceMs
      if (stalledMs !== null) this.#lastStallMs = nowMs
      if (drainLeftMs({ drainMaxMs, stallMaxMs }, nowMs - startMs, stalledMs) <= 0) break
      if ((stalledMs ?? 0) >= busyCloseMs) {
        for (const transfer of backend.transfers) if (transfer.isLongLived) transfer.cut()
      }
      await sleep(5)
    }
    backend.disconnect()
    return backend.lost - lostBefore
  }

  #send(entry: Entry): void {
    const backend = this.#active
    const port = backend?.ports[entry.name]
    if (backend === null) this.#enqueue(entry)
    else if (port === undefined) this.#reject(entry)
    else {
      const onEnd = (outcome: Outcome): void => {
        backend.transfers.delete(transfer)
        this.#ended(entry, backend, outcome)
      }
      const transfer = createTransfer(entry, { backend, port, onEnd })
      backend.transfers.add(transfer)
      transfer.start()
    }
  }

  #ended(entry: Entry, backend: Backend, outcome: Outcome): void {
    if (outcome === 'passed') this.#counts.passed++
    else if (outcome === 'lost') {
      this.#counts.lost++
      backend.lost++
    } else if (outcome === 'unsent') {
      const waiting = this.#enqueue(entry)
      if (waiting !== null) setTimeout(() => this.#retry(waiting), retryMs)
    }
  }

  #reject({ request, response }: Entry): void {
    this.#counts.turnedAway++
    this.#counts.lost++
    const headers = { 'retry-after': '1', connection: 'close', 'content-length': '0' }
    if (response === null) rejectUpgrade(request.socket, 503)
    else if (!response.destroyed) response.writeHead(503, headers).end()
  }

  #enqueue(entry: Entry): QueuedEntry | null {
    const bytes = queuedSize(entry.request)
    const isFull = this.#queue.length >= this.#bounds.requests
    const leftMs = this.#waitLeftMs(entry)
    if (isFull || this.#queuedBytes + bytes > this.#bounds.bytes || leftMs <= 0) {
      this.#reject(entry)
      return null
    }
    this.#counts.held++
    this.#queuedBytes += bytes
    const timer = setTimeout(() => this.#expire(waiting), leftMs)
    const waiting: QueuedEntry = { ...entry, bytes, timer }
    this.#queue.push(waiting)
    return waiting
  }

  #waitLeftMs({ sinceMs }: Entry): number {
    const creditMs = Math.min(Math.max(0, this.#lastStallMs - sinceMs), drainCreditMs)
    return sinceMs + creditMs + this.#bounds.ms - performance.now()
  }

  #expire(waiting: QueuedEntry): void {
    const leftMs = this.#waitLeftMs(waiting)
    if (leftMs > 0) waiting.timer = setTimeout(() => this.#expire(waiting), leftMs)
    else if (this.#dequeue(waiting)) this.#reject(waiting)
  }

  #retry(waiting: QueuedEntry): void {
    if (this.#active === null || !this.#dequeue(waiting)) return
    clearTimeout(waiting.timer)
    this.#send(waiting)
  }

  #dequeue(waiting: QueuedEntry): boolean {
    const index = this.#queue.indexOf(waiting)
    if (index < 0) return false
    this.#queue.splice(index, 1)
    this.#queuedBytes -= waiting.bytes
    return true
  }
}

function createTransfer({ request, response }: Entry, options: TransferOptions): Transfer {
  return response === null ? new Tunnel(request, options) : new Exchange(request, response, options)
}

function queuedSize(request: IncomingMessage): number {
  const body = isChunked(request) ? Infinity : Number(request.headers['content-length'] ?? 0)
  return headSize(request) + Math.min(body, bodyBytesMax)
}

/** Parses a request again without `Upgrade`: only then does Node find the end of a chunked body. */
function ignoreUpgrade(server: Server, request: IncomingMessage): void {
  const { method, url, httpVersion, rawHeaders, socket } = request
  const headers = without(rawHeaders, new Set(['upgrade']))
  socket.unshift(encodeHead(`${method} ${url} HTTP/${httpVersion}`, headers))
  server.emit('connection', socket)
}

/** Not `http.Server.close`, which ends idle connections between two requests. */
function stopAccepting(server: Server): void {
  NetServer.prototype.close.call(server)
}
