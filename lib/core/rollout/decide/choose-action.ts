/**
 * Chooses what this node does next: roll back, download, test, upgrade, restart or wait. In the live (open)
 * rollout it also enrols the node, which announces its role: a canary that upgrades in its turn, or a
 * baseline node that stays on the old version for comparison. To stage a release is to download and unpack
 * it.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { rollbackDelayMs } from '../../evidence/draws.ts'
import { networkRules } from '../../evidence/modes.ts'
import {
  haltRollsBack,
  rolloutPosition,
  type RolloutContext,
  type RolloutPosition,
  turnMs,
  turnWindowMs,
  isActive,
  stageAt
} from '../progress/context.ts'
import {
  effectiveStartMs,
  isCounted,
  isInQuietPeriod,
  openEarlyStage,
  placeInPlan,
  type Place
} from '../stages/upgrade-turn.ts'
import { enrol, reportOutcomes, type EvidenceUpdate } from '../reporting/own-evidence.ts'
import { enrolOutOfTurn, withdrawOutOfTurn } from '../reporting/out-of-turn.ts'
import { findGround } from '../../grounds/switch-rule.ts'
import { canaryEnrolment, hasStartedHere, oldVersionBlock } from '../progress/own-attempt.ts'
import { egressQuestion } from '../progress/findings.ts'
import { evaluateTurn, groupNeed, noPlace, type Turn } from './turn.ts'
import { isExcludedFromArms, mayRestartNow } from '../reporting/baseline-restart.ts'
import { isShadowTurn } from '../stages/shadow-phase.ts'
import {
  actionForRelease,
  isEarlyShadowDue,
  type ChosenAction,
  type DecisionState
} from './release-action.ts'
import { mustWithdraw } from '../reporting/withdrawal.ts'
import { isClockOff } from '../approval/authority-checks.ts'
import { describeQueueWait } from './rollout-view.ts'
import {
  areConditionsMet,
  evaluateConditions,
  listConditions,
  type InstallMode
} from './conditions.ts'
import type { RolloutAction, ConditionId } from '../state/decision.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { markOf, type Run, type OwnEnrolment } from '../state/memory.ts'
import { once } from '../../base/memoize.ts'
import { isTooNew } from '../eligibility/operator-conditions.ts'
import {
  awaitsHotfix,
  catchUpCandidates,
  missedReleases
} from '../eligibility/intermediate-release.ts'
import { isNewer, runsNewerRelease } from '../outcome/release-queue.ts'
import { wasInService } from '../outcome/in-service.ts'
import { firstRelease } from './first-install.ts'
import { awaitsPlannedTurn, spreadTurn } from './follower-turn.ts'
import { includesId } from '../state/input.ts'
import type { DecisionBuilder } from './decision-builder.ts'
import { refusals } from '../../trust/queries/release-permission.ts'
import { reportSeq } from '../../evidence/reports/checkpoints.ts'
import { isHalted, rolloutStatus, wasHaltedByFleet } from '../outcome/outcome.ts'
import { followsAllStages } from '../progress/responsibility.ts'

/**
 * Chooses the node's next action. In order of priority: rollback, first install, a manually applied
 * release, the live rollout, catching up with a completed release.
 */
export function chooseAction(state: DecisionState): ChosenAction {
  const { builder, live, wakeup } = state
  const rollback = chooseRollback(state)
  if (rollback !== null) return { act: rollback, about: null, conditions: () => [] }
  const { input } = builder
  if (input.node.running === null) return chooseFirstInstall(state)
  const manual = chooseManual(state)
  if (manual !== null && manual.act.tag !== 'wait') return manual
  const restore = chooseRestore(state)
  // Its files may be gone, so its download gives way to a newer release whose turn has come.
  if (restore !== null && isActing(restore)) return restore
  const liveAction =
    live === null || runsNewerRelease(input, live) ? null : chooseLiveAction(state, live)
  if (liveAction !== null && isActing(liveAction)) return liveAction
  const catchUp = chooseCatchUp(state)
  if (catchUp !== null && isActing(catchUp)) return catchUp
  // A release that waits for a stopped version to recover may wait in vain.
  const restoresFirst = live !== null && oldVersionBlock({ input, facts: live, wakeup }) !== null
  const actions = (
    restoresFirst ? [manual, restore, liveAction, catchUp] : [manual, liveAction, catchUp, restore]
  ).filter((action) => action !== null)
  const isFetching = actions.some(({ act }) => act.tag === 'fetch')
  const chosen = (isFetching ? chooseStaged(actions) : actions[0]) ?? waitOnNewest(state)
  const alternatives = actions.filter((action) => action !== chosen)
  return alternatives.length === 0 ? chosen : { ...chosen, alternatives }
}

