/**
 * Pure rules for a confirmed version that keeps exiting with an error code. For a command-line tool that is
 * normal, so it is ignored. A long-running program is rolled back, and the version becomes the `suspect`. If
 * the previous version stays up, the suspect has failed. If not, the cause is an outage and the suspect
 * returns.
 */

import { HOUR, MINUTE } from '../../core/base/units.ts'
import {
  afterRollback,
  isOnTrial,
  streakMax,
  type FailureDraft,
  type RunEnd,
  type RunFacts,
  type UpdaterState
} from './state.ts'

/** A program counts as a tool again after this many runs that ended cleanly within a minute. */
const toolRuns = 2
/** After an outage, the release's error exits cause no rollback for this long, since the outage may go on. */
const excusedMs = HOUR

/** A program that stays online is meant to stay up, until its runs show otherwise. */
export function isMeantToStayUp({ briefRuns }: UpdaterState, staysOnline: boolean): boolean {
  return staysOnline && (briefRuns ?? 0) < toolRuns
}

/** Call after `afterRun`, which has added the run to `streak`, the count of bad ends in a row. */
export function afterExit(before: UpdaterState, end: RunEnd, facts: ExitFacts): UpdaterState {
  if (!facts.staysOnline) return before
  const state = withRunLength(before, end, facts)
  const { current, suspect, streak } = state
  const isMeant = isMeantToStayUp(state, true)
  if (suspect !== undefined) {
    if (isMeant && end !== 'error' && end !== 'crash') return state
    const excused = { ...suspect.version, excusedUntilMs: facts.atMs + excusedMs }
    return { ...state, suspect: undefined, staged: state.staged ?? excused }
  }
  const isLoop = end === 'error' && isMeant && (streak?.bad ?? 0) >= streakMax
  if (!isLoop || current === null || isOnTrial(state)) return state
  if (facts.atMs < (current.excusedUntilMs ?? 0)) return state
  const back = afterRollback(state, facts.hasBundled)
  const provenMs = Math.max(MINUTE, 2 * (facts.ranMs ?? 0))
  return back === state ? state : { ...back, suspect: { version: current, provenMs } }
}

export interface ExitFacts extends RunFacts {
  readonly staysOnline: boolean
  readonly hasBundled: boolean
  /** How long a run has lasted that ended with an error code. */
  readonly ranMs?: number | undefined
}

/** A daemon that closes the updater before it exits with an error has ended as badly as any other. */
export function effectiveEnd(state: UpdaterState, end: RunEnd, facts: ExitFacts): RunEnd {
  // A tool closes it too, so a long run must have shown what the program is.
  const isKnownToStayUp = end === 'late' || (state.briefRuns ?? toolRuns) < toolRuns
  const isClosed = end === 'ok' || end === 'late'
  const isError = isClosed && facts.exitCode !== undefined && !isOnTrial(state)
  return isError && facts.staysOnline && isKnownToStayUp ? 'error' : end
}

function withRunLength(state: UpdaterState, end: RunEnd, { exitCode }: ExitFacts): UpdaterState {
  if (end === 'late') return { ...state, briefRuns: 0 }
  // A daemon may exit in order to start an update.
  if (end !== 'ok' || exitCode !== undefined || state.staged !== null) return state
  return { ...state, briefRuns: Math.min(toolRuns, (state.briefRuns ?? toolRuns) + 1) }
}

/** The failure to record once the previous version has stayed up for `ranMs`, or null. */
export function failureAfter({ suspect }: UpdaterState, ranMs: number): FailureDraft | null {
  if (suspect === undefined || ranMs < suspect.provenMs) return null
  return { release: suspect.version.id, cause: 'crash' }
}
