/** Estimates how long a plan takes if nothing holds it. */
import { HOUR, MINUTE } from '../../base/units.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { analysisSettings } from './analysis-settings.ts'
import { smallSteps } from './small-steps.ts'
import { immediateTimes } from './immediate-plan.ts'
import { planRules } from '../../evidence/modes.ts'

/** Estimates assume that a program which is rarely online runs twice a day. */
const betweenRunsMs = 12 * HOUR

/** The duration of each stage, or of each step of a small plan with `nodes` members. */
export function stepDurationsMs(
  policy: Policy,
  { hasTraffic, nodes = policy.plan.members }: { hasTraffic: boolean; nodes?: number }
): readonly number[] {
  const { plan, gate } = policy
  const rules = planRules(policy)
  if (rules.progress === 'by-reports') {
    return plan.stages.map(({ bakeMs, population }, i, { length }) => {
      if (rules.skipsBakes) return i === length - 1 ? 2 * betweenRunsMs : 0
      return (population === 1 ? 0 : bakeMs) + (i === length - 1 ? betweenRunsMs : 0)
    })
  }
  if (rules.skipsBakes) {
    const halfMs = immediateTimes.spreadMs + immediateTimes.provenMs
    if (!rules.hasStages) return smallSteps(policy, { isMeasured: false, nodes }).map(() => halfMs)
    return plan.stages.map((_, i, { length }) => (i === length - 1 ? 2 * halfMs : 0))
  }
  const isMeasured = hasTraffic && canShortenWaits(policy)
  const { firstResults, laterResults, periodMs, followMs } = analysisSettings(policy)
  const measuredMs = (step: number): number =>
    gate.settleMs + ((step === 0 ? firstResults : laterResults)[0]?.afterMs ?? periodMs)
  if (rules.hasStages) {
    return plan.stages.map(({ bakeMs }, i) => {
      const isBrief = i > 0 && rules.measuredPassEndsBake && isBriefBake(policy, bakeMs)
      const reportedMs = isBrief ? gate.settleMs + (gate.checkpointsMs[0] ?? 0) : bakeMs
      const resultMs = isMeasured ? measuredMs(i) : reportedMs
      return Math.min(bakeMs, resultMs + (bakeMs * plan.jitter) / 1_000)
    })
  }
  const [, successMs = 15 * MINUTE, closingMs = 0] = gate.checkpointsMs
  return smallSteps(policy, { isMeasured, nodes }).map((_, i, { length }) => {
    if (isMeasured) return measuredMs(i)
    if (rules.successCloses)
      return gate.settleMs + (i === 0 ? successMs : Math.min(followMs, successMs))
    return gate.settleMs + (i === length - 1 ? closingMs : successMs)
  })
}

/** Whether a bake is over before its nodes can report their second checkpoint. */
export function isBriefBake({ gate }: Policy, bakeMs: number): boolean {
  return bakeMs <= (gate.checkpointsMs[1] ?? 0)
}

function canShortenWaits(policy: Policy): boolean {
  return planRules(policy).hasEarlyResults && analysisSettings(policy).policy !== 'off'
}

export interface ExpectedDuration {
  /** With several requests a second on every node. */
  readonly withTrafficMs: number
  readonly withoutTrafficMs: number
}

export function expectedDuration(policy: Policy): ExpectedDuration {
  const total = (hasTraffic: boolean): number =>
    Math.round(stepDurationsMs(policy, { hasTraffic }).reduce((sum, ms) => sum + ms, 0))
  return { withTrafficMs: total(true), withoutTrafficMs: total(false) }
}

/** The least time that a plan takes, for a node that has not seen any of its reports. */
export function minPlanDurationMs(policy: Policy): number {
  const { withTrafficMs } = expectedDuration(policy)
  const { awaitsEveryMember, successCloses, skipsBakes } = planRules(policy)
  const hasClosingWait = awaitsEveryMember && !successCloses && !skipsBakes
  return withTrafficMs + (hasClosingWait ? (policy.gate.checkpointsMs[1] ?? 0) : 0)
}
