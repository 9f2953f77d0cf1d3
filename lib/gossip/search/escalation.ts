/** The escalation schedule of the search for withheld statements. */
import { HOUR, MINUTE } from '../../base/units.ts'

/** Search steps, least disruptive first. */
export type SearchStep = 1 | 2 | 3 | 4 | 5 | 6

const lastStep = 6
/** Time allowed for each step to take effect. */
const stepIntervalMs = 5 * MINUTE
/** Pause after the last step, so that an isolated node keeps trying without constant churn. */
const restartDelayMs = HOUR

/** `dueMs` is the monotonic time of the next step, or null if no search is running. */
export interface SearchState {
  /** The last step taken, or 0. */
  readonly rung: number
  readonly dueMs: number | null
}

export const idleSearch: SearchState = { rung: 0, dueMs: null }

/** Starts a search with its first step due immediately. A running search is unchanged. */
export function beginSearch(state: SearchState, nowMs: number): SearchState {
  return state.dueMs === null ? { rung: 0, dueMs: nowMs } : state
}

/**
 * Advances if a step is due, but never by more than one, even after a suspend. Starts over an hour
 * after the last step (S37, S39, S40).
 */
export function advanceSearch(
  state: SearchState,
  nowMs: number
): { readonly ladder: SearchState; readonly rung: SearchStep | null } {
  const { dueMs } = state
  if (dueMs === null || nowMs < dueMs) return { ladder: state, rung: null }
  // Always in the range 1 to 6.
  const step = ((state.rung % lastStep) + 1) as SearchStep
  return {
    ladder: { rung: step, dueMs: nowMs + (step === lastStep ? restartDelayMs : stepIntervalMs) },
    rung: step
  }
}
