/**
 * Decides whether a regression is the release's fault or an outage. After the rollback, a check reports how
 * the old version fares. This file looks that up in the table of blame (`attemptRows`, where the first
 * matching row gives the action), and moves the analysis to its next state: wait, install the release again
 * (a further attempt), or give a verdict.
 */
import {
  attemptRows,
  judgeAttempt,
  withoutCounting,
  type AttemptRow,
  type OldVersionTest
} from '../../blame/attempts.ts'
import { enter, type Analysis } from './analysis.ts'
import {
  blameFor,
  blameSignalOf,
  isIgnored,
  type AnalysisContext,
  type Conditions
} from './blame.ts'
import { compareWithBaseline, isMeasurable } from './checks/requests/measuring.ts'
import { resemblesOutage, showsUsualErrors } from './checks/requests/gross-failure.ts'
import { areMostWorse, noMembers } from './turns.ts'
import { isSameFinding } from './finding.ts'

/** Whether the version that serves shows the regression; null while that is unknown. */
export type Recovery = 'recovered' | 'affected' | null

/** The node waits this many analysis periods for the old version to recover. */
const outagePeriods = 4
/** If the node alternates between the versions instead, that wait ends after this many attempts. */
const attemptsPerOutage = 24
export const alternatingRow = 'migration-or-outage'
/** In place of a row's name, if a person has ended the wait. */
const byCommand = 'command'
/** The old version serves for this many more windows once it is known to fail. */
const turnWindows = 2

/** Names the row that answers a regression which a check has just found. */
export function withFirstAnswer(analysis: Analysis, context: AnalysisContext): Analysis {
  if (analysis.state !== 'regressed') return analysis

  return { ...analysis, decidedBy: blameFor(blameSignalOf(analysis), context).name }
}

/** Whether the node has rolled back, and waits for the old version before the next attempt. */
export function awaitsOldVersion({ state }: Analysis): boolean {
  return state === 'verifying' || state === 'outage'
}

/** Ends that wait without a result, so the attempt does not count towards the limit. */
export function retryAtOnce(analysis: Analysis): Analysis {
  return { ...enter(withoutCounting(analysis), 'retrying'), decidedBy: byCommand }
}

/** Whether the next attempt is compared with the old version as it is now. */
export function hasNewBaseline(analysis: Analysis): boolean {
  return actionOf(analysis) === 'new-baseline'
}

/** What the table has answered to the last test of the old version. */
export function actionOf({ decidedBy }: Analysis): AttemptRow['action'] | undefined {
  return attemptRows.find(({ name }) => name === decidedBy)?.action
}

/** Call it after each window. In an outage, ends an overdue wait, or alternates to the new version. */
export function followOutage(analysis: Analysis, conditions: Conditions): Analysis {
  const { settings, context } = conditions
  const { state, elapsedMs, attempt, verification } = analysis
  if (state !== 'outage' || elapsedMs < turnWindows * settings.windowMs) return analysis
  // The rows for a standstill say when that wait ends.
  const isTimed = (analysis.declared?.standstill ?? null) === null
  if (isTimed && elapsedMs >= outagePeriods * settings.periodMs)
    return endWait(analysis, conditions)
  const oldVersion = verification?.isAmbiguous === true ? 'unclear' : 'fails'
  const next = judge(analysis, { oldVersion, hasHadTurn: true }, context)
  if (next.state === 'outage') return analysis
  return attempt % attemptsPerOutage === 0 ? endWait(analysis, conditions) : next
}

/** Whether the next attempt begins although the old version has not recovered. */
export function retriesDuringOutage({ state, decidedBy }: Analysis): boolean {
  return state === 'retrying' && (decidedBy === alternatingRow || decidedBy === byCommand)
}

/** Call when the old version serves again after state `regressed`. */
export function afterRollback(analysis: Analysis, context: AnalysisContext): Analysis {
  // A split has already shown that the old version was unaffected.
  if (analysis.method === 'split') return judge(analysis, { oldVersion: 'works' }, context)
  const verification = analysis.verification && { ...analysis.verification, waitMs: 0 }
  return { ...enter(analysis, 'verifying'), verification }
}

