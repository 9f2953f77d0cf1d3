/**
 * Judges changed environment variables by traffic: runs the canary analysis, with shorter times, to compare
 * the app under the new values with its own recent past.
 */
import { MINUTE, SECOND } from '../base/units.ts'
import { hasPassed, type Analysis } from '../rollout/analysis/analysis.ts'
import { samplesOf, surveyOf, type History } from '../rollout/analysis/baseline.ts'
import { beginAnalysis, type Canary } from '../rollout/analysis/driver.ts'
import { beginOutputChecks } from '../rollout/analysis/checks/processes/error-output.ts'
import { blameSignalOf, type AnalysisContext } from '../rollout/analysis/blame.ts'
import {
  beginActivityCheck,
  isIdlenessUndecided,
  slowStartMs
} from '../rollout/analysis/checks/processes/idle-workers.ts'
import { isMeasurable } from '../rollout/analysis/checks/requests/measuring.ts'
import { userOutcomes, type Sample } from '../rollout/analysis/sample.ts'
import { minBadRequests } from '../rollout/analysis/checks/requests/request-signals.ts'
import type { AnalysisSettings } from '../rollout/plan/analysis-settings.ts'
import { isFailingGrossly } from '../rollout/analysis/checks/requests/gross-failure.ts'

/** `idle`: a worker has fallen idle, which an empty queue causes too. */
export type TrialOutcome = 'pending' | 'passed' | 'failed' | 'idle'

/** How the app fares with the previous values. `recovered`: it has failed with them too, but no longer. */
export type PreviousOutcome = 'pending' | 'works' | 'fails' | 'recovered'

/** New values have no rollout and no release command, and the previous values can always return. */
export const variablesContext: AnalysisContext = {
  canRollBack: true,
  isCompleted: false,
  isWidened: false,
  isOutageFix: false,
  widenAgeMs: Infinity,
  failsOnOldNodes: false,
  // New values may log everybody out.
  accepted: ['redirects'],
  isHotfix: false,
  isRollback: false,
  hasReleaseCommand: false
}

/** An app that cannot be measured passes once it has printed no errors and failed no request for this time. */
const quietMs = 30 * SECOND
export const trialWindowMs = 5 * SECOND
const maxErrorShare = 0.4

/**
 * The margins and metrics are those of the installed release's plan. A person waits for the verdict,
 * so the times are shorter: values that do not look worse pass after one minute.
 */
export function trialSettings(release: AnalysisSettings): AnalysisSettings {
  const results = [{ afterMs: MINUTE, requests: 0, warmWindows: 5 }]
  const maxWarmUpMs = Math.min(5 * MINUTE, Math.max(quietMs, release.maxWarmUpMs))
  return {
    ...release,
    policy: release.policy === 'require' ? 'prefer' : release.policy,
    splitPpm: 0,
    // The previous values are not tested, so a crawler could not be ruled out.
    ignoredKinds: ['new-paths'],
    windowMs: trialWindowMs,
    watchWindowMs: 40 * SECOND,
    minWarmUpMs: quietMs,
    maxWarmUpMs,
    periodMs: maxWarmUpMs + 3 * MINUTE,
    extendedMs: maxWarmUpMs + 3 * MINUTE,
    firstResults: results,
    laterResults: results,
    retryResults: results,
    watchMs: 0
  }
}

/** Compares with the app's present errors, unless those are so frequent that wrong values would not show. */
function baselineOf(history: History, release: string): Sample {
  const { usual, present } = surveyOf(history, release)
  return present.errors >= maxErrorShare * present.requests ? usual : present
}

/** `releases` are the installed one, and then its predecessor, whose traffic serves if it has too little. */
export function beginTrialAnalysis(
  { history, usage, activities }: Omit<Canary, 'attempt'>,
  releases: readonly [string, ...string[]],
  settings: AnalysisSettings,
  verifies = false
): Analysis {
  const [installed] = releases
  const baselines = releases.map((release) => baselineOf(history, release))
  const baseline =
    baselines.find((sample) => isMeasurable(sample, settings)) ?? baselineOf(history, installed)
  return beginAnalysis(null, baseline, settings, {
    isFirstStage: false,
    isFirstNode: false,
    inputs: { verifies, isCompared: true },
    states: {
      outputs: beginOutputChecks(samplesOf(usage, installed), true),
      activity: beginActivityCheck(samplesOf(activities, installed), settings)
    }
  })
}

export function trialOutcome(analysis: Analysis, settings: AnalysisSettings): TrialOutcome {
  const { state, question, outputs, activity } = analysis
  if (state === 'regressed') return blameSignalOf(analysis) === 'idle' ? 'idle' : 'failed'
  if (question !== null || isFailingGrossly(analysis, settings)) return 'pending'
  if (activity !== null && (activity.ageMs < slowStartMs || isIdlenessUndecided(activity)))
    return 'pending'
  const isCalm = outputs.every(({ ageMs, rises, lines }) => ageMs >= quietMs && rises + lines === 0)
  const dueMs = Math.min((analysis.gross?.failedMs ?? 0) + quietMs, settings.periodMs)
  const hasHadTime =
    state === 'passed' || analysis.ageMs >= dueMs || analysis.baseline.requests === 0
  return hasPassed(analysis) && isCalm && hasHadTime ? 'passed' : 'pending'
}

/** For an analysis that has regressed, and has since watched the previous values. */
export function previousOutcome({ state, confirmations }: Analysis): PreviousOutcome {
  if (state === 'retrying') return confirmations > 0 ? 'works' : 'recovered'
  return state === 'outage' ? 'fails' : 'pending'
}

/** After a crash, an outage may show only in requests. Null while those are too few to tell. */
export function failsMostRequests(sample: Sample): boolean | null {
  const { good, bad } = userOutcomes(sample)
  return good + bad < minBadRequests ? null : bad > good
}
