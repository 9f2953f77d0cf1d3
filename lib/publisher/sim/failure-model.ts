import { PPM } from '../../core/base/units.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import { checkpointsInBake } from '../../core/evidence/reports/rollout-evidence.ts'
import type { MetricMeasurements } from '../../core/rollout/state/input.ts'
import { marginBuckets } from '../../core/rollout/gate/quantile-test.ts'
import { metricsOf } from '../../core/rollout/plan/gate-extensions.ts'
import { type Precedent } from '../../core/rollout/analysis/analysis.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../core/rollout/plan/analysis-settings.ts'
import { AgentAnalysis } from './agent-analysis.ts'
import { randomFor, randomStreams } from './random.ts'
import { SimulatedAnalysis } from './simulated-analysis.ts'
import type { SimulatedMembers } from './simulated-members.ts'
import { hasVerify } from '../../core/records/authority/pace-extension.ts'
import { TrafficModel } from './traffic-model.ts'
import {
  scaledWorkload,
  steadyWorkload,
  workloads,
  type Workload,
  type WorkloadName
} from './workloads.ts'

/** The share of nodes whose shadow (and real start) fails, or that cannot run a shadow. */
export interface ShadowFaults {
  readonly sharePpm: number
  readonly how: 'failed' | 'unable'
}

/** The effect of the new release on the nodes that run it. */
export type Effect =
  | { readonly tag: 'none' }
  /** Multiplies the failure rate by `times`, only in `group` if one is given. */
  | { readonly tag: 'crash'; readonly times: number; readonly group?: number }
  /** Raises latency by `percent` without changing the failure rate. */
  | { readonly tag: 'latency'; readonly percent: number }
  /** Multiplies the share of requests that fail. */
  | { readonly tag: 'errors'; readonly times: number }
  /** Changes some routes, or the requests of clients. */
  | { readonly tag: 'workload'; readonly name: WorkloadName }
  /** The release is healthy, but starting either version adds `addPpm` to the failure rate. */
  | { readonly tag: 'restart'; readonly addPpm: number }

export function workloadOf(effect: Effect): Workload {
  if (effect.tag === 'workload') return workloads[effect.name]
  if (effect.tag === 'errors') return scaledWorkload(effect.times, 1)
  return effect.tag === 'latency' ? scaledWorkload(1, 1 + effect.percent / 100) : steadyWorkload
}

/** Machines are randomly assigned a `group` label from 1 to 8. */
const groupCount = 8

function groupOf(seed: number, node: number): number {
  return 1 + Math.floor(groupCount * randomFor(seed, node, randomStreams.group, 0))
}

/** A machine's labels, for plans that stratify by label. */
export function simulatedLabels(seed: number, node: number): Readonly<Record<string, string>> {
  return { group: String(groupOf(seed, node)) }
}

/** A scheduled failure: its time, its stage, and the bake of that stage it falls in. */
export interface ScheduledFailure {
  readonly atMs: number
  readonly stage: number
  readonly bake: number
}

export const noFailure: ScheduledFailure = { atMs: Infinity, stage: 0, bake: 0 }

export function earlierFailure(a: ScheduledFailure, b: ScheduledFailure): ScheduledFailure {
  return b.atMs < a.atMs ? b : a
}

/** Scales a sum of four uniform draws (deviation 0.58) to five buckets, or ten per cent. */
const noiseBuckets = 8.7

/** Bakes simulated for a blocked stage before it stalls. */
const bakesMax = 4

interface FailureModelOptions {
  readonly basePpm: number
  readonly effect: Effect
  readonly requestRate?: number
  readonly shadows?: ShadowFaults | null
  /** Whether the stage is currently baking or blocked. */
  readonly isCurrentStage: (stage: number) => boolean
  /** What the nodes have reported so far. */
  readonly precedent: () => Precedent
  readonly members: SimulatedMembers
}

/**
 * Determines from the seed which nodes fail and when. In each bake a node fails at the base rate,
 * adjusted by the effect if it runs the new version, at a uniform time within the observed window.
 * Failures continue while a stage is blocked, and a control gets a new draw in each stage.
 */
export class FailureModel {
  readonly #seed: number
  readonly #rollout: Rollout
  readonly #options: FailureModelOptions
  readonly #baseRate: number
  readonly #newRate: number
  /** The failure rate added by starting either version. */
  readonly #restartRate: number
  readonly #metricCount: number
  readonly #latencyBuckets: number
  readonly #workload: Workload
  readonly #settings: AnalysisSettings

  constructor(seed: number, rollout: Rollout, options: FailureModelOptions) {
    const { effect } = options
    this.#seed = seed
    this.#rollout = rollout
    this.#options = options
    this.#baseRate = options.basePpm / PPM
    this.#restartRate = effect.tag === 'restart' ? effect.addPpm / PPM : 0
    const times = effect.tag === 'crash' ? effect.times : 1
    this.#newRate = Math.min(1, this.#baseRate * times + this.#restartRate)
    this.#metricCount = metricsOf(rollout.policy)?.length ?? 0
    this.#workload = workloadOf(effect)
    // Named metrics are modelled for the fleet's gate only.
    this.#settings = { ...analysisSettings(rollout.policy), metrics: [] }
    this.#latencyBuckets =
      effect.tag === 'latency' ? marginBuckets(Math.round(effect.percent * 10)) : 0
  }

