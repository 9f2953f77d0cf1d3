/** What this node has done in a rollout so far. An enrolment alone gives it no right to upgrade. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { spacingMs } from '../../blame/attempts.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import { includesId } from '../state/input.ts'
import type { OwnEnrolment, Run } from '../state/memory.ts'
import { checkpointMs, isInformed, type RolloutContext } from './context.ts'
import { withdrawal } from '../../evidence/reports/result.ts'

export function canaryEnrolment(run: Run): OwnEnrolment | undefined {
  return run.enrolments.find(({ arm }) => arm === 'canary')
}

/** A marked report can have the same number as a withdrawal, and so can a first failure. */
export function hasWithdrawn(run: Run): boolean {
  const own = canaryEnrolment(run)
  return own?.seq === withdrawal.age && own.mark === undefined && run.failedTries === 0
}

/** Whether the release has been started on this node, in this rollout or before a resume. */
export function hasStartedHere({ input: { node }, facts }: RolloutContext): boolean {
  const isThis = (id: Bytes | null | undefined): boolean => !!id && equal(id, facts.id)
  const traces = [node.running, node.analysis?.release, node.unexplained?.release]
  return includesId(facts.id, node.attempted) || traces.some(isThis)
}

/** Whether the node is a canary of this rollout that has run the release, or has failed with it. */
export function hasTried(context: RolloutContext, run: Run): boolean {
  const own = canaryEnrolment(run)
  if (own === undefined) return false
  return run.failedTries > 0 || own.mark !== undefined || hasStartedHere(context)
}

/**
 * Whether the node's turn has come and still lasts: it has tried the release, or the other nodes
 * keep a place for it because it has published an enrolment and has not withdrawn.
 */
export function keepsTurn(context: RolloutContext, run: Run): boolean {
  return hasTried(context, run) || (canaryEnrolment(run)?.isReporter === true && !hasWithdrawn(run))
}

/** The time between two attempts, which a quicker plan shortens. */
export function retryDelayMs(context: RolloutContext): number {
  const { input, facts } = context
  const { lastFailure: last } = input.node
  const isRuledOut = last?.isOldRestarted === true && equal(last.release, facts.id)
  const usualMs = facts.rollout.rules.isHotfix ? immediateTimes.retryMs : spacingMs.usual
  return Math.min(
    checkpointMs(context, checkpoint.first),
    isRuledOut ? spacingMs.afterRestart : usualMs
  )
}

/** Whether the release has failed here too recently for another attempt. */
export function isTooSoonToRetry(context: RolloutContext): boolean {
  const { release, atMs = null } = context.input.node.lastFailure ?? {}
  if (release === undefined || atMs === null || !equal(release, context.facts.id)) return false
  return !context.wakeup.reached(atMs + retryDelayMs(context))
}

/** Nodes that enrol at the same moment must learn of each other before they install. */
export function hasClaimedPlace(context: RolloutContext, { enrolments }: Run): boolean {
  const { input, facts, wakeup } = context
  const enrolMs = enrolments.find(({ arm }) => arm === 'canary')?.enrolMs
  if (enrolMs === undefined) return false
  const hasWaited =
    input.self.shortLived === true || wakeup.reached(enrolMs + facts.rollout.policy.gate.settleMs)
  return hasWaited && isInformed(context, enrolMs)
}
