/** Checks whether the host has memory for two versions of the app at once. */
import { listPids, readAvailableMemory, readStat, readStatus } from '../../system/proc.ts'

/** Free memory required, relative to the running version: the new one may need more. */
const memoryFactor = 1.5

export function lacksMemory(usedBytes: number): boolean {
  return (readAvailableMemory() ?? Infinity) < usedBytes * memoryFactor
}

/** Resident bytes of a process group; 0 if it is gone or unknown. */
export function residentBytes(leader: number): number {
  return listPids()
    .filter((pid) => readStat(pid)?.group === leader)
    .reduce((sum, pid) => sum + (readStatus(pid)?.residentBytes ?? 0), 0)
}
