/** An app process as the HTTP proxy sees it, with its pool of connections. */
import {
  maxHeadBytes,
  MessageParser,
  type MessageHead,
  type MessageHandler
} from '../http/http1.ts'
import type { RequestMeter } from '../measure/request-meter.ts'
import {
  ActiveList,
  AppSocket,
  batchTimeMs,
  keptFrom,
  type Chunk,
  type Listed
} from '../sockets/io.ts'
import type { ListenNames } from '../sockets/listening.ts'
import { TrustedProxies } from './message.ts'

/**
 * `stale`: a reused connection closed before any answer, so the app may have closed it as idle.
 * `too-large`: the head exceeds the proxy's limit.
 */
export type GoneCause = 'stale' | 'too-large' | 'app'

/** The exchange that uses a connection to the app. */
export interface AppListener {
  /** The connection is established or has drained. */
  onAppWritable(): void
  onHead(head: MessageHead): boolean
  onBody(bytes: Chunk): void
  onEnd(trailers: readonly string[]): void
  /** Everything from one read has been delivered. */
  onAppRead(): void
  /** The connection ended, or its bytes are not valid HTTP. */
  onAppGone(cause: GoneCause): void
}

const parserOptions = { headBytesMax: maxHeadBytes, isLenient: false, allowsBareLf: true }

/** A connection to the app that carries one request at a time. */
export class AppConnection implements MessageHandler {
  readonly socket: AppSocket
  isConnected = false
  /** Whether it carried a request before the current one. */
  isReused = false
  idleSinceMs = 0
  /** Whether it has been in the pool, and nothing has arrived since. */
  #mayBeStale = false
  readonly #parser: MessageParser
  #listener: AppListener | null = null
  #state: 'idle' | 'waiting' | 'body' | 'tunnel' | 'closed' = 'idle'

