import { ActiveList, type Listed } from '../active-list.ts'
import type { ListenNames } from '../listening-sockets.ts'
import type { RequestMeter } from '../measure/request-meter.ts'
import { batchTimeMs } from '../write-batch.ts'
import { AppConnection } from './app-connection.ts'
import { TrustedProxies } from './forwarding.ts'

/**
 * How a transfer ended. `unsent`: the app was unreachable and got no byte, so the request can be
 * retried. `stale`: the app closed a pooled connection or is being stopped, and the request can be
 * repeated. `left`: the client disconnected or its request was invalid.
 */
export type Outcome = 'passed' | 'lost' | 'unsent' | 'stale' | 'left'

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
