/**
 * Sums up a public network's followers for status views: nodes without an invite, which upgrade after the
 * members. There may be thousands, so the list can be a sample, and their reports decide nothing.
 */
import { pluralize } from '../../core/base/format-text.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { followerSpreadOf } from '../../core/records/authority/policy-extensions.ts'
import { describeReason } from '../../core/records/describe-reason.ts'
import {
  countSpreadMs,
  followersDurationMs,
  isUrgent
} from '../../core/rollout/plan/follower-spread.ts'
import type { ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import type { FollowerSummary, NodeList, NodeRow } from './types.ts'

const versionsMax = 4

/** The nodes that warnings name. In a channel without members, the followers are the whole fleet. */
export function monitoredNodes(nodes: readonly NodeRow[]): readonly NodeRow[] {
  const withMembers = new Set(nodes.filter(({ member }) => member).map(({ channel }) => channel))
  return nodes.filter(({ follower, channel }) => follower !== true || !withMembers.has(channel))
}

/** The followers that have not said that they shut down. One that is offline may return. */
export function runningFollowers({ nodes }: NodeList): readonly NodeRow[] {
  return nodes.filter(({ follower, departure }) => follower === true && departure !== 'stopped')
}

/** The number of followers that each listed one stands for. A sample that has any has every member. */
export function followerScale({ nodes, sample, total }: NodeList): number {
  const listed = nodes.filter(({ follower }) => follower === true).length
  return sample && listed > 0 ? 1 + (total - nodes.length) / listed : 1
}

/** The followers of a channel, and their failures of its current release. Null if there are none. */
export function summarizeFollowers(
  list: NodeList,
  current: { readonly channel: string; readonly release: string; readonly label: string },
  completed: Pick<ReleaseFacts, 'rollout' | 'isRollback' | 'widenedMs'> | null = null
): FollowerSummary | null {
  const rows = list.nodes.filter(
    ({ follower, channel }) => follower === true && channel === current.channel
  )
  if (rows.length === 0) return null
  const scale = followerScale(list)
  const scaled = (count: number): number => Math.round(count * scale)
  const failures = rows.filter(
    ({ state, lastState = state, target }) => lastState === 'failed' && target === current.release
  )
  const counts = {
    total: scaled(rows.length),
    versions: tally(rows.map(({ version }) => version))
      .slice(0, versionsMax)
      .map(([version, count]) => ({ version, count: scaled(count) })),
    offline: scaled(rows.filter(({ state }) => state === 'offline').length),
    failed: scaled(failures.length)
  }
  const isAwaited = completed !== null && rows.some(({ release }) => release !== current.release)
  const about = list.sample ? 'about ' : ''
  const [cause] = tally(failures.flatMap(({ reason }) => (reason ? describeReason(reason) : [])))
  const hint = `${current.label} failed on ${about}${pluralize(counts.failed, 'follower')}, which does not affect the rollout${cause ? `: ${cause[0]}` : ''}`
  return {
    ...counts,
    text:
      about + describeVersions(counts) + (isAwaited ? describeSpread(completed, counts.total) : ''),
    hint: counts.failed > 0 ? hint : null
  }
}

/** Explains why followers still lack a release that has completed. */
function describeSpread(
  {
    rollout: { policy, rules },
    isRollback,
    widenedMs
  }: Pick<ReleaseFacts, 'rollout' | 'isRollback' | 'widenedMs'>,
  total: number
): string {
  const urgency = { isRollback }
  const plannedMs = isUrgent(policy, urgency) ? 0 : followerSpreadOf(policy)
  const isHurried = widenedMs > -Infinity && (isRollback || rules.isImmediate)
  if (isHurried || plannedMs + countSpreadMs(total, policy, urgency) === 0) return ''
  return `; they upgrade within ${formatDuration(followersDurationMs(policy, total, urgency))} after the members`
}

function describeVersions({
  total,
  versions,
  offline
}: Omit<FollowerSummary, 'text' | 'hint'>): string {
  const parts = versions.map(({ version, count }) =>
    version === null ? `${count} without a release` : `${count} on ${version}`
  )
  const others = versions.reduce((left, { count }) => left - count, total)
  if (versions.length === versionsMax && others > 0) parts.push(`${others} on other versions`)
  return `${pluralize(total, 'follower')}: ${parts.join(', ')}${offline > 0 ? ` (${offline} offline)` : ''}`
}

/** Each value with its count, the most frequent first. */
export function tally<T>(values: readonly T[]): readonly (readonly [T, number])[] {
  const counts = new Map<T, number>()
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1)
  return [...counts].toSorted(([, a], [, b]) => b - a)
}
