import { Agent, get } from 'node:http'

export interface Sample {
  /** Latency from the scheduled instant, ms. */
  readonly ms: number
  readonly atMs: number
  readonly kept: boolean
  /** The error, or null for a complete 200 response. */
  readonly lost: string | null
}

/** Clients use a connection again within this time, which is less than the app's linger. */
export const thinkMs = 500

/**
 * Sends requests on a fixed schedule, half on keep-alive connections. A closed loop, which waits
 * for responses, would hide pauses.
 */
export class OpenLoop {
  readonly samples: Sample[] = []
  readonly #port: number
  readonly #everyMs: number
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 512, timeout: thinkMs })
  readonly #pending = new Set<Promise<void>>()
  readonly #timer: NodeJS.Timeout
  readonly #begunMs = performance.now()
  #sent = 0

  constructor(port: number, perSecond: number) {
    this.#port = port
    this.#everyMs = 1_000 / perSecond
    this.#timer = setInterval(() => this.#fire(), 1)
  }

  /** Waits for pending responses and returns all samples. */
  async stop(): Promise<readonly Sample[]> {
    clearInterval(this.#timer)
    await Promise.all(this.#pending)
    this.#agent.destroy()
    return this.samples
  }

  #fire(): void {
    const nowMs = performance.now() - this.#begunMs
    while (this.#sent * this.#everyMs <= nowMs) {
      const atMs = this.#begunMs + this.#sent * this.#everyMs
      const kept = this.#sent++ % 2 === 0
      const request = this.#measure(atMs, kept)
      this.#pending.add(request)
      void request.then(() => this.#pending.delete(request))
    }
  }

  async #measure(atMs: number, kept: boolean): Promise<void> {
    const lost = await sendRequest(this.#port, kept ? this.#agent : false)
    this.samples.push({ ms: performance.now() - atMs, atMs, kept, lost })
  }
}

/** Sends one request. Returns the error, or null for a complete 200 response. */
export async function sendRequest(
  port: number,
  agent: Agent | false = false
): Promise<string | null> {
  return await new Promise((resolve) => {
    const request = get(
      { port, host: '127.0.0.1', agent, path: '/', timeout: 20_000 },
      (response) => {
        response.resume()
        response.on('end', () =>
          resolve(response.statusCode === 200 ? null : `${response.statusCode}`)
        )
        response.on('error', () => resolve('cut off'))
      }
    )
    request.on('timeout', () => request.destroy(new Error('timeout')))
    request.on('error', (error) => resolve('code' in error ? String(error.code) : error.message))
  })
}

/** The value below which `share` of the numbers lie; 0 for none. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0
}
