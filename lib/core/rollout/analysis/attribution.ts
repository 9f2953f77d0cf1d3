/**
 * Follows a regression until it is attributed. It tells the table of blame how the old version
 * fares, and carries out the answer.
 */
import { analysisRows, type AnalysisFacts, type AnalysisRow } from '../../blame/analysis-rows.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { enter, type Analysis } from './analysis.ts'
import { blameFor, blameSignalOf, type AnalysisContext } from './finding.ts'
import { compareWithBaseline, isMeasurable } from './measuring.ts'

/** Whether the version that serves shows the regression; null while that is unknown. */
export type Recovery = 'recovered' | 'affected' | null

export const attemptsMax = 5
/** The node waits this many periods for the old version to recover. */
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

export function isLastAttempt(analysis: Analysis): boolean {
  return countedAttempts(analysis) >= attemptsMax
}

/** Names the row that answers a regression which a check has just found. */
export function withFirstAnswer(analysis: Analysis, context: AnalysisContext): Analysis {
  if (analysis.state !== 'regressed') return analysis
  const seen = { of: 'new-version', symptom: 'present' } as const
  return { ...analysis, decidedBy: blameFor(blameSignalOf(analysis), seen, context).name }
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

/** Whether the next attempt is compared with the old version as it is now. */
export function hasNewBaseline({ decidedBy }: Analysis): boolean {
  return analysisRows.some(({ name, action }) => name === decidedBy && action === 'new-baseline')
}

/** Call it after each window. Ends the wait in an outage, or gives the new version its turn. */
export function followOutage(
  analysis: Analysis,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const { state, elapsedMs, attempt, verification } = analysis
  if (state !== 'outage' || elapsedMs < turnWindows * settings.windowMs) return analysis
  // The rows for a standstill say when that wait ends.
  const isTimed = (analysis.declared?.standstill ?? null) === null
  if (isTimed && elapsedMs >= outagePeriods * settings.periodMs)
    return endWait(analysis, settings, context)
  const oldVersion = verification?.isAmbiguous === true ? 'unclear' : 'fails'
  const seen = { of: 'ongoing-outage', oldVersion, isLastAttempt: isLastAttempt(analysis) } as const
  const { name, action } = blameFor(blameSignalOf(analysis), seen, context)
  if (action !== 'retry') return analysis
  return attempt % attemptsPerOutage === 0
    ? endWait(analysis, settings, context)
    : retryAtOnce(analysis, name)
}

/** Whether the next attempt begins although the old version has not recovered. */
export function retriesDuringOutage({ state, decidedBy }: Analysis): boolean {
  return state === 'retrying' && (decidedBy === alternatingRow || decidedBy === byCommand)
}

/** Call when the old version serves again after state `regressed`. */
export function afterRollback(analysis: Analysis, context: AnalysisContext): Analysis {
  // A split has already shown that the old version was unaffected.
  if (analysis.method === 'split') return confirm(analysis, context)
  const verification = analysis.verification && { ...analysis.verification, waitMs: 0 }
  return { ...enter(analysis, 'verifying'), verification }
}

/** Takes the old version's result in the states `verifying` and `outage`. */
export function attribute(
  analysis: Analysis,
  recovery: Recovery,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const { state, elapsedMs } = analysis
  if (state === 'verifying') {
    if (recovery === 'recovered') return confirm(analysis, context)
    if (recovery === 'affected')
      return applyBlame({ ...analysis, confirmations: 0 }, context, 'fails')
    return elapsedMs < settings.periodMs
      ? analysis
      : applyBlame(analysis, context, 'unclear', 'lasting')
  }
  return recovery === 'recovered' ? applyBlame(analysis, context, 'fails', 'ended') : analysis
}

function predatesRelease({ signal, earlierFaults }: Analysis): boolean {
  return signal !== null && earlierFaults.includes(signal)
}

/** The old version has not recovered in the time that it was given. */
function endWait(before: Analysis, settings: AnalysisSettings, context: AnalysisContext): Analysis {
  const { control } = before
  const seen = {
    of: 'lasting-outage',
    isLastAttempt: isLastAttempt(before),
    predatesRelease: predatesRelease(before)
  } as const
  const row = blameFor(blameSignalOf(before), seen, context)
  // Output that never ends is no noise of a start, which the next attempt might repeat.
  const outputs = before.outputs.map((check) => ({ ...check, noisyStart: null }))
  if (row.action !== 'new-baseline') return carryOut({ ...before, outputs }, row)
  const baseline = isMeasurable(control, settings) ? control : before.baseline
  return carryOut({ ...before, baseline, outputs: [] }, row)
}

function confirm(analysis: Analysis, context: AnalysisContext): Analysis {
  const { confirmations } = analysis
  const symptom = confirmations > 0 ? 'returned' : 'present'
  return applyBlame({ ...analysis, confirmations: confirmations + 1 }, context, 'works', symptom)
}

/** Carries out the table's answer on a node that has rolled back. */
export function applyBlame(
  before: Analysis,
  context: AnalysisContext,
  oldVersion: AnalysisFacts['oldVersion'],
  symptom: AnalysisFacts['symptom'] = 'present'
): Analysis {
  const seen = {
    of: 'old-version',
    oldVersion,
    symptom,
    isLastAttempt: isLastAttempt(before),
    // A later attempt has already been compared with the old version in that incident.
    predatesRelease: before.attempt === 1 && predatesRelease(before)
  } as const
  return carryOut(before, blameFor(blameSignalOf(before), seen, context))
}

export function carryOut(before: Analysis, { name, action, fault }: AnalysisRow): Analysis {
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
  context: AnalysisContext
): Analysis {
  const hasEnded = recovery === 'recovered'
  const duration = before.elapsedMs < settings.periodMs ? 'present' : 'lasting'
  const { name, action, fault } = blameFor(
    blameSignalOf(before),
    context.failsOnOldNodes && !hasEnded
      ? { of: 'old-nodes-too' }
      : { of: 'kept-version', symptom: hasEnded ? 'ended' : duration },
    context
  )
  const analysis = { ...before, decidedBy: name }
  if (fault === 'release') return enter(analysis, 'failed')
  if (action === 'continue') return compareWithBaseline(analysis, settings)
  return fault === 'outage' ? { ...analysis, elapsedMs: 0 } : analysis
}
