/**
 * Follows a regression until it is attributed. It tells the table of blame how the old version
 * fares, and carries out the answer.
 */
import type { AnalysisFacts } from '../../blame/analysis-rows.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { enter, type Analysis } from './analysis.ts'
import { blameFor, blameSignalOf, defaultContext, type AnalysisContext } from './finding.ts'
import { compareWithBaseline, isMeasurable } from './measuring.ts'

/** Whether the version that serves shows the regression; null while that is unknown. */
export type Recovery = 'recovered' | 'affected' | null

export const attemptsMax = 5
/** An outage that lasts this many periods becomes the baseline. */
const outagePeriods = 4

/** Call when the old version serves again after state `regressed`. */
export function afterRollback(analysis: Analysis): Analysis {
  // A split has already shown that the old version was unaffected.
  if (analysis.method === 'split') return confirm(analysis)
  const verification = analysis.verification && { ...analysis.verification, waitMs: 0 }
  return { ...enter(analysis, 'verifying'), verification }
}

/** Takes the old version's result in the states `verifying` and `outage`. */
export function attribute(
  analysis: Analysis,
  recovery: Recovery,
  settings: AnalysisSettings
): Analysis {
  const { state, elapsedMs, control } = analysis
  if (state === 'verifying') {
    if (recovery === 'recovered') return confirm(analysis)
    if (recovery === 'affected') return applyBlame({ ...analysis, confirmations: 0 }, 'fails')
    return elapsedMs < settings.periodMs ? analysis : applyBlame(analysis, 'unclear', 'lasting')
  }
  if (recovery === 'recovered') return applyBlame(analysis, 'fails', 'ended')
  if (elapsedMs < outagePeriods * settings.periodMs) return analysis
  const baseline = isMeasurable(control, settings) ? control : analysis.baseline
  return applyBlame({ ...analysis, baseline, outputs: [] }, 'fails', 'lasting')
}

function confirm(analysis: Analysis): Analysis {
  const { confirmations } = analysis
  const symptom = confirmations > 0 ? 'returned' : 'present'
  return applyBlame({ ...analysis, confirmations: confirmations + 1 }, 'works', symptom)
}

/** Carries out the table's answer on a node that has rolled back. */
export function applyBlame(
  before: Analysis,
  oldVersion: AnalysisFacts['oldVersion'],
  symptom: AnalysisFacts['symptom'] = 'present'
): Analysis {
  const isLastAttempt = before.attempt >= attemptsMax
  const seen = { of: 'old-version', oldVersion, symptom, isLastAttempt } as const
  const { name, action, fault } = blameFor(blameSignalOf(before), seen, defaultContext)
  const analysis = { ...before, decidedBy: name }
  if (fault === 'release') return enter(analysis, 'failed')
  if (action === 'roll-back') return enter(analysis, 'inconclusive')
  if (action !== 'wait') return enter(analysis, 'retrying')
  return analysis.state === 'outage' ? analysis : enter(analysis, 'outage')
}

/**
 * Takes the new version's result in the state `regressed`, if a rollback would lose data. Only other
 * nodes and the duration then distinguish a regression from an outage.
 */
export function attributeWithoutRollback(
  before: Analysis,
  recovery: Recovery,
  settings: AnalysisSettings,
  { failsOnOldNodes }: AnalysisContext
): Analysis {
  const hasEnded = recovery === 'recovered'
  const duration = before.elapsedMs < settings.periodMs ? 'present' : 'lasting'
  const { name, action, fault } = blameFor(
    blameSignalOf(before),
    failsOnOldNodes && !hasEnded
      ? { of: 'old-nodes-too' }
      : { of: 'new-version', symptom: hasEnded ? 'ended' : duration },
    { ...defaultContext, canRollBack: false }
  )
  const analysis = { ...before, decidedBy: name }
  if (fault === 'release') return enter(analysis, 'failed')
  if (action === 'continue') return compareWithBaseline(analysis, settings)
  return fault === 'outage' ? { ...analysis, elapsedMs: 0 } : analysis
}
