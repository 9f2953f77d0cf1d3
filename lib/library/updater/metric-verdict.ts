/** Translates between the updater's state and the analysis of its metrics. Pure. */
import { bundledKey, type Versions } from '../subscribe/metrics/canary.ts'
import type { MetricVerdict } from '../subscribe/metrics/monitor.ts'
import { afterFailure, afterRollback, lastConfirmed, type UpdaterState } from './state.ts'

export function versionsOf(state: UpdaterState): Versions {
  const { current, previous, rollback, streak } = state
  return {
    running: lastConfirmed(state)?.id ?? bundledKey,
    previous: previous?.id ?? bundledKey,
    sinceMs: current?.confirmedMs ?? null,
    isRollback: rollback !== null,
    hasRun: current?.hasRun,
    streak
  }
}

/** Rolls back a regression, and records the failures that are new. Idempotent. */
export function applyVerdict(
  state: UpdaterState,
  verdict: MetricVerdict | null,
  hasBundled: boolean
): UpdaterState {
  if (verdict === null) return state
  const { release, failures, message } = verdict
  if (failures.length === 0)
    return state.current?.id === release ? afterRollback(state, hasBundled) : state
  return failures
    .filter((id) => !state.failures.some((failure) => failure.id === id))
    .reduce(
      (next, id) =>
        afterFailure(
          next,
          { id, release, cause: 'health', message, isRegression: true },
          hasBundled
        ),
      state
    )
}
