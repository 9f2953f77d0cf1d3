import type { DrainLimits } from './stall-limits.ts'

/** Time limits for draining a process's connections. */
export interface DrainTimeouts extends DrainLimits {
  readonly lingerMs: number
}

/** Shortens the timeouts to fit in `allMs`. */
export function capTimeouts(
  { lingerMs, drainMaxMs, ...rest }: DrainTimeouts,
  allMs: number
): DrainTimeouts {
  const linger = Math.min(lingerMs, allMs)
  return { ...rest, lingerMs: linger, drainMaxMs: Math.min(drainMaxMs, allMs - linger) }
}
