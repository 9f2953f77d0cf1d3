/** Describes a signed policy in the terms of a plan file: a preset, and what differs from it. */
import { withFastTimers } from '../../host/deploy/spec/fast-timers.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import type { Policy, Stage, Waypoint, Window } from '../../core/records/authority/policy.ts'
import { analysisTermsOf } from '../../core/records/authority/analysis-extension.ts'
import {
  isCheckedRollback,
  isHotfix,
  isImmediate,
  isIntermittent,
  isPaced,
  runsReleaseCommand
} from '../../core/records/authority/pace-extension.ts'
import {
  acceptedNamesOf,
  followerSpreadOf,
  strataOf
} from '../../core/records/authority/policy-extensions.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import {
  asIntermittent,
  compilePlan,
  presets,
  withFixes,
  withQuotas,
  type Preset
} from '../../core/rollout/plan/presets.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { diffDocuments, type Difference } from '../../core/artifact/diff.ts'
import { withAssetPrefetch } from '../pack/asset-rollout.ts'
import { metricsOf, stopsOf } from '../../core/rollout/plan/gate-extensions.ts'
import { unknownInPolicy } from '../../core/records/authority/statement-body.ts'
import {
  asCheckedRollback,
  asHotfix,
  withoutStages
} from '../../core/rollout/plan/immediate-plan.ts'
import { escapeText } from '../../core/base/format-text.ts'

export interface PlanReview {
  /** The preset that is most like the plan. */
  readonly preset: Preset
  /** Every setting that differs from it. Values keep their units, which the path's suffix names. */
  readonly custom: readonly Difference[]
}

const dayNames = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']
const approvers = ['', ' after a signed widen', " after each operator's apply"]

/** Values that follow from the fleet size or from `otaJson` are no difference. */
export function reviewPlan(policy: Policy, otaJson: OtaJson | null): PlanReview {
  const { nodes, stages } = policy.plan
  const isFix = stages.some(({ population }) => population === 1)
  const reviews = presets.map((preset) => {
    const compiled = withAssetPrefetch(compilePlan(preset, { nodes }), otaJson ? [otaJson] : [])
    const fixing = isFix ? withFixes(compiled) : compiled
    const immediate = isHotfix(policy) ? asHotfix : withoutStages
    const paced = isImmediate(policy) ? immediate(fixing) : fixing
    const staged = isCheckedRollback(policy) ? asCheckedRollback(paced) : paced
    return { preset, custom: diffPlans(withDerived(staged, policy, otaJson), policy) }
  })
  return reviews.reduce((best, next) => (next.custom.length < best.custom.length ? next : best))
}

/**
 * Adopts what drafting takes from the tree: requirements, longer deadlines, no shadows for data.
 */
function withDerived(base: Policy, { time, targeting }: Policy, otaJson: OtaJson | null): Policy {
  const { daemon, schemas } = targeting.requires
  const longer = (name: 'migrateMs' | 'startMs' | 'shadowMs'): number =>
    Math.max(base.time[name], time[name])
  const isData = otaJson !== null && isDataRelease(otaJson)
  return {
    ...base,
    approvals: isData ? { ...base.approvals, shadow: 'off' } : base.approvals,
    time: {
      ...base.time,
      migrateMs: longer('migrateMs'),
      startMs: longer('startMs'),
      shadowMs: longer('shadowMs')
    },
    targeting: { ...base.targeting, requires: { ...base.targeting.requires, daemon, schemas } }
  }
}

export function diffPlans(from: Policy, to: Policy): readonly Difference[] {
  return diffDocuments(planSettings(from), planSettings(to))
}

/** Decodes a policy's extensions for review. Votes and the endorser are displayed separately. */
export function expandPolicy(policy: Policy): object {
  const unreadable = 'unreadable list: no node will install this release'
  const strata = strataOf(policy.ext)
  const followerSpreadMs = followerSpreadOf(policy)
  return {
    ...policy,
    metrics: metricsOf(policy) ?? unreadable,
    analysis: analysisTermsOf(policy.ext) ?? unreadable,
    extraStop: stopsOf(policy) ?? unreadable,
    strata: strata === 'none' ? [] : strata === 'unreadable' ? unreadable : strata.join('; '),
    ...(followerSpreadMs > 0 && { followerSpreadMs }),
    ext: unknownInPolicy(policy.ext)
  }
}

/** Says what nodes do under this plan instead of what `ota.json` asks for, and what they ignore. */
export function planOverrides(policy: Policy, otaJsons: readonly OtaJson[]): readonly string[] {
  const overrides = new Set(otaJsons.flatMap((otaJson) => overridesOf(policy, otaJson) ?? []))
  const accepted = escapeText(acceptedNamesOf(policy.ext).join(', '))
  if (accepted === '') return [...overrides]
  return [...overrides, `this release accepts findings of ${accepted}`]
}

