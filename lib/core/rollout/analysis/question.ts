/** A regression in spite of which the node keeps the release, blocks the rollout and asks the signers. */
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { enter, type Analysis } from './analysis.ts'
import { blameFor, blameSignalOf, lastingAction, type AnalysisContext } from './blame.ts'
import { wasWorse, withOldVersion } from './replaced-version.ts'
import { describeFinding, endChecks } from './checks/list.ts'

/** Call it after each step of an analysis, which has led from `before` to `analysis`. */
export function followQuestion(
  before: Analysis,
  analysis: Analysis,
  {
    durationMs,
    context: known
  }: { readonly durationMs: number; readonly context: AnalysisContext },
  settings: AnalysisSettings
): Analysis {
  const asked = before.state === 'regressed' ? before.question : null
  // A finding against a rollback is listed in any case, and has no answer.
  if (analysis.state !== 'regressed' || known.isRollback)
    return asked === null ? analysis : { ...analysis, question: null }
  const context = withOldVersion(known, analysis, settings)
  const signal = blameSignalOf(analysis)
  const ageMs = asked === null ? 0 : asked.ageMs + durationMs
  const hasReturned = analysis.confirmations > 0 && signal === 'new-paths'
  const symptom = hasReturned && ageMs < settings.periodMs ? 'returned' : 'lasting'
  const seen = { of: 'new-version', symptom } as const
  const { name, action } = blameFor(signal, seen, context)
  if (action !== 'ask') return asked ? { ...analysis, decidedBy: name, question: null } : analysis
  if (context.isAnswered === true)
    return accept(analysis, blameFor(signal, seen, { ...context, accepted: [signal] }).name)
  const limitMs = lastingAction(signal, context) === 'ask' ? null : settings.periodMs
  const text = `${describeFinding(analysis)}, ${reasonOf(analysis, context)}`
  return { ...analysis, decidedBy: name, question: { text, isGuess: true, ageMs, limitMs } }
}

function reasonOf({ replaced, finding }: Analysis, context: AnalysisContext): string {
  if (replaced === undefined || context.isOldVersionNoBetter !== true) {
    if (context.hasReturnedOnNewRoutes === true)
      return 'on a new route that has also worked, so that a service may be at fault'
    if (context.isHotfix && context.mayBeUsual === true)
      return 'and the node does not go back from a hotfix to see whether that is usual'
    return context.isGross === true || finding?.kind !== 'new-paths'
      ? 'and the node cannot roll back to test the previous version'
      : 'which a crawler can cause too'
  }
  return wasWorse(replaced)
    ? 'but the previous version failed more requests'
    : 'as on the previous version, which never passed'
}

/** Nothing is watched afterwards, since every check would find the accepted regression again. */
function accept(analysis: Analysis, decidedBy: string): Analysis {
  const ended = { declared: null, verification: null, finding: null, route: null }
  return { ...enter(endChecks(analysis), 'passed'), ...ended, decidedBy }
}
