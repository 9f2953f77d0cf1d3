/** Converts a parsed plan file into the policy that is signed with a release. */
import { DAY, MINUTE, PPM } from '../../base/units.ts'
import {
  withAnalysisTerms,
  type AnalysisTerms
} from '../../records/authority/analysis-extension.ts'
import {
  ballotWeightMax,
  withApprovalExtensions
} from '../../records/authority/approval-extensions.ts'
import { withFollowerSpread, withStrata } from '../../records/authority/policy-extensions.ts'
import { isIntermittent as hasIntermittentPlan } from '../../records/authority/pace-extension.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { defaultPolicy } from './defaults.ts'
import {
  rejectField,
  type FindRelease,
  type PlanContext,
  type TimeParser
} from './field-readers.ts'
import { metricsOf, withGateExtensions, type MetricSpec } from './gate-extensions.ts'
import { planFile, type PlanValues } from './plan-fields.ts'
import {
  asIntermittent,
  compilePlan,
  defaultPrefetchMs,
  presetFor,
  smallPolicy,
  withFixStages,
  withQuotas,
  type PlanCensus,
  type StageDraft
} from './presets.ts'
import { checkPolicy } from './validate-policy.ts'

/** The policy, and the release fields that a policy file can also set. */
export interface PolicyFile {
  readonly policy: Policy
  /** Null where the file leaves it to the command line. */
  readonly channel: string | null
  readonly kind: 'params' | 'code' | 'stateful' | null
  readonly supersedes: string | null
  readonly fixes: string | null
  readonly floor: string | null
  /** It sets `gate.openHold`, which then also applies to failures. */
  readonly limitsBlock?: boolean
  /** It names no preset and sets no timing, so the network's default pace applies. */
  readonly hasDefaultPace?: boolean
}

/** The resolver used when no network is available. It rejects every name. */
const rejectReleaseLookup: FindRelease = (reference) =>
  rejectField('', `cannot look up the release "${reference}" without a network`)

/**
 * Reads a parsed JSON or TOML policy. Missing fields come from the preset or the defaults. Throws
 * `POLICY_INVALID` with the field's path: an unknown name, a NaN or an ambiguous share must never
 * widen a rollout.
 */
export function readPolicyFile(
  value: unknown,
  counted: PlanCensus,
  find = rejectReleaseLookup,
  parseTime: TimeParser = () => null
): PolicyFile {
  const context: PlanContext = { find, parseTime, changes: [] }
  const file = planFile.read(value, '', context)
  const { gate, channel, kind = null, supersedes, fixes, floor } = file
  // With a selector, `nodes` is the number of matching nodes.
  const nodes = file.nodes ?? counted.nodes
  const usesBaseline = (file.extraStop ?? gate.strata ?? gate.control) !== undefined
  const isIntermittent = counted.isIntermittent === true && !usesBaseline
  const hasTiming = ['stages', 'bake', 'jitter', 'rate'].some(
    (key) => Object(value)[key] !== undefined
  )
  // A file that sets its own timing is followed as written, unless it names plan `auto`.
  const preset = file.plan ?? (hasTiming && !isIntermittent ? presetFor(nodes) : 'auto')
  if (preset === 'intermittent' && usesBaseline) {
    const remedy = 'leave out extraStop, gate.strata and gate.control'
    rejectField('plan', `intermittent has no baseline nodes: ${remedy}`)
  }
  // A paced preset's steps and its risk per step suit only each other, so a file gets both or none.
  const hasShortSteps = file.stages.length > 0 || gate.riskPerStage !== undefined
  const base =
    preset === 'custom'
      ? defaultPolicy
      : compilePlan(preset, { nodes, isIntermittent }, { hasShortSteps })
  const changed = context.changes.reduce((policy, change) => change(policy), base)
  const staged = withStages(withDerivedValues(changed, file), file, nodes)
  const extended = withExtensions(withRateLimit(staged, file.rate.perMinute), file)
  const comesAndGoes = hasIntermittentPlan(base) || (preset === 'custom' && isIntermittent)
  const policy = comesAndGoes ? asIntermittent(extended) : extended
  checkPolicy(policy, kind ?? 'code')
  const hasDefaultPace = !hasTiming && (file.plan ?? gate.checkpoints) === undefined
  const limit = gate.openHold !== undefined && { limitsBlock: true }
  return { policy, channel, kind, supersedes, fixes, floor, ...limit, hasDefaultPace }
}

