/**
 * Determines whether it is this node's turn to upgrade, or what it waits for, under each kind of plan:
 * stages, a small plan's queue, the limited places of rarely online programs, or an immediate rollout.
 * Members (invited nodes) go before followers, and jitter is a node's random delay within its stage.
 * `../decide/turn.ts` then checks whether the node may switch versions.
 */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { formatTimeSpan } from '../../base/quantities.ts'
import { MINUTE, PPM } from '../../base/units.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import type { Install } from '../../grounds/switch-rule.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import {
  armsAt,
  isActive,
  isInformed,
  stageAt,
  stageByWeight,
  tallyOf,
  tinyNodes,
  turnMs,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { nodesWithFindings } from '../progress/findings.ts'
import { isAtMirror, mirrorWait } from '../progress/mirror-only.ts'
import {
  canaryEnrolment,
  hasTried,
  hasWithdrawn,
  keepsTurn,
  retryDelayMs
} from '../progress/own-attempt.ts'
import { awaitsTester, haveTurnsPassed, mayHaveMembers } from '../progress/presence.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { quietMs, reportsFromMs } from '../reporting/absence.ts'
import { armText } from '../reporting/baseline-restart.ts'
import { isReporter } from '../reporting/own-evidence.ts'
import { result, type CheckOutcome } from '../state/decision.ts'
import { includesId } from '../state/input.ts'
import { channelMembers, isOffline } from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import { describeWait, describeWaits } from '../state/wait.ts'
import { intermittentPlace } from './intermittent-plan.ts'
import { isOpenWaitOver, isSmallPlanTurn, smallPlanWaits } from './small-plan.ts'
import { isSoloTurn } from './solo-canary.ts'
import { earlyStageOf, isImmediateTurn } from './staged-order.ts'
import { findAwaited } from './stall.ts'

/** A canary that reaches no peer for this long after its boot goes on alone. */
const rejoinMs = MINUTE

/** Whether a canary must wait before its next attempt. It takes turns with one that has replaced it. */
function awaitsOtherCanary(context: RolloutContext, run: Run): boolean {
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
  if (!isUntried && inFlight.some(({ result: one }) => one.kind === 'doubt' && one.hadPassed))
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
  return nodesWithFindings(context).length > 0 || smallPlanProgress(context, run).failed.length > 0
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
  const isCanary = run?.enrolments.some((own) => own.arm === 'canary' && own.isReporter)
  if (run?.phase !== 'filling' || isCanary !== true || input.node.blocksGroup === true) return false
  return !includesId(facts.id, input.self.appliedNow) && hasOtherCanary(context, run)
}

/**
 * When the node may report on the current stage, in either arm, or null for no delay. There is none
 * in small plans, which need every node, in tiny stages, which would be skipped, or with a short
 * fill deadline, which would stall.
 */
function quietEndMs(context: RolloutContext, run: Run): number | null {
  const fromMs = reportsFromMs(context.input)
  const planned = fromMs === null ? undefined : stageAt(context, run.stage)
  if (planned === undefined) return null
  const { stagePlan, policy, rules } = context.facts.rollout
  const isTiny = stagePlan.nodes * armsAt(context, planned).canariesPpm <= tinyNodes * PPM
  const isBrief = policy.plan.fillWithinMs <= 2 * quietMs
  return !rules.hasStages || isTiny || isBrief ? null : fromMs
}

/** Whether the node is still in its quiet period and so belongs to no arm. */
export function isInQuietPeriod(context: RolloutContext, run: Run): boolean {
  const fromMs = quietEndMs(context, run)
  return fromMs !== null && !context.wakeup.reached(fromMs)
}

/** The stage's effective start for this node: no earlier than it may report. */
export function effectiveStartMs(context: RolloutContext, run: Run): number {
  return Math.max(run.startMs, quietEndMs(context, run) ?? 0)
}

/**
 * Whether the rollout needs this node's report, for a stage's quota or as its only canary. If so,
 * the node postpones its upgrade until it may report. Otherwise a fleet that was entirely offline
 * would upgrade without reports, and stall. Other nodes, including those leaving a broken release,
 * do not wait.
 */
function isReportNeeded(context: RolloutContext, run: Run, position: RolloutPosition): boolean {
  if (run.staged.solo) return true
  const quota = stageAt(context, run.stage)?.minCanaries ?? 0
  return quota > 0 && isReporter(context, { arm: 'canary', stage: run.stage, position })
}

/** Describes the quiet period for `why`, or returns null. */
function describeQuietPeriod(context: RolloutContext, run: Run): string | null {
  const { input } = context
  if (!isInQuietPeriod(context, run)) return null
  const left = formatTimeSpan((quietEndMs(context, run) ?? input.nowMs) - input.nowMs)
  return `offline for more than a week, reporting resumes in ${left}`
}

/** Where the node stands in the plan's order. */
export interface Place {
  /** The first thing that it waits for, or null if its time has come. */
  readonly awaits: Install['awaits']
  /** The explanation for `why`. Lazy, because it is rarely read. */
  readonly text: () => string
  /** The reason for a delay beyond the normal jitter, if any. */
  readonly delay?: CheckOutcome
}

export function placeInPlan(context: RolloutContext, run: Run, position: RolloutPosition): Place {
  const place = places[context.facts.rollout.rules.turnBy](context, run, position)
  if (position.member !== null) return place
  if (place.awaits === 'place' || place.awaits === 'solo-canary')
    return goesWithoutMembers(context, run) ? { awaits: null, text: () => everyNodeText } : place
  if (!followsTesters(context, position) || !awaitsTester(context, run)) return place
  return { awaits: 'place', text: () => describeWait({ kind: 'tester' }) }
}

/** A mirror carries no reports, and staying on a release that this one fixes is no safer. */
function followsTesters({ input, facts }: RolloutContext, position: RolloutPosition): boolean {
  const { running } = input.node
  if (isAtMirror(input, null)) return false
  return populationOf(position.stratum) === 0 && (!running || toHex(running) !== facts.repairs)
}

/** After `widen --all`, followers wait only for members that are there to go first. */
function goesWithoutMembers(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  if (run.phase !== 'filling' || !isWidenedToAll(input.trustState, facts.id)) return false
  if (input.self.member || tallyOf(context).everFailed.length > 0) return false
  return channelMembers(input, facts.rollout).every((member) => isOffline(context, run, member))
}

const everyNodeText = 'every node upgrades now'

const places = { stage: stagedTurn, queue: smallTurn, place: intermittentTurn, half: immediateTurn }

/** Whether an upgrade in the node's turn would fall in the stage in which its reports count. */
export function isCounted(context: RolloutContext, run: Run, position: RolloutPosition): boolean {
  const { turnBy } = context.facts.rollout.rules
  if (position.member === null) return false
  if (turnBy === 'place') return true
  if (run.isCatchingUp) return false
  if (turnBy === 'queue') return true
  const isAnyStage = turnBy === 'half' || openEarlyStage(context, run, position) !== null
  const isOwnStage = isAnyStage ? position.stage !== null : position.stage === run.stage
  return isOwnStage && !isInQuietPeriod(context, run)
}

/** The open stage in which a broken node upgrades ahead of its own, or null. */
export function openEarlyStage(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): number | null {
  const early = earlyStageOf(context, run, position)
  const isOpen = early !== null && early <= run.stage && isActive(run)
  return isOpen && (position.stage ?? Infinity) >= run.stage ? early : null
}

function intermittentTurn(context: RolloutContext, run: Run, position: RolloutPosition): Place {
  const { isAdmitted, isConfirmed, text } = intermittentPlace(context, run, position)
  if (!isAdmitted) return { awaits: 'place', text }
  return isConfirmed
    ? { awaits: null, text }
    : { awaits: 'delay', text, delay: result(false, 'confirming its place with peers') }
}

function smallTurn(context: RolloutContext, run: Run): Place {
  if (run.failedTries > 0 && run.failedMs !== null) {
    const { rollout, widenedMs } = context.facts
    const isOverruled = rollout.rules.isImmediate && widenedMs >= run.failedMs
    const isOver = isOverruled || context.wakeup.reached(run.failedMs + retryDelayMs(context))
    return isOver && run.phase === 'filling' && !awaitsOtherCanary(context, run)
      ? { awaits: null, text: () => 'its turn to retry' }
      : { awaits: 'place', text: () => 'waiting to retry' }
  }
  // A node that withdrew because of its host queues again.
  if (context.input.self.member && keepsTurn(context, run) && !hasWithdrawn(run)) {
    // The result of a second attempt may be what a block waits for.
    const isOpen = run.phase === 'filling' || (run.phase === 'hold' && hasTried(context, run))
    if (isOpen && awaitsOtherCanary(context, run))
      return { awaits: 'place', text: () => 'waiting for the result of another canary' }
    return { awaits: isOpen ? null : 'place', text: () => "it is this node's turn" }
  }
  if (run.phase === 'waiting')
    return {
      awaits: 'place',
      text: () => mirrorText(context, run) ?? withAwaited(context, run, 'syncing with the fleet')
    }
  const progress = smallPlanProgress(context, run)
  const ownKey = toHex(context.input.self.nodeKey)
  const index = progress.waiting.findIndex(({ hex }) => hex === ownKey)
  const text = (): string => {
    const { free, failed, inFlight, retrying, good } = progress
    if (run.phase !== 'filling' && failed.length > 0)
      return describeWaits(smallPlanWaits(context, run)).join('; ')
    if (index < 0) return describeUnqueued(context, run)
    if (index < free && (run.phase !== 'hold' || run.suspension))
      return 'next in order, confirming with peers'
    const counts = `${inFlight.length + retrying.length} upgrading, ${good.length} succeeded`
    return withAwaited(context, run, `${index} ahead in the queue, ${counts}`)
  }
  return { awaits: isSmallPlanTurn(context, run) ? null : 'place', text }
}

function describeUnqueued(context: RolloutContext, run: Run): string {
  const { input, facts } = context
  if (!input.self.member && !mayHaveMembers(context, run))
    return 'no member is online, and under this plan only a member can try a release first'
  if (!input.self.member) return 'this node has no invite, so it upgrades after the members'
  return facts.rollout.excluded.has(toHex(input.self.nodeKey))
    ? 'the signers have excluded its reports, so it upgrades after the other nodes'
    : 'this node is not in the census yet'
}

function withAwaited(context: RolloutContext, run: Run, text: string): string {
  const awaited = findAwaited(context, run)
  return awaited === null ? text : `${text}; ${describeWait(awaited)}`
}

function mirrorText({ input, facts }: RolloutContext, run: Run): string | null {
  const wait = mirrorWait(input, facts, run)
  return wait && describeWait(wait)
}

function isDelayed(context: RolloutContext, run: Run): boolean {
  if (run.phase === 'filling') return haveTurnsPassed(context, run)
  return run.phase === 'hold' || run.phase === 'stalled'
}

/**
 * A follower's failure warns nobody, so it stays one stage behind the members, and never goes before
 * one of them has passed. A stage that the signers open by hand includes its followers.
 */
function followerTurn(context: RolloutContext, run: Run, { stage }: RolloutPosition): Place {
  const { input, facts, wakeup } = context
  const { done, failed } = input.pool.aggregate(facts.hex)
  const reached = Math.max(
    done > failed ? run.stage - 1 : 0,
    Math.min(run.stage, facts.widenTo > 1 ? facts.widenTo : 0)
  )
  const text = (): string =>
    mirrorText(context, run) ??
    `this node has no invite, so it upgrades after the members${stage === null ? '' : ` of stage ${stage}`}`
  if (!isActive(run) || stage === null || stage > reached) return { awaits: 'place', text }
  if (run.staged.solo) return { awaits: 'solo-canary', text }
  return { awaits: wakeup.reached(turnMs(context, run.stage, run.startMs)) ? null : 'delay', text }
}

/** What a node whose stage is open still waits for. */
function awaitedInStage(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition,
  isDelayOver: boolean
): Place['awaits'] {
  if (run.staged.solo && !isSoloTurn(context, run, position)) return 'solo-canary'
  return isDelayOver ? null : 'delay'
}

function stagedTurn(context: RolloutContext, run: Run, position: RolloutPosition): Place {
  // Staying on a release that this one fixes is no safer.
  if (
    position.member === null &&
    populationOf(position.stratum) === 0 &&
    mayHaveMembers(context, run)
  ) {
    const stage = earlyStageOf(context, run, position) ?? position.stage
    return followerTurn(context, run, { ...position, stage })
  }
  const early = openEarlyStage(context, run, position)
  if (early !== null) return earlyTurn(context, run, position, early)
  const { stage } = position
  const text = () =>
    mirrorText(context, run) ??
    (isDelayed(context, run)
      ? withAwaited(context, run, positionText(context, run, position))
      : positionText(context, run, position))
  if (!isActive(run) || stage === null || stage > run.stage) return { awaits: 'place', text }
  // Jitter applies only in the node's own stage or the one its weight allows, not to late nodes.
  const isOwn = stage === run.stage
  const hasJitter = isOwn || stageByWeight(context) === run.stage
  // A node back from a long absence may have to postpone its turn.
  const isLater = isOwn && effectiveStartMs(context, run) > run.startMs
  const waits = isLater && isReportNeeded(context, run, position)
  const openedMs = waits ? effectiveStartMs(context, run) : run.startMs
  const isDelayOver = !hasJitter || context.wakeup.reached(turnMs(context, run.stage, openedMs))
  const awaits = awaitedInStage(context, run, position, isDelayOver)
  const delay = waits && !isDelayOver ? describeQuietPeriod(context, run) : null
  return delay === null ? { awaits, text } : { awaits, text, delay: result(false, delay) }
}

/** The turn of a broken node whose `early` stage has opened. */
function earlyTurn(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition,
  early: number
): Place {
  const isFirst = run.staged.awaitsBroken === true
  const hasJitter = early === run.stage && !isFirst && !keepsTurn(context, run)
  const isDelayOver = !hasJitter || context.wakeup.reached(turnMs(context, early, run.startMs))
  return {
    awaits: awaitedInStage(context, run, position, isDelayOver),
    text: () => 'a stopped release has left this node broken, so it is among the first'
  }
}

/** Each node reports in its own stage, although the rollout has jumped to the last. */
function immediateTurn(context: RolloutContext, run: Run, position: RolloutPosition): Place {
  const { stage, u } = position
  const text = () => (stage === null ? 'upgrades after all other nodes' : everyNodeText)
  if (!isActive(run) || stage === null) return { awaits: 'place', text }
  return { awaits: awaitedInStage(context, run, position, isImmediateTurn(context, run, u)), text }
}

function positionText(context: RolloutContext, run: Run, { stage, u }: RolloutPosition): string {
  const share = Number((u * 1_000n) >> 64n) / 10
  const reach = (context.facts.rollout.stagePlan.list[run.stage - 1]?.reachPpm ?? 0) / (PPM / 100)
  const where =
    stage === null
      ? `position ${share.toFixed(1)} %, kept as baseline until the last bake ends`
      : `position ${share.toFixed(1)} %, stage ${stage}; ` +
        `stage ${run.stage} reaches ${reach.toFixed(1)} %`
  const quietPeriod = describeQuietPeriod(context, run)
  return `${where}${armText(context, run)}${quietPeriod === null ? '' : `; ${quietPeriod}`}`
}
