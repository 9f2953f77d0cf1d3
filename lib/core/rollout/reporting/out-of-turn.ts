/**
 * The reports of a member that has started a release before its turn, as after `apply --now`. It enrols
 * (announces itself as a canary) only if the rollout has no other node left to try the release. If its
 * attempt fails and does not count, it withdraws, so that nobody waits for it.
 */
import { equal, toHex } from '../../base/bytes.ts'
import { noRelease } from '../../evidence/census/census-set.ts'
import { runningNode } from '../progress/broken-members.ts'
import {
  isActive,
  tallyOf,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { runsRelease } from '../progress/exposed-members.ts'
import { canaryEnrolment, hasStartedHere } from '../progress/own-attempt.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { channelMembers, isCensusOver, isOffline } from '../state/members.ts'
import { includesId } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { draftOutcome, enrol, type EvidenceUpdate } from './own-evidence.ts'
import { hasFailedOutOfTurn } from './withdrawal.ts'
import { encodeResult, withdrawal } from '../../evidence/reports/result.ts'

/**
 * The member's result counts if the release has passed nowhere, and no other is left to take a turn.
 * It then enrols, and reports as any canary does.
 */
export function enrolOutOfTurn(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): EvidenceUpdate | null {
  const own = canaryEnrolment(run)
  const isEnrolled = own !== undefined && (own.isReporter || !own.isFinished || own.isOutOfTurn)
  if (isEnrolled || position.member === null || !isActive(run)) return null
  if (!hasUpgraded(context) || tallyOf(context).vouching.length > 0 || isTurnLeft(context, run))
    return null
  const { stagePlan, rules } = context.facts.rollout
  const stage = rules.hasStages ? (position.stage ?? stagePlan.list.length) : run.stage
  const enrolled = enrol(context, { ...run, enrolments: [] }, { arm: 'canary', stage, position })
  const enrolments = [
    ...run.enrolments.filter(({ arm }) => arm !== 'canary'),
    // A member that is no reporter still needs its own result.
    ...enrolled.run.enrolments.map((one) => ({
      ...one,
      isFinished: false,
      isOutOfTurn: true as const
    }))
  ]
  return { run: { ...run, enrolments }, evidence: enrolled.evidence }
}

/** A first install has nothing to compare with, and the library measures only in its turn. */
function hasUpgraded(context: RolloutContext): boolean {
  const { input, facts } = context
  const { running, previous } = input.node
  const isApplied = includesId(facts.id, input.self.appliedNow)
  if (running !== null && equal(running, facts.id))
    return previous !== null && (isApplied || input.pool.presence.has(toHex(input.self.nodeKey)))
  return isApplied && hasStartedHere(context)
}

/** A queue does without the members that their operators hold back, but stages wait for them. */
function isTurnLeft(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const members = channelMembers(input, facts.rollout)
  if (members.length < facts.rollout.stagePlan.nodes && !isCensusOver(context, run)) return true
  const ownKey = toHex(input.self.nodeKey)
  if (!facts.rollout.rules.hasStages) {
    const { required, inFlight, retrying } = smallPlanProgress(context, run)
    // A canary that has yet to begin would give way to this node.
    const beginning = [...inFlight, ...retrying].filter((node) => !runsRelease(context, node))
    const expected = required.filter(({ heldBack }) => !heldBack)
    return [...expected, ...beginning].some(({ hex }) => hex !== ownKey)
  }
  return members.some((member) => {
    const { hex, running } = runningNode(context, member)
    const isPast = hex === ownKey || running === noRelease || facts.hex.startsWith(running)
    return !isPast && !isOffline(context, run, member)
  })
}

/**
 * An attempt that does not count has failed. The node will not take its turn either, and withdraws so
 * that a queue does not wait for it.
 */
export function withdrawOutOfTurn(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): EvidenceUpdate | null {
  if (context.facts.rollout.rules.hasStages || run.phase !== 'filling') return null
  if (!hasFailedOutOfTurn(context) || canaryEnrolment(run)?.isReporter === true) return null
  const request = { arm: 'canary', stage: run.stage, position } as const
  const enrolled = enrol(context, { ...run, enrolments: [] }, request)
  const own = canaryEnrolment(enrolled.run)
  if (own?.isReporter !== true) return null
  return {
    run: { ...run, enrolments: [{ ...own, seq: withdrawal.age, isFinished: true }] },
    evidence: [...enrolled.evidence, draftOutcome(context, own, encodeResult(withdrawal))]
  }
}
