import { readdir, readFile } from 'node:fs/promises'
import { KIB } from '../../base/units.ts'

const pageBytes = 4 * KIB
/** What must be free, by what the version before holds: the new one may need more. */
const memoryFactor = 1.5

/** Two versions at once must not bring the machine to its knees. */
export async function lacksMemory(usedBytes: number): Promise<boolean> {
  const text = await readFile('/proc/meminfo', 'latin1').catch(() => '')
  const free = /^MemAvailable: +(\d+) kB$/m.exec(text)?.[1]
  return free !== undefined && Number(free) * KIB < usedBytes * memoryFactor
}

/** Bytes in memory of a process and all that it leads; 0 where it is gone or nobody can say. */
export async function residentBytes(leader: number): Promise<number> {
  const names = await readdir('/proc').catch(() => [])
  const pids = names.filter((name) => /^\d+$/.test(name))
  const sizes = await Promise.all(pids.map(async (pid) => await residentIn(pid, leader)))
  return sizes.reduce((sum, size) => sum + size, 0)
}

async function residentIn(pid: string, leader: number): Promise<number> {
  // one that ends meanwhile holds nothing
  const stat = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => '')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [group, pages] = [fields[2], fields[21]]
  return Number(group) === leader ? Number(pages) * pageBytes : 0
}
