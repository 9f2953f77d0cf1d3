/**
 * Estimates the steps of a rollout on a given fleet. The plan's own times are the same on every node,
 * which decisions rely on. This adds what the nodes have reported about their app.
 */
import { PPM } from '../../core/base/units.ts'
import { thresholdq } from '../../core/evidence/fixed-point.ts'
import { planRules, type NetworkRules } from '../../core/evidence/modes.ts'
import { planStages } from '../../core/evidence/stage-plan.ts'
import { hasVerify, workChecksOf } from '../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { RisePace } from '../../core/records/node-pace.ts'
import { riseWaitMs } from '../../core/rollout/analysis/checks/declared/text.ts'
import { isSafe, riskPpb } from '../../core/rollout/gate/evaluate.ts'
import { analysisSettings, isMeasuredAt } from '../../core/rollout/plan/analysis-settings.ts'
import { stallBakes } from '../../core/rollout/plan/defaults.ts'
import {
  ampleTraffic,
  noTraffic,
  preparationMs,
  stepDurationsMs,
  stepWidths,
  type Traffic
} from '../../core/rollout/plan/duration.ts'
import type { FleetPace } from './fleet-pace.ts'

export interface KnownFleet extends FleetPace {
  readonly traffic: Traffic
  readonly nodes?: number
  /** By default, the rules among members. */
  readonly network?: NetworkRules | undefined
}

export interface Step {
  /** The nodes that it upgrades. Only a small plan has this number. */
  readonly width: number
  readonly durationMs: number
  /** The part of it before its nodes serve the release. */
  readonly leadMs: number
}

/** Each stage, or each step of a small plan. */
export function estimateSteps(signed: Policy, known: KnownFleet): readonly Step[] {
  const { policy, fleet } = forPrograms(signed, known)
  const { hasStages, isIntermittent, isImmediate } = planRules(policy)
  const planned = stepDurationsMs(policy, fleet)
  const durations = hasStages && !isImmediate ? withBlockedTime(policy, fleet, planned) : planned
  const widths = hasStages ? [] : stepWidths(policy, fleet)
  const first = durations.findIndex((ms) => ms > 0)
  const prepareMs = (isFirst: boolean): number => {
    if (isImmediate || hasStages) return 0
    const isConfirmed = !isFirst && fleet.network?.trustsReports === false
    return preparationMs(policy, { isFirst }) + (isConfirmed ? policy.gate.settleMs : 0)
  }
  return durations.map((plannedMs, i) => {
    const width = widths[i] ?? 0
    if (isIntermittent || plannedMs === 0) return { width, durationMs: plannedMs, leadMs: 0 }
    const beforeMs = prepareMs(i === first)
    const durationMs = Math.max(plannedMs, beforeMs + slowResultMs(policy, fleet, i === first))
    const { handoverMs } = fleet
    return { width, durationMs: durationMs + handoverMs, leadMs: beforeMs + handoverMs }
  })
}

export function totalMs(steps: readonly Step[]): number {
  return Math.round(steps.reduce((sum, { durationMs }) => sum + durationMs, 0))
}

/** Programs have no shadow run, and their metrics take the place of requests. */
function forPrograms(policy: Policy, fleet: KnownFleet): { policy: Policy; fleet: KnownFleet } {
  if (fleet.programs === null) return { policy, fleet }
  return {
    policy: { ...policy, approvals: { ...policy.approvals, shadow: 'off' } },
    fleet: { ...fleet, traffic: fleet.programs.readingGapMs === null ? noTraffic : ampleTraffic }
  }
}

/** The time from a handover to the node's result, where that can exceed the plan's own time. */
function slowResultMs(policy: Policy, fleet: KnownFleet, isFirst: boolean): number {
  const { rises, programs, traffic } = fleet
  const settings = analysisSettings(policy)
  const { isImmediate, isPaced } = planRules(policy)
  const risesMs =
    rises === null || rises === 'unknown'
      ? 0
      : riseResultMs(
          policy,
          { ...rises, awaited: 2 },
          { ageMs: 0, isFirst: goesFirst(fleet, isFirst) }
        )
  if (isImmediate) return risesMs
  if (programs !== null) return programResultMs(policy, programs.readingGapMs, isFirst)
  // An analysis has a shortest period, which outlasts the checkpoints of plan `fast`.
  const hasRequests = traffic.some((rate) => rate > 0) && settings.policy !== 'off'
  return Math.max(risesMs, hasRequests && !isPaced ? settings.periodMs : 0)
}

/** In an open network a success may be forged, so every node acts as the first. */
export function goesFirst({ network }: KnownFleet, isFirstStep: boolean): boolean {
  return isFirstStep || network?.trustsReports === false
}

/** How much longer a node waits for rises. Of a hotfix, only the first does, during its grace time. */
export function riseResultMs(
  policy: Policy,
  rises: RisePace,
  { ageMs, isFirst }: { readonly ageMs: number; readonly isFirst: boolean }
): number {
  const settings = analysisSettings(policy)
  const { isImmediate, isHotfix } = planRules(policy)
  const hotfixMs = isHotfix && isFirst ? settings.maxWarmUpMs : 0
  const limitMs = isImmediate ? hotfixMs : 2 * settings.extendedMs
  const pace = { ...rises, isBrief: isHotfix || !isFirst }
  return Math.min(riseWaitMs(pace, ageMs, settings), Math.max(0, limitMs - ageMs))
}

