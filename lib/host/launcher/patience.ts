import type { DrainLimits } from './stall.ts'

/** Time limits for draining a process's connections. */
export interface Patience extends DrainLimits {
  readonly lingerMs: number
}

/** Shortens the timeouts to fit in `allMs`. */
export function within({ lingerMs, drainMaxMs, ...rest }: Patience, allMs: number): Patience {
  const linger = Math.min(lingerMs, allMs)
  return { ...rest, lingerMs: linger, drainMaxMs: Math.min(drainMaxMs, allMs - linger) }
}
