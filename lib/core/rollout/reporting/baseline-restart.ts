/**
 * Sham restarts: baseline nodes restart their current version, so that failures caused by restarting
 * alone are not blamed on the release.
 */
import { firstOperatorBlock } from '../eligibility/operator-conditions.ts'
import { channelReleases } from '../state/release-facts.ts'
import { findLiveRelease } from '../outcome/release-queue.ts'
import { NextWakeup, type DecideInput } from '../state/input.ts'
import type { OwnEnrolment, Run } from '../state/memory.ts'
import { findSuspension, isSuspended, type RolloutContext } from '../progress/context.ts'
import { rolloutStatus } from '../outcome/outcome.ts'
import { describeWait } from '../state/wait.ts'

export function restartsBaseline({ facts }: Pick<RolloutContext, 'facts'>): boolean {
  return facts.rollout.policy.mode.control === 'sham-restart'
}

/** Why this node is excluded from both arms, or null. Decided before any upgrade. */
function exclusionReason({ input, facts }: RolloutContext): string | null {
  if (!facts.rollout.rules.hasStages) return null
  if (input.node.health?.isBad === true) return 'the running version is unhealthy'
  const refuses = restartsBaseline({ facts }) && input.self.refusesRestart === true
  return refuses ? 'baseline restarts are disabled' : null
}

export function isExcludedFromArms(context: RolloutContext): boolean {
  return exclusionReason(context) !== null
}

/** Whether a baseline node has yet to restart its current version. */
export function needsRestart({ restarts, sinceMs, isFinished }: OwnEnrolment): boolean {
  return restarts === true && sinceMs === undefined && !isFinished
}

/** Whether a pending restart may begin. A suspension blocks it just as it blocks an upgrade. */
export function mayRestartNow(context: RolloutContext, run: Run): boolean {
  if (!run.enrolments.some(needsRestart) || run.suspension) return false
  return context.input.node.busy === null && !isSuspended(context)
}

/**
 * The reason the restart is blocked, or null. Checked again just before restarting, because a
 * window may have closed during the shadow run.
 */
export function findRestartBlock(input: DecideInput): string | null {
  const facts = findLiveRelease(input, channelReleases(input.trustState, input.self.channel))
  const run = facts === null ? undefined : input.memory.runs[facts.hex]
  if (facts === null || run === undefined || rolloutStatus(input, facts) !== 'open')
    return noRollout
  const context = { input, facts, wakeup: new NextWakeup(input.nowMs) }
  if (!run.enrolments.some(needsRestart)) return noRollout
  const suspension = findSuspension(context)
  return suspension ? describeWait(suspension) : (firstOperatorBlock(context)?.text ?? null)
}

const noRollout = 'no rollout requires the restart any more'

/** A suffix for the `place` condition that describes an exclusion or restart; otherwise empty. */
export function armText(context: RolloutContext, run: Run): string {
  const reason = exclusionReason(context)
  if (reason !== null) return `; excluded from the comparison: ${reason}`
  if (run.enrolments.some(needsRestart)) return '; baseline node, restart pending'
  const isDone = run.enrolments.some(({ restarts, sinceMs }) => restarts && sinceMs !== undefined)
  return isDone ? '; baseline node, restarted' : ''
}
