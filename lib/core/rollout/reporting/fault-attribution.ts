/**
 * Tells whether this node may report a success or a failure of a release yet. A fault of the host says
 * nothing about the release, and an unexplained failure may be an outage, so the node first tests the old
 * version. Meanwhile it defers its report, or blocks the rollout.
 */
import { equal } from '../../base/bytes.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { runsReleaseCommand } from '../../records/authority/pace-extension.ts'
import { hasWithdrawn } from '../progress/own-attempt.ts'
import { precedentOf } from '../progress/pace.ts'
import type { OwnUpgrade } from '../state/input.ts'
import { type OwnEnrolment, isUnderWay, type Run } from '../state/memory.ts'
import {
  checkpointMs,
  isFailFastStage,
  reportDueMs,
  tallyOf,
  type RolloutContext
} from '../progress/context.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { countOnlineNodes } from '../progress/presence.ts'

/** Long enough for an early failure to outlast the default `badFor`, or for a slow crash. */
export const firstInstallProvenMs = 30 * SECOND

/** Whether the release is quarantined here because of this host. */
export function hasHostFault({ input, facts }: RolloutContext): boolean {
  return input.node.quarantine.some(
    ({ release, why, retryAtMs }) =>
      why === 'host' && equal(release, facts.id) && (retryAtMs === null || retryAtMs > input.nowMs)
  )
}

/** Whether the host has prevented a second attempt too, half an hour after the first. */
export function hasLastingHostFault(context: RolloutContext): boolean {
  const { input, facts } = context
  const isRepeated = input.node.quarantine.some(
    ({ release, why, tries = 0 }) => why === 'host' && tries > 1 && equal(release, facts.id)
  )
  return isRepeated && hasHostFault(context)
}

/** Whether to report neither success nor failure for now. A canary first rules out an outage. */
export function isOutcomeDeferred(context: RolloutContext, { arm }: OwnEnrolment): boolean {
  const { isHostFault, isUndecided, isBad, loopedMs = null } = context.input.node.health ?? {}
  if (isHostFault === true) return true
  if (isUndecided !== true) return isBad !== true && loopedMs === null && mayCrashAgain(context)
  return arm === 'canary' || (isBad !== true && loopedMs === null)
}

export function hasUnexplainedFailure({ input: { node }, facts }: RolloutContext): boolean {
  return node.unexplained !== undefined && equal(node.unexplained.release, facts.id)
}

/** Whether the release has measured so badly here, or for so long, that an earlier success is in doubt. */
function hasOpenRegression({ input: { node }, facts }: RolloutContext): boolean {
  if (!node.analysis || !equal(node.analysis.release, facts.id)) return false
  return node.analysis.state === 'outage' || node.analysis.isSuspect === true
}

/**
 * Whether a canary must block the rollout until its failure is explained. The other nodes would
 * otherwise go on, because the canary has reported a success or its report is almost overdue.
 */
export function blocksForFailure(
  context: RolloutContext,
  run: Run,
  { seq, enrolMs }: OwnEnrolment
): boolean {
  if (!isUnderWay(run) || run.failedTries > 0) return false
  // The others do not count a node that has withdrawn and is on the old version.
  if ((seq >= reportSeq.success || hasWithdrawn(run)) && hasOpenRegression(context)) return true
  if (!hasUnexplainedFailure(context)) return false
  const marginMs = context.facts.rollout.policy.time.reportMs / 2
  return (
    seq >= reportSeq.success ||
    context.wakeup.reached(enrolMs + reportDueMs(context, checkpoint.success) - marginMs)
  )
}

/**
 * Whether the release serves here, but one of its processes is not known to work, or traffic has yet
 * to reach it. Of a hotfix only the first node waits for traffic, and of a rollback none.
 */
export function isUnproven({ input: { node, pool }, facts }: RolloutContext): boolean {
  if (node.running === null || !equal(node.running, facts.id)) return false
  if (node.health?.isUnproven === true) return true
  if (node.health?.awaitsTraffic !== true) return false
  const { isImmediate, isHotfix } = facts.rollout.rules
  return !isImmediate || (isHotfix && precedentOf(pool, facts.hex).isFirstNode)
}

/** Whether the app works here, and after a first install has done so for a while. */
export function worksHere(context: RolloutContext): boolean {
  const { isBad, isUndecided, loopedMs = null, installedMs } = context.input.node.health ?? {}
  if (isBad === true || isUndecided === true || loopedMs !== null) return false
  if (isUnproven(context) || mayCrashAgain(context)) return false
  return installedMs === undefined || context.wakeup.reached(installedMs + firstInstallProvenMs)
}

/** With checkpoints of seconds, a success could be due between the exits of a crash loop. */
function mayCrashAgain(context: RolloutContext): boolean {
  const restartedMs = context.input.node.health?.restartedMs
  if (restartedMs === undefined) return false
  return !context.wakeup.reached(
    restartedMs + Math.min(MINUTE, checkpointMs(context, checkpoint.closing))
  )
}

/**
 * Whether a canary retries its first failure before it counts. The draw can leave a single node in a
 * first stage of any planned size, and its one failure could neither halt the rollout nor be excused.
 */
export function allowsRetry(context: RolloutContext, run: Run): boolean {
  const { stagePlan, policy, rules } = context.facts.rollout
  if (!rules.hasStages || rules.isHotfix) return true
  if (policy.gate.failFast === 'off') return false
  if (isFailFastStage(stagePlan, 1)) return true
  const { n } = context.input.pool.aggregate(context.facts.hex)
  return n === 1 && countOnlineNodes(context, run, run.stage) === 1
}

/**
 * A release command that fails on the first node is not retried: it counts as confirmed at once.
 * A second attempt that the node has made by itself takes the place of the plan's retry.
 */
export function reportedTries(
  context: RolloutContext,
  run: Run,
  upgrade: OwnUpgrade,
  { seq, mark }: OwnEnrolment
): number {
  // A block takes a number of its own, which is no success.
  const reached = mark === 'held' ? seq - 1 : seq
  const hasRetried =
    reached < reportSeq.success &&
    allowsRetry(context, run) &&
    context.input.node.quarantine.some(
      ({ release, why, tries = 0 }) => why === 'own' && tries > 1 && equal(release, upgrade.release)
    )
  const isFirst =
    upgrade.cause === 'migration' &&
    runsReleaseCommand(context.facts.rollout.policy) &&
    tallyOf(context).succeeded.length === 0
  return Math.max(isFirst || hasRetried ? 2 : 1, upgrade.tries)
}
