/** Finds the nodes that do not serve a release. */
import { formatAge } from '../../core/base/quantities.ts'
import { describeReason } from '../../core/records/describe-reason.ts'
import { readIsOldVersionUnhealthy } from '../../core/records/released-sentences.ts'
import type { NodeRow } from '../fleet/types.ts'

export type LackingNode = {
  readonly key: string
  readonly name: string
  /** As in `ota-publish nodes`. */
  readonly state: string
  /** The label of the release that it has; null if it has none, or that is unknown. */
  readonly version: string | null
  /** Its state and the reason, in a few words. It quotes the node, so escape it for a terminal. */
  readonly detail: string
}

const withoutApp: ReadonlySet<string> = new Set(['down', 'unhealthy', 'rolling-back'])

/**
 * The nodes that have none of `releases`, or no working app, members first. An offline node is
 * judged by its last report. A revoked one has left the fleet.
 */
export function lackingNodes(
  nodes: readonly NodeRow[],
  releases: readonly string[]
): readonly LackingNode[] {
  return nodes
    .filter(({ revoked }) => revoked !== true)
    .filter(
      ({ release, state, lastState = state }) =>
        release === null || !releases.includes(release) || withoutApp.has(lastState)
    )
    .toSorted((a, b) => Number(b.member) - Number(a.member))
    .map((row) => {
      const { key, name, state, version } = row
      return { key, name, state, version, detail: describeNode(row) }
    })
}

function describeNode({ kind, state, version, reason, ageMs }: NodeRow): string {
  const has = version === null ? 'no release' : `on ${version}`
  if (kind === null && state === 'offline') return `offline, last seen ${formatAge(ageMs)}`
  const cause = reason === null ? '' : `: ${describeReason(reason)}`
  if (state === 'failed' && readIsOldVersionUnhealthy(reason))
    return `still ${has}${cause}; the node will try again by itself`
  return `${state === 'unknown' ? 'no status' : state}, ${has}${cause}`
}
