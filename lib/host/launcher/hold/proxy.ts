import { createServer, type Server } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { constants } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { STATUS_CODES } from 'node:http'
import { extname } from 'node:path'
import type { RequestCounts } from '../../../core/records/measurement.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { busyCloseMs, drainLeftMs } from '../drain-timeouts.ts'
import { listenName, type ListenNames } from '../listen-names.ts'
import { OutcomeBuffer, type OutcomeBatch } from '../measure/outcomes.ts'
import { RequestMeter, type StreamTotals } from '../measure/request-meter.ts'
import { pickSide, type Split } from '../split.ts'
import { batchTimeMs } from '../write-batch.ts'
import type { Assets, Asset } from './assets.ts'
import { Backend, type Outcome, type Upstream } from './backend.ts'
import { ClientConnection } from './client-connection.ts'
import { Exchange } from './exchange.ts'
import type { Request } from './request.ts'
import { clientIdleMs } from './headers.ts'

/** Queue limits. A request beyond them is rejected and counts as lost. */
export interface HoldBounds {
  readonly requests: number
  readonly bytes: number
  readonly ms: number
}

export const defaultHoldBounds: HoldBounds = { requests: 1_024, bytes: 16 * 1_048_576, ms: 10_000 }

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

export type TakenRequests = [
  key: string,
  counts: RequestCounts,
  outcomes: OutcomeBatch,
  streams: StreamTotals
]

/** A request that has not been sent to the app yet. */
interface Entry {
  /** The key of the socket that accepted its connection. */
  readonly key: string
  readonly request: Request
  readonly client: ClientConnection
  readonly sinceMs: number
}

interface QueuedEntry extends Entry {
  readonly bytes: number
  timer: NodeJS.Timeout
}

const retryMs = 20
/** Up to this much time spent waiting for a drain does not count against `HoldBounds.ms`. */
const drainCreditMs = 30_000

/**
 * An HTTP/1.1 proxy that queues requests while no process serves. A request that was even partly
 * forwarded is sent again only if it is idempotent and met a closing connection (RFC 9112, 9.3.1).
 */
export class HoldProxy {
  assets: Assets | null = null
  /** By process key, the ports on which another program might answer. */
  readonly blocked = new Map<string, readonly number[]>()
  #bounds: HoldBounds
  readonly #servers = new Map<string, Server>()
  readonly #backends = new Map<string, Backend>()
  readonly #meters = new Map<string, RequestMeter<OutcomeBuffer>>()
  #split: Split<Backend> | null = null
  #queue: QueuedEntry[] = []
  #queuedBytes = 0
  #active: Backend | null = null
  /** Those of the process that serves, or last served. */
  #names: ListenNames | undefined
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

  /** The requests since the previous call, by process key. */
  takeRequests(): TakenRequests[] {
    const taken: TakenRequests[] = []
    for (const [key, meter] of this.#meters) {
      meter.checkOpen(performance.now())
      const outcomes = meter.outcomes.take()
      if (meter.isEmpty && outcomes.length === 0) continue
      taken.push([key, meter.counts, outcomes, meter.streams])
      meter.clear()
    }
    return taken
  }