function isActing({ act }: ChosenAction): boolean {
  return act.tag !== 'wait' && act.tag !== 'fetch'
}

/**
 * Only one release is staged at a time. The choice must not depend on which one is, or two would
 * evict each other without end. The first whose turn has come wins, or else the older prefetch.
 */
function chooseStaged(actions: readonly ChosenAction[]): ChosenAction | undefined {
  return (
    actions.find(({ staging }) => staging?.() === 'turn') ??
    actions.findLast(({ staging }) => staging?.() === 'prefetch')
  )
}

function chooseCatchUp(state: DecisionState): ChosenAction | null {
  const { builder, releases, live, wakeup } = state
  const { input } = builder
  const completed = missedReleases(input)
  const candidates = catchUpCandidates(input, completed)
  // With frequent releases the newest is never old enough. If none is, the oldest will be first.
  const isRepaired = ({ hex }: ReleaseFacts): boolean =>
    releases.some((facts) => facts.repairs === hex && !isStopped(state, facts))
  const isEarly = (facts: ReleaseFacts): boolean =>
    isTooNew({ input, facts, wakeup }) ||
    awaitsPlannedTurn({ input, facts, wakeup }, builder.getRun(facts.hex))
  const late =
    candidates.findLast(
      (facts) => !isEarly(facts) && (facts === candidates.at(-1) || !isRepaired(facts))
    ) ??
    candidates.find((facts) => !isRepaired(facts)) ??
    completed.at(-1)
  if (late === undefined || late === live) return null
  // Its rollback or fix is on the way.
  if (isRepaired(late) || awaitsHotfix(input, live, late)) return null
  const context = { input, facts: late, wakeup }
  const usual = lateTurn(context, builder.getRun(late.hex))
  const place = spreadTurn(state, late, { mode: 'catch-up', place: usual })
  return actionForRelease(state, late, { mode: 'catch-up', turn: evaluateTurn(context, place) })
}

/** The next step for a release that the node would install outside any rollout's order. */
function actionOutsidePlan(
  state: DecisionState,
  facts: ReleaseFacts,
  mode: InstallMode
): ChosenAction {
  const turn = evaluateTurn({ input: state.builder.input, facts, wakeup: state.wakeup }, noPlace)
  return actionForRelease(state, facts, { mode, turn })
}

/**
 * Handles `apply --now` for a release that is not live, bypassing the queue and the delay. A node
 * that imports releases from files never learns that a rollout ended, and would otherwise stay
 * queued behind the first one.
 */
function chooseManual(state: DecisionState): ChosenAction | null {
  const { builder, releases, live } = state
  const { input } = builder
  const facts = releases.findLast(
    (candidate) =>
      candidate !== live &&
      includesId(candidate.id, input.self.appliedNow) &&
      isNewer(input, candidate) &&
      !['halted', 'ended'].includes(rolloutStatus(input, candidate))
  )
  return facts === undefined ? null : actionOutsidePlan(state, facts, 'by-hand')
}

/** A rollback after a fleet halt or an abort, spread over time. The node handles local failures. */
function chooseRollback(state: DecisionState): RolloutAction | null {
  const { input } = state.builder
  const { previous, cannotRollBack = false, isConverted = false } = input.node
  if (previous === null || cannotRollBack) return null
  const isBarred = isConverted || refusals(input.trustState, previous).floor !== null
  if (findGround({ to: 'previous', isBarred }).ground === null) return null
  const rollback = dueRollback(state)
  const isRestored = rollback !== null && lacksPrevious(state) && restoreTarget(state) !== null
  return isRestored ? null : rollback
}

