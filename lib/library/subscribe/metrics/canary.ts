/** Applies the canary analysis to the updater's state. Pure. */
import {
  followInstallation,
  observedRelease,
  observeTraffic,
  recordWindow,
  withoutSplit,
  type Canary,
  type Installation
} from '../../core/rollout/analysis/driver.ts'
import type { Sample } from '../../core/rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../../core/rollout/plan/analysis-settings.ts'
import { afterFailure, afterRollback, lastConfirmed, type UpdaterState } from './state.ts'
import type { Comparison } from '../../core/rollout/analysis/compare-runs.ts'

/** Stands for the bundled version in place of a release id. */
export const bundledKey = 'bundled'

interface CanaryInput extends Pick<Installation, 'precedent'> {
  readonly state: UpdaterState
  readonly windows: readonly { release: string; atMs: number; sample: Sample }[]
  readonly settingsOf: (release: string) => AnalysisSettings | null
}

/** Only windows with readings advance the analysis, so it can span many short runs. */
export function advanceCanary(before: Canary, input: CanaryInput): Canary {
  let canary = before
  for (const { release, sample, atMs } of input.windows) {
    canary = recordWindow(canary, { durationMs: 0, samples: new Map([[release, sample]]) }, atMs)
  }
  let attempt = followInstallation(canary, installationOf(input))
  const settings = attempt && input.settingsOf(attempt.release)
  if (attempt !== null && settings !== null) {
    attempt = withoutSplit(attempt, settings)
    for (const { release, sample, atMs } of input.windows) {
      if (attempt.analysis.state === 'regressed') break
      if (release !== observedRelease(attempt) || atMs < attempt.id) continue
      const window = { durationMs: settings.windowMs, samples: new Map([[release, sample]]) }
      attempt = observeTraffic(attempt, window, settings)
    }
  }
  return attempt === canary.attempt ? canary : { ...canary, attempt }
}

/** A version counts from its confirmation, whose time is the attempt's id. */
function installationOf({ state, settingsOf, precedent }: CanaryInput): Installation {
  const running = lastConfirmed(state)?.id ?? bundledKey
  const id = state.rollback === null ? (state.current?.confirmedMs ?? null) : null
  const settings = id === null ? null : settingsOf(running)
  const previous = state.previous?.id ?? bundledKey
  const upgrade =
    id === null || settings === null ? null : { release: running, previous, id, settings }
  return { running, upgrade, precedent }
}

/** Rolls back a regression, and fails a release that regressed twice. Idempotent. */
export function applyVerdict(
  state: UpdaterState,
  { attempt }: Canary,
  hasBundled: boolean
): UpdaterState {
  if (attempt === null) return state
  const { release, id: startedMs, analysis } = attempt
  if (analysis.state === 'regressed' && state.current?.id === release) {
    return afterRollback(state, hasBundled)
  }
  if (analysis.state !== 'failed') return state
  return [1, 2]
    .map((count) => `regression ${startedMs} ${count}`)
    .filter((id) => !state.failures.some((failure) => failure.id === id))
    .reduce((next, id) => afterFailure(next, { id, release, cause: 'health' }, hasBundled), state)
}

/** Fails a version whose runs are certainly worse. Idempotent. */
export function applyComparison(
  state: UpdaterState,
  comparison: Comparison | null,
  hasBundled: boolean
): UpdaterState {
  const { current, failures } = state
  if (comparison?.result !== 'regressed' || current === null) return state
  const id = `regression ${current.confirmedMs}`
  if (failures.some((failure) => failure.id === id)) return state
  return afterFailure(state, { id, release: current.id, cause: 'health' }, hasBundled)
}
