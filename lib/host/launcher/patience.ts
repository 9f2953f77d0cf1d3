import type { DrainLimits } from './stall.ts'

/** How the connections of a process come to their end. */
export interface Patience extends DrainLimits {
  readonly lingerMs: number
}

/** The same patience, in no more time than there is. */
export function within({ lingerMs, drainMaxMs, ...rest }: Patience, allMs: number): Patience {
  const linger = Math.min(lingerMs, allMs)
  return { ...rest, lingerMs: linger, drainMaxMs: Math.min(drainMaxMs, allMs - linger) }
}
