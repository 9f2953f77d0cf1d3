import { equal, fromChars } from '../../base/bytes.ts'
import { markOf } from '../../evidence/reports/analysis-mark.ts'
import { jitterMs } from '../../evidence/draws.ts'
import { decodeEvidence } from '../../records/evidence/envelope.ts'
import { enrol } from '../reporting/own-evidence.ts'
import { isInQuietPeriod, effectiveStartMs } from '../stages/returning-node.ts'
import { isExcludedFromArms, mayRestartNow } from '../stages/control-restart.ts'
import { rolloutPosition, type RolloutContext, type RolloutPosition } from '../stages/context.ts'
import { isShadowTurn } from '../stages/shadow-phase.ts'
import { evaluateTurn, type Turn } from '../stages/upgrade-turn.ts'
import { isClockOff } from './authority-checks.ts'
import type { ConditionId } from './decision.ts'
import { actionForRelease, type DecisionState, type ChosenAction } from './release-action.ts'
import type { DecisionBuilder } from './decision-builder.ts'
import type { ReleaseFacts } from './release-facts.ts'
import type { OwnEnrolment, Run } from './memory.ts'
import { mustWithdraw } from '../reporting/withdrawal.ts'

/** Chooses the action in a live rollout: upgrade when it is this node's turn, or be a control. */
export function chooseLiveAction(state: DecisionState, facts: ReleaseFacts): ChosenAction | null {
  const { builder, wakeup } = state
  const context = { input: builder.input, facts, wakeup }
  const stored = builder.getRun(facts.hex)
  const { running } = builder.input.node
  if (stored === null) return null
  const run = recoverEnrolment(context, stored)
  if (run !== stored) builder.setRun(facts.hex, run)
  const position = rolloutPosition(context)
  if (running !== null && equal(running, facts.id)) {
    enrolRunning(context, builder, { run, position })
    return null
  }
  const turn = evaluateTurn(context, run, position)
  if (isShadowTurn(context, run, position)) {
    return actionForRelease(state, facts, { mode: 'live', turn, shadows: true })
  }
  const chosen = actionForRelease(state, facts, { mode: 'live', turn })
  if (chosen.act.tag === 'upgrade' || enrolsWithoutUpgrade(context, run, turn)) {
    const stage = position.stage ?? run.stage
    const counted = turn.isCounted && !isTreated(run) && !isExcludedFromArms(context)
    const enrolled = counted
      ? enrol(context, run, { arm: 'treated', stage, position })
      : { run: isTreated(run) ? run : enrolSilently(run, stage, builder.input.nowMs), evidence: [] }
    builder.setRun(facts.hex, enrolled.run)
    builder.addEvidence(enrolled.evidence)
    return chosen
  }
  // A node that is ineligible for treatment must not be a control either.
  const isEligible = () => {
    const results = chosen.results()
    return eligibilityConditions.every((id) => results[id]?.ok === true)
  }
  const isDue = isControlDue(context, run, position.stage)
  let updated = run
  if (isDue && !isClockOff(builder.input.network.clockSkewMs) && isEligible()) {
    const enrolled = enrol(context, run, { arm: 'control', stage: run.stage, position })
    updated = enrolled.run
    builder.setRun(facts.hex, updated)
    builder.addEvidence(enrolled.evidence)
  }
  // The host runs one operation at a time, and a pending download goes first.
  const shouldRestart = chosen.act.tag === 'wait' && mayRestartNow(context, updated) && isEligible()
  return shouldRestart ? { ...chosen, act: { tag: 'restart', release: facts.id } } : chosen
}

/**
 * A node that will never start the upgrade still enrols, so that nobody waits for it: at once to
 * withdraw, or in its turn to report that the release failed while it was being prepared.
 */
function enrolsWithoutUpgrade(context: RolloutContext, run: Run, turn: Turn): boolean {
  const { input, facts } = context
  if (!turn.isCounted || isTreated(run)) return false
  const isOpen = facts.rollout.bands.small ? run.phase === 'filling' : turn.isAdmitted
  if (!isOpen) return false
  const { treatment } = input.node
  if (treatment === null || !equal(treatment.release, facts.id)) return mustWithdraw(context)
  const hasFailed = treatment.state === 'failed' && treatment.resume === run.resume
  return hasFailed && turn.isAdmitted && turn.isSoloWaitOver && turn.isJitterOver
}

