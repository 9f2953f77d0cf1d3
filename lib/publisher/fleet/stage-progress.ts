/**
 * Estimates a rollout's progress bar and time left, from its plan and what the nodes report. A step is a
 * stage, or in a plan without stages the nodes that upgrade together. Rises are the increases of a metric,
 * such as a block height, that a canary must see before it passes.
 */

import { pluralize } from '../../core/base/format-text.ts'
import { formatShare } from '../../core/base/quantities.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { planRules, type NetworkRules } from '../../core/evidence/modes.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import { firstStageOf } from '../../core/records/authority/pace-extension.ts'
import type { RisePace } from '../../core/records/node-pace.ts'
import { ampleTraffic, noTraffic } from '../../core/rollout/plan/duration.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import type { StepFacts } from './awaited-evidence.ts'
import {
  estimateSteps,
  goesFirst,
  isNarrow,
  rangeOf,
  riseResultMs,
  totalMs,
  withGap,
  type KnownFleet,
  type Step
} from '../estimate/steps.ts'
import type { FleetPace } from '../estimate/fleet-pace.ts'
import type { RolloutState } from './rollout-state.ts'
import type { RolloutSummary, Stage } from './types.ts'

interface ProgressInput extends Partial<FleetPace> {
  readonly rollout: Pick<Rollout, 'policy' | 'stagePlan'>
  readonly view: Pick<RolloutView, 'stage' | 'good'> & Partial<Pick<RolloutView, 'next'>>
  readonly state: RolloutState
  readonly nodes: number
  /** By default, the rules among members. */
  readonly network?: NetworkRules
  /** For how long this home has seen the current step. */
  readonly elapsedMs: number
  /** What the nodes of the current step say. */
  readonly step?: StepFacts
}

type KnownInput = ProgressInput & KnownFleet

/** After its last result, a step ends once the nodes have exchanged their reports. */
const syncMs = 10 * SECOND

/** A rollout's stages, and the time that they still take if nothing blocks them. */
export function stageProgress(
  input: ProgressInput
): Pick<RolloutSummary, 'stages' | 'leftMs' | 'idleLeftMs'> {
  const { traffic, handoverMs = 0, rises = null, programs = null } = input
  const known = { ...input, handoverMs, rises, programs, traffic: traffic ?? ampleTraffic }
  const steps = estimateSteps(input.rollout.policy, known)
  const leftMs = timeLeftMs(known, steps)
  const idle = { ...known, traffic: noTraffic }
  const idleLeftMs = traffic ? leftMs : timeLeftMs(idle, estimateSteps(input.rollout.policy, idle))
  return { stages: stagesOf(known, steps, leftMs), leftMs, idleLeftMs }
}

/** An unfinished stage never looks empty or full. */
const shownShare = { min: 0.05, max: 0.95 }

/** A plan for a small fleet has no stages, so its steps are shown instead. */
function stagesOf(
  input: KnownInput,
  steps: readonly Step[],
  leftMs: number | null
): readonly Stage[] {
  const { rollout, state } = input
  const current = currentStep(input, steps)
  const spentMs = totalMs(steps.slice(current)) - (leftMs ?? Infinity)
  const done = input.step?.requestShare ?? spentMs / Math.max(1, steps[current]?.durationMs ?? 0)
  const share = Math.min(shownShare.max, Math.max(shownShare.min, done))
  return steps.map(({ durationMs }, index) => ({
    ...(index === current && state !== 'completed' && { share }),
    reach: planRules(rollout.policy).hasStages
      ? formatShare(rollout.stagePlan.list[index]?.reachPpm ?? 0)
      : pluralize(reachedNodes(steps, index), 'node'),
    durationMs: Math.round(durationMs),
    state:
      state === 'completed' || index < current ? 'done' : index === current ? 'current' : 'pending'
  }))
}

function reachedNodes(steps: readonly Step[], index: number): number {
  return steps.slice(0, index + 1).reduce((sum, { width }) => sum + width, 0)
}

function currentStep({ rollout, view, nodes }: KnownInput, steps: readonly Step[]): number {
  if (planRules(rollout.policy).hasStages) return Math.max(0, view.stage - 1)
  if (view.next?.kind === 'first-stage') return 0
  const ends = steps.map((_, index) => reachedNodes(steps, index))
  return ends.filter((end) => end <= view.good && end < nodes).length
}

