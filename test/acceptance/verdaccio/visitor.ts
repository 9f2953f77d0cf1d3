import type { Registry } from './registry.ts'

/** What somebody who asks met with. */
export interface Met {
  readonly asked: number
  /** Told in words to come again: nobody served for longer than a request can wait. */
  readonly putOff: number
  /** Refused, cut, or answered with anything else. */
  readonly lost: number
  readonly longestMs: number
}

/** Somebody who asks five times a second, all along, and counts what went unanswered. */
export class Visitor {
  readonly #registry: Registry
  #asked = 0
  #lost = 0
  #putOff = 0
  #longestMs = 0
  #going: Promise<void> | null = null
  #stopped = false

  constructor(registry: Registry) {
    this.#registry = registry
  }

  start(): void {
    this.#going = this.#go()
  }

  /** So far. */
  get met(): Met {
    const [asked, putOff, lost] = [this.#asked, this.#putOff, this.#lost]
    return { asked, putOff, lost, longestMs: Math.round(this.#longestMs) }
  }

  async stop(): Promise<Met> {
    this.#stopped = true
    await this.#going
    return this.met
  }

  async #go(): Promise<void> {
    while (!this.#stopped) {
      const begun = performance.now()
      const status = await this.#registry.ping().catch(() => 0)
      this.#asked++
      if (status === 503) this.#putOff++
      else if (status !== 200) this.#lost++
      this.#longestMs = Math.max(this.#longestMs, performance.now() - begun)
      await new Promise((resolve) => setTimeout(resolve, 200))
    }
  }
}
