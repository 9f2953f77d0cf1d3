/**
 * The HTTP proxy that moves traffic between an app's versions. `hold` queues new requests, `flow` sends them
 * to a process, `split` divides them between two, and `drain` waits for an old process to finish its open
 * ones.
 */

import { createServer, type Server } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { noop } from '../../../core/base/noop.ts'
import type { RequestCounts } from '../../../core/records/measurement.ts'
import { ClientConnection } from './client-connection.ts'
import { Exchange } from './exchange.ts'
import { OutcomeBuffer, type OutcomeBatch } from '../measure/outcomes.ts'
import { RequestMeter, stallMs, type StreamTotals } from '../measure/request-meter.ts'
import { batchTimeMs } from '../sockets/io.ts'
import { listenName, type ListenNames } from '../sockets/listening.ts'
import {
  busyCloseMs,
  drainLeftMs,
  longRequestMs,
  pickSide,
  queueLengthMax,
  queueMaxMs,
  WaitQueue,
  type RequestWait,
  type SendResult,
  type Split
} from '../sockets/routing.ts'
import type { Assets } from './assets.ts'
import { Backend, type BackendOutcome, type Upstream } from './backend.ts'
import type { ProxiedRequest } from './message.ts'
import { sendAsset } from './send-asset.ts'

/** Queue limits. A request beyond them is rejected and counts as lost. */
export interface HoldBounds {
  readonly requests: number
  readonly bytes: number
  readonly ms: number
}

export const defaultHoldBounds: HoldBounds = {
  requests: queueLengthMax,
  bytes: 128 * 1_048_576,
  ms: queueMaxMs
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
  readonly request: ProxiedRequest
  readonly client: ClientConnection
  readonly sinceMs: number
  /** Set if it comes from the queue. */
  readonly done?: (result: SendResult) => void
}