/** Null if no time can be expected to be right within a factor of two. */
function timeLeftMs(input: KnownInput, steps: readonly Step[]): number | null {
  const { rollout, state, step, rises } = input
  if ((state !== 'filling' && state !== 'baking') || step?.isInDoubt === true) return null
  const current = currentStep(input, steps)
  const { isImmediate, isHotfix } = planRules(rollout.policy)
  const mayWait = !isImmediate || (isHotfix && goesFirst(input, input.view.good === 0))
  const awaited = Math.max(0, ...(step?.rises ?? []).map((one) => one.rises.awaited))
  const later = 2 * (steps.length - current - (step?.hasUnstarted === false ? 1 : 0))
  const range = rangeOf(mayWait ? rises : null, awaited + later, (factor) => {
    const fleet = withGap(input, factor)
    const all = factor === 1 ? steps : estimateSteps(rollout.policy, fleet)
    return (stepLeftMs(fleet, all, current) ?? Infinity) + totalMs(all.slice(current + 1))
  })
  return range.ms < Infinity && isNarrow(range) ? Math.round(range.ms) : null
}

/** Null if the step is overdue, or waits for something that has no time. */
function stepLeftMs(input: KnownInput, steps: readonly Step[], current: number): number | null {
  const { rollout, step, view, nodes } = input
  const { policy } = rollout
  const { hasStages, isPacedQueue, isIntermittent } = planRules(policy)
  if (view.next?.kind === 'first-stage') return view.next.leftMs + syncMs
  const { resultsInMs = null, hasUnstarted = false, isUntimed = false } = step ?? {}
  const whole = steps[current] ?? { durationMs: 0, leadMs: 0 }
  // The nodes that have begun say themselves which rises they await.
  const withoutRises =
    input.rises === null ? steps : estimateSteps(policy, { ...input, rises: null })
  const { durationMs, leadMs } = withoutRises[current] ?? whole
  const risesMs = awaitedRisesMs(input)
  if (resultsInMs === null && risesMs === 0 && isOverdue(input, steps, current)) return null
  const isBetweenSteps = step?.isIdle === true && view.good < nodes
  if (!hasStages && (hasUnstarted || isBetweenSteps))
    return whole.durationMs - (hasUnstarted ? Math.min(whole.leadMs, input.elapsedMs) : 0)
  // The nodes of an intermittent stage come and go, so their ages say nothing about its start.
  const runningMs = isIntermittent ? null : (step?.runningMs ?? null)
  const spentMs = Math.max(input.elapsedMs, runningMs === null ? 0 : leadMs + runningMs)
  const plannedMs = (hasStages && hasUnstarted ? whole.durationMs : durationMs) - spentMs
  const observedMs = !hasStages && current === 0 ? firstStageOf(policy) : 0
  const leftMs = Math.max(
    Math.max(risesMs, resultsInMs ?? 0) + observedMs,
    resultsInMs !== null && isPacedQueue ? 0 : plannedMs
  )
  if (leftMs > 0) return leftMs + (step === undefined ? 0 : syncMs)
  return isUntimed ? null : 0
}

function awaitedRisesMs(input: KnownInput): number {
  const { rollout, step, view, rises: usual } = input
  if (usual === null || usual === 'unknown') return 0
  const waitMs = (rises: RisePace, ageMs: number): number =>
    riseResultMs(
      rollout.policy,
      { ...rises, gapMs: usual.gapMs },
      { ageMs, isFirst: goesFirst(input, view.good === 0) }
    )
  return Math.max(0, ...(step?.rises ?? []).map(({ rises, ageMs }) => waitMs(rises, ageMs)))
}

function isOverdue(
  { rollout, elapsedMs }: KnownInput,
  steps: readonly Step[],
  current: number
): boolean {
  // An intermittent stage counts from its planned opening, which slow earlier stages have missed.
  if (planRules(rollout.policy).isIntermittent)
    return elapsedMs > 2 * totalMs(steps.slice(0, current + 1))
  return elapsedMs > 2 * (steps[current]?.durationMs ?? 0) + MINUTE
}
