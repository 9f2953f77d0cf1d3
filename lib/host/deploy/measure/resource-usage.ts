import { listPids, readStat, readStatus } from '../../system/proc.ts'

const scanIntervalMaxMs = 60_000

/** Reads the CPU time and memory of an app's process group from `/proc`, across its restarts. */
export class ResourceUsage {
  #leader = 0
  #members: readonly number[] = []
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
      this.#members = listPids()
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

function usageOf(pid: number, group: number) {
  const stat = readStat(pid)
  if (stat?.group !== group) return null
  return { pid, cpuMs: stat.cpuMs, memoryBytes: readStatus(pid)?.residentBytes ?? 0 }
}
