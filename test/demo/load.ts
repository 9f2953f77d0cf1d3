import { Agent, get } from 'node:http'

/** Request counts for one target. */
export interface Tally {
  sent: number
  answered: number
  lost: number
  readonly reasons: Map<string, number>
}

/** Requests a client sends over one connection before it opens the next. */
const requestsPerConnection = 8
/** A request this much behind schedule opens a new connection: the server may have closed the idle one. */
const lateMs = 300
/** How long `stop` waits for pending responses. */
const drainMs = 5_000

/**
 * An open-loop load generator: requests are sent on schedule regardless of responses, so server
 * pauses are visible. Half use keep-alive connections (eight requests each), half a new one.
 */
export class Load {
  readonly tallies: readonly Tally[]
  readonly #ports: readonly number[]
  readonly #everyMs: number
  readonly #connections: { agent: Agent; uses: number; usedMs: number }[]
  readonly #pending = new Set<Promise<void>>()
  #timer: NodeJS.Timeout | null = null
  #round = 0

  /** `everyMs` is the request interval per target. */
  constructor(ports: readonly number[], everyMs: number) {
    this.#ports = ports
    this.#everyMs = everyMs
    this.tallies = ports.map(() => ({ sent: 0, answered: 0, lost: 0, reasons: new Map() }))
    this.#connections = ports.map(() => ({ agent: keepAlive(), uses: 0, usedMs: 0 }))
  }

  start(): void {
    const slice = Math.max(1, Math.floor(this.#everyMs / this.#ports.length))
    let target = 0
    this.#timer = setInterval(() => {
      if (target === 0) this.#round++
      this.#send(target)
      target = (target + 1) % this.#ports.length
    }, slice)
  }

  /** Stops sending and waits for pending requests, with a timeout for dead targets. */
  async stop(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
    const late = new Promise<void>((resolve) => {
      setTimeout(resolve, drainMs).unref()
    })
    await Promise.race([Promise.all(this.#pending), late])
    for (const { agent } of this.#connections) agent.destroy()
  }

  get lost(): number {
    return this.tallies.reduce((sum, tally) => sum + tally.lost, 0)
  }

  get answered(): number {
    return this.tallies.reduce((sum, tally) => sum + tally.answered, 0)
  }

  #send(target: number): void {
    const request = this.#request(target)
    this.#pending.add(request)
    void request.finally(() => this.#pending.delete(request))
  }

  async #request(target: number): Promise<void> {
    const tally = this.tallies[target]
    const port = this.#ports[target]
    if (tally === undefined || port === undefined) return
    tally.sent++
    const agent = this.#agentFor(target)
    const problem = await sendRequest(port, agent)
    if (agent !== false && agent !== this.#connections[target]?.agent && isIdle(agent))
      agent.destroy()
    if (problem === null) tally.answered++
    else {
      tally.lost++
      tally.reasons.set(problem, (tally.reasons.get(problem) ?? 0) + 1)
    }
  }

  #agentFor(target: number): Agent | false {
    if (this.#round % 2 === 0) return false
    const connection = this.#connections[target]
    if (connection === undefined) return false
    const nowMs = performance.now()
    const isLate = nowMs - connection.usedMs > 2 * this.#everyMs + lateMs
    connection.usedMs = nowMs
    if (++connection.uses > requestsPerConnection || isLate) {
      connection.agent = keepAlive()
      connection.uses = 1
    }
    return connection.agent
  }
}

function keepAlive(): Agent {
  return new Agent({ keepAlive: true, maxSockets: 1 })
}

/** A retired agent is destroyed only when idle, so the client never causes a lost request. */
function isIdle(agent: Agent): boolean {
  return Object.keys(agent.sockets).length === 0 && Object.keys(agent.requests).length === 0
}

/** Returns the error, or null for a complete 200 response. */
function sendRequest(port: number, agent: Agent | false): Promise<string | null> {
  return new Promise((resolve) => {
    const request = get({ host: '127.0.0.1', port, path: '/version.txt', agent }, (response) => {
      response.resume()
      response.on('end', () => {
        resolve(response.statusCode === 200 ? null : `status ${response.statusCode ?? 0}`)
      })
      response.on('error', (error) => resolve(error.message))
    })
    request.setTimeout(30_000, () => request.destroy(new Error('no answer in 30 s')))
    request.on('error', (error) => resolve((error as NodeJS.ErrnoException).code ?? error.message))
  })
}