/**
 * A restored home may not know that it had enrolled in a small plan. The queue has passed it and the
 * fleet awaits its report, so it continues from its own reports in the pool.
 */
function recoverEnrolment({ input, facts }: RolloutContext, run: Run): Run {
  if (!facts.rollout.bands.small || run.stage < 1 || isTreated(run)) return run
  const own = input.pool
    .reporters(facts.hex)
    .find(({ key, stage }) => stage === run.stage && equal(key, input.self.nodeKey))
  if (own === undefined || own.live.result === 'fail') return run
  const { arm, stage, live, receivedMs: enrolMs } = own
  const { body, seq } = decodeEvidence(fromChars(live.chars), input.trustState.network)
  if (body.tag !== 'enrol' && body.tag !== 'outcome') return run
  const { stratum } = body.tag === 'enrol' ? body.enrol : body.outcome
  const enrolment = { arm, stage, stratum, enrolMs, isReporter: true, seq, isFinished: seq >= 5 }
  return { ...run, enrolments: [...run.enrolments, { ...enrolment, mark: markOf(live) }] }
}

/** After a resume without rollback, nodes already on the release enrol as treated. */
function enrolRunning(
  context: RolloutContext,
  builder: DecisionBuilder,
  { run, position }: { readonly run: Run; readonly position: RolloutPosition }
): void {
  const { facts, input } = context
  const { treatment } = input.node
  const isResumed = treatment !== null && treatment.resume < run.resume
  if (!isResumed || !equal(treatment.release, facts.id) || isTreated(run)) return
  // A node that failed and could not roll back was unhealthy beforehand, so it joins no arm.
  if (treatment.state !== 'running' || isExcludedFromArms(context)) return
  if (run.phase !== 'filling' || run.stage < 1) return
  const stage = facts.rollout.bands.small ? 1 : position.stage
  if (stage === null || isInQuietPeriod(context, run)) return
  const enrolled = enrol(context, run, { arm: 'treated', stage, position })
  builder.setRun(facts.hex, enrolled.run)
  builder.addEvidence(enrolled.evidence)
}

function isTreated(run: Run): boolean {
  return run.enrolments.some(({ arm }) => arm === 'treated')
}

/** Records a late or out-of-turn upgrade locally, without publishing it. */
function enrolSilently(run: Run, stage: number, nowMs: number): Run {
  const enrolment: OwnEnrolment = {
    arm: 'treated',
    stage,
    stratum: 0,
    enrolMs: nowMs,
    isReporter: false,
    seq: 0,
    isFinished: true
  }
  return { ...run, enrolments: [...run.enrolments, enrolment] }
}

/** Controls enrol after the same kind of jitter delay as treated nodes. */
function isControlDue(context: RolloutContext, run: Run, stage: number | null): boolean {
  const { facts, input, wakeup } = context
  if (facts.rollout.bands.small || run.isCatchingUp || run.solo || isExcludedFromArms(context))
    return false
  if (run.phase !== 'filling' && run.phase !== 'baking' && run.phase !== 'hold') return false
  if (run.stage < 1 || (stage !== null && stage <= run.stage)) return false
  if (run.enrolments.some((enrolment) => enrolment.stage === run.stage)) return false
  const band = facts.rollout.bands.list[run.stage - 1]
  if (band === undefined) return false
  const { lottery, policy } = facts.rollout
  const windowMs = (band.bakeMs * policy.plan.jitter) / 1_000
  const delay = jitterMs({ lottery, stage: run.stage, nodeKey: input.self.nodeKey }, windowMs)
  return wakeup.reached(effectiveStartMs(context, run) + delay)
}

/** Conditions that make a node ineligible for the release regardless of its turn. */
const eligibilityConditions: readonly ConditionId[] = [
  'level',
  'hold',
  'pin',
  'consent',
  'requirements',
  'platform',
  'selector',
  'barrier',
  'dead-end',
  'window',
  'quarantine'
]