/** Takes the old version's result in the states `verifying` and `outage`. */
export function attribute(
  analysis: Analysis,
  recovery: Recovery,
  conditions: Conditions
): Analysis {
  const { settings, context } = conditions
  if (analysis.state !== 'verifying')
    return recovery === 'recovered'
      ? judge(analysis, { oldVersion: 'fails', course: 'ended' }, context)
      : analysis
  if (recovery !== null) {
    const oldVersion = recovery === 'recovered' ? 'works' : 'fails'
    const test = { oldVersion, resemblesOutage: resemblesOutage(analysis, settings) } as const
    return judge(analysis, test, context)
  }
  return analysis.elapsedMs < settings.periodMs
    ? analysis
    : judge(analysis, { oldVersion: 'unclear', course: 'lasting' }, context)
}

/** The old version has not recovered in the time that it was given. */
function endWait(before: Analysis, { settings, context }: Conditions): Analysis {
  const { control } = before
  const next = judge(before, { oldVersion: 'fails', course: 'lasting' }, context)
  // Errors that never ended were not start-up noise, so the next attempt gets no allowance for them.
  const outputs = before.outputs.map((check) => ({ ...check, noisyStart: null }))
  if (!hasNewBaseline(next)) return { ...next, outputs }
  const baseline = isMeasurable(control, settings) ? control : before.baseline
  return { ...next, baseline, outputs: [] }
}

/** Tells the procedure what a check has seen of the old version, and carries out its answer. */
export function judge(
  before: Analysis,
  test: Pick<OldVersionTest, 'oldVersion'> & Partial<OldVersionTest>,
  context: AnalysisContext
): Analysis {
  const signal = blameSignalOf(before)
  const hasUsualErrors = showsUsualErrors(before, test.course === 'lasting')
  const { row, attempts } = judgeAttempt(before, {
    hasUsualErrors,
    signal,
    mayHaveBrokenOld: context.hasReleaseCommand,
    predatesRelease: before.earlierFaults.some((one) => isSameFinding(one, before.finding)),
    areMostWorse: Boolean(before.declared?.worse) && areMostWorse(context.members?.() ?? noMembers),
    isWidened: context.isWidened,
    isCompleted: context.isCompleted,
    isWaived: isIgnored(signal, context),
    ...test
  })
  const state = stateAfter(row, before.state)
  const baseline =
    hasUsualErrors && row.action === 'new-baseline' ? before.control : before.baseline
  return {
    ...(state === before.state ? attempts : enter(attempts, state)),
    baseline,
    decidedBy: row.name
  }
}

function stateAfter({ action, fault }: AttemptRow, state: Analysis['state']): Analysis['state'] {
  if (action === 'roll-back') return fault === 'release' ? 'failed' : 'inconclusive'
  if (action !== 'wait') return 'retrying'
  return fault === 'outage' ? 'outage' : state
}

/**
 * Takes the new version's result in the state `regressed`, if the node keeps that version. Only other
 * nodes and the duration then distinguish a regression from an outage.
 */
export function attributeWithoutRollback(
  before: Analysis,
  recovery: Recovery,
  { settings, context }: Conditions
): Analysis {
  const hasEnded = recovery === 'recovered'
  // The time of a question does not count, since the node may yet roll back.
  const isLasting = before.elapsedMs >= settings.periodMs && before.question === null
  const isShared = context.failsOnOldNodes && !hasEnded
  const { name, action, fault } = blameFor(blameSignalOf(before), context, {
    oldVersion: isShared ? 'fails' : 'untestable',
    symptom: hasEnded ? 'ended' : isLasting && !isShared ? 'lasting' : 'present'
  })
  const analysis = { ...before, decidedBy: name }
  if (fault === 'release') return enter(analysis, 'failed')
  if (action === 'continue') return compareWithBaseline(analysis, settings)
  return fault === 'outage' ? { ...analysis, elapsedMs: 0 } : analysis
}
