import { readdirSync, readFileSync } from 'node:fs'
import { KIB } from '../../base/units.ts'

/** `USER_HZ` is 100 on all supported architectures. */
const tickMs = 10
const scanIntervalMaxMs = 60_000

/** Reads the CPU time and memory of an app's process group from `/proc`, across its restarts. */
export class ResourceUsage {
  #leader = 0
  #members: readonly string[] = []
  #firstSeenMs = 0
  #nextScanMs = 0
  #groupCpuMs = 0
  #totalCpuMs = 0

  /** Null if no process of the group can be read. */
  read(leader: number, nowMs: number): { cpuMs: number; memoryBytes: number } | null {
    if (leader !== this.#leader) {
      this.#leader = leader
      this.#firstSeenMs = nowMs
      this.#nextScanMs = nowMs
      this.#groupCpuMs = 0
    }
    if (nowMs >= this.#nextScanMs) {
      // A scan reads every process of the host. Most workers start early, so scans become rarer.
      this.#members = allPids()
      this.#nextScanMs = nowMs + Math.min(nowMs - this.#firstSeenMs, scanIntervalMaxMs)
    }
    const found = this.#members.flatMap((pid) => usageOf(pid, leader) ?? [])
    this.#members = found.map(({ pid }) => pid)
    if (found.length === 0) return null
    const cpuMs = found.reduce((sum, member) => sum + member.cpuMs, 0)
    // The sum falls when a member exits whose parent is outside the group.
    this.#totalCpuMs += Math.max(0, cpuMs - this.#groupCpuMs)
    this.#groupCpuMs = cpuMs
    const memoryBytes = found.reduce((sum, member) => sum + member.memoryBytes, 0)
    return { cpuMs: this.#totalCpuMs, memoryBytes }
  }
}

function allPids(): readonly string[] {
  try {
    return readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  } catch {
    return []
  }
}

function usageOf(pid: string, group: number) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    if (Number(fields[2]) !== group) return null
    // User and system time, of the process and of the children that it has waited for.
    const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0)
    const kib = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
    return { pid, cpuMs: ticks * tickMs, memoryBytes: Number(kib ?? 0) * KIB }
  } catch {
    // The process has exited.
    return null
  }
}
