import type { NetworkFacts } from './input.ts'

/**
 * Collects what one decision waits for: a time, or a sync with peers. `decide` returns both, so
 * that its caller can sleep until then and start the sync.
 */
export class NextWakeup {
  readonly #nowMs: number
  #untilMs = Infinity
  #needsSync = false

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  /** Whether `atMs` has passed. If not, it is recorded as a time to wake up. */
  reached(atMs: number): boolean {
    if (atMs <= this.#nowMs) return true
    this.#untilMs = Math.min(this.#untilMs, atMs)
    return false
  }

  /** Whether the node has synced since `sinceMs`. If not, a sync is recorded as needed. */
  synced(network: NetworkFacts, sinceMs: number, options?: { readonly anyPeer: boolean }): boolean {
    const isSynced = network.settledSince(sinceMs, options)
    this.#needsSync ||= !isSynced
    return isSynced
  }

  get untilMs(): number | null {
    return this.#untilMs === Infinity ? null : this.#untilMs
  }

  get needsSync(): boolean {
    return this.#needsSync
  }
}
