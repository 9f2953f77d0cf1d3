import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from './clients.ts'

/** Writes unique ids to one node until stopped, and records what was acknowledged. */
export class Load {
  readonly acknowledged: string[] = []
  readonly failures: string[] = []
  /** The version that acknowledged the latest write. */
  version: string | null = null
  readonly versionsSeen = new Set<string>()
  readonly #client: Client
  readonly #port: number
  readonly #pace: { readonly writers: number; readonly pauseMs: number }
  #writers: readonly Promise<void>[] = []
  #sent = 0
  #stopped = false

  constructor(client: Client, port: number, { writers = 2, pauseMs = 100 } = {}) {
    this.#client = client
    this.#port = port
    this.#pace = { writers, pauseMs }
    this.resume()
  }

  /** Continues after `stop`. */
  resume(): void {
    const { writers, pauseMs } = this.#pace
    this.#stopped = false
    this.#writers = Array.from({ length: writers }, () => this.#write(pauseMs))
  }

  /** Reads back every write acknowledged so far. */
  async verify(): Promise<void> {
    const expected = [...this.acknowledged]
    assert.ok(expected.length > 0, 'no write was acknowledged')
    const stored = new Set(await this.#client.read(this.#port))
    const lost = expected.filter((id) => !stored.has(id))
    assert.ok(lost.length === 0, `${lost.length} acknowledged writes lost, the first ${lost[0]}`)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#writers)
  }

  async #write(pauseMs: number): Promise<void> {
    while (!this.#stopped) {
      const id = `${this.#port}-${this.#sent++}`
      try {
        this.version = await this.#client.write(this.#port, id)
        this.versionsSeen.add(this.version)
        this.acknowledged.push(id)
      } catch (error) {
        this.failures.push(`${new Date().toISOString()} ${id} ${String(error)}`)
      }
      await sleep(pauseMs)
    }
  }
}
