import type { Clock } from '../../../core/base/ports.ts'
import { isSlotCgroup } from '../../sandbox/privileges/cgroup.ts'
import { codeRangeBytes } from '../../system/code-range.ts'
import { readCgroup, readLimit, readStatus } from '../../system/proc.ts'

/**
 * An exit above this share of the limit counts as out of memory. A process that is denied memory
 * exits by itself, so the kernel records no cause.
 */
const fullShare = 0.8
const maxPollMs = 1_000

type CgroupReader = (pid: number) => string | null

/**
 * Polls memory use, because `prlimit` does not report when its limit is hit. That limit also allows
 * for Node's code range, so a process that uses the allowance for data is killed here.
 */
export class MemoryMonitor {
  readonly #clock: Clock
  readonly #pid: number
  readonly #limit: number
  readonly #everyMs: number
  readonly #cgroupOf: CgroupReader
  #share = 0
  #cancel: () => void = () => undefined

  /** `limit` is in bytes. Polls at the probe interval, at least once a second. */
  constructor(
    clock: Clock,
    options: { pid: number; limit: number; intervalMs: number },
    cgroupOf: CgroupReader = readCgroup
  ) {
    this.#cgroupOf = cgroupOf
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
    try {
      this.#share = usedShare(this.#pid, this.#limit, this.#cgroupOf) ?? this.#share
      if (this.#share > 1) return void process.kill(this.#pid, 'SIGKILL')
    } catch {
      // The process has just exited; the launcher reports that.
    }
    this.#cancel = this.#clock.after(this.#everyMs, () => this.#poll())
  }
}

/** The share of `limit` in use, as RLIMIT_DATA counts it. Null for a process that is exiting. */
function usedShare(pid: number, limit: number, cgroupOf: CgroupReader): number | null {
  const dataBytes = (): number | null => readStatus(pid)?.dataBytes ?? null
  const bytes = dataBytes()
  if (bytes === null) return null
  if (bytes < fullShare * limit) return bytes / limit
  // A cgroup counts resident memory and reports its own kills, even if an rlimit is inherited.
  if (readLimit(pid, 'data size')?.soft === Infinity || isSlotCgroup(cgroupOf(pid))) return 0
  const reserved = codeRangeBytes(pid)
  // The map of an exiting process is empty, and so is its size when read again.
  const current = dataBytes()
  return current === null ? null : (Math.min(bytes, current) - reserved) / limit
}