/** Adds the values that do not simply replace one of the preset. */
function withDerivedValues(policy: Policy, file: PlanValues): Policy {
  const { gate, time, targeting } = policy
  // Shortened checkpoints also open the outcome window sooner, and detect silence sooner.
  const [firstMs] = gate.checkpointsMs
  const windowsOpenMs = firstMs ?? gate.windowsOpenMs
  if ((file.gate.windowsOpen ?? windowsOpenMs) !== windowsOpenMs)
    rejectField('gate.windowsOpen', 'must equal the first of `checkpoints`')
  const { daemon, eras, protocol } = file.requires
  const requires = {
    ...targeting.requires,
    daemon,
    protoLow: protocol[0],
    protoHigh: protocol[1],
    eras
  }
  return {
    ...policy,
    gate: { ...gate, windowsOpenMs },
    time: { ...time, reportMs: file.deadlines.report ?? firstMs ?? time.reportMs },
    targeting: { ...targeting, requires }
  }
}

/** Gives the policy the file's own stages, or the preset's with the file's overrides. */
function withStages(base: Policy, file: PlanValues, fleetSize: number): Policy {
  const { bake: bakes, gate } = file
  const isCustom = file.plan === 'custom' || file.stages.length > 0
  const prefetchMs =
    isCustom && !base.mode.urgent ? defaultPrefetchMs(fleetSize) : base.plan.prefetchMs
  const plan = { ...base.plan, prefetchMs: file.prefetch ?? prefetchMs }
  if (plan.small && !isCustom) {
    if (bakes) rejectField('bake', 'plan small has no bake time: set `gate.checkpoints`')
    return smallPolicy(plan.members, { ...base, plan })
  }
  const drafts = isCustom
    ? file.stages.map((stage, i) => draftStage(stage, `stages[${i}]`, fleetSize))
    : plan.stages
  if (drafts[0]?.approve === 1) {
    const reason = 'signing the release approves its first stage: use `start` to delay it'
    rejectField('stages[0].approve', reason)
  }
  const counted = drafts.map((draft, i) => ({
    ...draft,
    maxCanaries: gate.treated ?? draft.maxCanaries,
    maxBaseline: gate.controls ?? draft.maxBaseline,
    bakeMs: (isCustom ? null : bakes?.[Math.min(i, bakes.length - 1)]) ?? draft.bakeMs
  }))
  const nodes = Math.max(1, fleetSize)
  const needsFixStages = file.fixes !== null && !counted.some(({ population }) => population === 1)
  const stages = withQuotas(
    needsFixStages ? withFixStages(counted) : counted,
    nodes,
    plan.holdBackPpm
  )
  return { ...base, plan: { ...plan, nodes, small: false, members: 0, stages } }
}

/** A stage is sized by share or by node count. A count is converted to a share for signing. */
function draftStage(stage: PlanValues['stages'][number], path: string, nodes: number): StageDraft {
  const { share, count } = stage
  if (share !== undefined && count !== undefined)
    rejectField(path, 'needs exactly one of share and count')
  if (count !== undefined && (count < 1 || count > nodes))
    rejectField(`${path}.count`, `must be between 1 and the fleet size, ${nodes}`)
  return {
    population: 0,
    sharePpm: share ?? Math.ceil(((count ?? 0) * PPM) / nodes),
    bakeMs: stage.bake,
    maxCanaries: 200,
    maxBaseline: 600,
    approve: ['none', 'quorum', 'manual'].indexOf(stage.approve)
  }
}

const bakeMsMax = 14 * DAY

