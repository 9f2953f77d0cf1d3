import { dirname } from 'node:path'
import { walkState, isInAny } from '../home/walk.ts'

export interface CopyPlan {
  readonly bytes: number
  readonly files: number
  /** Relative paths of corestores, which are skipped: copying a replicated one forks it. */
  readonly excluded: readonly string[]
  /** The reason the state cannot be copied, if any. */
  readonly fault: string | null
}

const entriesMax = 1_000_000
/** The file a corestore puts into its folder. */
const corestoreMark = 'CORESTORE'

/** Measures and validates a state folder before it is copied. */
export async function planCopy(from: string): Promise<CopyPlan> {
  const sizes = new Map<string, number>()
  const excluded: string[] = []
  let [entries, problem]: [number, string | null] = [0, null]
  await walkState(from, ({ path, stats }) => {
    entries++
    if (entries > entriesMax) problem ??= `it has more than ${entriesMax} entries`
    if (path.split('/').at(-1) === corestoreMark) excluded.push(dirname(path))
    if (!stats.isFile()) return
    // The other link may be anywhere, and writes through it would change this file.
    if (stats.nlink > 1) problem ??= `"${path}" has ${stats.nlink} names (hard links)`
    sizes.set(path, stats.size)
  })
  const included = [...sizes].filter(([path]) => !isExcluded(path, excluded))
  const bytes = included.reduce((sum, [, size]) => sum + size, 0)
  return { bytes, files: included.length, excluded, fault: problem }
}

/** Whether a path lies in one of the folders that are left out. */
export function isExcluded(path: string, excluded: readonly string[]): boolean {
  return excluded.includes('.') || isInAny(excluded, path)
}
