/** Checks whether the host has memory for two versions of the app at once. */
import { readdir, readFile } from 'node:fs/promises'
import { KIB } from '../../base/units.ts'

const pageBytes = 4 * KIB
/** Free memory required, relative to the running version: the new one may need more. */
const memoryFactor = 1.5

export async function lacksMemory(usedBytes: number): Promise<boolean> {
  const text = await readFile('/proc/meminfo', 'latin1').catch(() => '')
  const free = /^MemAvailable: +(\d+) kB$/m.exec(text)?.[1]
  return free !== undefined && Number(free) * KIB < usedBytes * memoryFactor
}

/** Resident bytes of a process group; 0 if it is gone or unknown. */
export async function residentBytes(leader: number): Promise<number> {
  const names = await readdir('/proc').catch(() => [])
  const pids = names.filter((name) => /^\d+$/.test(name))
  const sizes = await Promise.all(pids.map(async (pid) => await residentIn(pid, leader)))
  return sizes.reduce((sum, size) => sum + size, 0)
}

async function residentIn(pid: string, leader: number): Promise<number> {
  // The process may have exited.
  const stat = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => '')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [group, pages] = [fields[2], fields[21]]
  return Number(group) === leader ? Number(pages) * pageBytes : 0
}
