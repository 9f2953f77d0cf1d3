/** Restart backoff and crash loop detection. */
import type { Backoff } from '../base/backoff.ts'

/** Three exits within this time are a crash loop. */
const crashWindowMs = 60_000
const crashesMax = 3
/** A process that exits sooner has done no work, whatever its exit code. */
export const shortestRunMs = 3_000

/** The delay before a restart: 1, 2, 4 … 60 s. */
export const defaultBackoff: Backoff = { leastMs: 1_000, mostMs: 60_000 }

/** Drops the exits older than a minute. Setting the clock back drops none. */
export function recentExits(exits: readonly number[], nowMs: number): readonly number[] {
  return exits.filter((ms) => nowMs - ms < crashWindowMs)
}

export function recordExit(exits: readonly number[], nowMs: number): readonly number[] {
  return [...recentExits(exits, nowMs), nowMs].slice(-16)
}

/**
 * Whether a process may have exited in order to be replaced, as queue workers do after a number of
 * jobs. Such an exit is planned if the process was also healthy.
 */
export function isCleanExit(code: number | null, ranMs: number): boolean {
  return code === 0 && ranMs >= shortestRunMs
}

export function isCrashLoop(exits: readonly number[]): boolean {
  return exits.length >= crashesMax
}
