/**
 * Decides when a node tells the fleet that it will not run a release, so that nobody waits for it. That
 * report is a withdrawal. It gives up the node's turn to upgrade, and is no failure of the release.
 */
import { equal } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { hasPassed, type Reporter } from '../../evidence/reports/reporter.ts'
import { eligibilityConditions } from '../eligibility/eligibility.ts'
import { isTooNew } from '../eligibility/operator-conditions.ts'
import { tallyOf, type RolloutContext } from '../progress/context.ts'
import { firstPlaceBlock, smallPlanProgress } from '../progress/small-plan-progress.ts'
import { hasWithdrawn } from '../progress/own-attempt.ts'
import { suspectedHarm } from '../progress/findings.ts'
import { includesId } from '../state/input.ts'
import { hasLeftOfferUnused } from '../progress/intermittent-offers.ts'
import { hasHostFault } from './fault-attribution.ts'

const lastingConditions = ['platform', 'requirements', 'dead-end'] as const
/** A check of the machine that finds a fault wakes no decision. */
const diagnosisPollMs = 5 * SECOND

/** A withdrawn node takes part again as soon as this is no longer true. */
export function mustWithdraw(context: RolloutContext): boolean {
  if (hasHostFault(context) || hasFailedFirstShadow(context) || hasFailedOutOfTurn(context))
    return true
  if (context.input.node.health?.isUnprobed === true) return true
  // A stage waits only for its quota, and withdrawals would displace its reporters.
  return !context.facts.rollout.rules.hasStages && isIneligible(context)
}

/**
 * Whether the release has failed here for an unknown reason, so that a withdrawal would only expose one more
 * node. The node keeps its place while it looks for the reason, or while another canary has not passed either.
 */
export function hasUnjudgedFailure(context: RolloutContext): boolean {
  const { input, facts, wakeup } = context
  const unjudged = input.node.quarantine.find(
    ({ release, isInconclusive }) => isInconclusive === true && equal(release, facts.id)
  )
  if (unjudged?.isDiagnosing === true) return !wakeup.reached(input.nowMs + diagnosisPollMs)
  const isOtherUnpassed = (node: Reporter): boolean =>
    !equal(node.key, input.self.nodeKey) && !hasPassed(node)
  return unjudged !== undefined && tallyOf(context).canaries.some(isOtherUnpassed)
}

/**
 * An enrolled node gives up its turn if it has long waited for members that are down, if the
 * release may have made members fail, or if its user does not restart.
 */
export function hasYieldedTurn(context: RolloutContext): boolean {
  const { input, facts } = context
  const { stopWait, busy } = input.node
  if (busy !== null) return false
  if (hasLeftOfferUnused(context)) return true
  if (stopWait?.isLasting === true && equal(stopWait.release, facts.id)) return true
  const run = input.memory.runs[facts.hex]
  return run !== undefined && suspectedHarm(context, run) !== null
}

/**
 * Whether the node has withdrawn from a queue, and the cause has not ended. A withdrawal cannot be
 * taken back, so the node's presence record tells the others when it could take a turn again.
 */
export function isStandingBy(context: RolloutContext): boolean {
  const { input, facts } = context
  if (facts.rollout.rules.hasStages || input.node.busy !== null) return false
  const run = input.memory.runs[facts.hex]
  if (run === undefined || !hasWithdrawn(run)) return false
  return hasYieldedTurn(context) || mustWithdraw(context)
}

/** Whether the operator has applied the release at once, and it has been rolled back and stays out. */
export function hasFailedOutOfTurn({ input: { self, node }, facts }: RolloutContext): boolean {
  if (!includesId(facts.id, self.appliedNow) || node.busy !== null) return false
  return node.quarantine.some(({ release }) => equal(release, facts.id))
}

/** That failure was published as a shadow result, and must not count twice. */
function hasFailedFirstShadow({ input, facts }: RolloutContext): boolean {
  const { shadowed = null, quarantine } = input.node
  if (shadowed?.result !== 'fail' || !equal(shadowed.release, facts.id)) return false
  return quarantine.some(({ release, why }) => why === 'own' && equal(release, facts.id))
}

/**
 * Whether the node waits for `policy.minAge` in a queue that would wait for it in turn. It keeps
 * its place if no other node can go, since the rollout would otherwise count as stalled.
 */
function delaysQueue(context: RolloutContext): boolean {
  const { input, facts } = context
  const run = input.memory.runs[facts.hex]
  if (facts.rollout.rules.widensEarly || run === undefined || !isTooNew(context)) return false
  return smallPlanProgress(context, run).required.some(({ key }) => !equal(key, input.self.nodeKey))
}

function isIneligible(context: RolloutContext): boolean {
  const { input, facts } = context
  if (input.self.skipped.some((id) => equal(id, facts.id)) || delaysQueue(context)) return true
  if (firstPlaceBlock(context) !== null) return true
  const results = eligibilityConditions(context)
  return lastingConditions.some((id) => results[id]?.ok === false)
}
