/** Keeps an unproven release on one node of a small plan if its first canary goes away and returns. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { MINUTE } from '../../base/units.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { isInformed, type RolloutContext } from '../progress/context.ts'
import { canaryEnrolment, hasTried } from '../progress/own-attempt.ts'
import { resourceHolders } from '../progress/resource-hold.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { includesId } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { isOpenWaitOver } from './small-plan.ts'

/** A canary that reaches no peer for this long after its boot goes on alone. */
const rejoinMs = MINUTE

/** Whether a canary must wait before its next attempt. It takes turns with one that has replaced it. */
export function awaitsOtherCanary(context: RolloutContext, run: Run): boolean {
  return hasOtherCanary(context, run) || mayHaveBeenReplaced(context)
}

function mayHaveBeenReplaced(context: RolloutContext): boolean {
  const { input, facts, wakeup } = context
  const { bootedMs } = input.node
  if (bootedMs === undefined || facts.rollout.rules.isImmediate) return false
  return !wakeup.reached(bootedMs + rejoinMs) && !isInformed(context, bootedMs)
}

/**
 * Whether another canary runs the release, which no node has passed. A canary that is back on the old
 * version after a boot also waits for one that has yet to start the release. So does one
 * whose report is overdue before it has begun, because the others have passed over it.
 */
function hasOtherCanary(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  if (facts.rollout.rules.isImmediate) return false
  const ownKey = toHex(input.self.nodeKey)
  // Its operator has chosen the release, whatever other nodes run. An excluded node has only lost its turn.
  if (canaryEnrolment(run)?.isOutOfTurn === true && !facts.rollout.excluded.has(ownKey))
    return false
  const { good, inFlight, retrying, silent } = smallPlanProgress(context, run)
  const { running, bootedMs = -Infinity } = input.node
  const runsIt = ({ hex }: Reporter): boolean =>
    hex !== ownKey && facts.hex.startsWith(input.pool.presence.get(hex)?.running ?? '-')
  const isUntried = !hasTried(context, run)
  // Both began on the strength of that pass, and the old version may no longer work.
  if (!isUntried && inFlight.some(({ result }) => result.kind === 'doubt' && result.hadPassed))
    return false
  const wasAway =
    (running === null || !equal(running, facts.id)) &&
    run.enrolments.some(({ arm, enrolMs }) => arm === 'canary' && enrolMs < bootedMs) &&
    !isRetryAwaited(context, run, bootedMs)
  const isPassedOver = isUntried && silent.some(({ hex }) => hex === ownKey)
  const isAhead = (other: Reporter): boolean =>
    runsIt(other) || ((wasAway || isPassedOver) && other.hex !== ownKey)
  const isRetryAhead = retrying.some((other) => isUntried || runsIt(other))
  const mustWait =
    good.length > 0 ? isPassedOver && isRetryAhead : isRetryAhead || inFlight.some(isAhead)
  if (!mustWait) return false
  return !isOpenWaitOver(context, run)
}

/**
 * A replacement does not begin while it knows of a retry. So a canary that returns with one waits
 * only for as long as a handover may take that has begun without this knowledge.
 */
function isRetryAwaited({ facts, wakeup }: RolloutContext, run: Run, bootedMs: number): boolean {
  const { migrateMs, startMs } = facts.rollout.policy.time
  const handoverMs = startMs + (facts.known.body.kind === 'stateful' ? migrateMs : 0)
  return run.failedTries > 0 && wakeup.reached(bootedMs + rejoinMs + handoverMs)
}

/** Whether a member of a small plan has yet to start the release, which another now doubts or has failed. */
export function awaitsDoubt(context: RolloutContext, run: Run): boolean {
  if (context.facts.rollout.rules.turnBy !== 'queue' || run.phase !== 'hold') return false
  if (hasTried(context, run)) return false
  return resourceHolders(context).length > 0 || smallPlanProgress(context, run).failed.length > 0
}

/**
 * Whether this canary leaves the release to another one. It goes back if it has booted with the
 * release after it was replaced, and does not begin its handover if the first canary has returned.
 */
export function yieldsToOtherCanary(context: RolloutContext): boolean {
  const { input, facts } = context
  const { running, busy, busyWith, bootedMs, hasGroup, analysis } = input.node
  const isThis = (id: Bytes | null | undefined): boolean => !!id && equal(id, facts.id)
  const isJudged = isThis(analysis?.release) && analysis?.state !== 'measuring'
  const mayYield = isThis(running)
    ? bootedMs !== undefined && hasGroup !== true && !isJudged
    : isThis(busy) && busyWith === undefined
  return mayYield && leavesToOtherCanary(context)
}

/** Whether a canary whose turn has come must not go on, because another one has the release. */
export function leavesToOtherCanary(context: RolloutContext): boolean {
  const { input, facts } = context
  const { turnBy, needsFirstSuccess } = facts.rollout.rules
  if (turnBy !== 'queue' || !needsFirstSuccess) return false
  const run = input.memory.runs[facts.hex]
  const isCounted = run?.enrolments.some(({ arm, isReporter }) => arm === 'canary' && isReporter)
  if (run?.phase !== 'filling' || isCounted !== true || input.node.blocksGroup === true)
    return false
  return !includesId(facts.id, input.self.appliedNow) && hasOtherCanary(context, run)
}
