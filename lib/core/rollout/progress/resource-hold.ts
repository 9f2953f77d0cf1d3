/**
 * Holds a rollout while upgraded nodes report a gross rise in memory, CPU or error output, or that
 * other members of their group have failed.
 */
import { markOf } from '../../evidence/reports/analysis-mark.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { type RolloutContext, canariesOf } from './context.ts'
import { nodeNames } from '../state/node-names.ts'
import { rulesOf } from '../../evidence/modes.ts'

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

/** The nodes that hold the rollout. One in a hundred is discounted, as failures are. */
export function resourceHolders(context: RolloutContext): readonly Reporter[] {
  const { pool } = context.input
  const { hex } = context.facts
  const { held, n } = pool.aggregate(hex)
  const { trustsMeasurements, holdsForSigners } = rulesOf(context)
  if (held === 0 || !(trustsMeasurements || holdsForSigners)) return []
  const holders = canariesOf(context)
    .filter(({ live, conflict }) => !conflict && markOf(live) === 'held')
    .filter(({ stage }) => !isResourceHoldOverridden(context, stage))
  return holders.length > Math.floor(n / 100) ? holders : []
}

/** The hold with its figure and remedy, or no reason. */
export function resourceReasons(context: RolloutContext): readonly string[] {
  const { input, facts } = context
  const holders = resourceHolders(context)
  if (holders.length === 0) return []
  const findings = holders.map(({ key }) => input.network.holdOf?.(key) ?? null)
  const finding = findings.find((text) => text !== null)
  const { list } = facts.rollout.stagePlan
  const next = Math.min(list.length, Math.max(...holders.map(({ stage }) => stage)) + 1)
  const name = toShortZ32(facts.id)
  const target = facts.rollout.rules.hasStages ? ` --to ${next}` : ''
  // A `widen` accepts a finding. It does not end a node's wait after a failure, and so starts no node.
  const mayAccept = finding !== undefined && !facts.paused
  const hints = [
    'for details, run: ota-publish nodes',
    `to roll back, run: ota-publish abort ${name}`,
    ...(mayAccept ? [`to accept that, run: ota-publish widen ${name}${target}`] : [])
  ]
  const hold = `${finding ?? describeUnknownHold(context, holders)} on ${nodeNames(input, holders)}`
  return [facts.aborted || facts.superseded ? hold : [hold, ...hints].join('; ')]
}

/** A report does not say why its node holds the rollout. Only the node's status does. */
function describeUnknownHold({ input }: RolloutContext, holders: readonly Reporter[]): string {
  return holders.every(({ key }) => (input.network.versionOf?.(key) ?? null) !== null)
    ? 'a check has yet to pass, or an outage to be ruled out,'
    : 'resource use, a check or a possible outage is in question'
}
