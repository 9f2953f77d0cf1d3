/** Restart backoff and crash loop detection. The launcher loads this file, so it has no imports. */

/** Three exits within this time are a crash loop. */
const crashWindowMs = 60_000
const crashesMax = 3

/** Minimum and maximum delay before a restart. */
export interface Backoff {
  readonly leastMs: number
  readonly mostMs: number
}

export const defaultBackoff: Backoff = { leastMs: 1_000, mostMs: 60_000 }

/** Adds an exit and drops those older than a minute. Setting the clock back drops none. */
export function recordExit(exits: readonly number[], nowMs: number): readonly number[] {
  return [...exits.filter((ms) => nowMs - ms < crashWindowMs), nowMs].slice(-16)
}

export function isCrashLoop(exits: readonly number[]): boolean {
  return exits.length >= crashesMax
}

/** Delay before restart number `count` (from 1): 1, 2, 4 … 60 s by default. */
export function backoffMs(count: number, backoff: Backoff = defaultBackoff): number {
  const doublings = Math.min(Math.max(0, count - 1), 16)
  return Math.min(backoff.mostMs, backoff.leastMs * 2 ** doublings)
}
