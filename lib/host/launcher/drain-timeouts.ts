/**
 * Time limits for draining a process's connections. While no process serves, new clients wait for
 * the drain to end, so the limits for that time count from the arrival of the first of them.
 */

/** After a client has waited this long, connections that would never end by themselves are closed. */
export const busyCloseMs = 3_000

/** A request that lasts longer would keep the other clients waiting noticeably. */
export const longRequestMs = 2_000

/** Before a pause, the wait for long requests, during which every client is still served. */
export interface RequestWait {
  readonly forMs: number
  /** Replaces that of the drain if long requests keep overlapping, but none outlasts the wait. */
  readonly stallMaxMs: number
}

export interface DrainLimits {
  readonly drainMaxMs: number
  /** How long the drain may keep a new client waiting. Absent: only `drainMaxMs` applies. */
  readonly stallMaxMs?: number | undefined
}

/** Time until everything still open is cut. `stalledMs` is null while no client waits. */
export function drainLeftMs(
  { drainMaxMs, stallMaxMs = Infinity }: DrainLimits,
  elapsedMs: number,
  stalledMs: number | null
): number {
  return Math.min(drainMaxMs - elapsedMs, stalledMs === null ? Infinity : stallMaxMs - stalledMs)
}

export interface DrainTimeouts extends DrainLimits {
  readonly lingerMs: number
}

/** Lets a drain send the app its stop signal while connections are still open. */
export interface EarlyStop {
  /** Resolves once it is sent. The app gets the drain's `leftMs` in addition to its grace period. */
  readonly signal: (leftMs: number) => Promise<void> | void
  /** For how long after `drainMaxMs` the app may go on closing those connections. */
  readonly extraMs: number
}

/** Shortens the timeouts to fit in `allMs`. */
export function capTimeouts(
  { lingerMs, drainMaxMs, ...rest }: DrainTimeouts,
  allMs: number
): DrainTimeouts {
  const linger = Math.min(lingerMs, allMs)
  return { ...rest, lingerMs: linger, drainMaxMs: Math.min(drainMaxMs, allMs - linger) }
}