/**
 * Spreads upgrades over each stage's whole bake, extending it if needed, so that on average at most
 * `perMinute` nodes switch. The limit is part of the plan and needs no coordination.
 */
function withRateLimit(policy: Policy, perMinute: number): Policy {
  const { plan } = policy
  if (perMinute === 0) return policy
  if (plan.small)
    rejectField('rate.perMinute', 'plan small upgrades nodes in turn: remove this field')
  const stages = plan.stages.map((stage, i) => {
    const previous = plan.stages[i - 1]
    const low =
      previous === undefined || previous.population !== stage.population ? 0 : previous.sharePpm
    const nodes = Math.ceil((plan.nodes * (stage.sharePpm - low)) / PPM)
    const bakeMs = Math.max(stage.bakeMs, Math.ceil((nodes * MINUTE) / perMinute))
    if (bakeMs > bakeMsMax) {
      rejectField('rate.perMinute', `${nodes} nodes of stage ${i + 1} would take more than 14 days`)
    }
    return { ...stage, bakeMs }
  })
  return { ...policy, plan: { ...plan, jitter: 1_000, stages } }
}

/** Adds the settings that a policy stores as extensions. */
function withExtensions(policy: Policy, file: PlanValues): Policy {
  const { extraStop: stops = [], followerSpread = 0, votes, endorse: endorser } = file
  const { strata = [], metrics = metricsOf(policy) ?? [] } = file.gate
  const analysis = analysisTerms(file.analysis, metrics)
  const hasVote = policy.approvals.votesNeedPpm > 0
  if (!hasVote && votes.turnout > 0) rejectField('votes.turnout', 'requires votes.need')
  const { selector } = policy.targeting
  if (selector !== '' && policy.plan.small)
    rejectField('selector', 'plan small includes every member: use plan short, or set `stages`')
  if (selector !== '' && file.nodes === undefined)
    rejectField('selector', 'set `nodes` to the number of matching nodes')
  if (policy.plan.small) {
    const reason = 'plan small has no controls: use plan short, or leave them out'
    if (strata.length > 0) rejectField('gate.strata', reason)
    if (metrics.length > 0 && analysis.policy === 'off') rejectField('gate.metrics', reason)
    if (stops.length > 0)
      rejectField('extraStop', 'plan small halts at the second failure: leave it out')
  }
  const ext = withAnalysisTerms(
    withStrata(withFollowerSpread(policy.ext, followerSpread), strata),
    analysis
  )
  const gated = withGateExtensions({ ...policy, ext }, { metrics, stops })
  const weight = votes.of ?? Math.max(1, policy.plan.nodes)
  if (weight < 1 || weight > ballotWeightMax)
    rejectField('votes.of', `must be between 1 and ${ballotWeightMax}`)
  const ballot = hasVote ? { turnoutPpm: votes.turnout, weight } : null
  return { ...gated, ext: withApprovalExtensions(gated.ext, { ballot, endorser }) }
}

/** `metrics` are those of `gate.metrics`, which can be given an absolute margin here. */
function analysisTerms(
  given: PlanValues['analysis'],
  metrics: readonly MetricSpec[]
): AnalysisTerms {
  const { policy, errors, latency, metricMargins, split, sticky } = given
  for (const key of metricMargins.keys())
    if (!metrics.some(({ name }) => name === key))
      rejectField(`analysis.metricMargins.${key}`, 'unknown field')
  if (sticky && split === 0) rejectField('analysis.sticky', 'needs `split`')
  if (policy === 'off' && split > 0)
    rejectField('analysis.split', 'has no effect while the analysis is off')
  return {
    policy,
    errorRatio: errors.ratio,
    errorMarginPpm: errors.margin,
    latencyRatio: latency.ratio,
    latencyMarginMs: latency.margin,
    splitPpm: split,
    sticky,
    metricMargins: metrics
      .map(({ name }) => ({ name, margin: metricMargins.get(name) ?? 0 }))
      .filter(({ margin }) => margin > 0)
  }
}
