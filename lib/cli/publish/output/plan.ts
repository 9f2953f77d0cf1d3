import { planRules, type NetworkRules } from '../../../core/evidence/modes.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../core/base/units.ts'
import type { RolloutSummary } from '../../../publisher/fleet/types.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import { ampleTraffic, noTraffic, type Traffic } from '../../../core/rollout/plan/duration.ts'
import { estimateRollout, isNarrow } from '../../../publisher/estimate/steps.ts'
import { unknownPace, type FleetPace } from '../../../publisher/estimate/fleet-pace.ts'
import { isImmediate, isIntermittent } from '../../../core/records/authority/pace-extension.ts'

/** Takes the place of `planSentence` for a channel's first release, which has no rollout to time. */
export function firstReleaseSentence({ plan }: Policy): string {
  return `${pluralize(plan.nodes, 'node')}; a first release skips the plan: nodes without an app install it at once`
}

/** Says how a plan proceeds and how long it is expected to take. */
export function planSentence(
  policy: Policy,
  fleet: FleetPace = unknownPace,
  network?: NetworkRules
): string {
  const pace = isIntermittent(policy) ? ' if each runs twice a day' : ''
  return `${stepsText(policy)}; ${durationText(policy, fleet, network)}${pace}${waitsText(policy)}`
}

function durationText(policy: Policy, fleet: FleetPace, network?: NetworkRules): string {
  const { traffic, programs } = fleet
  const at = (rates: Traffic) => estimateRollout(policy, { ...fleet, traffic: rates, network })
  const range = at(traffic ?? ampleTraffic)
  const expected = roughly(range.ms)
  if (range.highMs === Infinity) return `at least ${expected}`
  if (!isNarrow(range)) return `between ${roughly(range.lowMs)} and ${roughly(range.highMs)}`
  const [busyMs, idleMs] = [at(ampleTraffic).ms, at(noTraffic).ms]
  const [busy, idle] = [roughly(busyMs), roughly(idleMs)]
  if (busy === idle || programs !== null) return `about ${expected}`
  if (traffic === null) return `about ${busy} with traffic, ${idle} without`
  if (expected === idle && idleMs < busyMs) return `about ${idle}`
  if (expected === idle) return `about ${idle} with so little traffic, or ${busy} with verify.run`
  const rate = traffic.reduce((sum, one) => sum + one, 0) / traffic.length
  return `about ${expected} at ${pluralize(Number(rate.toPrecision(2)), 'request')} a second on each`
}

/** The estimate of `planSentence` for the steps that remain; null unless the rollout advances. */
export function timeLeftText({ leftMs, idleLeftMs }: RolloutSummary): string | null {
  if (leftMs === null) return null
  if (leftMs < SECOND) return 'waiting for the last reports'
  const [busy, idle] = [roughly(leftMs), roughly(idleLeftMs ?? leftMs)]
  return `about ${busy} left${busy === idle ? '' : ` with traffic, ${idle} without`}`
}

/** Returns a short description such as `plan small` or `plan 3 stages`. */
export function planSummary({ plan }: Policy): string {
  if (plan.small) return 'plan small'
  return `plan ${plan.stages.length === 1 ? 'one stage' : `${plan.stages.length} stages`}`
}

function stepsText(policy: Policy): string {
  const { plan } = policy
  if (isImmediate(policy) && isIntermittent(policy))
    return `${pluralize(plan.nodes, 'node')}, ${planRules(policy).isHotfix ? 'a few first and then ' : ''}each at its next check`
  if (isImmediate(policy) && plan.nodes > 1)
    return `${plan.nodes} nodes, ${planRules(policy).needsFirstSuccess ? 'one first and then ' : ''}half at a time, without stages or measurements`
  if (plan.small) return plan.members === 1 ? '1 node' : `${plan.members} nodes, one first`
  const [first, second] = plan.stages
  const start = first && second ? `, ${first.sharePpm / 10_000} % first` : ''
  return `${pluralize(plan.nodes, 'node')} in ${pluralize(plan.stages.length, 'stage')}${start}`
}

/** The waits whose length the plan does not determine. */
function waitsText({ mode, plan, approvals, time }: Policy): string {
  const needsPeople =
    mode.level !== 'auto' ||
    mode.consent === 'ask' ||
    approvals.votesNeedPpm > 0 ||
    plan.stages.some(({ approve }) => approve !== 0)
  const waits = [
    ...(time.startAtMs > 0 ? ['its start'] : []),
    ...(needsPeople ? ['approvals'] : []),
    ...(time.windows.length > 0 ? ['windows'] : [])
  ]
  return waits.length === 0 ? '' : `, plus the wait for ${waits.join(' and ')}`
}

function roughly(ms: number): string {
  if (ms > DAY) return formatDuration(Math.round(ms / HOUR) * HOUR)
  return formatDuration(
    ms < 2 * MINUTE ? Math.round(ms / SECOND) * SECOND : Math.round(ms / MINUTE) * MINUTE
  )
}