function dueRollback({ builder, releases, wakeup }: DecisionState): Rollback | null {
  const { input } = builder
  const { running } = input.node
  const facts = running === null ? undefined : releases.find(({ id }) => equal(id, running))
  if (facts === undefined) return null
  const { policy } = facts.rollout
  const run = builder.getRun(facts.hex)
  const abortedMs = input.memory.aborted[facts.hex]
  const context = { input, facts, wakeup }
  const isHalt =
    run !== null && isHalted(input, facts) && haltRollsBack(context, run.haltStage ?? 1)
  const learnedMs = abortedMs ?? (isHalt ? run.learnedMs : null)
  if (learnedMs === null) return null
  // A program that has just started has nothing to stagger, and may be gone in seconds.
  const spreadMs = input.self.shortLived === true ? 0 : policy.halt.undoSpreadMs
  const delay = rollbackDelayMs(facts.id, input.self.nodeKey, spreadMs)
  const atMs = learnedMs + delay
  wakeup.reached(atMs)
  const why = abortedMs === undefined ? 'halted' : 'aborted'
  return { tag: 'rollback', release: facts.id, atMs, why }
}

type Rollback = Extract<RolloutAction, { readonly tag: 'rollback' }>

/**
 * A node installs the release in service if a rollback has no usable previous version, or if it is
 * left on an unproven release.
 */
function chooseRestore(state: DecisionState): ChosenAction | null {
  const rollback = dueRollback(state)
  const isDue =
    rollback === null
      ? isLeftUnproven(state) || isStuckAfterStopped(state)
      : state.wakeup.reached(rollback.atMs) && lacksPrevious(state)
  const target = isDue ? restoreTarget(state) : null
  return target && actionOutsidePlan(state, target, 'restore')
}

function isStopped({ builder }: DecisionState, facts: ReleaseFacts): boolean {
  return facts.aborted || builder.getRun(facts.hex)?.phase === 'halted'
}

/** A node adopts no outcome of a release that it has left behind, so the fleet's word counts too. */
function mayReturnTo(state: DecisionState, facts: ReleaseFacts): boolean {
  return !isStopped(state, facts) && !wasHaltedByFleet(state.builder.input, facts)
}

/** Whether the previous version is missing or was stopped too. */
function lacksPrevious(state: DecisionState): boolean {
  const { previous } = state.builder.input.node
  const before = previous && state.releases.find(({ id }) => equal(id, previous))
  return previous === null || (!!before && !mayReturnTo(state, before))
}

/**
 * Whether the running release was replaced by one that then failed, and no more nodes had passed it
 * than had found a fault. The successor has ended its analysis here, so no finding would follow.
 */
function isLeftUnproven(state: DecisionState): boolean {
  const { builder, releases, live } = state
  const { input } = builder
  const newest = releases.at(-1)
  if (live !== null || newest === undefined || !isStopped(state, newest)) return false
  const facts = releases.find(({ id }) => input.node.running && equal(id, input.node.running))
  if (facts === undefined || facts === newest || rolloutStatus(input, facts) !== 'ended')
    return false
  // An older release may be unable to read migrated data.
  if (facts.known.body.kind === 'stateful' || isInServiceHere(state, facts)) return false
  const { n, done, failed, held } = input.pool.aggregate(facts.hex)
  const faults = networkRules(input.pool).trustsReports ? failed + held : 0
  return n > 0 && done - failed <= faults
}

/** Whether the node's own rollback has failed on a previous version that the fleet has stopped. */
function isStuckAfterStopped(state: DecisionState): boolean {
  const { running, previous, hasReturned = false } = state.builder.input.node
  if (!hasReturned || running === null || previous === null || !lacksPrevious(state)) return false
  return state.releases.some(
    ({ id, known }) => equal(id, running) && known.body.kind !== 'stateful'
  )
}

