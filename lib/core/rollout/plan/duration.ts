/** Estimates how long a plan takes if nothing blocks it. */
import { HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { firstStageOf, hasVerify, workChecksOf } from '../../records/authority/pace-extension.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { analysisSettings, isMeasuredAt, nextResult } from './analysis-settings.ts'
import { smallSteps } from './small-steps.ts'
import { immediateTimes } from './immediate-plan.ts'
import { planRules, type NetworkRules } from '../../evidence/modes.ts'

/** Estimates assume that a program which is rarely online runs twice a day. */
const betweenRunsMs = 12 * HOUR
/** What they allow for a download, and for the start of an app, under the default `settle`. */
const transitMs = 10 * SECOND

/** The successful requests a second of each node, or of nodes that stand for the fleet. */
export type Traffic = readonly number[]

export const ampleTraffic: Traffic = [Infinity]
export const noTraffic: Traffic = [0]

interface Fleet {
  readonly traffic: Traffic
  readonly nodes?: number
  /** By default, the rules among members. */
  readonly network?: NetworkRules | undefined
}

function trustsSuccesses({ network }: Fleet): boolean {
  return network?.trustsReports ?? true
}

/** The duration of each stage, or of each step of a small plan with `nodes` members. */
export function stepDurationsMs(policy: Policy, fleet: Fleet): readonly number[] {
  const { plan } = policy
  const rules = planRules(policy)
  if (rules.isIntermittent) {
    return plan.stages.map(({ bakeMs, population }, i, { length }) => {
      // A check and a start, and before those the first pass of a hotfix.
      const runs = rules.isHotfix ? 3 : 2
      if (rules.isImmediate) return i === length - 1 ? runs * betweenRunsMs : 0
      return (population === 1 ? 0 : bakeMs) + (i === length - 1 ? betweenRunsMs : 0)
    })
  }
  if (rules.isImmediate) {
    const { spreadMs, provenMs, firstProvenMs } = immediateTimes
    const halfMs = spreadMs + provenMs
    const firstMs = rules.isHotfix ? spreadMs + firstProvenMs : halfMs
    const laterMs = trustsSuccesses(fleet) ? halfMs : firstMs
    if (!rules.hasStages)
      return stepWidths(policy, fleet).map((_, i) => (i === 0 ? firstMs : laterMs))
    const totalMs = 2 * laterMs + (rules.isHotfix ? firstMs : 0)
    return plan.stages.map((_, i, { length }) => (i === length - 1 ? totalMs : 0))
  }
  const leastMs = firstStageOf(policy)
  return rules.hasStages
    ? stageDurationsMs(policy, fleet).map((ms, i) => (i === 0 ? Math.max(ms, leastMs) : ms))
    : queueDurationsMs(policy, fleet).map((ms, i) => (i === 0 ? ms + leastMs : ms))
}

/** The number of nodes in each step of a small plan. */
export function stepWidths(policy: Policy, fleet: Fleet): readonly number[] {
  const { nodes = policy.plan.members } = fleet
  return smallSteps(policy, {
    isMeasured: isMostlyMeasured(policy, fleet),
    nodes,
    areTrusted: trustsSuccesses(fleet)
  })
}

/** The time from the release, or from a later node's turn, until the node serves it. */
export function preparationMs(policy: Policy, { isFirst }: { isFirst: boolean }): number {
  const { gate, approvals, time } = policy
  const { shadowsEarly, isPacedQueue } = planRules(policy)
  const startMs = Math.min(transitMs, gate.settleMs / 6)
  const shadowMs = approvals.shadow === 'off' || (shadowsEarly && !isFirst) ? 0 : time.shadowMs
  if (!isPacedQueue) return gate.settleMs + shadowMs
  return (isFirst ? 2 : 1) * startMs + shadowMs
}

function stageDurationsMs(policy: Policy, fleet: Fleet): readonly number[] {
  const { plan, gate } = policy
  const isMeasured = isMostlyMeasured(policy, fleet)
  const turnMs = preparationMs(policy, { isFirst: false })
  return plan.stages.map(({ bakeMs }, i) => {
    // The whole bake follows the turns of about half of the stage.
    if (!trustsSuccesses(fleet)) return bakeMs + (bakeMs * plan.jitter) / 2_000
    const isBrief = i > 0 && planRules(policy).isPaced && isBriefBake(policy, bakeMs)
    const reportedMs = isBrief ? (gate.checkpointsMs[0] ?? 0) : bakeMs
    // A stage ends without the slowest tenth of its nodes.
    const resultMs = isMeasured ? quantile(resultTimesMs(policy, fleet, i), 0.9) : reportedMs
    return Math.min(bakeMs, turnMs + resultMs + (bakeMs * plan.jitter) / 1_000)
  })
}

function queueDurationsMs(policy: Policy, fleet: Fleet): readonly number[] {
  const [, successMs = 15 * MINUTE, closingMs = 0] = policy.gate.checkpointsMs
  const { isPacedQueue } = planRules(policy)
  return stepWidths(policy, fleet).map((width, i, { length }) => {
    const turnMs = preparationMs(policy, { isFirst: i === 0 })
    if (!isPacedQueue) return turnMs + (i === length - 1 ? closingMs : successMs)
    const times = resultTimesMs(policy, fleet, i)
    const confirmMs = i > 0 && !trustsSuccesses(fleet) ? policy.gate.settleMs : 0
    // The order is drawn. A step takes as long as the slowest of its nodes.
    return confirmMs + turnMs + (width === 1 ? mean(times) : quantile(times, width / (width + 1)))
  })
}

/** How long each node takes from its handover to its result, if it upgrades in this step. */
function resultTimesMs(policy: Policy, fleet: Fleet, step: number): readonly number[] {
  const settings = analysisSettings(policy)
  const { firstResults, laterResults, idleMs, followMs, followMeasuredMs } = settings
  const laterIdleMs = isMostlyMeasured(policy, fleet) ? followMeasuredMs : followMs
  return effectiveRates(policy, fleet).map((rate) => {
    if (!isMeasuredAt(rate, settings) && !trustsSuccesses(fleet)) return settings.periodMs
    if (!isMeasuredAt(rate, settings)) return step === 0 ? idleMs : laterIdleMs
    if (step === 0) return nextResult(settings, firstResults, { rate }).leftMs
    // A later node does not wait for the requests that a measurement needs.
    const latestMs = laterResults.at(-1)?.afterMs ?? Infinity
    return Math.min(latestMs, nextResult(settings, laterResults, { rate }).leftMs)
  })
}

/** A release's own checks stand in for traffic, and an analysis that is off ignores it. */
function effectiveRates(policy: Policy, { traffic }: Fleet): Traffic {
  if (!planRules(policy).isPaced) return noTraffic
  if (hasVerify(policy) || workChecksOf(policy) === 'active') return ampleTraffic
  return analysisSettings(policy).policy === 'off' ? noTraffic : traffic
}

function isMostlyMeasured(policy: Policy, fleet: Fleet): boolean {
  const rates = effectiveRates(policy, fleet)
  const measured = rates.filter((rate) => isMeasuredAt(rate, analysisSettings(policy)))
  return measured.length > 0 && 2 * measured.length >= rates.length
}

const sum = (values: readonly number[]): number => values.reduce((total, one) => total + one, 0)
const mean = (values: readonly number[]): number => sum(values) / values.length

function quantile(values: readonly number[], share: number): number {
  const index = Math.min(values.length - 1, Math.floor(share * values.length))
  return values.toSorted((a, b) => a - b)[index] ?? 0
}

/** Whether a bake is over before its nodes can report their second checkpoint. */
export function isBriefBake({ gate }: Policy, bakeMs: number): boolean {
  return bakeMs <= (gate.checkpointsMs[1] ?? 0)
}

export interface ExpectedDuration {
  /** With several requests a second on every node. */
  readonly withTrafficMs: number
  readonly withoutTrafficMs: number
}

/** How long a plan takes on nodes with this traffic. */
export function durationMs(policy: Policy, traffic: Traffic, network?: NetworkRules): number {
  return Math.round(sum(stepDurationsMs(policy, { traffic, network })))
}

export function expectedDuration(policy: Policy, network?: NetworkRules): ExpectedDuration {
  return {
    withTrafficMs: durationMs(policy, ampleTraffic, network),
    withoutTrafficMs: durationMs(policy, noTraffic, network)
  }
}

/** The least time that a plan takes, for a node that has not seen any of its reports. */
export function minPlanDurationMs(policy: Policy, network?: NetworkRules): number {
  const { withTrafficMs } = expectedDuration(policy, network)
  const { hasStages, isPacedQueue, isImmediate } = planRules(policy)
  const hasClosingWait = !hasStages && !isPacedQueue && !isImmediate
  return withTrafficMs + (hasClosingWait ? (policy.gate.checkpointsMs[1] ?? 0) : 0)
}
