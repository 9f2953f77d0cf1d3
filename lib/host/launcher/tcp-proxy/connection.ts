/**
 * One client connection of the TCP proxy, and how it leaves an old app process during an upgrade. An HTTP/1
 * connection is parked (detached from the app) between two requests, and an HTTP/2 client gets a GOAWAY.
 * Others are cut when the caller decides. The "hold proxy" is the HTTP proxy, which shares `RelayTarget`.
 */

import type { Socket } from 'node:net'
import type { ProxyProtocol } from '../../../core/records/ota-json/probes.ts'
import { goAwayFrame } from '../http/http2-reader.ts'
import { ConnectionObserver, type HiddenHttp2 } from '../measure/connection-observer.ts'
import type { ConnectionActivity, RequestMeter } from '../measure/request-meter.ts'
import {
  AppSocket,
  batchTimeMs,
  bytesOf,
  flushSoon,
  keptFrom,
  withSharedReads,
  type Chunk,
  type ProxySocket
} from '../sockets/io.ts'
import { proxyHeader } from '../sockets/proxy-protocol.ts'
import { queueMaxMs, type SendResult } from '../sockets/routing.ts'

/** A process that receives relayed connections. */
export interface RelayTarget {
  /** The address of its `ports`; loopback by default. */
  readonly host?: string
  readonly ports: Readonly<Record<string, number>>
  /** Those on which another program might answer. */
  readonly blocked?: ReadonlySet<number>
  /** The ports that expect a PROXY protocol header, by name. */
  readonly proxyProtocol?: Readonly<Record<string, ProxyProtocol>> | undefined
  /** For the hold proxy: the release that it started from. */
  readonly release?: string
  /** For the hold proxy: the peers that may set forwarding headers. */
  readonly trustedProxies?: readonly string[] | undefined
  /** Includes connections that are still being established, so that a drain waits for them. */
  readonly links: Set<RelayConnection>
  readonly counts: { connections: number; lost: number }
  readonly meter: RequestMeter
  /** Whether this process has ever received a connection. */
  served: boolean
}

export interface UpstreamAddress {
  readonly host: string
  readonly port: number
  readonly proxyProtocol?: ProxyProtocol | undefined
}

export interface LinkOptions {
  /** The active process's name for the address that the client has connected to; null if it has none. */
  readonly name: (client: Socket) => string | null
  /** Whether the proxy still accepts connections on that address. */
  readonly isListening: () => boolean
  /** The active process; null means wait. */
  readonly target: (client: Socket) => RelayTarget | null
  /** The target's address; null if it is not reachable yet. */
  readonly address: (target: RelayTarget, name: string) => UpstreamAddress | null
  /** Takes a connection that has no process yet, and later connects or refuses it. */
  readonly enqueue: (link: RelayConnection) => void
  readonly refused: () => void
  /** Called while the client waits because no process serves. */
  readonly stalled: () => void
}

/** The app owes no answer to a client from the queue that sends nothing for this long. */
const silentMs = 100
/** For this long, a connection without a request counts as new rather than idle. */
const firstMs = 5_000
/** Bytes within this time mean that an answer is still flowing. */
const flowingMs = 20
/** No app times out a parked connection, so TCP keep-alive finds the clients that have gone. */
const keepAliveMs = 60_000

/**
 * Relays one client connection to the app. If connecting to the app fails before any byte has
 * passed, the relay tries again with the process that is then active. A handover or rollback
 * therefore only delays such a connection.
 */
export class RelayConnection {
  readonly #client: ProxySocket
  readonly #options: LinkOptions
  #deadline: number
  #upstream: ProxySocket | null = null
  #target: RelayTarget | null = null
  #observer: ConnectionObserver | null = null
  /** The latest read, if it waits for the next batch of writes. */
  #pending = ''
  #pendingTo: ProxySocket | null = null
  #bytesUp = 0
  #bytesDown = 0
  #lastMs = 0
  #requestOpen = false
  #requests = 0
  #isConnecting = false
  #isClosing = false
  /** It has left its process, and gets another with its next request. */
  #isParked = false
  /** `asked`: it is to move to another process. `told`: its HTTP/2 client has got a GOAWAY. */
  #leaving: 'asked' | 'told' | null = null
  #hasSentSinceAsked = false
  /** The start of a request, which waits while the connection moves. */
  #carried: Chunk | null = null
  #bytesDownAtSignal = Infinity
  /** Set from the moment it leaves the queue until the app has answered. */
  #done: ((result: SendResult) => void) | null = null
  #isLost = false
  #finished = false

