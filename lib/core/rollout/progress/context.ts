/**
 * The context in which one node evaluates a rollout, and the queries that all plans share: whether it has
 * synced enough, what suspends the rollout, and when its turn to upgrade comes. A `Run` is its stored state
 * for the rollout. A staged plan compares two arms, canaries and baseline nodes on the old version, and
 * observes (bakes) each stage. A small plan is a simple queue.
 */
import { equal, toHex } from '../../base/bytes.ts'
import { PPM, SECOND } from '../../base/units.ts'
import {
  armShares,
  noTiers,
  stageOf,
  populationOf,
  type PlannedStage,
  type StagePlan
} from '../../evidence/stage-plan.ts'
import { drawPosition, type U64, jitterMs } from '../../evidence/draws.ts'
import type { PoolMember } from '../../evidence/membership/pool-member.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import {
  excludesOlderNodes,
  hasBrokenCanaries,
  marksSupersededNodes,
  wasBroken
} from '../state/failures.ts'
import { findBrokenNodes, runsNamedRelease } from './broken-nodes.ts'
import { countAssignedNodes } from './stage-size.ts'
import {
  checkAttestations,
  checkBrake,
  checkEndorsement,
  checkTrustState,
  endorsementExpiryMs,
  type AuthorityCheckInput
} from '../approval/authority-checks.ts'
import { checkVotes, nextVoteChangeMs } from '../approval/votes.ts'
import { firstMatchingSelector, type Labels } from '../plan/selector.ts'
import { exposedPpm, channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import type { DecideInput, NextWakeup } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { defaultPolicy } from '../plan/defaults.ts'
import { anyPlatform } from '../../records/authority/platforms.ts'
import { aloneness, hasMajority } from '../state/members.ts'
import { isAtMirror, mirrorDelayMs } from './mirror-only.ts'
import { type Checkpoint, checkpoint } from '../../evidence/reports/checkpoints.ts'
import { rolloutStatus } from '../outcome/outcome.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import { networkRules } from '../../evidence/modes.ts'
import { followsAllStages } from './responsibility.ts'
import { isTrustExpired } from '../../trust/state/derive-state.ts'
import type { Suspension } from '../state/wait.ts'
import { countResults, type Tally } from '../../grounds/tally.ts'

/** One rollout as seen by one node at one point in time. */
export interface RolloutContext {
  readonly input: DecideInput
  readonly facts: ReleaseFacts
  readonly wakeup: NextWakeup
}

/** A plan's own transitions. Each is pure, and returns the same run if nothing changes. */
export type Steps = Readonly<
  Record<'begin' | 'advance' | 'leaveStall', (context: RolloutContext, run: Run) => Run>
>

/**
 * The initial state of a rollout on this node, which waits for two rounds of syncing with peers.
 */
export function newRun(resume: number, nowMs: number): Run {
  return {
    resume,
    phase: 'waiting',
    stage: 0,
    seenMs: nowMs,
    startMs: nowMs,
    heldSinceMs: null,
    suspension: null,
    lapsedMs: null,
    isCatchingUp: false,
    crossedMs: null,
    haltStage: null,
    learnedMs: null,
    enrolments: [],
    verdictStage: 1,
    verdictKind: 'none',
    failedMs: null,
    failedTries: 0,
    small: { nextMs: null, front: {}, late: [], hasDoubledDeadlines: false },
    staged: { bakeMs: null, bakeTimes: 1, enrolledAtBake: 0, held: false, solo: false }
  }
}

/** The age of a version at a checkpoint. */
export function checkpointMs({ facts }: RolloutContext, at: Checkpoint): number {
  return facts.rollout.policy.gate.checkpointsMs[at] ?? Infinity
}

/** Time from a node's enrolment until its report for a checkpoint is overdue. */
export function reportDueMs(context: RolloutContext, at: Checkpoint): number {
  const { reportMs, migrateMs, startMs, shadowMs } = context.facts.rollout.policy.time
  return checkpointMs(context, at) + reportMs + migrateMs + startMs + shadowMs
}

/** A stage with at most this many expected nodes may get none by chance: 1 in 150 times at this size. */
export const tinyNodes = 5

/** Whether evidence was synced with peers since `sinceMs`. A node on its own has nobody to ask. */
export function isSettled(context: RolloutContext, sinceMs: number): boolean {
  const { input, facts, wakeup } = context
  if (facts.rollout.policy.plan.nodes <= 1) return true
  if (wakeup.synced(input.network, sinceMs)) return true
  const alone = aloneness(context, input.memory.runs[facts.hex] ?? newRun(0, input.nowMs))
  if (alone === 'certain') return true
  // A publisher that dialled in shows that this node is not the one that is cut off.
  const hasWitness = alone !== null && wakeup.synced(input.network, sinceMs, { anyPeer: true })
  return hasWitness || scheduleRecheck(context, sinceMs)
}

/** Whether the node has synced enough to take its turn. */
export function isInformed(context: RolloutContext, sinceMs: number): boolean {
  const { input, facts, wakeup } = context
  if (isSettled(context, sinceMs)) return true
  return facts.rollout.rules.isImmediate && wakeup.synced(input.network, sinceMs, { anyPeer: true })
}

/**
 * Whether a rollout may start on this node. A plan for a single node may be outdated, because the
 * fleet may have grown, so a node that knows of other members first syncs with any one peer.
 */
export function mayStart(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { seenMs } = run
  const { network, pool, nowMs } = input
  if (facts.rollout.policy.plan.nodes > 1) return isInformed(context, seenMs)
  const delayMs = isAtMirror(input, run) ? mirrorDelayMs(input, facts) : 0
  if (delayMs > 0) return delayMs < Infinity && wakeup.reached(seenMs + delayMs)
  if (network.peers === 0 || pool.presence.size < 2) return true
  if (wakeup.synced(network, seenMs, { anyPeer: true }) || wakeup.reached(seenMs + 30 * SECOND))
    return true
  return wakeup.reached(nowMs + SECOND)
}

/**
 * Sync progress raises no event, so poll again within the settle period. A sync that has just been
 * asked for at `sinceMs` takes seconds, and is polled more often.
 */
function scheduleRecheck({ input, facts, wakeup }: RolloutContext, sinceMs = -Infinity): false {
  const { policy, rules } = facts.rollout
  const everyMs = Math.max(1, Math.floor(policy.gate.settleMs / 4))
  const backoffMs = rules.isImmediate ? 0 : Math.floor((input.nowMs - sinceMs) / 4)
  const soonMs = input.network.peers > 0 ? Math.max(SECOND, backoffMs) : everyMs
  wakeup.reached(input.nowMs + Math.min(soonMs, everyMs))
  return false
}

/** Shares of the fleet in both arms of a stage, tiers taken into account, in ppm. */
export function armsAt(
  { input, facts }: RolloutContext,
  planned: PlannedStage
): ReturnType<typeof armShares> {
  const { stagePlan, policy } = facts.rollout
  return armShares(
    stagePlan,
    planned,
    policy.mode.order === 'random' ? noTiers : input.pool.tiers()
  )
}

/** Whether local evidence is nearly complete, by peers' listings and by expected stage sizes. */
export function isCovered(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { rollout } = facts
  const need = rollout.policy.gate.coveragePpm
  if (rollout.policy.plan.nodes <= 1) return true
  if (input.network.coverage(rollout.id, rollout.resume) < need) return scheduleRecheck(context)
  if (rollout.rules.turnBy !== 'stage') return true
  // Where nodes come and go, the signed size says nothing about how many should have reported.
  if (hasMajority(context, run)) return true
  const aggregate = input.pool.aggregate(facts.hex)
  const nodes = Math.min(rollout.stagePlan.nodes, input.pool.census(input.nowMs).nodes || Infinity)
  return rollout.stagePlan.list.every((planned) => {
    // A partitioned node sees only part of the reports of finished stages.
    if (planned.stage >= run.stage) return true
    const have = aggregate.stages[planned.stage]
    const { canariesPpm, baselinePpm } = armsAt(context, planned)
    const isTiny = nodes * canariesPpm <= tinyNodes * PPM
    // An empty stage may have been skipped before its baseline nodes enrolled.
    if (have === undefined || (isTiny && have.canaries === 0)) return isTiny
    const expected = Math.min(planned.maxCanaries, (nodes * canariesPpm) / PPM)
    const assigned = () => countAssignedNodes(input, rollout, planned.stage) ?? expected
    // Broken nodes that have upgraded early are missing from the baseline.
    const baseline = hasBrokenCanaries(input.pool, rollout) ? 0 : (nodes * baselinePpm) / PPM
    return (
      (isFilled(have.canaries, need, expected) || isFilled(have.canaries, need, assigned())) &&
      isFilled(have.baseline, need, Math.min(planned.maxBaseline, baseline))
    )
  })
}

function isFilled(have: number, needPpm: number, of: number): boolean {
  // Arm sizes are random, so allow two standard deviations.
  const expected = Math.max(0, of - 2 * Math.sqrt(of))
  return have * PPM >= Math.floor(expected) * needPpm
}

export function authorityCheckInput(input: DecideInput): AuthorityCheckInput {
  const { trustState, pool, nowMs, self } = input
  const { clockSkewMs } = input.network
  return { trustState, pool, nowMs, clockSkewMs, platform: self.platform, attest: self.attest ?? 0 }
}

/** What suspends the rollout, even within a stage, or null. */
export function findSuspension({ input, facts, wakeup }: RolloutContext): Suspension | null {
  if (facts.paused) return { kind: 'pause' }
  const checkInput = authorityCheckInput(input)
  const brake = checkBrake(checkInput, facts)
  if (brake.ok) return unmetPrecondition({ input, facts, wakeup }, checkInput)
  const { untilMs } = input.pool.brakes(facts.hex, input.nowMs)
  if (untilMs !== null) wakeup.reached(untilMs)
  return { kind: 'brake', text: brake.text }
}

export function isSuspended(context: RolloutContext): boolean {
  return findSuspension(context) !== null
}

/** Whether a person has suspended the rollout. */
export function isManual(suspension: Suspension | null): boolean {
  return suspension?.kind === 'pause' || suspension?.kind === 'brake'
}

/** The first missing approval, if any. Schedules a wakeup for when it may change. */
function missingApproval(input: DecideInput, { hex, known }: ReleaseFacts, wakeup: NextWakeup) {
  const { policy } = known.body
  const changeTimes = [nextVoteChangeMs(input, hex, policy), endorsementExpiryMs(input, hex)]
  for (const atMs of changeTimes) if (atMs !== null) wakeup.reached(atMs)
  const results = [checkVotes(input, hex, policy), checkEndorsement(input, hex, policy)]
  return results.find(({ ok }) => !ok)
}

function unmetPrecondition(
  { input, facts, wakeup }: RolloutContext,
  checkInput: AuthorityCheckInput
): Suspension | null {
  if (facts.invalid !== null) return { kind: 'condition', text: facts.invalid }
  if (input.pool.isFull === true && networkRules(input.pool).trustsReports)
    return { kind: 'pool-full' }
  const trust = checkTrustState(checkInput, false)
  if (!trust.ok) {
    const isExpired = isTrustExpired(input.trustState, input.nowMs)
    return { kind: isExpired ? 'expired-trust' : 'condition', text: trust.text }
  }
  const attested = checkAttestations(checkInput, facts)
  const unmet = attested.ok ? missingApproval(input, facts, wakeup) : attested
  if (unmet !== undefined) return { kind: 'condition', text: unmet.text }
  const { time } = facts.rollout.policy
  if (time.startAtMs > 0 && !wakeup.reached(time.startAtMs))
    return { kind: 'start-time', leftMs: time.startAtMs - input.nowMs }
  return time.endAtMs > 0 && wakeup.reached(time.endAtMs) ? { kind: 'end-time' } : null
}

/** A node's position in the rollout order of a release. */
export interface RolloutPosition {
  readonly u: U64
  readonly member: PoolMember | null
  readonly stratum: number
  /** The stages by which its tier delays it. */
  readonly lag: number
  readonly stage: number | null
}

/** Derives this node's position from its key hash, its tier and its running version. */
export function rolloutPosition(context: RolloutContext): RolloutPosition {
  const { input, facts } = context
  const { nodeKey } = input.self
  const u = drawPosition(facts.rollout.draw.seed, nodeKey)
  const member = input.pool.memberOf(nodeKey)
  const stratum = stratumOf(context)
  const random = facts.rollout.policy.mode.order === 'random'
  // A local tier above the certified one only delays the node, whose reports then do not count.
  const lag = random ? 0 : Math.max(member?.lag ?? 0, input.self.tier)
  const population = populationOf(stratum)
  const isLast = population === 0 && followsAllStages(input, facts.rollout)
  const stage = isLast ? null : stageOf(facts.rollout.stagePlan, { u, population, lag })
  return { u, member, stratum, lag, stage }
}

/**
 * The stage this node must wait for because of its weight: 0 for none, Infinity for the end of the
 * rollout. Nodes on a broken release never wait.
 */
export function stageByWeight(context: RolloutContext): number {
  const { input, facts } = context
  if (!facts.rollout.rules.hasStages) return 0
  const delayedNodes = input.pool.heldByWeight(facts.hex)
  if (delayedNodes.size === 0) return 0
  const stage = delayedNodes.get(toHex(input.self.nodeKey)) ?? 0
  return stage === 0 || wasBroken(facts.rollout, { stratum: stratumOf(context) }) ? 0 : stage
}

/** The comparison group: previous version in the low nibble, platform and label in the high one. */
function stratumOf(context: RolloutContext): number {
  const { platforms, strata } = context.facts.rollout
  const { platform } = context.input.self
  const listed = platforms.includes(platform) ? platform : anyPlatform
  const platformIndex = Math.max(0, platforms.indexOf(listed))
  const label =
    strata.length === 0 ? 0 : 1 + firstMatchingSelector(strata, nodeLabels(context.input))
  return versionBefore(context) + 16 * Math.min(15, platformIndex * (strata.length + 1) + label)
}

/** This node's labels. The invite overrides the operator, and `platform` overrides both. */
export function nodeLabels({ self, pool }: DecideInput): Labels {
  return { ...self.labels, ...pool.memberOf(self.nodeKey)?.labels, platform: self.platform }
}

/**
 * Classifies the running release: 1 the last completed, 2 broken and with stages of its own, 3 broken
 * or superseded, else 0.
 */
function versionBefore({ input, facts }: RolloutContext): number {
  const { running } = input.node
  if (running === null) return 0
  const { body } = facts.known
  const own = { hex: toHex(input.self.nodeKey), running: toHex(running) }
  if (!equal(running, facts.id) && findBrokenNodes(input, facts)(own)) {
    const hasFixStages = body.fixes !== null && facts.rollout.rules.hasStages
    return hasFixStages && (runsNamedRelease(facts, own) || excludesOlderNodes(body)) ? 2 : 3
  }
  const isSuperseded = body.supersedes !== null && equal(running, body.supersedes)
  if (isSuperseded && marksSupersededNodes(facts.rollout)) return 3
  const last = channelReleases(input.trustState, input.self.channel).findLast(
    (other) =>
      compareOrder(other.known.body, facts.known.body) < 0 &&
      rolloutStatus(input, other) === 'completed'
  )
  return last !== undefined && equal(running, last.id) ? 1 : 0
}

/** A stage of the plan, numbered from 1. */
export function stageAt({ facts }: RolloutContext, stage: number): PlannedStage | undefined {
  return facts.rollout.stagePlan.list[stage - 1]
}

/** The highest stage with at least a quarter of its quota enrolled. Always 1 in a small plan. */
export function haltStageOf(context: RolloutContext): number {
  const { input, facts } = context
  if (!facts.rollout.rules.hasStages) return 1
  const healthyStages = (): readonly number[] =>
    tallyOf(context).canaries.flatMap((node) => (wasBroken(facts.rollout, node) ? [] : node.stage))
  const { stages } = input.pool.aggregate(facts.hex)
  // Broken nodes enrol in their own stages before those open.
  const opened = hasBrokenCanaries(input.pool, facts.rollout)
    ? Math.max(1, input.memory.runs[facts.hex]?.stage ?? 1, ...healthyStages())
    : Infinity
  let highest = 1
  for (const planned of facts.rollout.stagePlan.list) {
    const need = Math.max(1, Math.floor(planned.minCanaries / 4))
    if ((stages[planned.stage]?.canaries ?? 0) >= need) highest = planned.stage
  }
  return Math.min(highest, opened)
}

/**
 * Whether a halt also rolls nodes back. It does so only while few nodes have the release; beyond
 * `undoUpTo`, a rollback takes an abort. In a small plan, one canary can exceed the default limit,
 * and a paced plan passes that limit within minutes. In those plans, the limit applies only if the
 * signers have lowered it.
 */
export function haltRollsBack({ input, facts }: RolloutContext, haltStage: number): boolean {
  const { policy, rules } = facts.rollout
  if (policy.halt.onHalt !== 'undo') return false
  const isLowered = policy.halt.undoUpToPpm < defaultPolicy.halt.undoUpToPpm
  if (!isLowered && (rules.isPaced || rules.isIntermittent || !rules.hasStages)) return true
  if (!rules.hasStages) {
    const canaries = input.pool.reporters(facts.hex).length
    return canaries * PPM <= policy.halt.undoUpToPpm * Math.max(1, policy.plan.members)
  }
  return exposedPpm(facts.rollout, haltStage) <= policy.halt.undoUpToPpm
}

export function tallyOf({ input, facts }: RolloutContext): Tally {
  return countResults(input.pool.reporters(facts.hex))
}

/** Whether a stage is open: it fills, bakes or is blocked. */
export function isActive({ phase }: Run): boolean {
  return phase === 'filling' || phase === 'baking' || phase === 'hold'
}

/** The time of this node's turn in a stage that started here at `startMs`, after its jitter. */
export function turnMs(context: RolloutContext, stage: number, startMs: number): number {
  const { draw } = context.facts.rollout
  const windowMs = turnWindowMs(context, stage)
  // A short-lived program hears of a stage long after it opened, and cannot wait.
  const { issuedMs } = context.facts.known.body.head
  const fromMs = context.input.self.shortLived === true ? Math.min(startMs, issuedMs) : startMs
  return fromMs + jitterMs({ draw, stage, nodeKey: context.input.self.nodeKey }, windowMs)
}

/** The time over which the turns of a stage are spread. */
export function turnWindowMs(context: RolloutContext, stage: number): number {
  const { policy, rules } = context.facts.rollout
  const bakeMs = stageAt(context, stage)?.bakeMs ?? checkpointMs(context, checkpoint.success)
  return rules.isImmediate ? immediateTimes.spreadMs : (bakeMs * policy.plan.jitter) / 1_000
}

/** Stages with at most this many canaries halt at the second failure. */
const failFastMax = 4

export function isFailFastStage({ list, nodes }: StagePlan, stage: number): boolean {
  const planned = list[stage - 1]
  return (
    planned !== undefined &&
    Math.min(planned.maxCanaries * PPM, nodes * planned.widthPpm) <= failFastMax * PPM
  )
}