/** Only windows with readings advance a program's analysis, and a rollout waits for it only so long. */
function programResultMs(policy: Policy, readingGapMs: number | null, isFirst: boolean): number {
  const { firstResults, laterResults, periodMs, windowMs } = analysisSettings(policy)
  if (readingGapMs === null) return 0
  const limitMs = (4 * periodMs) / 3
  const neededMs = (results: typeof firstResults): number =>
    (results.at(-1)?.afterMs ?? periodMs) * Math.max(1, readingGapMs / windowMs)
  // Later programs need less only if the first has had a result in time.
  const hasPrecedent = !isFirst && neededMs(firstResults) < limitMs
  return Math.min(limitMs, neededMs(hasPrecedent ? laterResults : firstResults))
}

/**
 * A stage without measured passes bakes in full. If its reports are too few to show that the next step is
 * safe, it is then blocked for some more bakes, and the next stage bakes twice as long.
 */
function withBlockedTime(
  policy: Policy,
  fleet: KnownFleet,
  planned: readonly number[]
): readonly number[] {
  if (planRules(policy).isIntermittent) return planned
  const { list } = planStages(policy)
  const isHeld = list.map(({ population, reachPpm }, i) => {
    const stepPpm = list[i + 1]?.widthPpm ?? 0
    if (population === 1 || stepPpm === 0 || hasMeasuredPasses(policy, fleet, i)) return false
    const { gate, plan } = policy
    const n = Math.round((plan.nodes * reachPpm) / PPM)
    const risk = { riskPpb: riskPpb(gate.riskPerStagePpm, plan.nodes), stepPpm }
    const reports = { x: 0, n, y: 0, nC: plan.nodes - n }
    return !isSafe({ ...gate, ...reports, ...risk }, thresholdq(PPM, gate.betaPpm))
  })
  return list.map(({ bakeMs }, i) => {
    const bakes = (isHeld[i - 1] === true ? 2 : 1) + (isHeld[i] === true ? stallBakes : 0)
    const isSlow = bakes > 1 && !hasMeasuredPasses(policy, fleet, i)
    return Math.max(planned[i] ?? 0, isSlow ? bakes * bakeMs : 0)
  })
}

/** A node of a later stage does not wait for the requests that a measurement needs. */
function hasMeasuredPasses(policy: Policy, fleet: KnownFleet, stage: number): boolean {
  if (fleet.network?.trustsReports === false) return false
  if (hasVerify(policy) || workChecksOf(policy) === 'active') return true
  const settings = analysisSettings(policy)
  const limitMs = stage === 0 ? undefined : settings.laterResults.at(-1)?.afterMs
  const measured = fleet.traffic.filter((rate) =>
    isMeasuredAt(rate, { ...settings, periodMs: limitMs ?? settings.periodMs })
  )
  return 2 * measured.length >= fleet.traffic.length
}

/** About 19 in 20 waits are within so many standard deviations. */
const deviations = 2

export interface Range {
  readonly ms: number
  readonly lowMs: number
  readonly highMs: number
}

/**
 * Rises come at random times, and their pace is known only from a few. `timeAt` gives a time for a
 * multiple of their mean gap, and `awaited` is the number of rises in it.
 */
export function rangeOf(
  rises: FleetPace['rises'],
  awaited: number,
  timeAt: (gapFactor: number) => number
): Range {
  const ms = timeAt(1)
  if (rises === null) return { ms, lowMs: ms, highMs: ms }
  if (rises === 'unknown') return { ms, lowMs: ms, highMs: Infinity }
  const variance = Math.log(1 + 1 / Math.max(1, awaited)) + 1 / Math.max(rises.gaps, 1)
  const at = (z: number): number => timeAt(Math.exp(z * Math.sqrt(variance) - variance / 2))
  return { ms, lowMs: at(-deviations), highMs: at(deviations) }
}

/** Whether a single time can be expected to be right within a factor of two. */
export function isNarrow({ ms, lowMs, highMs }: Range): boolean {
  return 2 * lowMs >= ms && highMs <= 2 * ms
}

export function withGap<T extends Pick<FleetPace, 'rises'>>(fleet: T, factor: number): T {
  const { rises } = fleet
  if (rises === null || rises === 'unknown') return fleet
  return { ...fleet, rises: { ...rises, gapMs: factor * rises.gapMs } }
}

/** The time of a whole rollout. */
export function estimateRollout(policy: Policy, fleet: KnownFleet): Range {
  const { isImmediate, isHotfix } = planRules(policy)
  const rises = !isImmediate || isHotfix ? fleet.rises : null
  return rangeOf(rises, 2 * estimateSteps(policy, fleet).length, (factor) =>
    totalMs(estimateSteps(policy, withGap(fleet, factor)))
  )
}