  /** A node's canary analysis; null if it has neither traffic to compare nor a `verify` command. */
  createAnalysis(node: number): AgentAnalysis | null {
    const { requestRate = 0, precedent } = this.#options
    const verifies = hasVerify(this.#rollout.policy)
    if (!verifies && (requestRate === 0 || this.#settings.policy === 'off')) return null
    const traffic = new TrafficModel(this.#seed, node, requestRate)
    const model = new SimulatedAnalysis(traffic, this.#workload, this.#settings, verifies)
    return new AgentAnalysis(model, precedent, this.#options.members)
  }

  /** When the new version fails on a node. Each attempt is drawn independently. */
  newFails(node: number, stage: number, tries: number, nowMs: number): ScheduledFailure {
    // A release that fails in the node's shadow also fails its real start.
    if (this.shadow(node) === 'fail') return { atMs: nowMs, stage, bake: 0 }
    const { effect } = this.#options
    const group = effect.tag === 'crash' ? effect.group : undefined
    const isAffected = group === undefined || group === groupOf(this.#seed, node)
    const rate = isAffected ? this.#newRate : this.#baseRate
    return this.#drawFailure(node, stage, nowMs, {
      rate,
      stream: randomStreams.fails,
      round: tries
    })
  }

  /** When the old version fails on a control that enrols now. */
  oldFails(node: number, stage: number, nowMs: number): ScheduledFailure {
    const draw = { rate: this.#baseRate, stream: randomStreams.old, round: stage }
    return this.#drawFailure(node, stage, nowMs, draw)
  }

  /** When the old version fails as a result of a control's restart. */
  restartFails(node: number, stage: number, nowMs: number): ScheduledFailure {
    const draw = { rate: this.#restartRate, stream: randomStreams.restart, round: stage }
    return this.#drawFailure(node, stage, nowMs, draw)
  }

  /** A failure drawn for a later bake happens only if its stage is still current. */
  happens({ stage, bake, atMs }: ScheduledFailure): boolean {
    return atMs < Infinity && (bake === 0 || this.#options.isCurrentStage(stage))
  }

  /** A node's readings of the policy's metrics. A latency effect applies to the first. */
  measured(node: number, isNew: boolean): MetricMeasurements | null {
    if (this.#metricCount === 0) return null
    // A node's readings vary by about ten per cent from hour to hour.
    const buckets = Array.from({ length: this.#metricCount }, (_, metric) => {
      let noise = -2
      for (let i = 0; i < 4; i++)
        noise += randomFor(this.#seed, node, randomStreams.noise, 4 * metric + i)
      return Math.round(noise * noiseBuckets) + (isNew && metric === 0 ? this.#latencyBuckets : 0)
    })
    return { before: (1 << this.#metricCount) - 1, buckets }
  }

  /** The result of running the new version in a shadow on a node. */
  shadow(node: number): 'ok' | 'fail' | 'unable' {
    if (!this.#options.shadows) return 'ok'
    const { sharePpm, how } = this.#options.shadows
    if (randomFor(this.#seed, node, randomStreams.shadow, 0) * PPM >= sharePpm) return 'ok'
    return how === 'failed' ? 'fail' : 'unable'
  }

  /** Whether an upgrade includes a shadow run, after `starts` earlier attempts on the node. */
  hasShadowInTurn(starts: number): boolean {
    const { policy, rules } = this.#rollout
    const isRetry = rules.shadowsEarly && starts > 0
    return policy.approvals.shadow !== 'off' && !rules.isImmediate && !isRetry
  }

  /** A shadow takes the startup time plus the plan's observation time. */
  shadowMs(node: number): number {
    return this.startMs(node, 0) + this.#rollout.policy.time.shadowMs
  }

  /** Downloading and unpacking a patch takes one to fifteen seconds. */
  fetchMs(node: number, starts: number): number {
    return 1_000 + 14_000 * randomFor(this.#seed, node, randomStreams.fetch, starts)
  }

  /** The new version starts in two to twenty seconds. */
  startMs(node: number, starts: number): number {
    return 2_000 + 18_000 * randomFor(this.#seed, node, randomStreams.start, starts)
  }

  #drawFailure(
    node: number,
    stage: number,
    nowMs: number,
    { rate, stream, round }: Readonly<Record<'rate' | 'stream' | 'round', number>>
  ): ScheduledFailure {
    const { stagePlan, policy, rules } = this.#rollout
    const planned = stagePlan.list[stage - 1]
    const isOnce = !rules.hasStages || planned === undefined
    for (let bake = 0; bake < (isOnce ? 1 : bakesMax); bake++) {
      const draw = round + 1_000 * bake
      if (randomFor(this.#seed, node, stream, draw) >= rate) continue
      const last = isOnce ? 2 : checkpointsInBake(this.#rollout, planned.bakeMs)
      const windowMs = policy.gate.checkpointsMs[last - 1] ?? 0
      const age = windowMs * randomFor(this.#seed, node, stream + 1, draw)
      return { atMs: nowMs + bake * (planned?.bakeMs ?? 0) + age, stage, bake }
    }
    return noFailure
  }
}
