/**
 * Lists the checks of the canary analysis, and calls each of their hooks in order. A finding is a regression
 * that a check has found. The first one stops the later checks.
 */
import { cutOffCheck } from './cut-off.ts'
import { declaredCheck } from './declared/observe.ts'
import { processCheck } from './processes/check.ts'
import { grossCheck, requestCheck, requestRegressions } from './requests/check.ts'
import { resourceCheck } from './resources.ts'
import { verifyCheck } from './verify.ts'
import type { Analysis, CheckStates } from '../analysis.ts'
import type { AttemptStart, Check, CheckWindow, Regressions } from './check.ts'
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import { redirectCheck } from './redirects.ts'
import { jobCheck } from './scheduled-jobs.ts'

/** An earlier check's finding takes precedence. That of requests comes last, since it gives the pass. */
export const checks: readonly Check[] = [
  verifyCheck,
  cutOffCheck,
  grossCheck,
  declaredCheck,
  resourceCheck,
  redirectCheck,
  jobCheck,
  processCheck,
  requestCheck
]

export function beginChecks(start: AttemptStart, settings: AnalysisSettings): CheckStates {
  return Object.assign({}, ...checks.map(({ begin }) => begin?.(start, settings))) as CheckStates
}

export function observeChecks(before: Analysis, window: CheckWindow, index = 0): Analysis {
  const check = checks[index]
  if (check === undefined || before.finding !== null) return before
  const observed = check.observe?.(before, window) ?? before
  const judged = observeChecks(observed, window, index + 1)
  return check.review?.(observed, judged, window) ?? judged
}

export function endChecks(analysis: Analysis): Analysis {
  const states = checks.map(({ end }) => end?.(analysis))
  return Object.assign({}, analysis, ...states, { question: null }) as Analysis
}

/** The handlers of the check that has made the finding; by default, those of the check of requests. */
export function regressionsOf(analysis: Analysis): Omit<Regressions, 'isOwn'> {
  const owner = checks.find(({ regressions }) => regressions?.isOwn(analysis))
  return owner?.regressions ?? requestRegressions
}

/** What blocks the rollout, in words. */
export function blockReasonOf(analysis: Analysis): string | null {
  const { question, finding } = analysis
  if (question !== null || finding !== null) return question?.text ?? null
  return checks.reduce<string | null>((text, { hold }) => text ?? hold?.(analysis) ?? null, null)
}

/** The finding in words, without the name of a route unless that is given. */
export function describeFinding(analysis: Analysis, route = 'one route'): string | null {
  return analysis.finding && regressionsOf(analysis).describe(analysis, analysis.finding, route)
}
