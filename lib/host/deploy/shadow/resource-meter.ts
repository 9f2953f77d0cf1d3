import {
  listDescriptors,
  listPids,
  readStat,
  readStatus,
  readWrittenBytes
} from '../../system/proc.ts'
import { noMeters, type Meters } from './messages.ts'
import type { Limits } from '../spec/runspec-format.ts'

interface Reading {
  readonly rssBytes: number
  readonly cpuMs: number
  readonly fds: number
  readonly writtenBytes: number
}

/**
 * Samples the app's resource use from the jail's `/proc`. A process that lives only between two
 * samples counts only through its parent's CPU time.
 */
export class ResourceMeter {
  readonly #isApp: (pid: number) => boolean
  readonly #sums = new Map<string, Reading>()
  #peak: Meters = noMeters

  constructor(isApp: (pid: number) => boolean) {
    this.#isApp = isApp
  }

  get meters(): Meters {
    return this.#peak
  }

  sample(): void {
    const now: Reading[] = []
    for (const pid of listPids()) {
      if (!this.#isApp(pid)) continue
      const found = readProcess(pid)
      if (found === null) continue
      now.push(found.reading)
      this.#sums.set(found.key, found.reading)
    }
    const all = [...this.#sums.values()]
    const [before, sum] = [this.#peak, total(now)]
    this.#peak = {
      rssBytes: Math.max(before.rssBytes, sum.rssBytes),
      cpuMs: total(all).cpuMs,
      pids: Math.max(before.pids, now.length),
      fds: Math.max(before.fds, ...now.map(({ fds }) => fds)),
      writtenBytes: total(all).writtenBytes
    }
  }
}

/** Describes the first exceeded limit; null if there is none. */
export function overLimit(meters: Meters, limits: Limits): string | null {
  const rows = [
    ['memory', meters.rssBytes, limits.memory],
    ['processes', meters.pids, limits.pids],
    ['open files', meters.fds, limits.nofile],
    ['bytes written', meters.writtenBytes, limits.disk]
  ] as const
  const exceeded = rows.find(([, used, max]) => max !== null && used > max)
  if (exceeded === undefined) return null
  const [name, used, max] = exceeded
  return `${name}: ${used}, at most ${max}`
}

function total(readings: readonly Reading[]): Reading {
  const sum = { rssBytes: 0, cpuMs: 0, fds: 0, writtenBytes: 0 }
  for (const reading of readings) {
    sum.rssBytes += reading.rssBytes
    sum.cpuMs += reading.cpuMs
    sum.fds += reading.fds
    sum.writtenBytes += reading.writtenBytes
  }
  return sum
}

/** Null if the process is gone. The key stays unique when a PID is reused. */
function readProcess(pid: number): { readonly key: string; readonly reading: Reading } | null {
  const stat = readStat(pid)
  if (stat === null) return null
  const reading = {
    rssBytes: readStatus(pid)?.residentBytes ?? 0,
    cpuMs: stat.cpuMs,
    fds: listDescriptors(pid).length,
    writtenBytes: readWrittenBytes(pid)
  }
  return { key: `${pid} ${stat.startTime}`, reading }
}
