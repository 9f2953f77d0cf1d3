import { readdirSync, readFileSync } from 'node:fs'
import { noMeters, type Meters } from './messages.ts'
import type { Limits } from '../app/runspec-format.ts'

/** Clock ticks in a second: `USER_HZ`, the same on every Linux that Node runs on. */
const ticks = 100
const pageBytes = 4_096

interface Reading {
  readonly rssBytes: number
  readonly cpuMs: number
  readonly fds: number
  readonly writtenBytes: number
}

/**
 * Samples the app's resource use from the jail's `/proc`, skipping the PIDs in `except`. A process
 * that lives only between two samples counts only through its parent's CPU time.
 */
export class ResourceMeter {
  readonly #except: ReadonlySet<number>
  readonly #sums = new Map<string, Reading>()
  #peak: Meters = noMeters

  constructor(except: readonly number[]) {
    this.#except = new Set(except)
  }

  get meters(): Meters {
    return this.#peak
  }

  sample(): void {
    const now: Reading[] = []
    for (const name of readdirSync('/proc')) {
      const pid = Number(name)
      if (!Number.isInteger(pid) || this.#except.has(pid)) continue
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
  const stat = readText(`/proc/${pid}/stat`)
  if (stat === null) return null
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const field = (index: number): number => Number(fields[index] ?? 0)
  const written = /^write_bytes: (\d+)$/m.exec(readText(`/proc/${pid}/io`) ?? '')?.[1]
  const reading = {
    rssBytes: field(21) * pageBytes,
    // Includes the time of reaped children.
    cpuMs: Math.round(((field(11) + field(12) + field(13) + field(14)) * 1_000) / ticks),
    fds: countEntries(`/proc/${pid}/fd`),
    writtenBytes: Number(written ?? 0)
  }
  return { key: `${pid} ${field(19)}`, reading }
}

function readText(path: string): string | null {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    // The process has exited.
    return null
  }
}

function countEntries(path: string): number {
  try {
    return readdirSync(path).length
  } catch {
    return 0
  }
}