  /** Creates the server for a socket; the caller makes it listen. */
  serve(key: string): Server {
    const server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) => {
      const client: ClientConnection = new ClientConnection(socket, (request) => {
        // Another listener has the address now: make the client reconnect.
        if (!this.#servers.has(key)) request.keepAlive = false
        this.#send({ key, request, client, sinceMs: batchTimeMs() })
      })
    })
    this.close(key)
    this.#servers.set(key, server)
    return server
  }

  /** Stops accepting on a socket; existing connections stay open. */
  close(key: string): void {
    this.#servers.get(key)?.close()
    this.#servers.delete(key)
  }

  /** Starts queueing. Resolves when requests in flight finish, or after `settleMs`. */
  async hold(settleMs: number): Promise<void> {
    const wasFlowing = this.#active !== null
    this.#active = null
    if (!wasFlowing) return
    const until = performance.now() + settleMs
    const isBusy = (): boolean => [...this.#backends.values()].some((backend) => backend.isBusy)
    while (isBusy() && performance.now() < until) await sleep(2)
  }

  /** Sends waiting and new requests to this process. Requests in flight stay where they are. */
  flow(upstream: Upstream): void {
    this.#active = this.#backendOf(upstream)
    this.#names = upstream.names
    const queue = this.#queue
    this.#queue = []
    this.#queuedBytes = 0
    for (const waiting of queue) {
      clearTimeout(waiting.timer)
      this.#send(waiting)
    }
  }

  /** While requests flow, divides them between two processes. */
  split(split: Split<Upstream> | null): void {
    this.#split = split && {
      ...split,
      chosen: this.#backendOf(split.chosen),
      other: this.#backendOf(split.other)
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
        for (const transfer of backend.transfers.items) if (transfer.isLongLived) transfer.cut()
      }
      await sleep(5)
    }
    backend.disconnect()
    return backend.lost - lostBefore
  }

  #backendOf({ key, release, host, ports, trustedProxies }: Upstream): Backend {
    const upstream = { key, release, host, ports, trustedProxies }
    const known = this.#backends.get(key)
    if (known !== undefined && isDeepStrictEqual(known.upstream, upstream)) return known
    const meter = this.#meters.get(key) ?? new RequestMeter(new OutcomeBuffer())
    const backend = new Backend(upstream, meter)
    this.#meters.set(key, meter)
    this.#backends.set(key, backend)
    return backend
  }

  #send(entry: Entry, assets = this.assets): void {
    if (entry.client.isClosed) return
    const split = this.#active === null ? null : this.#split
    const backend = split === null ? this.#active : pickSide(split, entry.request.origin)
    const name = listenName(this.#names, entry.key, entry.client.socket) ?? ''
    const port = backend?.upstream.ports[name]
    const asset = assets?.find(backend?.upstream.release ?? '', name, entry.request) ?? null
    if (asset !== null) {
      void sendAsset(asset, entry.request, entry.client).then(
        (isSent) => isSent || this.#send(entry, null)
      )
    } else if (backend === null) this.#enqueue(entry)
    else if (port === undefined) this.#reject(entry)
    else if (this.blocked.get(backend.upstream.key)?.includes(port) === true) this.#sendLater(entry)
    else {
      const onEnd = (outcome: Outcome): void => {
        backend.transfers.delete(transfer)
        this.#ended(entry, backend, outcome)
      }
      const transfer = new Exchange(entry.request, entry.client, {
        backend,
        port,
        sinceMs: entry.sinceMs,
        onEnd
      })
      backend.transfers.add(transfer)
      transfer.start()
    }
  }

  #ended(entry: Entry, backend: Backend, outcome: Outcome): void {
    if (outcome === 'passed') this.#counts.passed++
    else if (outcome === 'lost') {
      this.#counts.lost++
      backend.lost++
    } else if (outcome === 'stale') this.#send(entry)
    else if (outcome === 'unsent') this.#sendLater(entry)
  }

  #sendLater(entry: Entry): void {
    const waiting = this.#enqueue(entry)
    if (waiting !== null) setTimeout(() => this.#retry(waiting), retryMs)
  }

  #reject({ client }: Entry): void {
    this.#counts.turnedAway++
    this.#counts.lost++
    client.reject(503, 'retry-after: 1\r\n')
  }

  #enqueue(entry: Entry): QueuedEntry | null {
    const bytes = entry.request.queuedSize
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

