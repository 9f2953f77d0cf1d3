/** Compiles the named plan presets into stages and quotas for a given fleet size. */
import { DAY, HOUR, MINUTE, PPM, SECOND } from '../../base/units.ts'
import {
  isIntermittent,
  withIntermittent,
  withPace
} from '../../records/authority/pace-extension.ts'
import type { Policy, Stage } from '../../records/authority/policy.ts'
import { defaultPolicy, reportersPerRolloutMax } from './defaults.ts'
import { errorsMetric, withGateExtensions } from './gate-extensions.ts'

export const presets = [
  'auto',
  'standard',
  'short',
  'small',
  'urgent',
  'fast',
  'intermittent'
] as const
export type Preset = (typeof presets)[number]

export interface PlanCensus {
  /** Size of the fleet. */
  readonly nodes: number
  /** Its nodes are programs that come and go, which changes the default plan. */
  readonly isIntermittent?: boolean
}

/** A stage before its quotas are computed. */
export type StageDraft = Omit<Stage, 'minCanaries' | 'minBaseline'>

/** Fleets up to this size upgrade in rank order instead of in stages. */
export const smallNodesMax = 50
/** From this size on, a 5 % stage has enough nodes to measure. */
const standardNodesMin = 2_000

/** The preset with fixed bake times that suits a fleet of `nodes`. */
export function presetFor(nodes: number): Preset {
  if (nodes <= smallNodesMax) return 'small'
  return nodes < standardNodesMin ? 'short' : 'standard'
}

const urgentBakeMs = 10 * MINUTE
/** A bake that ends before the second checkpoint would shorten the canary analysis. */
const autoBakes = { firstMs: HOUR, laterMs: 15 * MINUTE }

/** The shares of a plan's stages in per cent, and the risk of a step that goes with them. */
interface Steps {
  readonly shares: readonly number[]
  readonly riskPerStagePpm: number
}

export interface PlanOptions {
  /** Gives a paced preset the steps and the risk of `short`. */
  readonly hasShortSteps?: boolean
}

/** Expands a preset into a full policy. Nodes see only the stages, never the preset's name. */
export function compilePlan(preset: Preset, census: PlanCensus, options: PlanOptions = {}): Policy {
  const nodes = Math.max(1, Math.floor(census.nodes))
  const steps = options.hasShortSteps === true ? shortSteps(nodes) : pacedSteps(nodes)
  if (preset === 'small') return smallPolicy(nodes, defaultPolicy)
  if (preset === 'fast') return fastPolicy(nodes)
  if (preset === 'intermittent' || (preset === 'auto' && census.isIntermittent === true))
    return intermittentPolicy(nodes)
  if (preset === 'auto') return autoPolicy(nodes, steps)
  if (preset === 'urgent') return urgentPolicy(nodes, steps)
  if (preset === 'short')
    return shortPolicy(defaultPolicy, nodes, shortSteps(nodes), {
      firstMs: 6 * HOUR,
      laterMs: HOUR
    })
  return stagedPolicy(defaultPolicy, nodes, standardStages(nodes), 10_000)
}

/**
 * The preset for the fleet's size, paced. Turns and downloads are spread over minutes instead of
 * hours, because a stage cannot end before all its nodes have had their turn. The bakes of `short`
 * are cut too, since failures still halt a paced rollout after it has completed.
 */
function autoPolicy(nodes: number, steps: Steps): Policy {
  const preset = presetFor(nodes)
  const base =
    preset === 'short'
      ? shortPolicy(defaultPolicy, nodes, steps, autoBakes)
      : compilePlan(preset, { nodes })
  const { plan } = base
  // Either way the first stage's turns take under four minutes, in which a crash holds the rest.
  const jitter = preset === 'short' ? 60 : 10
  const spread = plan.small ? {} : { jitter, prefetchMs: plan.prefetchMs / 6 }
  return { ...base, plan: { ...plan, ...spread }, halt: pacedHalt(nodes), ext: withPace(base.ext) }
}

