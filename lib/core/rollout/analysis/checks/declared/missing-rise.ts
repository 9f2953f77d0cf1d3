/** A reading that is declared as progress gives no success until it has risen. */
import { findRow } from '../../../../blame/blame.ts'
import { missingRiseRows } from './standstill-rows.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import type { Analysis } from '../../analysis.ts'
import type { AnalysisContext } from '../../blame.ts'
import { beginningOf } from './standstill.ts'
import { longPauseMs } from './usual-progress.ts'
import type { ProgressCheck } from './progress-facts.ts'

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

/** Whether the reading rises on other members, but shows nothing about the release on this one. */
function provesNothing(check: ProgressCheck): boolean {
  const { basis, usual, state, hasRisen, hadStopped, lag, standing } = check
  if (basis !== 'declared' || hasRisen || state === 'shared') return false
  // Without answers, a reading that this app does not even offer is more likely broken on all nodes.
  if (usual.gaps === 0) return standing?.othersWereRising ?? !hadStopped
  return (hadStopped || lag !== null) && standing?.othersWereRising === true
}

/** Extends the wait for the new version, or lets the node abstain, as far as the table of blame says. */
export function awaitRise(
  check: ProgressCheck,
  node: Pick<Analysis, 'state' | 'isFirstNode'> & { readonly isFollower: boolean },
  settings: AnalysisSettings,
  context: AnalysisContext
): ProgressCheck {
  if (node.state !== 'measuring') return check
  const { isCompleted, isWidened, widenAgeMs, isHotfix, isRollback } = context
  // A widen from before the first node's upgrade has only opened a stage.
  const isAccepted = isWidened || widenAgeMs < (node.isFirstNode ? check.ageMs : Infinity)
  const stoodBeforeUpgrades = check.stoodBeforeUpgrades && check.standing?.othersWereRising !== true
  const { action } = findRow(missingRiseRows, {
    began: beginningOf({ ...check, stoodBeforeUpgrades }, context),
    rollout: isCompleted ? 'completed' : isAccepted ? 'widened' : 'open',
    isExempt: isHotfix || isRollback || node.isFollower
  })
  const next = { ...check, isOverdue: false, abstains: action === 'wait' && provesNothing(check) }
  if (!isRiseMissing(check)) return next
  if (action === 'continue') return check.isOverdue ? { ...next, state: 'unknown' } : next
  return { ...next, state: 'pending', isOverdue: check.isOverdue || isOverdue(check, settings) }
}

/** The old version gets the time in which the rise of a new one is not yet overdue. */
export function awaitOldRise(check: ProgressCheck, settings: AnalysisSettings): ProgressCheck {
  const isAwaited = isRiseMissing(check) && !isOverdue(check, settings)
  return isAwaited ? { ...check, state: 'pending' } : check
}