const partBytes = 65_536
const contentTypes = new Map<string, string>(
  Object.entries({
    'text/javascript; charset=utf-8': 'js mjs cjs',
    'text/css; charset=utf-8': 'css',
    'text/plain; charset=utf-8': 'txt',
    'application/json': 'json map',
    'application/manifest+json': 'webmanifest',
    'application/wasm': 'wasm',
    'application/pdf': 'pdf',
    'image/svg+xml': 'svg',
    'image/jpeg': 'jpg jpeg',
    'image/x-icon': 'ico',
    'image/*': 'png gif webp avif',
    'font/*': 'woff woff2 ttf otf',
    'video/*': 'mp4 webm',
    'audio/mpeg': 'mp3',
    'audio/*': 'ogg wav'
  }).flatMap(([type, names]) =>
    names.split(' ').map((name) => [`.${name}`, type.replace('*', name)] as const)
  )
)

/** The bytes from `start` up to `end` are the body. */
interface Answer {
  readonly status: number
  readonly lines: string
  readonly start: number
  readonly end: number
}

/** False if the file cannot be opened; nothing has been sent then. */
async function sendAsset(
  asset: Asset,
  request: Request,
  client: ClientConnection
): Promise<boolean> {
  let file: FileHandle | undefined
  let hasResponded = false
  try {
    file = await open(asset.path, constants.O_RDONLY | constants.O_NOFOLLOW)
    const { status, lines, start, end } = answerFor(asset, (await file.stat()).size, request)
    const connection = request.keepAlive ? 'keep-alive' : 'close'
    const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines}Connection: ${connection}\r\n\r\n`
    hasResponded = true
    let isSent = await write(client, head)
    for (let at = request.head.method === 'HEAD' ? end : start; isSent && at < end;) {
      const part = Buffer.allocUnsafe(Math.min(partBytes, end - at))
      const { bytesRead } = await file.read(part, 0, part.length, at)
      isSent = bytesRead > 0 && (await write(client, part.subarray(0, bytesRead)))
      at += bytesRead
    }
    if (isSent) client.finish(performance.now())
    else client.abort('close')
  } catch (error) {
    if (errnoOf(error) === null) throw error
    if (hasResponded) client.abort('close')
  } finally {
    await file?.close()
  }
  return hasResponded
}

/** Caches must revalidate, because a name without a hash can get other content. */
function answerFor({ url, hash }: Asset, size: number, { fields }: Request): Answer {
  const header = (name: string): string | undefined =>
    new RegExp(`^${name}:[ \\t]*(.*)`, 'im').exec(fields.lines)?.[1]?.trim()
  const tag = `"${hash}"`
  const common = `Date: ${new Date().toUTCString()}\r\nETag: ${tag}\r\nCache-Control: no-cache\r\n`
  if (header('if-none-match')?.includes(tag) === true)
    return { status: 304, lines: common, start: 0, end: 0 }
  const range = (header('if-range') ?? tag) === tag ? parseRange(header('range') ?? '', size) : null
  const [start, end] = range ?? [0, size]
  const type = contentTypes.get(extname(url).toLowerCase()) ?? 'application/octet-stream'
  const lines =
    `${common}Content-Type: ${type}\r\nX-Content-Type-Options: nosniff\r\nAccept-Ranges: bytes\r\n` +
    (range === null ? '' : `Content-Range: bytes ${start}-${end - 1}/${size}\r\n`) +
    `Content-Length: ${end - start}\r\n`
  return { status: range === null ? 200 : 206, lines, start, end }
}

/** One range that can be satisfied. A server may ignore any other (RFC 9110, 14.2). */
function parseRange(text: string, size: number): readonly [start: number, end: number] | null {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(text) ?? []
  const start = first === '' ? Math.max(0, size - Number(last)) : Number(first)
  const end = first === '' || last === '' ? size : Math.min(size, Number(last) + 1)
  return start < end ? [start, end] : null
}

/** False if the client has left or has stopped reading. */
async function write(client: ClientConnection, part: Buffer | string): Promise<boolean> {
  if (client.isClosed) return false
  return await new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), clientIdleMs).unref()
    client.socket.write(part, (error) => {
      clearTimeout(timer)
      resolve(!error)
    })
  })
}
