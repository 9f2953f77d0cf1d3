/**
 * Drain limits for the time in which no process serves. New clients then wait for the drain to end,
 * so these limits count from the arrival of the first of them.
 */

/** After this long, connections that would never end by themselves are closed. */
export const busyCloseMs = 3_000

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
