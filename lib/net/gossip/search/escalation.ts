/** The escalation schedule of the search for withheld statements. */
import { HOUR, MINUTE } from '../../../core/base/units.ts'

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
  readonly step: number
  readonly dueMs: number | null
}

export const idleSearch: SearchState = { step: 0, dueMs: null }

/** Starts a search with its first step due immediately. A running search is unchanged. */
export function beginSearch(state: SearchState, nowMs: number): SearchState {
  return state.dueMs === null ? { step: 0, dueMs: nowMs } : state
}

/**
 * Advances if a step is due, but never by more than one, even after a suspend. Starts over an hour
 * after the last step (S37, S39, S40).
 */
export function advanceSearch(
  state: SearchState,
  nowMs: number
): { readonly state: SearchState; readonly step: SearchStep | null } {
  const { dueMs } = state
  if (dueMs === null || nowMs < dueMs) return { state, step: null }
  // Always in the range 1 to 6.
  const step = ((state.step % lastStep) + 1) as SearchStep
  return {
    state: { step, dueMs: nowMs + (step === lastStep ? restartDelayMs : stepIntervalMs) },
    step
  }
}
