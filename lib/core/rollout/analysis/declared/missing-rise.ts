/** A reading that is declared as progress gives no success until it has risen. */
import { findRow } from '../../../blame/blame.ts'
import { missingRiseRows } from '../../../blame/standstill-rows.ts'
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import type { AnalysisContext } from '../finding.ts'
import type { DeclaredChecks } from './checks.ts'
import type { ProgressCheck } from './progress-verdict.ts'
import { beginningOf } from './standstill.ts'
import { longPauseMs } from './usual-progress.ts'

/** Whether it was rising on the old version, and the wait for this version has brought no result. */
function isRiseMissing(check: ProgressCheck): boolean {
  const { basis, usual, state, hasRisen, hadStopped, othersValue, pauseMs } = check
  // A node that is still catching up has risen, although that gives no pass.
  const isCatchingUp = state === 'unknown' && othersValue !== null && pauseMs === 0
  const isOpen = state === 'pending' || state === 'unknown'
  return (
    basis === 'declared' && usual.gaps > 0 && isOpen && !hasRisen && !hadStopped && !isCatchingUp
  )
}

function isOverdue(check: ProgressCheck, { periodMs, extendedMs }: AnalysisSettings): boolean {
  const { state, ageMs, pauseMs, usual, isPauseShared } = check
  if (state === 'unknown' && ageMs >= extendedMs) return true
  return !isPauseShared && pauseMs >= Math.max(periodMs, longPauseMs(usual))
}

/** Extends the wait for the new version, as far as the table of blame says. */
export function awaitRise(
  check: ProgressCheck,
  { isFirstNode, isFollower }: { readonly isFirstNode: boolean; readonly isFollower: boolean },
  settings: AnalysisSettings,
  context: AnalysisContext
): ProgressCheck {
  if (!isRiseMissing(check)) return { ...check, isOverdue: false }
  const { isCompleted, isWidened, widenAgeMs, isHotfix, isRollback } = context
  // A widen from before the first node's upgrade has only opened a stage.
  const isAccepted = isWidened || widenAgeMs < (isFirstNode ? check.ageMs : Infinity)
  const { action } = findRow(missingRiseRows, {
    began: beginningOf(check, context),
    rollout: isCompleted ? 'completed' : isAccepted ? 'widened' : 'open',
    isExempt: isHotfix || isRollback || isFollower
  })
  if (action === 'wait')
    return { ...check, state: 'pending', isOverdue: check.isOverdue || isOverdue(check, settings) }
  return check.isOverdue ? { ...check, state: 'unknown', isOverdue: false } : check
}

/** The old version gets the time in which the rise of a new one is not yet overdue. */
export function awaitOldRise(check: ProgressCheck, settings: AnalysisSettings): ProgressCheck {
  const isAwaited = isRiseMissing(check) && !isOverdue(check, settings)
  return isAwaited ? { ...check, state: 'pending' } : check
}

/** The readings that may rise on other members, but show nothing about the release on this one. */
export function unprovenReadings(declared: DeclaredChecks | null): readonly string[] {
  const { absent = [], progress = [] } = declared ?? {}
  return [...absent, ...progress.filter(provesNothing).map(({ name }) => name)]
}

function provesNothing(check: ProgressCheck): boolean {
  const { basis, usual, state, hasRisen, hadStopped, lag, standing } = check
  if (basis !== 'declared' || hasRisen || state === 'shared') return false
  if (usual.gaps === 0) return standing?.othersWereRising !== false
  return (hadStopped || lag !== null) && standing?.othersWereRising === true
}