  /** `accepted` must be paused. */
  constructor(accepted: Socket, options: LinkOptions) {
    const client = withSharedReads(accepted, (chunk) => this.#forwardClient(chunk))
    this.#client = client
    this.#options = options
    this.#deadline = performance.now() + queueMaxMs
    client.setNoDelay(true)
    client.on('error', () => this.#finish())
    client.on('close', () => this.#finish())
    client.on('end', () => {
      this.flush()
      this.#observer?.clientEnded(performance.now())
      if (this.#isParked) this.#finish()
      else this.#upstream?.end()
    })
    this.#attempt()
  }

  /** How often the client began to send: at the start, or after bytes from the app. */
  get requests(): number {
    return this.#requests
  }

  /** Only in a protocol that shows where a request ends. */
  get hasOpenRequest(): boolean {
    const activity = this.#observer?.activity
    return activity === 'request' || (activity === 'idle' && this.#client.writableNeedDrain)
  }

  /** An event stream or a tunnel, such as a WebSocket. */
  get isStream(): boolean {
    return this.#activity === 'stream'
  }

  get hiddenHttp2(): HiddenHttp2 {
    return this.#observer?.hiddenHttp2 ?? null
  }

  /** The proxy cannot move it, and its client has gone on using it since it was asked to leave. */
  get isStaying(): boolean {
    return this.#hasSentSinceAsked && this.#observer?.isOpaque === true
  }

  /** The app has sent something since its stop signal, which is taken for a GOAWAY. */
  get hasAppAnsweredSignal(): boolean {
    return this.#bytesDown > this.#bytesDownAtSignal
  }

  /** Whether a process serves. */
  get hasTarget(): boolean {
    return this.#options.target(this.#client) !== null
  }

  /** Leaves the queue. */
  connect(done: (result: SendResult) => void): void {
    this.#done = done
    this.#attempt()
    setTimeout(() => {
      const isSilent = !this.#isConnecting && this.#bytesUp === 0
      if (this.#done === done && (isSilent || this.#finished)) this.#report('answered')
    }, silentMs).unref()
  }

  /** Closes the connection if it has waited too long for a process. Returns whether it is closed. */
  expire(): boolean {
    if (!this.#finished && performance.now() >= this.#deadline) this.refuse()
    return this.#finished
  }

  refuse(): void {
    this.#options.refused()
    this.#client.destroy()
    this.#finish()
  }

  onStopSignal(): void {
    this.#bytesDownAtSignal = this.#bytesDown
  }

  /**
   * Sends the client's next requests to the active process, and lets the open ones finish here. HTTP/1
   * moves between two requests. An HTTP/2 client is told to open another connection.
   */
  askToLeave(): void {
    this.#leaving ??= 'asked'
    this.#sendGoAway()
    this.moveBetweenRequests()
  }

  /** Its process is the active one again. A GOAWAY cannot be taken back. */
  stay(): void {
    if (this.#leaving === 'asked') this.#leaving = null
    this.#hasSentSinceAsked = false
  }

  /** Infinity unless a GOAWAY is waiting to be sent. */
  get #bytesBeforeGoAway(): number {
    if (this.#leaving !== 'asked') return Infinity
    return this.#observer?.http2?.bytesBeforeGoAway ?? Infinity
  }

  #sendGoAway(): void {
    if (this.#bytesBeforeGoAway > 0) return
    this.#leaving = 'told'
    this.#forward(this.#client, goAwayFrame())
  }

  /** Lets the current response through, then closes instead of forwarding another request. */
  cutAtNextRequest(): void {
    this.#isClosing = true
  }

  /**
   * True after `quietMs` without traffic or an open request. An unused connection gets longer,
   * unless another process can take it. Streams, and connections whose silence may be a
   * pause in a response, count as idle only if `isUrgent`.
   */
  isIdle(quietMs: number, isUrgent: boolean): boolean {
    const idleMs = performance.now() - this.#lastMs
    if (this.#isUnused) return this.#canMove || idleMs >= Math.max(firstMs, quietMs)
    const activity = this.#activity
    if (activity === 'request' || (activity !== 'idle' && !isUrgent)) return false
    // A response that waits for a slow client is still in progress.
    return !this.#client.writableNeedDrain && idleMs >= quietMs
  }

  /** In an unknown protocol, a request lasts until the app sends anything. */
  get #activity(): ConnectionActivity {
    const observer = this.#observer
    const afterAnswer = observer?.mayPause === true ? 'answered' : 'idle'
    return observer?.activity ?? (this.#requestOpen ? 'request' : afterAnswer)
  }

  /** No byte has passed in either direction. */
  get #isUnused(): boolean {
    return this.#bytesUp + this.#bytesDown === 0 && !this.#client.readableEnded
  }

  /** Another process is active and reachable. */
  get #hasSuccessor(): boolean {
    const { target, address } = this.#options
    const now = target(this.#client)
    const name = this.#options.name(this.#client)
    return now !== null && now !== this.#target && name !== null && address(now, name) !== null
  }

  get #canMove(): boolean {
    return this.#hasSuccessor && performance.now() < this.#deadline
  }

  /**
   * Parks an HTTP/1 connection if it is between two requests, since a close could cross the client's
   * next request. That request goes to the process that is then active. Returns whether it moves.
   */
  moveBetweenRequests(): boolean {
    this.flush()
    if (this.#observer?.isBetweenRequests !== true) return false
    if (!this.#options.isListening() && !this.#hasSuccessor) return false
    if (this.#client.readableEnded || this.#client.writableNeedDrain) return false
    this.#observer.stop()
    this.#target?.links.delete(this)
    this.#upstream?.destroy()
    this.#observer = this.#target = this.#upstream = null
    this.#bytesUp = this.#bytesDown = 0
    this.#requestOpen = this.#isClosing = false
    this.#isParked = true
    this.#client.setKeepAlive(true, keepAliveMs).unref()
    return true
  }

  #unpark(chunk: Chunk): void {
    this.#isParked = false
    this.#carried = keptFrom(chunk, 0)
    this.#deadline = performance.now() + queueMaxMs
    this.#client.pause().ref()
    this.#attempt()
  }

  /**
   * Closes the connection, counting an open request as lost. An unused connection moves to the
   * active process instead, because its request may be in transit.
   */
  cut(): void {
    this.flush()
    if (this.#isConnecting || (this.#target !== null && this.#isUnused && this.#canMove)) {
      // The close of the upstream socket starts a new attempt.
      this.#client.pause()
      this.#upstream?.destroy()
      return
    }
    const isRecent = performance.now() - this.#lastMs < flowingMs && this.#bytesDown > 0
    const mayFlow = isRecent && this.#observer?.activity !== 'idle'
    const activity = this.#activity
    const isOpen = activity === 'request' || activity === 'stream'
    if (isOpen || mayFlow || this.#client.writableNeedDrain) this.#countLost()
    // The client can then repeat a request that crosses the close.
    const http2 = this.#observer?.http2
    if (http2?.bytesBeforeGoAway === 0) this.#write(this.#client, goAwayFrame(http2.lastStream))
    this.#observer?.stop()
    this.#requestOpen = false
    this.#client.end()
    this.#finish()
  }

  /** Writes the pending bytes. It must precede any other write and any close. */
  flush(): void {
    const to = this.#pendingTo
    this.#pendingTo = null
    if (to !== null) this.#write(to, this.#pending)
  }

  /** A large read is written at once, which saves a copy. */
  #forward(to: ProxySocket, chunk: Chunk): void {
    this.flush()
    if (typeof chunk === 'string') {
      this.#pending = chunk
      this.#pendingTo = to
      flushSoon(this)
    } else this.#write(to, chunk)
    this.#lastMs = batchTimeMs()
  }

  #write(to: ProxySocket, chunk: Chunk): void {
    if (to.writeNow(chunk)) return
    const isResponse = to === this.#client
    const from = isResponse ? this.#upstream : this.#client
    if (from === null || from.isPaused()) return
    from.pause()
    if (isResponse) this.#observer?.setBlocked(true, performance.now())
    to.once('drain', () => {
      this.#lastMs = performance.now()
      if (isResponse) this.#observer?.setBlocked(false, this.#lastMs)
      from.resume()
    })
  }

  #attempt(): void {
    if (this.#finished) return this.#report('answered')
    const target = this.#options.target(this.#client)
    const name = this.#options.name(this.#client)
    if (target !== null && name === null) return this.#finish()
    const address = target === null || name === null ? null : this.#options.address(target, name)
    if (target === null || name === null || address === null) {
      if (target === null) this.#options.stalled()
      this.#retry()
      return
    }
    const { host, port, proxyProtocol } = address
    const upstream = new AppSocket((chunk) => this.#forwardApp(chunk), true)
    upstream.connect({ host, port })
    this.#upstream = upstream
    this.#isConnecting = true
    this.#lastMs = performance.now()
    this.#target = target
    this.stay()
    target.links.add(this)
    let failed = false
    const fail = (): void => {
      if (failed) return
      failed = true
      this.#failed(upstream)
    }
    upstream.on('error', fail)
    upstream.on('close', fail)
    upstream.once('connect', () => {
      if (proxyProtocol !== undefined) this.#sendHeader(proxyProtocol, upstream)
      this.#join(target, upstream, name)
    })
  }

  #sendHeader(version: ProxyProtocol, upstream: Socket): void {
    const { remoteAddress, remotePort, localAddress, localPort } = this.#client
    const source = { address: remoteAddress, port: remotePort }
    const header = proxyHeader(version, source, { address: localAddress, port: localPort })
    // The client is gone. Without its address the app would take its data for a local client's.
    if (header === null) this.#finish()
    else upstream.write(header)
  }

  #join(target: RelayTarget, upstream: Socket, name: string): void {
    if (this.#finished) {
      upstream.destroy()
      return
    }
    this.#isConnecting = false
    target.counts.connections++
    target.served = true
    const observer = new ConnectionObserver(target.meter, name)
    this.#observer = observer
    this.#lastMs = performance.now()
    upstream.on('end', () => {
      this.flush()
      this.#onAppClosed(observer.appEnded(performance.now()))
      // A close before any byte can still be retried.
      if (this.#bytesUp + this.#bytesDown > 0) this.#client.end()
      else upstream.destroy()
    })
    this.#client.resume()
    const carried = this.#carried
    this.#carried = null
    if (carried !== null) this.#forwardClient(carried)
  }

  /** A busy connection may never end a read between two frames, so a read is split for a GOAWAY. */
  #forwardApp(chunk: Chunk): void {
    let rest = chunk
    for (let length; (length = this.#bytesBeforeGoAway) <= rest.length;) {
      const bytes = bytesOf(rest)
      this.#passToClient(bytes.subarray(0, length))
      this.#sendGoAway()
      rest = bytes.subarray(length)
    }
    if (rest.length > 0) this.#passToClient(rest)
  }

  #passToClient(chunk: Chunk): void {
    if (this.#bytesDown === 0) this.#report('answered')
    this.#bytesDown += chunk.length
    this.#requestOpen = false
    this.#forward(this.#client, chunk)
    this.#observer?.fromApp(chunk, this.#lastMs)
  }

  #forwardClient(chunk: Chunk): void {
    if (this.#finished) return
    if (this.#leaving === 'asked') this.moveBetweenRequests()
    if (this.#isParked) return this.#unpark(chunk)
    const upstream = this.#upstream
    if (upstream === null) return
    this.#hasSentSinceAsked = this.#leaving !== null
    const activity = this.#activity
    const isNewRequest = activity === 'idle' || activity === 'answered'
    if (isNewRequest) this.#requests++
    this.#bytesUp += chunk.length
    this.#requestOpen = true
    if (isNewRequest && this.#isClosing) {
      this.#countLost()
      this.cut()
      return
    }
    this.#forward(upstream, chunk)
    this.#observer?.fromClient(chunk, this.#lastMs)
  }

  /** `isLost` is null if the protocol does not show it. */
  #onAppClosed(isLost: boolean | null): void {
    // After a GOAWAY, the client's last bytes are an acknowledgement and not a request.
    this.#requestOpen = !this.hasAppAnsweredSignal && (isLost ?? this.#requestOpen)
    if (this.#requestOpen) this.#countLost()
  }

  #countLost(): void {
    if (this.#target !== null && !this.#isLost) this.#target.counts.lost++
    this.#isLost = true
  }

  #failed(upstream: Socket): void {
    if (this.#finished || this.#upstream !== upstream) return
    this.flush()
    this.#onAppClosed(this.#observer?.appFailed(performance.now()) ?? null)
    this.#target?.links.delete(this)
    const target = this.#isConnecting ? null : this.#target
    this.#target = null
    this.#isConnecting = false
    if (this.#bytesUp + this.#bytesDown === 0 && !this.#client.readableEnded) {
      this.#client.pause()
      if (target !== null) target.counts.connections--
      this.#retry()
      return
    }
    if (this.#requestOpen) this.#client.resetAndDestroy()
    else this.#client.end()
    this.#finish()
  }

  #retry(): void {
    if (!this.expire()) this.#options.enqueue(this)
    this.#report('refused')
  }

  #report(result: SendResult): void {
    const done = this.#done
    this.#done = null
    done?.(result)
  }

  #finish(): void {
    if (this.#finished) return
    this.#finished = true
    this.flush()
    this.#observer?.clientClosed(performance.now())
    this.#target?.links.delete(this)
    this.#upstream?.destroy()
    this.#client.destroySoon()
  }
}