function isInServiceHere({ builder }: DecisionState, facts: ReleaseFacts): boolean {
  return builder.getRun(facts.hex)?.phase === 'completed' || wasInService(builder.input, facts)
}

/** The release in service, if it is older than the running one. */
function restoreTarget(state: DecisionState): ReleaseFacts | null {
  const { input } = state.builder
  if (input.self.canRestore !== true) return null
  // The first release had no rollout to complete, and is still better than a stopped one.
  const isFallback = ({ first }: ReleaseFacts): boolean =>
    first && input.self.isInstallation === true
  const target = state.releases.findLast(
    (facts) => mayReturnTo(state, facts) && (isInServiceHere(state, facts) || isFallback(facts))
  )
  return target !== undefined && runsNewerRelease(input, target) ? target : null
}

function chooseFirstInstall(state: DecisionState): ChosenAction {
  const facts = state.isInformed ? firstRelease(state) : null
  return facts === null ? waitOnNewest(state) : actionOutsidePlan(state, facts, 'first')
}

/** A late joiner installs a completed release after its jitter delay and does not report. */
function lateTurn(context: RolloutContext, run: Run | null): Place {
  const { rollout } = context.facts
  // The old version may no longer work, for example after the release command.
  const hasEnrolled = run !== null && context.input.self.member && isCanary(run)
  if (hasEnrolled || hasStartedHere(context))
    return { awaits: null, text: () => 'its turn came during the rollout' }
  const stage = rollout.stagePlan.list.length
  // The nodes that were kept as the baseline upgrade now too.
  const delayMs = followsAllStages(context.input, rollout) ? turnWindowMs(context, stage) : 0
  const atMs = turnMs(context, stage, (run?.learnedMs ?? 0) + delayMs)
  return { awaits: context.wakeup.reached(atMs) ? null : 'delay', text: () => 'late joiner' }
}

/** Waits, and explains why with the conditions of the newest release. */
function waitOnNewest(state: DecisionState): ChosenAction {
  const { builder, releases, live, wakeup, isInformed } = state
  const facts = releases[releases.length - 1]
  const act: RolloutAction = { tag: 'wait', untilMs: null }
  if (facts === undefined) return { act, about: null, conditions: () => [] }
  const { memory } = builder.input
  const isQueued = live !== null && live !== facts
  const asking = isInformed ? null : 'asking peers which release is in service'
  const behind = isQueued ? describeQueueWait(live.known, memory, builder.input) : asking
  const run = builder.getRun(facts.hex)
  const context = { input: builder.input, facts, wakeup }
  const conditions = once(() =>
    listConditions(evaluateConditions(context, { mode: 'live', run, turn: null, behind }))
  )
  return { act, about: facts.id, conditions }
}