function overridesOf(policy: Policy, otaJson: OtaJson): string | null {
  if (isDataRelease(otaJson) && otaJson.activate === undefined) return null
  const used = withFastTimers(otaJson, policy)
  const [asked, trial] = [trialOf(otaJson), trialOf(used)]
  const isForced = policy.approvals.shadow === 'require' && otaJson.shadow.policy !== 'require'
  const overrides = [
    trial !== asked && `a trial of ${formatDuration(trial)} instead of ${formatDuration(asked)}`,
    trial === asked &&
      used.handover.warmMs !== otaJson.handover.warmMs &&
      `the old version stays warm for ${formatDuration(used.handover.warmMs)}`,
    used.shadow.policy !== otaJson.shadow.policy && 'no shadow run',
    isForced && 'a shadow run is required',
    otaJson.release !== undefined &&
      !runsReleaseCommand(policy) &&
      'the release command runs only in first installs',
    used.network.policy !== otaJson.network.policy && 'no egress check'
  ].filter((text) => text !== false)
  return overrides.length === 0 ? null : `the plan overrides ota.json: ${overrides.join(', ')}`
}

function trialOf({ handover }: OtaJson): number {
  return handover.warmMs + handover.observeMs
}

/** Rest properties make sure that a field which is not renamed here is still compared. */
function planSettings(policy: Policy): object {
  const { control, bypass, ...mode } = policy.mode
  const { nodes, members, small, stages, jitter, ...plan } = policy.plan
  const { holdAt, rho0, ...gate } = policy.gate
  const { shadow, minShadows, shadowFailuresToHalt, shadowWaitMs, ...approvals } = policy.approvals
  const { downloadMs, migrateMs, startMs, shadowMs, trialMs, reportMs, ...rest } = policy.time
  const { retryHost, retryTimedOut, windows, ...time } = rest
  const { barriers, deadends, ...targeting } = policy.targeting
  const extensions = Object.entries(expandPolicy(policy)).filter(
    ([name]) => name === 'ext' || !(name in policy)
  )
  const terms = analysisTermsOf(policy.ext)
  return {
    ...mode,
    bypass: { manual: (bypass & 1) !== 0, critical: (bypass & 2) !== 0 },
    ...plan,
    'widens early with traffic': isPaced(policy),
    'for programs that are rarely online': isIntermittent(policy),
    'upgrades every node at once': isImmediate(policy),
    stages: small && members === nodes ? 'node by node' : stages.map(stageText).join(', '),
    members: small && members !== nodes ? members : [],
    jitter: `${jitter / 10}% of the bake`,
    gate: {
      ...gate,
      holdAt: holdAt / 1_000,
      rho0: rho0 / 1_000,
      control,
      ...(small ? {} : reporterSettings(policy))
    },
    ...policy.halt,
    shadow: {
      policy: shadow,
      first: minShadows,
      failures: shadowFailuresToHalt,
      waitMs: shadowWaitMs
    },
    ...approvals,
    deadlines: { downloadMs, migrateMs, startMs, shadowMs, trialMs, reportMs },
    retry: { host: retryHost, timedOut: retryTimedOut },
    ...time,
    windows: windows.map(windowText).join('; ') || [],
    ...targeting,
    barriers: barriers.map(waypointText).join('; ') || [],
    deadends: deadends.map(waypointText).join('; ') || [],
    health: policy.health,
    ...Object.fromEntries(extensions),
    followerSpreadMs: followerSpreadOf(policy),
    ...(terms !== null && { analysis: analysisSettings(terms) })
  }
}

function analysisSettings(terms: NonNullable<ReturnType<typeof analysisTermsOf>>): object {
  const { errorRatio, errorMarginPpm, latencyRatio, latencyMarginMs, ...rest } = terms
  return {
    ...rest,
    errors: { ratio: errorRatio / 1_000, marginPpm: errorMarginPpm },
    latency: { ratio: latencyRatio / 1_000, marginMs: latencyMarginMs }
  }
}

/** Quotas follow from the other values, unless the drafter's program has changed them. */
function reporterSettings(policy: Policy): object {
  const { stages, nodes, holdBackPpm } = policy.plan
  const usual = {
    ...policy,
    plan: { ...policy.plan, stages: withQuotas(stages, nodes, holdBackPpm) }
  }
  const isUsual =
    quotas(stages) === quotas((isIntermittent(policy) ? asIntermittent(usual) : usual).plan.stages)
  return {
    treated: [...new Set(stages.map(({ maxCanaries }) => maxCanaries))],
    controls: [...new Set(stages.map(({ maxBaseline }) => maxBaseline))],
    quotas: isUsual ? 'by fleet size' : quotas(stages)
  }
}

function quotas(stages: readonly Stage[]): string {
  return stages.map(({ minCanaries, minBaseline }) => `${minCanaries}+${minBaseline}`).join(' ')
}

function stageText({ population, sharePpm, bakeMs, approve }: Stage): string {
  const share = `${sharePpm / 10_000}%${population === 1 ? ' of the affected nodes' : ''}`
  return `${share} for ${formatDuration(bakeMs)}${approvers[approve] ?? ''}`
}

function windowText({ days, startMinute, lengthMs, tz }: Window): string {
  const names = dayNames.filter((_, bit) => ((days >> bit) & 1) === 1).join(',')
  const start = [Math.floor(startMinute / 60), startMinute % 60]
    .map((part) => String(part).padStart(2, '0'))
    .join(':')
  return `${names} ${start} ${tz} for ${formatDuration(lengthMs)}`
}

function waypointText({ release, reason }: Waypoint): string {
  return `${toShortZ32(release)} "${reason}"`
}