const pollMs = 5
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
  readonly #bounds: HoldBounds
  readonly #servers = new Map<string, Server>()
  readonly #backends = new Map<string, Backend>()
  readonly #meters = new Map<string, RequestMeter<OutcomeBuffer>>()
  #split: Split<Backend> | null = null
  readonly #queue = new WaitQueue<Entry>({
    isServed: () => this.#active !== null,
    send: (entry, done) => this.#sendQueued(entry, done),
    expire: (entry) => this.#expire(entry)
  })
  /** For the requests whose time or outcome would show the pause, and not the version. */
  readonly #unmeasured = new RequestMeter({ count: noop })
  #queuedBytes = 0
  #active: Backend | null = null
  /** Those of the process that serves, or last served. */
  #names: ListenNames | undefined
  /** When a drain last kept requests waiting. */
  #lastStallMs = 0
  /** Set during `awaitLongRequests`, and called at the end of each transfer. */
  #seekPause: (() => void) | null = null
  #counts = { passed: 0, held: 0, lost: 0, turnedAway: 0 }

  constructor(bounds: HoldBounds = defaultHoldBounds) {
    this.#bounds = bounds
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

  /**
   * Serves everybody while a long request is open, and queues at the first moment without one. A
   * request that turns out to be long only then makes the others flow again.
   */
  async awaitLongRequests({ forMs, stallMaxMs }: RequestWait): Promise<void> {
    const backend = this.#active
    if (backend === null) return
    const startMs = performance.now()
    const seek = (): void => {
      this.#active = backend.oldestRequestMs < performance.now() - longRequestMs ? backend : null
    }
    this.#seekPause = seek
    while (this.#seekPause === seek) {
      seek()
      if (!backend.isBusy || performance.now() - startMs >= forMs) {
        this.#seekPause = null
        // If every request has ended in time so far, those that are open now will probably do so too.
        backend.stallMaxMs = backend.oldestRequestMs > startMs ? stallMaxMs : 0
      } else await sleep(pollMs)
    }
  }

  /** Starts queueing. Resolves when requests in flight finish, or after `settleMs`. */
  async hold(settleMs: number): Promise<void> {
    const wasFlowing = this.#active !== null
    this.#active = this.#seekPause = null
    if (!wasFlowing) return
    const until = performance.now() + settleMs
    const isBusy = (): boolean => [...this.#backends.values()].some((backend) => backend.isBusy)
    while (isBusy() && performance.now() < until) await sleep(2)
  }

  /** Sends waiting and new requests to this process. Requests in flight stay where they are. */
  flow(upstream: Upstream): void {
    this.#active = this.#backendOf(upstream)
    this.#active.stallMaxMs = 0
    this.#seekPause = null
    this.#names = upstream.names
    this.#queue.flush()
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
  async drain(key: string, drainMaxMs: number, stallMaxMs = Infinity): Promise<number> {
    const backend = this.#backends.get(key)
    if (backend === undefined) return 0
    const lostBefore = backend.lost
    const startMs = performance.now()
    const limits = { drainMaxMs, stallMaxMs: Math.max(stallMaxMs, backend.stallMaxMs) }
    while (backend.transfers.size > 0) {
      const nowMs = performance.now()
      const oldest = this.#active === null ? this.#queue.oldest : undefined
      const stalledMs = oldest === undefined ? null : nowMs - oldest.sinceMs
      if (stalledMs !== null) this.#lastStallMs = nowMs
      const isOver = drainLeftMs(limits, nowMs - startMs, stalledMs) <= 0
      // At a shutdown the process is still the active one, and no other will answer.
      const repeats = (isOver || (stalledMs ?? -1) >= stallMaxMs) && this.#active !== backend
      for (const transfer of backend.transfers.items) {
        if (transfer.isLongLived && (stalledMs ?? 0) >= busyCloseMs) transfer.cut()
        else if (repeats) transfer.repeatIfUnanswered()
      }
      if (isOver) break
      await sleep(pollMs)
    }
    backend.disconnect()
    return backend.lost - lostBefore
  }

  #backendOf({ key, release, host, ports, trustedProxies }: Upstream): Backend {
    const upstream = { key, release, host, ports, trustedProxies }
    const known = this.#backends.get(key)
    if (known !== undefined && isDeepStrictEqual(known.upstream, upstream)) return known
    const meter = this.#meters.getOrInsertComputed(key, () => new RequestMeter(new OutcomeBuffer()))
    const backend = new Backend(upstream, meter)
    this.#backends.set(key, backend)
    return backend
  }

  #send(entry: Entry, assets = this.assets): void {
    if (entry.client.isClosed) return entry.done?.('answered')
    const split = this.#active === null ? null : this.#split
    const backend = split === null ? this.#active : pickSide(split, entry.request.origin)
    const name = listenName(this.#names, entry.key, entry.client.socket) ?? ''
    const port = backend?.upstream.ports[name]
    const asset = assets?.find(backend?.upstream.release ?? '', name, entry.request) ?? null
    if (asset !== null) {
      entry.done?.('answered')
      void sendAsset(asset, entry.request, entry.client).then(
        (isSent) => isSent || this.#send(entry, null)
      )
    } else if (backend === null) this.#enqueue(entry)
    else if (port === undefined) this.#reject(entry)
    else if (this.blocked.get(backend.upstream.key)?.includes(port) === true) this.#enqueue(entry)
    else {
      const onEnd = (outcome: BackendOutcome): void => {
        backend.transfers.delete(transfer)
        this.#seekPause?.()
        this.#ended(entry, backend, outcome)
      }
      const isUsual = entry.done === undefined && !this.#queue.isCatchingUp
      const transfer = new Exchange(entry.request, entry.client, {
        backend,
        port,
        meter: isUsual || this.#isMeasured(entry) ? backend.meter : this.#unmeasured,
        sinceMs: entry.sinceMs,
        onAnswer: entry.done,
        onEnd
      })
      backend.transfers.add(transfer)
      transfer.start()
      // It was slow before the pause too, so its answer would say nothing about the app's load.
      if (entry.request.isRepeated) entry.done?.('answered')
    }
  }

  /** Streams always count, because most of them are opened again during a pause. */
  #isMeasured({ request, sinceMs }: Entry): boolean {
    if (request.isUpgrade || request.fields.lines.includes('text/event-stream')) return true
    return !this.#queue.isCatchingUp && performance.now() - sinceMs < stallMs
  }

  #ended(entry: Entry, backend: Backend, outcome: BackendOutcome): void {
    if (outcome === 'unsent') return this.#enqueue(entry)
    if (outcome === 'stale') return this.#send({ ...entry, sinceMs: performance.now() })
    if (outcome === 'passed') this.#counts.passed++
    else if (outcome === 'lost') {
      this.#counts.lost++
      backend.lost++
    }
    entry.done?.('answered')
  }

  #reject({ client, done }: Entry): void {
    this.#counts.turnedAway++
    this.#counts.lost++
    client.reject(503, 'retry-after: 1\r\n')
    done?.('answered')
  }

  #enqueue(entry: Entry): void {
    const bytes = this.#queuedBytes + entry.request.queuedSize
    const isFull = this.#queue.size >= this.#bounds.requests || bytes > this.#bounds.bytes
    if (isFull || this.#isOverdue(entry)) return this.#reject(entry)
    this.#counts.held++
    this.#queuedBytes = bytes
    this.#queue.add(entry)
    entry.done?.('refused')
  }

  #sendQueued(entry: Entry, done: (result: SendResult) => void): void {
    this.#queuedBytes -= entry.request.queuedSize
    if (!hasLeft(entry)) this.#send({ ...entry, done })
    else {
      entry.client.abort('close')
      done('answered')
    }
  }

  #expire(entry: Entry): boolean {
    if (hasLeft(entry)) entry.client.abort('close')
    else if (this.#isOverdue(entry)) this.#reject(entry)
    else return false
    this.#queuedBytes -= entry.request.queuedSize
    return true
  }

  #isOverdue({ sinceMs }: Entry): boolean {
    const creditMs = Math.min(Math.max(0, this.#lastStallMs - sinceMs), drainCreditMs)
    return performance.now() >= sinceMs + creditMs + this.#bounds.ms
  }
}

/** A client that only half-closes does so right after its request, or after the end of an upload. */
function hasLeft({ client, request, sinceMs }: Entry): boolean {
  return client.isClosed || (request.isRepeatable && (client.endedMs ?? 0) - sinceMs >= stallMs)
}