/** Chooses the action in a live rollout: upgrade when it is this node's turn, or be a baseline node. */
function chooseLiveAction(state: DecisionState, facts: ReleaseFacts): ChosenAction | null {
  const { builder, wakeup } = state
  const context = { input: builder.input, facts, wakeup }
  const stored = builder.getRun(facts.hex)
  const { running } = builder.input.node
  if (stored === null) return null
  const position = rolloutPosition(context)
  const isFollower = position.member === null
  const run = updateEnrolment(context, builder, stored, position)
  const isResumed = !isFollower && hasBegunBeforeResume(context, run)
  if (isResumed) enrolAgain(context, builder, run, position)
  if (isResumed || (running !== null && equal(running, facts.id))) return null
  const usual = placeInPlan(context, run, position)
  const place = spreadTurn(state, facts, { mode: 'live', place: usual, position })
  const turn = evaluateTurn(context, place, position)
  if (isShadowTurn(context, run, position)) {
    return actionForRelease(state, facts, { mode: 'live', turn, shadows: true })
  }
  const chosen = actionForRelease(state, facts, { mode: 'live', turn })
  // A follower never enrols. A node that repairs its group keeps its place in the order.
  if (isFollower || groupNeed(context, run)?.need === 'needs-repair') return chosen
  if (!hasPlace(turn) && isEarlyShadowDue(context, run)) {
    const early = actionForRelease(state, facts, { mode: 'live', turn, shadows: true })
    if (early.act.tag === 'shadow') return early
  }
  const claimsPlace =
    (facts.rollout.rules.isIntermittent || turn.awaits === 'claim') &&
    hasPlace(turn) &&
    areConditionsMet(chosen.results(), ['jitter', 'ready'])
  // Only an enrolled node can block the rollout with its question.
  const asks = turn.ground !== null && egressQuestion(context) !== null
  const enrolled =
    chosen.act.tag === 'upgrade' || claimsPlace || asks
      ? enrolAsCanary(context, run, position)
      : (withdrawOutOfTurn(context, run, position) ??
        enrolWithoutUpgrade(context, run, position, turn))
  if (enrolled !== null) {
    builder.update(facts.hex, enrolled)
    return chosen
  }
  // A node that is ineligible for the upgrade must not be a baseline node either.
  const isEligible = () => {
    const results = chosen.results()
    return eligibilityConditions.every((id) => results[id]?.ok === true)
  }
  const isDue =
    isBaselineDue(context, run, position.stage) && openEarlyStage(context, run, position) === null
  let updated = run
  if (isDue && !isClockOff(builder.input.network.clockSkewMs) && isEligible()) {
    const request = { arm: 'baseline', stage: run.stage, position } as const
    updated = builder.update(facts.hex, enrol(context, run, request))
  }
  // The host runs one operation at a time, and a pending download goes first.
  const shouldRestart = chosen.act.tag === 'wait' && mayRestartNow(context, updated) && isEligible()
  return shouldRestart ? { ...chosen, act: { tag: 'restart', release: facts.id } } : chosen
}

/** Enrols a node that has begun the release already, where the rollout needs its reports. */
function updateEnrolment(
  context: RolloutContext,
  builder: DecisionBuilder,
  stored: Run,
  position: RolloutPosition
): Run {
  const run = recoverEnrolment(context, stored)
  const late = hasBegunBeforeResume(context, run) ? null : enrolOutOfTurn(context, run, position)
  return builder.update(context.facts.hex, late ?? { run, evidence: [] })
}

function hasPlace({ awaits }: Turn): boolean {
  return awaits !== 'place' && awaits !== 'group'
}

/** Whether the node's enrolment as a canary would be part of the rollout's evidence. */
function mayReport(context: RolloutContext, run: Run, position: RolloutPosition): boolean {
  if (includesId(context.facts.id, context.input.self.appliedNow) || isCanary(run)) return false
  return isCounted(context, run, position) && !isExcludedFromArms(context)
}

function enrolAsCanary(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): EvidenceUpdate {
  const stage = position.stage ?? run.stage
  if (mayReport(context, run, position))
    return enrol(context, run, { arm: 'canary', stage, position })
  return { run: isCanary(run) ? run : enrolSilently(run, stage, context.input.nowMs), evidence: [] }
}

/**
 * A node that will never start the upgrade still enrols, so that nobody waits for it: at once to
 * withdraw, or in its turn to report that the release failed while it was being prepared.
 */
function enrolWithoutUpgrade(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition,
  turn: Turn
): EvidenceUpdate | null {
  const { input, facts } = context
  const mayEnrol = facts.rollout.rules.hasStages ? hasPlace(turn) : run.phase === 'filling'
  if (!mayEnrol || turn.awaits === 'group' || isCanary(run)) return null
  const { upgrade } = input.node
  const isKnown = upgrade !== null && equal(upgrade.release, facts.id)
  const isDue = turn.ground !== null || turn.awaits === 'rollout'
  const hasFailed = isKnown && upgrade.state === 'failed' && upgrade.resume === run.resume
  if (!(isKnown ? hasFailed && isDue : mustWithdraw(context))) return null
  if (!mayReport(context, run, position)) return null
  const enrolled = enrolAsCanary(context, run, position)
  if (hasFailed) return enrolled
  // The withdrawal goes with the enrolment, which would otherwise reserve a turn out of order.
  if (enrolled.evidence.length === 0) return null
  const withdrawn = reportOutcomes(context, enrolled.run)
  return { run: withdrawn.run, evidence: [...enrolled.evidence, ...withdrawn.evidence] }
}

