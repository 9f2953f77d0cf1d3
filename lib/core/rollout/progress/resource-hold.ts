/**
 * Holds a rollout while upgraded nodes report a gross rise in memory, CPU or error output, or that
 * other members of their group have failed. So does an unexpected destination in a shadow run,
 * and a member on which requests have begun to fail, or a declared reading is worse, once any member has passed.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import { includesId } from '../state/input.ts'
import { result, type CheckOutcome } from '../state/check-outcome.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { tallyOf, type RolloutContext } from './context.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { namedNodes } from '../state/node-names.ts'
import type { Wait } from '../state/wait.ts'

/**
 * Whether a `widen` has accepted a rise in resource use. If the plan needs a `widen` anyway to open
 * a stage, that `widen` does not accept a rise that the stage shows later.
 */
export function isResourceHoldOverridden(
  { facts }: Pick<RolloutContext, 'facts'>,
  stage: number
): boolean {
  const target = facts.rollout.stagePlan.list[facts.widenTo - 1]
  if (target === undefined) return false
  const isLast = target.stage === facts.rollout.stagePlan.list.length
  return target.approve !== 1 || stage < target.stage || isLast
}

/** Keeps this node from starting the release until a `widen` or `apply --now` accepts the destination. */
export function egressQuestion(context: RolloutContext): CheckOutcome | null {
  const { input, facts } = context
  const { unexpectedEgressOf: release } = input.node
  if (!release || !equal(release, facts.id) || includesId(release, input.self.appliedNow))
    return null
  if (
    isResourceHoldOverridden(context, input.memory.runs[facts.hex]?.enrolments.at(-1)?.stage ?? 0)
  )
    return null
  return result(
    false,
    'its shadow run tried a destination that is neither declared nor in a variable',
    'egress'
  )
}

/** A status that changes wakes no decision. */
const statusPollMs = 5 * SECOND

/** The members that see such a symptom. They say so in their status, since a pass is signed only once. */
function suspenders(context: RolloutContext): readonly Bytes[] {
  const { input, facts, wakeup } = context
  const keys = input.network.suspendersOf?.(facts.id) ?? []
  if (keys.length === 0) return keys
  const { trustsReports, holdsForSigners } = rulesOf(context)
  if (!(trustsReports || holdsForSigners) || isWidenedToAll(input.trustState, facts.id)) return []
  if (facts.isRollback || facts.rollout.rules.isImmediate) return []
  wakeup.reached(input.nowMs + statusPollMs)
  return keys
}

/** Keeps a follower from starting the release while members have suspended their pass, even after the rollout. */
export function suspendedPassBlock(context: RolloutContext): CheckOutcome | null {
  const { input, facts } = context
  const { self, node, pool } = input
  if (self.member || node.running === null || equal(node.running, facts.id)) return null
  const keys = includesId(facts.id, self.appliedNow) ? [] : suspenders(context)
  if (keys.length === 0 || keys.length <= Math.floor(pool.aggregate(facts.hex).n / 100)) return null
  return result(false, 'requests fail, or a reading has become worse, on members that run it')
}

/** The nodes that hold the rollout. One in a hundred is discounted, as failures are. */
export function resourceHolders(context: RolloutContext): readonly Reporter[] {
  const { pool } = context.input
  const { hex } = context.facts
  const { held, n } = pool.aggregate(hex)
  const { trustsReports, holdsForSigners } = rulesOf(context)
  const suspending = suspenders(context)
  if (held + suspending.length === 0 || !(trustsReports || holdsForSigners)) return []
  const { doubts, canaries, passed } = tallyOf(context)
  // Before the first pass, the limit on exposure holds the other members back.
  const trying = canaries.filter((one) => passed.length > 0 && one.result.kind === 'trying')
  const holders = [
    ...doubts.filter(
      ({ conflict, stage }) => !conflict && !isResourceHoldOverridden(context, stage)
    ),
    ...[...passed, ...trying].filter((one) => includesId(one.key, suspending))
  ]
  return holders.length > Math.floor(n / 100) ? holders : []
}

/** A report does not say why its node holds the rollout. Only the node's status does. */
export function findingWait(context: RolloutContext): Wait | null {
  const { input } = context
  const holders = resourceHolders(context)
  if (holders.length === 0) return null
  return {
    kind: 'finding',
    nodes: namedNodes(input, holders),
    finding: holders.flatMap(({ key }) => input.network.holdOf?.(key) ?? [])[0] ?? null,
    hasStatus: holders.every(({ key }) => (input.network.versionOf?.(key) ?? null) !== null)
  }
}
