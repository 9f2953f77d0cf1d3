import { readFileSync } from 'node:fs'
import type { Clock } from '../../base/ports.ts'

/**
 * An exit above this share of the limit counts as out of memory. A process that is denied memory
 * exits by itself, so the kernel records no cause.
 */
const fullShare = 0.8
const maxPollMs = 1_000

/** Polls memory use, because `prlimit` does not report when its limit is hit. */
export class MemoryMonitor {
  readonly #clock: Clock
  readonly #pid: number
  readonly #limit: number
  readonly #everyMs: number
  #share = 0
  #cancel: () => void = () => undefined

  /** `limit` is in bytes. Polls at the probe interval, at least once a second. */
  constructor(clock: Clock, options: { pid: number; limit: number; intervalMs: number }) {
    this.#clock = clock
    this.#pid = options.pid
    this.#limit = options.limit
    this.#everyMs = Math.min(maxPollMs, options.intervalMs)
    this.#poll()
  }

  /** Whether the process was near its limit at the last poll. */
  get isFull(): boolean {
    return this.#share >= fullShare
  }

  stop(): void {
    this.#cancel()
  }

  #poll(): void {
    const bytes = privateBytes(this.#pid)
    if (bytes !== null) this.#share = bytes / this.#limit
    this.#cancel = this.#clock.after(this.#everyMs, () => this.#poll())
  }
}

/** What RLIMIT_DATA counts; null for a process that is gone, or where there is no `/proc`. */
function privateBytes(pid: number): number | null {
  try {
    const kib = /^VmData:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
    return kib === undefined ? null : Number(kib) * 1_024
  } catch {
    // The process has just exited; the launcher reports that.
    return null
  }
}