/**
 * A restored home may not know that it had enrolled as a canary. Its turn has passed and the fleet
 * awaits its report, so it continues from its own reports in the pool.
 */
function recoverEnrolment({ input, facts }: RolloutContext, run: Run): Run {
  if (run.stage < 1 || isCanary(run)) return run
  const own = input.pool
    .reporters(facts.hex)
    .find(({ key, stage }) => stage === run.stage && equal(key, input.self.nodeKey))
  if (own?.arm !== 'canary' || own.result.kind === 'failed') return run
  const { arm, stage, stratum, result, receivedMs: enrolMs } = own
  const { dataMask } = own.live
  const enrolment = {
    // A report with another mask would contradict the earlier ones.
    ...(dataMask === 0 ? {} : { dataMask }),
    arm,
    stage,
    stratum,
    enrolMs,
    isReporter: true,
    seq: result.age,
    isFinished: result.age >= reportSeq.last
  }
  return { ...run, enrolments: [...run.enrolments, { ...enrolment, mark: markOf(result) }] }
}

/** Whether the node runs the release, or is installing it, and a resume has discarded its reports. */
function hasBegunBeforeResume(context: RolloutContext, run: Run): boolean {
  const { facts, input } = context
  const { upgrade, running, busy, busyWith } = input.node
  if (run.resume === 0 || isCanary(run) || includesId(facts.id, input.self.appliedNow)) return false
  const isThis = (id: Bytes | null | undefined): boolean => !!id && equal(id, facts.id)
  if (busyWith !== undefined && isThis(busy)) return false
  if (!isThis(running)) return isThis(busy) && run.phase === 'filling'
  // A node that failed and could not roll back was unhealthy beforehand, so it joins no arm.
  return isThis(upgrade?.release) && upgrade?.state === 'running'
}

/** Enrols a node that is a canary already, so that no other starts beside it. */
function enrolAgain(
  context: RolloutContext,
  builder: DecisionBuilder,
  run: Run,
  position: RolloutPosition
): void {
  const { hex, rollout } = context.facts
  const stage = rollout.rules.hasStages ? position.stage : 1
  if (run.phase !== 'filling' || stage === null) return
  if (isExcludedFromArms(context) || isInQuietPeriod(context, run)) return
  builder.update(hex, enrol(context, run, { arm: 'canary', stage, position }))
}

function isCanary(run: Run): boolean {
  return canaryEnrolment(run) !== undefined
}

/** Records a late or out-of-turn upgrade locally, without publishing it. */
function enrolSilently(run: Run, stage: number, nowMs: number): Run {
  const enrolment: OwnEnrolment = {
    arm: 'canary',
    stage,
    stratum: 0,
    enrolMs: nowMs,
    isReporter: false,
    seq: reportSeq.enrolment,
    isFinished: true
  }
  return { ...run, enrolments: [...run.enrolments, enrolment] }
}

/** Baseline nodes enrol after the same kind of jitter delay as canaries. */
function isBaselineDue(context: RolloutContext, run: Run, stage: number | null): boolean {
  const { facts, wakeup } = context
  if (
    !facts.rollout.rules.hasStages ||
    facts.rollout.rules.isIntermittent ||
    run.isCatchingUp ||
    run.staged.solo ||
    isExcludedFromArms(context)
  )
    return false
  if (!isActive(run)) return false
  if (run.stage < 1 || (stage !== null && stage <= run.stage)) return false
  if (run.enrolments.some((enrolment) => enrolment.stage === run.stage)) return false
  if (stageAt(context, run.stage) === undefined) return false
  return wakeup.reached(turnMs(context, run.stage, effectiveStartMs(context, run)))
}

/** Conditions that make a node ineligible for the release regardless of its turn. */
const eligibilityConditions: readonly ConditionId[] = [
  'level',
  'hold',
  'pin',
  'age',
  'consent',
  'requirements',
  'platform',
  'selector',
  'barrier',
  'dead-end',
  'window',
  'quarantine'
]