/**
 * Rollbacks are spread so that few nodes restart at once, which takes a small fleet little time.
 */
function pacedHalt(nodes: number): Policy['halt'] {
  const { halt } = defaultPolicy
  return { ...halt, undoSpreadMs: Math.min(halt.undoSpreadMs, nodes * 10 * SECOND) }
}

function urgentPolicy(nodes: number, steps: Steps): Policy {
  const { mode, gate, ext } = defaultPolicy
  const halt = pacedHalt(nodes)
  const base = { ...defaultPolicy, mode: { ...mode, urgent: true }, halt, ext: withPace(ext) }
  if (nodes <= smallNodesMax) {
    const checkpointsMs = gate.checkpointsMs.with(1, urgentBakeMs)
    return smallPolicy(nodes, { ...base, gate: { ...gate, checkpointsMs } })
  }
  return shortPolicy(base, nodes, steps, { firstMs: urgentBakeMs, laterMs: urgentBakeMs })
}

/**
 * For programs that run a few times a day. A stage costs them one run to download and one to try
 * the release, so there are few. The first checkpoint is the only one within a bake, so that older
 * nodes take the same report for a pass.
 */
function intermittentPolicy(nodes: number): Policy {
  const { plan, gate, approvals, ext } = defaultPolicy
  const shares = nodes < fullSampleNodes ? [10, 40, 100] : [5, 25, 100]
  const drafts = shares.map((share, i): StageDraft => ({
    population: 0,
    sharePpm: (share * PPM) / 100,
    bakeMs: i === 1 ? 18 * HOUR : DAY,
    maxCanaries: fullSampleNodes,
    maxBaseline: 25,
    approve: 0
  }))
  const stages = withQuotas(drafts, nodes, 0)
  const base = {
    ...defaultPolicy,
    plan: { ...plan, nodes, small: false, members: 0, stages, holdBackPpm: 0, jitter: 0 },
    gate: { ...gate, checkpointsMs: [5 * MINUTE, 2 * DAY, 3 * DAY, 5 * DAY, 7 * DAY] },
    halt: pacedHalt(nodes),
    approvals: { ...approvals, shadow: 'off' as const },
    ext
  }
  return asIntermittent(withGateExtensions(base, { metrics: [errorsMetric], stops: [] }))
}

/** Its nodes form no baseline arm, so older nodes must not wait for one. */
export function asIntermittent(policy: Policy): Policy {
  const stages = policy.plan.stages.map((stage) => ({ ...stage, minBaseline: 0 }))
  return { ...policy, plan: { ...policy.plan, stages }, ext: withIntermittent(policy.ext) }
}

/** For trials and staging: the usual order and gate, with seconds to observe and no shadows. */
function fastPolicy(nodes: number): Policy {
  const { gate, halt, approvals, time } = defaultPolicy
  const checkpointsMs = [2, 5, 10, 30, 60].map((seconds) => seconds * SECOND)
  const base: Policy = {
    ...defaultPolicy,
    gate: { ...gate, checkpointsMs, windowsOpenMs: 2 * SECOND, settleMs: SECOND },
    halt: { ...halt, undoSpreadMs: 2 * SECOND },
    approvals: { ...approvals, shadow: 'off' },
    time: { ...time, reportMs: 30 * SECOND, trialMs: 20 * SECOND }
  }
  if (nodes <= smallNodesMax) return smallPolicy(nodes, base)
  const bakes = { firstMs: 30 * SECOND, laterMs: 30 * SECOND }
  const staged = shortPolicy(base, nodes, shortSteps(nodes), bakes)
  return { ...staged, plan: { ...staged.plan, prefetchMs: 0 } }
}

/**
 * Adds quotas to the stages: half of the reporters each can have. The last stage excludes the
 * hold-back, which provides its baseline nodes.
 */
