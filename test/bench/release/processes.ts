/** Reads the resource use of processes from `/proc`. */
import { readFileSync, readdirSync } from 'node:fs'
import { errorCode } from '../../../lib/core/base/errors.ts'

/** In hundredths of a second: the process itself, and the descendants that it has waited for. */
export function cpuTicks(pid: number): { readonly own: number; readonly reaped: number } {
  const fields = readIfPresent(`/proc/${pid}/stat`).split(') ').at(-1)?.split(' ') ?? []
  const sum = (from: number): number => Number(fields[from] ?? 0) + Number(fields[from + 1] ?? 0)
  return { own: sum(11), reaped: sum(13) }
}

/** A process and its descendants. */
export function familyOf(root: number): readonly number[] {
  const parents = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => [Number(pid), Number(/\) . (\d+)/.exec(readIfPresent(`/proc/${pid}/stat`))?.[1])])
  const family = new Set([root])
  for (const member of family) {
    for (const [pid = 0, parent] of parents) if (parent === member) family.add(pid)
  }
  return [...family]
}

export function familyTicks(root: number): number {
  return familyOf(root)
    .map(cpuTicks)
    .reduce((sum, { own, reaped }) => sum + own + reaped, 0)
}

export function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return ''
    throw error
  }
}
