/** The TCP proxy. It relays bytes to the serving process, and drains a process that is about to stop. */
import { createServer, type Server, type Socket } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import {
  RelayConnection,
  type LinkOptions,
  type RelayTarget,
  type UpstreamAddress
} from './connection.ts'
import {
  defaultBacklog,
  listenName,
  type ListenNames,
  type RawSocket
} from '../sockets/listening.ts'
import {
  busyCloseMs,
  drainLeftMs,
  longRequestMs,
  queueLengthMax,
  WaitQueue,
  type DrainTimeouts,
  type EarlyStop
} from '../sockets/routing.ts'

/** A connection is busy if it started this many requests during the drain. */
const busyRequests = 2
/** On a busy connection, silence of this length is taken for the end of a response. */
const busyGapMs = 50
/** How long to look for such a gap before closing at the next request instead. */
const gapSearchMs = 1_000
/** An app that is silent for this long after its stop signal has sent no GOAWAY. */
const goAwayWaitMs = 1_000

const pollMs = 10

/** Resolves once the open requests of a process have ended promptly, or else after `forMs`. */
export async function awaitLongRequests({ links }: RelayTarget, forMs: number): Promise<void> {
  const untilMs = performance.now() + forMs
  const openRequests = () => [...links].filter((link) => link.hasOpenRequest)
  for (let isLong = true; isLong && performance.now() < untilMs;) {
    const startMs = performance.now()
    const open = new Map(openRequests().map((link) => [link, link.requests]))
    const isOpen = (link: RelayConnection): boolean => open.get(link) === link.requests
    while (openRequests().some(isOpen) && performance.now() < untilMs) await sleep(pollMs)
    isLong = performance.now() - startMs >= longRequestMs
  }
}

/** What the passing of time allows in one round of a drain. */
interface Round {
  readonly leftMs: number
  /** The same for a connection that the app is closing after its stop signal. */
  readonly extendedLeftMs: number
  readonly overdueMs: number
  readonly quietMs: number
  readonly isUrgent: boolean
  readonly seeksGap: boolean
}

/**
 * Moves the connections that can move. Of the others, it closes idle ones after `lingerMs`, busy ones
 * between two requests once they keep new clients waiting or the deadline is near, and the rest at the
 * deadline. Where only the app can send HTTP/2's GOAWAY, the app gets its stop signal before the
 * connection is closed.
 */
class RelayDrain {
  readonly #target: RelayTarget
  readonly #limits: DrainTimeouts
  readonly #stop: EarlyStop | undefined
  readonly #startMs = performance.now()
  readonly #requestsBefore: ReadonlyMap<RelayConnection, number>
  #signalledMs: number | null = null

  constructor(target: RelayTarget, limits: DrainTimeouts, stop?: EarlyStop) {
    this.#target = target
    this.#limits = limits
    this.#stop = stop
    this.#requestsBefore = new Map([...target.links].map((link) => [link, link.requests]))
  }