export function withQuotas(
  drafts: readonly StageDraft[],
  nodes: number,
  holdBackPpm: number
): readonly Stage[] {
  return drafts.map((draft, i) => {
    // The number of nodes on the broken release is unknown at signing, so these have no quota.
    if (draft.population === 1) return { ...draft, minCanaries: 0, minBaseline: 0 }
    const previous = drafts[i - 1]
    const low =
      previous === undefined || previous.population !== draft.population ? 0 : previous.sharePpm
    const high = reach(draft.sharePpm, low, nodes, holdBackPpm)
    const drawn = (ppm: number) => Math.floor((nodes * Math.max(0, ppm)) / PPM)
    const canaries = drawn(high - low)
    const minCanaries = Math.min(canaries, canaryQuota(draft.maxCanaries, canaries))
    return { ...draft, minCanaries, minBaseline: quota(draft.maxBaseline, drawn(PPM - high), 3) }
  })
}

/** The number of canaries needed to start baking a stage expected to have `drawn`. */
export function canaryQuota(reporters: number, drawn: number): number {
  return Math.max(1, quota(reporters, drawn, 2))
}

/**
 * Arm sizes are random, so allow a few standard deviations. Otherwise one in twenty fleets of 200
 * would wait a week for three of its six expected baseline nodes.
 */
function quota(reporters: number, drawn: number, deviations: number): number {
  const lowerBound = Math.max(0, Math.floor(drawn - deviations * Math.sqrt(drawn)))
  return Math.min(Math.ceil(Math.min(reporters, drawn) / 2), lowerBound)
}

/** The share a stage reaches while baking. The last stage excludes the hold-back. */
export function reach(
  sharePpm: number,
  lowPpm: number,
  nodes: number,
  holdBackPpm: number
): number {
  const withoutHoldBack = PPM - holdBackPpm
  const fits = nodes * holdBackPpm >= PPM && withoutHoldBack > lowPpm
  return sharePpm === PPM && fits ? withoutHoldBack : sharePpm
}

/**
 * Adds the stages of a release that `fixes` another: a quarter, then all of the nodes on the broken
 * release, using the plan's later bake time. The normal stages follow.
 */
export function withFixStages(drafts: readonly StageDraft[]): readonly StageDraft[] {
  const [first] = drafts
  const later = drafts[1] ?? first
  if (first === undefined || later === undefined) return drafts
  const fixStages = [PPM / 4, PPM].map((sharePpm) => ({
    ...later,
    population: 1,
    sharePpm,
    approve: 0
  }))
  const all = [...fixStages, ...drafts.map((draft) => ({ ...draft, population: 0 }))]
  // Stay within the reporter limit by taking baseline nodes from the last stages, which need them least.
  let excess =
    all.reduce((sum, { maxCanaries, maxBaseline }) => sum + maxCanaries + maxBaseline, 0) -
    reportersPerRolloutMax
  return all
    .toReversed()
    .map((draft) => {
      const reduction = Math.max(0, Math.min(excess, Math.floor(draft.maxBaseline / 3)))
      excess -= reduction
      return { ...draft, maxBaseline: draft.maxBaseline - reduction }
    })
    .toReversed()
}

/** Adapts a compiled policy for a release that `fixes` another. Small plans are unchanged. */
export function withFixes(policy: Policy): Policy {
  const { plan } = policy
  if (plan.small || plan.stages.some(({ population }) => population === 1)) return policy
  const stages = withQuotas(withFixStages(plan.stages), plan.nodes, plan.holdBackPpm)
  const fixing = { ...policy, plan: { ...plan, stages } }
  return isIntermittent(policy) ? asIntermittent(fixing) : fixing
}

/** The standard plan: 5 % steps to 50 %, then 30 % of the remainder up to 97 %, then 100 %. */
export function standardShares(): readonly number[] {
  const shares: number[] = []
  for (let share = 50_000; share <= 500_000; share += 50_000) shares.push(share)
  for (let share = 650_000; share <= 970_000;) {
    shares.push(share)
    share += Math.floor(((PPM - share) * 3) / 10)
  }
  return [...shares, PPM]
}

