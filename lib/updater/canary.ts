/** Applies the canary analysis to the updater's state. Pure. */
import * as json from '../records/json-format.ts'
import { baselineOf, recordSample, type History } from '../rollout/analysis/baseline.ts'
import { analysisFormat, historyFormat } from '../rollout/analysis/format.ts'
import { emptySample, type Sample } from '../rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../rollout/analysis/settings.ts'
import {
  afterRollback as analysisAfterRollback,
  beginAnalysis,
  compareWithBaseline,
  observeWindow,
  type Analysis
} from '../rollout/analysis/state-machine.ts'
import { afterFailure, afterRollback, type UpdaterState } from './state.ts'

interface Attempt {
  readonly release: string
  readonly previous: string
  /** The time of confirmation, which identifies the attempt. */
  readonly startedMs: number
  readonly analysis: Analysis
}

export interface Canary {
  readonly history: History
  readonly attempt: Attempt | null
}

const attemptFormat = json.object<Attempt>({
  release: ['release', json.string],
  previous: ['previous', json.string],
  startedMs: ['startedMs', json.number],
  analysis: ['analysis', analysisFormat]
})
export const canaryFormat = json.object<Canary>(
  { history: ['history', historyFormat], attempt: ['attempt', json.nullable(attemptFormat)] },
  { v: 1 }
)

/** Stands for the bundled version in place of a release id. */
export const bundledKey = 'bundled'

interface CanaryInput {
  readonly state: UpdaterState
  readonly windows: readonly { release: string; atMs: number; sample: Sample }[]
  readonly settingsOf: (release: string) => AnalysisSettings | null
}

/** Only windows with readings advance the analysis, so it can span many short runs. */
export function advanceCanary(before: Canary, input: CanaryInput): Canary {
  let { history } = before
  for (const { release, sample, atMs } of input.windows) {
    history = recordSample(history, release, sample, atMs)
  }
  let attempt = currentAttempt({ ...before, history }, input)
  const settings = attempt && input.settingsOf(attempt.release)
  for (const { release, sample, atMs } of input.windows) {
    if (attempt === null || settings === null || attempt.analysis.state === 'regressed') break
    const isNew = attempt.analysis.state === 'measuring'
    if (release !== (isNew ? attempt.release : attempt.previous) || atMs < attempt.startedMs)
      continue
    const samples = isNew ? { old: emptySample, new: sample } : { old: sample, new: emptySample }
    const window = { durationMs: settings.windowMs, ...samples }
    attempt = { ...attempt, analysis: observeWindow(attempt.analysis, window, settings) }
  }
  return history === before.history && attempt === before.attempt ? before : { history, attempt }
}

function currentAttempt(
  { history, attempt }: Canary,
  { state, settingsOf }: CanaryInput
): Attempt | null {
  const { current } = state
  if (attempt !== null && (current?.id ?? bundledKey) === attempt.previous) {
    const { analysis } = attempt
    if (analysis.state === 'regressed')
      return { ...attempt, analysis: analysisAfterRollback(analysis) }
    return analysis.state === 'measuring' ? null : attempt
  }
  if (current === null || current.confirmedMs === null) return attempt
  const last = attempt?.release === current.id ? attempt : null
  if (last?.startedMs === current.confirmedMs) return attempt
  const settings = settingsOf(current.id)
  if (settings === null || settings.policy === 'off' || state.rollback !== null) return null
  const previous = state.previous?.id ?? bundledKey
  const begun = beginAnalysis(last?.analysis ?? null, baselineOf(history, previous), settings)
  const analysis = compareWithBaseline(begun, settings)
  return { release: current.id, previous, startedMs: current.confirmedMs, analysis }
}

/** Rolls back a regression, and fails a release that regressed twice. Idempotent. */
export function applyVerdict(
  state: UpdaterState,
  { attempt }: Canary,
  hasBundled: boolean
): UpdaterState {
  if (attempt === null) return state
  const { release, startedMs, analysis } = attempt
  if (analysis.state === 'regressed' && state.current?.id === release) {
    return afterRollback(state, hasBundled)
  }
  if (analysis.state !== 'failed') return state
  return [1, 2]
    .map((count) => `regression ${startedMs} ${count}`)
    .filter((id) => !state.failures.some((failure) => failure.id === id))
    .reduce((next, id) => afterFailure(next, { id, release, cause: 'health' }, hasBundled), state)
}
