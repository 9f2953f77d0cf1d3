import { setTimeout as sleep } from 'node:timers/promises'
import type { RegistryClient } from './registry-client.ts'

/** Outcome counts of the pings. */
export interface PingStats {
  readonly sent: number
  /** Answered with 503 after being held too long. */
  readonly unavailable: number
  /** Refused, reset, or answered with another error. */
  readonly lost: number
  readonly longestMs: number
}

/** Pings the registry five times a second and counts failures. */
export class PingPoller {
  readonly #registry: RegistryClient
  #sent = 0
  #lost = 0
  #unavailable = 0
  #longestMs = 0
  #loop: Promise<void> | null = null
  #stopped = false

  constructor(registry: RegistryClient) {
    this.#registry = registry
  }

  start(): void {
    this.#loop = this.#poll()
  }

  get stats(): PingStats {
    const [sent, unavailable, lost] = [this.#sent, this.#unavailable, this.#lost]
    return { sent, unavailable, lost, longestMs: Math.round(this.#longestMs) }
  }

  async stop(): Promise<PingStats> {
    this.#stopped = true
    await this.#loop
    return this.stats
  }

  async #poll(): Promise<void> {
    while (!this.#stopped) {
      const startMs = performance.now()
      const status = await this.#registry.ping().catch(() => 0)
      this.#sent++
      if (status === 503) this.#unavailable++
      else if (status !== 200) this.#lost++
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startMs)
      await sleep(200)
    }
  }
}