function standardStages(nodes: number): readonly StageDraft[] {
  // Below 3,000 nodes, more baseline nodes compensate for fewer canaries.
  const baselineNodes = (i: number) => (nodes >= 3_000 ? 600 : i < 2 ? 1_800 : 400)
  return standardShares().map((sharePpm, i) => ({
    population: 0,
    sharePpm,
    bakeMs: i === 0 ? 6 * HOUR : HOUR,
    maxCanaries: 200,
    maxBaseline: baselineNodes(i),
    approve: 0
  }))
}

/**
 * Each step must be narrow enough for earlier reports to show it is safe: going from 25 % to 100 %
 * would stall on one ordinary failure in fifty. Fleets below 200 nodes have few reports, so they
 * use eight steps instead of five.
 */
function shortSteps(nodes: number): Steps {
  const shares = nodes < fullSampleNodes ? [5, 10, 15, 25, 40, 60, 80, 100] : [5, 10, 25, 50, 100]
  return { shares, riskPerStagePpm: 25_000 }
}

/**
 * A paced stage takes minutes whatever its size, so more stages would make a fleet slower than a
 * larger one. Below 200 nodes, a step may instead put a larger share at risk: from the 5 % that the
 * gate allows at 200 nodes up to 10 % at 60. The wider fourth step keeps the test at 25 % as
 * strict as in `short`, whose eight steps stop about as many releases, good and bad, and as early.
 */
function pacedSteps(nodes: number): Steps {
  if (nodes >= fullSampleNodes) return shortSteps(nodes)
  const smallness = Math.min(1, (fullSampleNodes - nodes) / (fullSampleNodes - 60))
  const riskPerStagePpm = 50_000 + 1_000 * Math.round(50 * smallness)
  return { shares: [5, 10, 25, 55, 100], riskPerStagePpm }
}

function shortPolicy(
  base: Policy,
  nodes: number,
  { shares, riskPerStagePpm }: Steps,
  bakes: { readonly firstMs: number; readonly laterMs: number }
): Policy {
  const isFullSample = nodes < fullSampleNodes
  const drafts = shares.map((share, i): StageDraft => ({
    population: 0,
    sharePpm: (share * PPM) / 100,
    bakeMs: i === 0 ? bakes.firstMs : bakes.laterMs,
    maxCanaries: isFullSample ? fullSampleNodes : 600,
    maxBaseline: isFullSample ? fullSampleNodes : 1_800,
    approve: 0
  }))
  return stagedPolicy(base, nodes, drafts, riskPerStagePpm)
}

/** Below this fleet size every node reports. */
const fullSampleNodes = 200

/** The period over which a staged plan spreads its downloads. */
export function defaultPrefetchMs(nodes: number): number {
  return nodes <= 1_000 ? 30 * MINUTE : 6 * HOUR
}

function stagedPolicy(
  base: Policy,
  nodes: number,
  drafts: readonly StageDraft[],
  riskPerStagePpm: number
): Policy {
  const { holdBackPpm } = base.plan
  const stages = withQuotas(drafts, nodes, holdBackPpm)
  const prefetchMs = defaultPrefetchMs(nodes)
  return {
    ...base,
    plan: { ...base.plan, nodes, small: false, members: 0, stages, prefetchMs },
    gate: { ...base.gate, riskPerStagePpm }
  }
}

/** One entry; a step bakes until its report at checkpoint 1. Few nodes may all fetch at once. */
export function smallPolicy(nodes: number, base: Policy): Policy {
  const bakeMs = base.gate.checkpointsMs[1] ?? 15 * MINUTE
  const stage = {
    population: 0,
    sharePpm: PPM,
    bakeMs,
    maxCanaries: nodes,
    maxBaseline: 0,
    minCanaries: 0,
    minBaseline: 0,
    approve: 0
  }
  return {
    ...base,
    plan: { ...base.plan, nodes, small: true, members: nodes, stages: [stage], prefetchMs: 0 }
  }
}
