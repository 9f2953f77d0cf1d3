/** The rows of `status` for the workers and scheduled jobs that run on a channel's nodes. */
import { escapeText, listFirst, pluralize } from '../../../core/base/format-text.ts'
import type { RunningProcess } from '../../../core/records/process-status.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { describeInstances } from '../../shared/process-text.ts'

const namedNodesMax = 3
const linesMax = 32

export function processLines(
  nodes: readonly Pick<NodeRow, 'name' | 'processes'>[],
  releases: readonly { readonly release: string; readonly label: string }[]
): readonly string[] {
  const groups = new Map<string, RunningProcess & { readonly nodes: readonly string[] }>()
  const entries = nodes.flatMap(({ name: node, processes }) =>
    (processes?.entries ?? []).map((entry) => ({ ...entry, node }))
  )
  // A group keeps the time of its oldest run.
  for (const entry of entries.toSorted((a, b) => (a.sinceMs ?? 0) - (b.sinceMs ?? 0))) {
    const key = JSON.stringify([entry.name, entry.release, entry.state])
    const group = groups.get(key) ?? { ...entry, count: 0, nodes: [] }
    groups.set(key, {
      ...group,
      count: group.count + entry.count,
      nodes: [...group.nodes, entry.node]
    })
  }
  const lines = [...groups.values()].map((group) => {
    const label =
      releases.find(({ release }) => release.slice(0, 8) === group.release)?.label ?? group.release
    return escapeText(
      `${group.name} of ${label}: ${describeInstances(group)} on ${listFirst(group.nodes, namedNodesMax)}`
    )
  })
  const omitted = nodes.reduce(
    (sum, { processes }) => sum + (processes?.omitted ?? 0),
    Math.max(0, lines.length - linesMax)
  )
  const more = `${pluralize(omitted, 'more entry', 'more entries')}, which ota-node status lists on each server`
  return [...lines.toSorted().slice(0, linesMax), ...(omitted > 0 ? [more] : [])]
}