  /** `stalledSinceMs`: when a new client began to wait, or null. Returns the requests cut off. */
  async run(stalledSinceMs: () => number | null): Promise<number> {
    const { links, counts } = this.#target
    const lostBefore = counts.lost
    while (links.size > 0) {
      const round = this.#round(stalledSinceMs())
      for (const link of links) {
        link.askToLeave()
        if (links.has(link) && !this.#isLeftToApp(link, round)) this.#closeIfDue(link, round)
      }
      if (this.#isSignalDue(round)) {
        await this.#stop?.signal(Math.max(0, round.leftMs))
        this.#signalledMs = performance.now()
        for (const link of links) link.onStopSignal()
      }
      await sleep(round.seeksGap ? 10 : Math.max(5, Math.min(100, this.#limits.lingerMs / 4)))
      // Timers run before reads, so after a stall a connection with unread bytes would look idle.
      await setImmediate()
    }
    return counts.lost - lostBefore
  }

  #round(stalledSinceMs: number | null): Round {
    const { lingerMs } = this.#limits
    const nowMs = performance.now()
    const elapsedMs = nowMs - this.#startMs
    const stalledMs = stalledSinceMs === null ? null : nowMs - stalledSinceMs
    const leftMs = drainLeftMs(this.#limits, elapsedMs, stalledMs)
    const overdueMs = (stalledMs ?? 0) - busyCloseMs
    return {
      leftMs,
      extendedLeftMs: drainLeftMs(this.#limits, elapsedMs - (this.#stop?.extraMs ?? 0), stalledMs),
      overdueMs,
      // Near the deadline, prefer a short gap between requests to a cut inside one.
      quietMs: leftMs > lingerMs ? lingerMs : lingerMs / 10,
      isUrgent: overdueMs >= 0 || leftMs <= lingerMs,
      seeksGap: overdueMs >= 0 || leftMs <= Math.min(lingerMs / 2, gapSearchMs)
    }
  }

  #closeIfDue(link: RelayConnection, round: Round): void {
    if (this.#isDue(link, round)) link.cut()
    else if (this.#isBusy(link) && round.overdueMs >= gapSearchMs) link.cutAtNextRequest()
  }

  #isDue(link: RelayConnection, { leftMs, seeksGap, quietMs, isUrgent }: Round): boolean {
    const mayPause = this.#isBusy(link) || link.isStream
    const isInGap = mayPause && seeksGap && link.isIdle(busyGapMs, true)
    return leftMs <= 0 || isInGap || link.isIdle(quietMs, isUrgent)
  }

  #isBusy(link: RelayConnection): boolean {
    return link.requests - (this.#requestsBefore.get(link) ?? 0) >= busyRequests
  }

  #isLeftToApp(link: RelayConnection, { extendedLeftMs }: Round): boolean {
    if (this.#stop === undefined || link.hiddenHttp2 === null) return false
    if (this.#signalledMs === null) return true
    const mayStillAnswer = performance.now() - this.#signalledMs < goAwayWaitMs
    return extendedLeftMs > 0 && (link.hasAppAnsweredSignal || mayStillAnswer)
  }

  /**
   * The signal may end the app at once, so it waits until every connection would be closed anyway.
   * Waiting cannot help an HTTP/2 client that keeps starting calls.
   */
  #isSignalDue(round: Round): boolean {
    if (this.#stop === undefined || this.#signalledMs !== null) return false
    const links = [...this.#target.links]
    if (links.length === 0 || links.some((link) => link.hiddenHttp2 === null)) return false
    const isOverdue = round.overdueMs >= gapSearchMs
    const open = links.filter(
      (link) => !this.#isDue(link, round) && !(isOverdue && this.#isBusy(link))
    )
    if (open.length === 0) return true
    if (open.some((link) => link.hiddenHttp2 !== 'certain')) return false
    const hasSearched = performance.now() - this.#startMs >= gapSearchMs
    const isInGap = open.every((link) => link.isIdle(busyGapMs, true))
    return open.some((link) => link.isStaying) && (isInGap || hasSearched)
  }
}

/**
 * The proxy `bytes`: a TCP relay from the public ports to the active process. A handover changes
 * only `target`.
 */
export class Relay {
  readonly #servers = new Map<string, Server>()
  readonly #public = new Map<string, UpstreamAddress>()
  readonly #target: (client: Socket) => RelayTarget | null
  readonly #queue = new WaitQueue<RelayConnection>({
    isServed: (link) => link.hasTarget,
    send: (link, done) => link.connect(done),
    expire: (link) => link.expire()
  })
  /** When the first client began to wait because no process serves. */
  #stalledSinceMs: number | null = null
  refused = 0
  /** What the serving process calls each public socket. By default, a socket's name is its key. */
  names: ListenNames | undefined

  /** `target` returns the process for a client, or null while it must wait. */
  constructor(target: (client: Socket) => RelayTarget | null) {
    this.#target = target
  }

  isOpen(key: string): boolean {
    return this.#servers.has(key)
  }

  /** Accepts connections on a bound socket, which it closes in the end. */
  async open(key: string, socket: RawSocket, backlog = defaultBacklog): Promise<void> {
    const options: LinkOptions = {
      name: (client) => listenName(this.names, key, client),
      isListening: () => this.isOpen(key),
      target: this.#target,
      address: (target, name) => this.#upstreamFor(key, name, target),
      enqueue: (link) =>
        this.#queue.size < queueLengthMax ? this.#queue.add(link) : link.refuse(),
      refused: () => void this.refused++,
      stalled: () => void (this.#stalledSinceMs ??= performance.now())
    }
    const server = createServer(
      { allowHalfOpen: true, pauseOnConnect: true },
      (client) => new RelayConnection(client, options)
    )
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(socket, backlog, resolve)
    })
    const bound = server.address()
    const { address = '', port } = typeof bound === 'object' && bound !== null ? bound : { port: 0 }
    this.#public.set(key, { host: loopbackOf(address), port })
    this.#servers.set(key, server)
  }

  /** Stops accepting on a socket; existing connections stay open. */
  close(key: string): void {
    this.#servers.get(key)?.close()
    this.#servers.delete(key)
  }

  /** To be called when a process serves again. */
  endStall(): void {
    this.#stalledSinceMs = null
    this.#queue.flush()
  }

  /** Ends the connections of a process, and returns the number of requests cut off. */
  async drain(target: RelayTarget, limits: DrainTimeouts, stop?: EarlyStop): Promise<number> {
    return await new RelayDrain(target, limits, stop).run(() => this.#stalledSinceMs)
  }

  /** The process's private port, or else the public address once the relay has left it. */
  #upstreamFor(key: string, name: string, target: RelayTarget): UpstreamAddress | null {
    const { host = '127.0.0.1', ports, proxyProtocol = {} } = target
    const port = ports[name]
    const version = Object.hasOwn(proxyProtocol, name) ? proxyProtocol[name] : undefined
    if (port !== undefined)
      return target.blocked?.has(port) === true ? null : { host, port, proxyProtocol: version }
    return this.#servers.has(key) ? null : (this.#public.get(key) ?? null)
  }
}

function loopbackOf(address: string): string {
  return address === '0.0.0.0' ? '127.0.0.1' : address === '::' ? '::1' : address
}