  constructor(port: number, host = '127.0.0.1') {
    this.#parser = new MessageParser('RESPONSE', this, parserOptions)
    this.socket = new AppSocket((bytes) => this.#onData(bytes), false)
    this.socket.connect({ host, port })
    this.socket.on('connect', () => {
      this.isConnected = true
      this.#listener?.onAppWritable()
    })
    this.socket.on('drain', () => this.#listener?.onAppWritable())
    this.socket.on('error', () => this.#onGone())
    this.socket.on('end', () => {
      this.#parser.finish()
      this.#onGone()
    })
  }

  /**
   * Open, with nothing received beyond its last response. An LF alone may come from a client's text
   * that the app copied into a header, and what follows it could reach the next client.
   */
  get isReusable(): boolean {
    return this.#state === 'idle' && !this.#parser.hasBareLf
  }

  attach(listener: AppListener): void {
    this.#listener = listener
    this.isReused = this.isConnected
    this.#mayBeStale = this.isReused
    this.#state = 'waiting'
  }

  detach(): void {
    this.#listener = null
  }

  close(): void {
    this.#state = 'closed'
    this.#parser.close()
    this.socket.destroy()
  }

  /** Closes once the kernel has everything that was written. */
  closeAfterWrites(): void {
    this.#state = 'closed'
    this.#parser.close()
    this.socket.destroySoon()
  }

  onBegin(): void {
    // A response that nobody asked for must not reach the next client.
    if (this.#state !== 'waiting') this.close()
  }

  onHead(head: MessageHead): boolean {
    if (head.status >= 200) this.#state = 'body'
    else if (head.status === 101) this.#state = 'tunnel'
    return this.#listener?.onHead(head) ?? false
  }

  onBody(bytes: Chunk): void {
    this.#listener?.onBody(bytes)
  }

  onEnd(trailers: readonly string[]): void {
    if (this.#state !== 'body') return
    this.#state = 'idle'
    this.#listener?.onEnd(trailers)
  }

  #onData(bytes: Chunk): void {
    this.#mayBeStale = false
    const consumed = this.#state === 'tunnel' ? 0 : this.#parser.parse(bytes)
    if (this.#state === 'tunnel' && typeof consumed === 'number') {
      this.onBody(keptFrom(bytes, consumed))
    } else if (consumed !== bytes.length) this.#onGone(consumed === 'too-large' ? consumed : 'app')
    this.#listener?.onAppRead()
  }

  #onGone(cause: GoneCause = this.#mayBeStale ? 'stale' : 'app'): void {
    this.close()
    this.#listener?.onAppGone(cause)
  }
}

/**
 * How a transfer ended. `unsent`: the app was unreachable and got no byte, so the request can be
 * retried. `stale`: the app closed a pooled connection or is being stopped, and the request can be
 * repeated. `left`: the client disconnected or its request was invalid.
 */
export type BackendOutcome = 'passed' | 'lost' | 'unsent' | 'stale' | 'left'

/** The process that serves: its own port for each listen name. */
export interface Upstream {
  readonly key: string
  /** The release that it started from. */
  readonly release?: string | undefined
  /** Loopback by default. */
  readonly host?: string | undefined
  readonly ports: Readonly<Record<string, number>>
  /** Without them, the key of a socket is its name. */
  readonly names?: ListenNames | undefined
  readonly trustedProxies?: readonly string[] | undefined
}

/** A request or an upgraded connection between a client and one process. */
export interface Transfer extends Listed {
  /** An event stream or upgraded connection: it is not expected to end by itself. */
  readonly isLongLived: boolean
  /** When it was passed to this process. */
  readonly startedMs: number
  /** Ends it now, with the outcome `lost`. */
  cut(): void
  /** Ends it with the outcome `stale`, if another process can answer it instead. */
  repeatIfUnanswered(): void
}

/** Short, so that the app never closes an idle connection as it is reused. */
const idleMaxMs = 1_000
/** How long to remember that an app closes them even sooner. */
const closesIdleMs = 600_000
const newConnectionsPerSecond = 250
const sweepMs = 250
const idleConnectionsMax = 1_024

/** One app process, with its own connection pool: routing elsewhere does not affect it. */
export class Backend {
  readonly upstream: Upstream
  readonly trustedProxies: TrustedProxies
  readonly meter: RequestMeter
  readonly transfers = new ActiveList<Transfer>()
  /** By port, the most recently used last. */
  readonly #idle = new Map<number, AppConnection[]>()
  #sweeper: NodeJS.Timeout | null = null
  #closesIdleUntilMs = 0
  #budget = { sinceMs: 0, used: 0 }
  lost = 0
  /** For how long its drain may keep new requests waiting, if that exceeds the drain's own limit. */
  stallMaxMs = 0

  constructor(upstream: Upstream, meter: RequestMeter) {
    this.upstream = upstream
    this.trustedProxies = new TrustedProxies(upstream.trustedProxies)
    this.meter = meter
    for (const port of Object.values(upstream.ports)) this.#idle.set(port, [])
  }

  /** Whether a transfer is in progress that will end by itself. */
  get isBusy(): boolean {
    return this.oldestRequestMs < Infinity
  }

  /** When the oldest of those transfers began. */
  get oldestRequestMs(): number {
    return this.transfers.items.reduce(
      (ms, { isLongLived, startedMs }) => (isLongLived ? ms : Math.min(ms, startedMs)),
      Infinity
    )
  }

  /** An idle connection, or else a new one. */
  acquire(port: number, isRepeatable: boolean): AppConnection {
    const idle = this.#idle.get(port) ?? []
    const isOverBudget = !isRepeatable && this.#isOverBudget()
    for (let found = idle.pop(); found !== undefined; found = idle.pop()) {
      if (!found.isReusable) this.onClosedIdle()
      else if (isRepeatable || (isOverBudget && this.#closesIdleUntilMs < batchTimeMs()))
        return found
      else {
        // The new connection will take its place in the pool.
        found.close()
        break
      }
    }
    return new AppConnection(port, this.upstream.host)
  }

  /**
   * The app may close an idle connection just as a request is sent, which loses one that cannot be
   * repeated. Such requests get new connections, until there are too many to afford that.
   */
  #isOverBudget(): boolean {
    const nowMs = batchTimeMs()
    if (nowMs - this.#budget.sinceMs >= 1_000) this.#budget = { sinceMs: nowMs, used: 0 }
    return ++this.#budget.used > newConnectionsPerSecond
  }

  /** The app has closed a pooled connection. */
  onClosedIdle(): void {
    this.#closesIdleUntilMs = performance.now() + closesIdleMs
  }

  release(port: number, connection: AppConnection, nowMs: number): void {
    const idle = this.#idle.get(port)
    if (idle === undefined || idle.length >= idleConnectionsMax) {
      connection.close()
      return
    }
    connection.idleSinceMs = nowMs
    idle.push(connection)
    this.#sweeper ??= setInterval(() => this.#closeIdle(idleMaxMs - sweepMs), sweepMs).unref()
  }

  /** Cuts all transfers and closes the idle connections. */
  disconnect(): void {
    for (const transfer of this.transfers.items) transfer.cut()
    this.#closeIdle(0)
  }

  #closeIdle(ageMs: number): void {
    const limitMs = performance.now() - ageMs
    let left = 0
    for (const idle of this.#idle.values()) {
      while ((idle[0]?.idleSinceMs ?? Infinity) <= limitMs) idle.shift()?.close()
      left += idle.length
    }
    if (left > 0 || this.#sweeper === null) return
    clearInterval(this.#sweeper)
    this.#sweeper = null
  }
}
