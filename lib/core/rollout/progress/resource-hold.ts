/**
 * Holds a rollout while upgraded nodes report a gross rise in memory, CPU or error output, or that
 * other members of their group have failed. So does an unexpected destination in a shadow run.
 */
import { equal } from '../../base/bytes.ts'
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

/** The nodes that hold the rollout. One in a hundred is discounted, as failures are. */
export function resourceHolders(context: RolloutContext): readonly Reporter[] {
  const { pool } = context.input
  const { hex } = context.facts
  const { held, n } = pool.aggregate(hex)
  const { trustsReports, holdsForSigners } = rulesOf(context)
  if (held === 0 || !(trustsReports || holdsForSigners)) return []
  const holders = tallyOf(context).doubts.filter(
    ({ conflict, stage }) => !conflict && !isResourceHoldOverridden(context, stage)
  )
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
