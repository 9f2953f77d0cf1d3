/**
 * Limits how many members (invited nodes) run a release that has yet to prove itself. A member is exposed
 * from its enrolment, which announces its upgrade, until it passes. Once the exposed members fill the first
 * stage that has not passed, no other may start. `vouching` are the passes that count for other nodes.
 */
import { equal, toHex } from '../../base/bytes.ts'
import { reportSeq } from '../../evidence/reports/checkpoints.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { reportedMs, wasBroken } from '../state/failures.ts'
import type { Run } from '../state/memory.ts'
import { findBrokenNodes } from './broken-nodes.ts'
import { isActive, tallyOf, type RolloutContext } from './context.ts'
import { exposedMembers, runsRelease, togetherMs } from './exposed-members.ts'
import { smallPlanProgress } from './small-plan-progress.ts'
import { namedNodes } from '../state/members.ts'
import type { Wait } from '../state/wait.ts'
import {
  firstUnpassedStage,
  placesLeft,
  type Exposure,
  type UnpassedStep
} from '../../grounds/tally.ts'

/**
 * How many other members have started the release ahead of this one and not passed it, and the size of
 * their step, as seen from `stage`. Null if no limit applies.
 */
export function exposureOf(context: RolloutContext, run: Run, stage: number): Exposure | null {
  const { input, facts } = context
  const { nodeKey } = input.self
  const own = tallyOf(context).canaries.find(({ key }) => equal(key, nodeKey))
  const ahead = exposedMembers(context, run).filter((node) => !isBehind(context, node, own))
  if (ahead.length === 0) return null
  // Staying on a broken release is no safer.
  const running = input.node.running && toHex(input.node.running)
  if (running && findBrokenNodes(input, facts)({ hex: toHex(nodeKey), running })) return null
  const { members, stageSize } = unpassedStage(context, run, ahead, stage)
  return { members: members.length, stageSize }
}

/** The members that keep any further one from starting the release, or none. */
export function membersAtLimit(context: RolloutContext, run: Run): readonly Reporter[] {
  const exposed = isActive(run) ? exposedMembers(context, run) : []
  if (exposed.length === 0) return []
  if (context.facts.rollout.rules.turnBy === 'queue') {
    // The queue would wait for a canary that is under way in any case.
    const { waiting, inFlight, retrying } = smallPlanProgress(context, run)
    if (waiting.length === 0 || inFlight.length + retrying.length > 0) return []
  }
  const { members, stageSize } = unpassedStage(context, run, exposed, run.stage)
  return placesLeft({ members: members.length, stageSize }) <= 0 ? members : []
}

export function exposureWait(context: RolloutContext, run: Run): Wait | null {
  const members = membersAtLimit(context, run)
  return members.length === 0
    ? null
    : { kind: 'unpassed', nodes: namedNodes(context.input, members) }
}

/** Of members that have enrolled together and not begun, the earlier one keeps its place. */
function isBehind(context: RolloutContext, node: Reporter, own: Reporter | undefined): boolean {
  if (own === undefined || node === own) return node === own
  if (node.result.age !== reportSeq.enrolment || runsRelease(context, node)) return false
  const { network } = context.input.trustState
  const laterMs = reportedMs(node, network) - reportedMs(own, network)
  return laterMs === 0 ? node.hex > own.hex : laterMs > 0 && laterMs < togetherMs
}

/** The first step that has yet to pass, as a member of `stage` finds it. */
function unpassedStage(
  context: RolloutContext,
  run: Run,
  exposed: readonly Reporter[],
  stage: number
): UnpassedStep {
  const { rollout, widenTo } = context.facts
  const { vouching } = tallyOf(context)
  if (rollout.rules.turnBy === 'queue')
    return { members: exposed, stageSize: smallPlanProgress(context, run).stepSize }
  // A hotfix has one node go first, and then all others.
  if (rollout.rules.turnBy === 'half')
    return { members: exposed, stageSize: vouching.length > 0 ? Infinity : 1 }
  const isHealthy = (node: Reporter): boolean => !wasBroken(rollout, node)
  const healthy = { vouching: vouching.filter(isHealthy), exposed: exposed.filter(isHealthy) }
  return firstUnpassedStage(healthy, stage, widenTo)
}
