/** The check for a gross failure. It acts once it has lasted, and once it is this node's turn. */
import { choosingRow } from '../../../../blame/turn-rows.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { hasPassed, type Analysis } from '../../analysis.ts'
import { withFirstAnswer } from '../../attribution.ts'
import { goesBack, type AnalysisContext } from '../../blame.ts'
import {
  hasFreshFailures,
  isFailingGrossly,
  recoveryWindows,
  withGrossFinding,
  beginGrossCheck,
  followStreaks,
  grossFormat,
  dueFailure
} from './gross-failure.ts'
import { compareWithBaseline } from './measuring.ts'
import { awaitTest, noMembers } from '../../turns.ts'
import { withOldVersion } from '../../replaced-version.ts'
import type { Check, CheckWindow } from '../check.ts'
import * as json from '../../../../records/json-format.ts'

/** Null if the node does not, or no longer, look for a gross failure. */
const format = json.struct({ gross: json.orNull(grossFormat) })

type GrossState = json.Infer<typeof format>

declare module '../../analysis.ts' {
  interface CheckStates extends GrossState {}
}

export const grossCheck: Check<GrossState> = {
  format,
  begin: ({ isCompared, retried }, settings) => ({
    gross: isCompared ? beginGrossCheck(retried, settings) : null
  }),
  observe: followStreaks,
  review: answerGrossFailure,
  isWatching: ({ gross }) => gross !== null,
  needsShortWindows: hasFreshFailures,
  end: () => ({ gross: null })
}

/**
 * `before` has the streaks of a window, and `judged` also what the other checks make of that window. While
 * the node waits for another member, they do not get it.
 */
function answerGrossFailure(
  before: Analysis,
  judged: Analysis,
  window: CheckWindow,
  settings: AnalysisSettings
): Analysis {
  const failure = dueFailure(
    before,
    { ...window, hasRegressed: judged.state === 'regressed' },
    settings
  )
  // Short outages add up to a regression on all members at once, which must take turns then too.
  const mayBecomeGross =
    isFailingGrossly(before, settings) ||
    (hasFreshFailures(before, settings) && window.durationMs > 2 * settings.windowMs)
  if (
    failure === null &&
    judged.state === 'regressed' &&
    before.gross?.isUnsteady &&
    mayBecomeGross
  )
    return before
  if (failure === null) {
    if (!before.gross?.isWaiting) return withEndOfWatch(judged, settings)
    return isFailingGrossly(before, settings) ? before : endWait(before, window.context, settings)
  }
  const found = waitingIf(false, withGrossFinding(before, failure, judged))
  const context = withOldVersion(window.context, found, settings)
  if (goesBack(found, context)) {
    // An outage that comes and goes is older than its present failure.
    const presentMs = before.ageMs - failure[1].onsetMs
    const lastedMs = before.gross?.isUnsteady ? before.ageMs : presentMs
    const maxResultAgeMs = presentMs - recoveryWindows.allRoutes * settings.windowMs
    const symptom = { lastedMs, maxResultAgeMs, durationMs: window.durationMs }
    const { row, waiting } = awaitTest(before, symptom, context.members?.() ?? noMembers)
    if (row.action === 'wait') return waitingIf(true, waiting)
  }
  return withFirstAnswer(found, context)
}

/**
 * The failure has ended during the wait. If another member answers for it, the measurement begins
 * again: the windows before the wait would make it look worse for an hour.
 */
function endWait(before: Analysis, context: AnalysisContext, settings: AnalysisSettings): Analysis {
  const analysis = waitingIf(false, before)
  const hasTester = before.decidedBy !== choosingRow && context.members?.().isOpenNetwork === false
  return hasTester && before.state === 'measuring'
    ? compareWithBaseline(analysis, settings)
    : analysis
}

function waitingIf(isWaiting: boolean, analysis: Analysis): Analysis {
  const { gross, waitedMs } = analysis
  return {
    ...analysis,
    waitedMs: isWaiting ? waitedMs : null,
    gross: gross && { ...gross, isWaiting }
  }
}

/** A version that cannot be measured has its result at once, so its watch includes the period. */
function withEndOfWatch(analysis: Analysis, settings: AnalysisSettings): Analysis {
  const { gross, state, watchMs, ageMs } = analysis
  if (gross === null || !hasPassed(analysis) || watchMs > 0) return analysis
  const isWatched = state === 'not-measured' && ageMs < settings.periodMs + settings.watchMs
  return isWatched || isFailingGrossly(analysis, settings) ? analysis : { ...analysis, gross: null }
}
