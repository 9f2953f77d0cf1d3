/** Sums up a public network's followers. There may be thousands, and their reports decide nothing. */
import { pluralize } from '../../core/base/format-text.ts'
import { describeReason } from '../../core/records/status-report.ts'
import type { FollowerSummary, NodeList, NodeRow } from './types.ts'

const versionsMax = 4

export function withoutFollowers(nodes: readonly NodeRow[]): readonly NodeRow[] {
  return nodes.filter(({ follower }) => follower !== true)
}

/** The nodes that warnings name. In a channel without members, the followers are the whole fleet. */
export function monitoredNodes(nodes: readonly NodeRow[]): readonly NodeRow[] {
  const withMembers = new Set(nodes.filter(({ member }) => member).map(({ channel }) => channel))
  return nodes.filter(({ follower, channel }) => follower !== true || !withMembers.has(channel))
}

/** The followers of a channel, and their failures of its current release. Null if there are none. */
export function summarizeFollowers(
  list: NodeList,
  current: { readonly channel: string; readonly release: string; readonly label: string }
): FollowerSummary | null {
  const all = list.nodes.filter(({ follower }) => follower === true)
  const rows = all.filter(({ channel }) => channel === current.channel)
  if (rows.length === 0) return null
  // A sample that has room for followers contains every member.
  const scale = list.sample ? 1 + (list.total - list.nodes.length) / all.length : 1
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
  const about = list.sample ? 'about ' : ''
  const [cause] = tally(failures.flatMap(({ reason }) => (reason ? describeReason(reason) : [])))
  const hint = `${current.label} failed on ${about}${pluralize(counts.failed, 'follower')}, which does not affect the rollout${cause ? `: ${cause[0]}` : ''}`
  return {
    ...counts,
    text: about + describeVersions(counts),
    hint: counts.failed > 0 ? hint : null
  }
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
function tally<T>(values: readonly T[]): readonly (readonly [T, number])[] {
  const counts = new Map<T, number>()
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1)
  return [...counts].toSorted(([, a], [, b]) => b - a)
}
