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
/** If the versions take turns instead, this many attempts last at least as long. */
const attemptsPerOutage = 24
export const alternatingRow = 'migration-or-outage'
/** In place of a row's name, if a person has ended the wait. */
const byCommand = 'command'
/** The old version serves for this many more windows once it is known to fail. */
const turnWindows = 2

export function countedAttempts({ attempt, uncountedAttempts }: Analysis): number {
  return attempt - uncountedAttempts
}

/** Whether the node has rolled back, and waits for the old version before the next attempt. */
export function awaitsOldVersion({ state }: Analysis): boolean {
  return state === 'verifying' || state === 'outage'
}

/** Ends that wait without a result, so the attempt does not count towards the limit. */
export function retryAtOnce(analysis: Analysis, decidedBy = byCommand): Analysis {
  const uncountedAttempts = analysis.uncountedAttempts + 1
  return { ...enter(analysis, 'retrying'), uncountedAttempts, decidedBy }
}

/** Call it after each window. Gives the new version its turn in an outage, if the table says so. */
export function followOutage(
  analysis: Analysis,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const { state, elapsedMs, attempt, verification } = analysis
  if (state !== 'outage' || elapsedMs < turnWindows * settings.windowMs) return analysis
  const oldVersion = verification?.isAmbiguous === true ? 'unclear' : 'fails'
  const seen = { of: 'old-version', oldVersion, symptom: 'present', isLastAttempt: false } as const
  const { name, action } = blameFor(blameSignalOf(analysis), seen, context)
  if (action !== 'retry') return analysis
  return attempt % attemptsPerOutage === 0
    ? acceptOutage(analysis, settings)
    : retryAtOnce(analysis, name)
}

/** Whether the next attempt begins although the old version has not recovered. */
export function retriesDuringOutage({ state, decidedBy }: Analysis): boolean {
  return state === 'retrying' && (decidedBy === alternatingRow || decidedBy === byCommand)
}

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
  const { state, elapsedMs } = analysis
  if (state === 'verifying') {
    if (recovery === 'recovered') return confirm(analysis)
    if (recovery === 'affected') return applyBlame({ ...analysis, confirmations: 0 }, 'fails')
    return elapsedMs < settings.periodMs ? analysis : applyBlame(analysis, 'unclear', 'lasting')
  }
  if (recovery === 'recovered') return applyBlame(analysis, 'fails', 'ended')
  return elapsedMs < outagePeriods * settings.periodMs ? analysis : acceptOutage(analysis, settings)
}

/** The next attempt is compared with the old version as it is now. */
function acceptOutage(analysis: Analysis, settings: AnalysisSettings): Analysis {
  const { control } = analysis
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
  const isLastAttempt = countedAttempts(before) >= attemptsMax
  const seen = { of: 'old-version', oldVersion, symptom, isLastAttempt } as const
  const { name, action, fault } = blameFor(blameSignalOf(before), seen, defaultContext)
  const analysis = { ...before, decidedBy: name }
  if (fault === 'release') return enter(analysis, 'failed')
  if (action === 'roll-back') return enter(analysis, 'inconclusive')
  if (action !== 'wait') return enter(analysis, 'retrying')
  return analysis.state === 'outage' ? analysis : enter(analysis, 'outage')
}

/**
 * Takes the new version's result in the state `regressed`, if the node keeps that version. Only other
 * nodes and the duration then distinguish a regression from an outage.
 */
export function attributeWithoutRollback(
  before: Analysis,
  recovery: Recovery,
  settings: AnalysisSettings,
  { failsOnOldNodes, isRollback }: AnalysisContext
): Analysis {
  const hasEnded = recovery === 'recovered'
  const duration = before.elapsedMs < settings.periodMs ? 'present' : 'lasting'
  const { name, action, fault } = blameFor(
    blameSignalOf(before),
    failsOnOldNodes && !hasEnded
      ? { of: 'old-nodes-too' }
      : { of: 'new-version', symptom: hasEnded ? 'ended' : duration },
    { ...defaultContext, isRollback, canRollBack: false }
  )
  const analysis = { ...before, decidedBy: name }
  if (fault === 'release') return enter(analysis, 'failed')
  if (action === 'continue') return compareWithBaseline(analysis, settings)
  return fault === 'outage' ? { ...analysis, elapsedMs: 0 } : analysis
}
