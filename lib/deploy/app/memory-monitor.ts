import { readFileSync } from 'node:fs'
import type { Clock } from '../../base/ports.ts'
import { KIB } from '../../base/units.ts'
import { isInSlotCgroup } from '../../host/sandbox/privileges/cgroup.ts'
import { codeRangeBytes } from '../../host/system/code-range.ts'

/**
 * An exit above this share of the limit counts as out of memory. A process that is denied memory
 * exits by itself, so the kernel records no cause.
 */
const fullShare = 0.8
const maxPollMs = 1_000

/** Reads a file in `/proc/PID`. */
type ProcReader = (pid: number, name: string) => string

export const readProcFile: ProcReader = (pid, name) =>
  readFileSync(`/proc/${pid}/${name}`, 'latin1')

/**
 * Polls memory use, because `prlimit` does not report when its limit is hit. That limit also allows
 * for Node's code range, so a process that uses the allowance for data is killed here.
 */
export class MemoryMonitor {
  readonly #clock: Clock
  readonly #pid: number
  readonly #limit: number
  readonly #everyMs: number
  readonly #read: ProcReader
  #share = 0
  #cancel: () => void = () => undefined

  /** `limit` is in bytes. Polls at the probe interval, at least once a second. */
  constructor(
    clock: Clock,
    options: { pid: number; limit: number; intervalMs: number },
    read: ProcReader = readProcFile
  ) {
    this.#read = read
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
      this.#share = usedShare(this.#pid, this.#limit, this.#read) ?? this.#share
      if (this.#share > 1) return void process.kill(this.#pid, 'SIGKILL')
    } catch {
      // The process has just exited; the launcher reports that.
    }
    this.#cancel = this.#clock.after(this.#everyMs, () => this.#poll())
  }
}

/** The share of `limit` in use, as RLIMIT_DATA counts it. Null for a process that is exiting. */
function usedShare(pid: number, limit: number, read: ProcReader): number | null {
  const dataBytes = (): number | null => {
    const kib = /^VmData:\s+(\d+) kB$/m.exec(read(pid, 'status'))?.[1]
    return kib === undefined ? null : Number(kib) * KIB
  }
  const bytes = dataBytes()
  if (bytes === null) return null
  if (bytes < fullShare * limit) return bytes / limit
  if (!isLimitedByPrlimit(pid, read)) return 0
  const reserved = codeRangeBytes(pid)
  // The map of an exiting process is empty, and so is its size when read again.
  const current = dataBytes()
  return current === null ? null : (Math.min(bytes, current) - reserved) / limit
}

/** A cgroup counts resident memory and reports its own kills, even if an rlimit is inherited. */
function isLimitedByPrlimit(pid: number, read: ProcReader): boolean {
  if (/^Max data size\s+unlimited/m.test(read(pid, 'limits'))) return false
  try {
    return !isInSlotCgroup(read(pid, 'cgroup'))
  } catch {
    // A kernel without cgroups has no such file.
    return true
  }
}
