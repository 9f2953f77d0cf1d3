/**
 * The findings that block a rollout without halting it, until the signers accept them with `widen`. Upgraded
 * nodes report a large rise in resource use, or failures in their group (the nodes of one cluster). A shadow
 * run (a test start) may try an unexpected network destination. And a member's status can take back its pass.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { reportSeq } from '../../evidence/reports/checkpoints.ts'
import { hasSucceeded, isWithdrawn, type Reporter } from '../../evidence/reports/reporter.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import { result, type CheckOutcome } from '../state/decision.ts'
import { includesId } from '../state/input.ts'
import { namedNodes } from '../state/members.ts'
import { isUnderWay, type RolloutMemory, type Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { describeWait, type Wait } from '../state/wait.ts'
import { isActive, tallyOf, type RolloutContext } from './context.ts'

/**
 * Whether a `widen` has accepted a rise in resource use. If the plan needs a `widen` anyway to open
 * a stage, that `widen` does not accept a rise that the stage shows later.
 */
export function areFindingsAccepted(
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
  if (areFindingsAccepted(context, input.memory.runs[facts.hex]?.enrolments.at(-1)?.stage ?? 0))
    return null
  return result(
    false,
    'its shadow run tried a destination that is neither declared nor in a variable',
    'egress'
  )
}

/** A status that changes wakes no decision. */
const statusPollMs = 5 * SECOND

/** The members whose status shows failed requests, crashes or a worse metric since they took the release. */
function suspenders(context: RolloutContext, isForFollower = false): readonly Bytes[] {
  const { input, facts, wakeup } = context
  const keys = input.network.suspendersOf?.(facts.id, isForFollower) ?? []
  if (keys.length === 0) return keys
  const { trustsReports, blocksForSigners } = rulesOf(context)
  if (!(trustsReports || blocksForSigners) || isWidenedToAll(input.trustState, facts.id)) return []
  if (facts.isRollback || facts.rollout.rules.isImmediate) return []
  wakeup.reached(input.nowMs + statusPollMs)
  return keys
}

/** Keeps a follower from starting the release while members have suspended their pass, even after the rollout. */
export function suspendedPassBlock(context: RolloutContext): CheckOutcome | null {
  const { input, facts } = context
  const { self, node, pool } = input
  if (self.member || node.running === null || equal(node.running, facts.id)) return null
  const keys = includesId(facts.id, self.appliedNow) ? [] : suspenders(context, true)
  if (keys.length === 0 || keys.length <= Math.floor(pool.aggregate(facts.hex).n / 100)) return null
  return result(false, 'members that took it have failed requests, crashes or a worse metric')
}

/** The nodes that block the rollout. One in a hundred is discounted, as failures are. */
export function nodesWithFindings(context: RolloutContext): readonly Reporter[] {
  const { pool } = context.input
  const { hex } = context.facts
  const { held, n } = pool.aggregate(hex)
  const { trustsReports, blocksForSigners } = rulesOf(context)
  const suspending = suspenders(context)
  if (held + suspending.length === 0 || !(trustsReports || blocksForSigners)) return []
  const { doubts, canaries, passed } = tallyOf(context)
  // Before the first pass, the limit on exposure holds the other members back.
  const trying = canaries.filter((one) => passed.length > 0 && one.result.kind === 'trying')
  const holders = [
    ...doubts.filter(({ conflict, stage }) => !conflict && !areFindingsAccepted(context, stage)),
    ...[...passed, ...trying].filter((one) => includesId(one.key, suspending))
  ]
  return holders.length > Math.floor(n / 100) ? holders : []
}

/** A report does not say why its node blocks the rollout. Only the node's status does. */
export function findingWait(context: RolloutContext): Wait | null {
  const { input } = context
  const holders = nodesWithFindings(context)
  if (holders.length === 0) return null
  return {
    kind: 'finding',
    nodes: namedNodes(input, holders),
    finding: holders.flatMap(({ key }) => input.network.blockReasonOf?.(key) ?? [])[0] ?? null,
    hasStatus: holders.every(({ key }) => (input.network.versionOf?.(key) ?? null) !== null)
  }
}

/** Whether an open rollout awaits the node's success, and no `widen` has accepted the group's state. */
export function awaitsCanaryVerdict(
  releases: readonly ReleaseFacts[],
  memory: RolloutMemory,
  running: Bytes
): boolean {
  const facts = releases.find(({ id }) => equal(id, running))
  const run = facts && memory.runs[facts.hex]
  if (!facts || !run || !isUnderWay(run) || facts.aborted || facts.superseded) return false
  return run.enrolments.some(
    ({ arm, stage, seq, mark, isFinished }) =>
      arm === 'canary' &&
      !isFinished &&
      (seq < reportSeq.success || mark === 'held') &&
      !areFindingsAccepted({ facts }, stage)
  )
}

/** A canary needs this long to notice that members fail, and to report it. */
const noticeMs = 45 * SECOND

const victimText =
  'its app failed after a canary began this release, so it waits for a recovery or for ota-publish widen --all'

/** Whether the release is a rollback that needs no turn. */
export function undoesOutage({ input, facts }: RolloutContext, run: Run): boolean {
  return input.node.isGroupDown === true && facts.isRollback && isActive(run)
}

/** Why the member may not take the release whatever its turn, or null. */
export function suspectedHarm(context: RolloutContext, run: Run): string | null {
  const { input, facts } = context
  if (input.node.hasGroup !== true) return null
  if (includesId(facts.id, input.self.appliedNow) || undoesOutage(context, run)) return null
  if (precedesFailure(context, run)) return victimText
  // A block would let a stage fill, and each further member might take down another.
  const isHeld = nodesWithFindings(context).some(({ key }) => !equal(key, input.self.nodeKey))
  const finding = isHeld ? findingWait(context) : null
  return finding && describeWait(finding)
}

/** Whether the member fails, and the release came too early to be meant as its fix. */
function precedesFailure(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { failingForMs, failsAlone = false, blocksGroup = false, isGroupDown = false } = input.node
  if (failingForMs === undefined || areFindingsAccepted(context, run.stage)) return false
  if (nodesWithFindings(context).length > 0) return true
  const failedMs = input.nowMs - Math.floor(failingForMs)
  const seenRunningMs = ({ hex }: Reporter): number => {
    const record = input.pool.presence.get(hex)
    return record && facts.hex.startsWith(record.running) ? record.heardMs : Infinity
  }
  const earlier = tallyOf(context)
    .canaries.filter(
      ({ key, receivedMs }) => receivedMs < failedMs && !equal(key, input.self.nodeKey)
    )
    .filter((canary) => !isWithdrawn(canary) || seenRunningMs(canary) < Infinity)
  if (earlier.length === 0) return false
  if (!wakeup.reached(failedMs + noticeMs)) return true
  if (!isGroupDown) return !failsAlone && !blocksGroup
  // A canary that has a result or is off cannot block the rollout. Any other would have by now,
  // unless it began only after it had failed itself, as at a block height.
  return earlier.some(
    (canary) =>
      hasSucceeded(canary) || canary.result.failures > 0 || seenRunningMs(canary) < failedMs
  )
}
