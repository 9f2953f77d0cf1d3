/** Counts the groups of a channel as the stop guard on its nodes does, from their reports. */
import type { Bytes } from '../../core/base/bytes.ts'
import { DAY } from '../../core/base/units.ts'
import { countsIn, groupId, hasRoom } from '../../core/cutover/guard/group-count.ts'
import { describeStopWait } from '../../core/cutover/guard/wait-text.ts'
import type { NodeRow } from '../fleet/types.ts'

export type GroupNode = Pick<
  NodeRow,
  'key' | 'name' | 'member' | 'release' | 'state' | 'ageMs' | 'labels' | 'faults' | 'group'
>

/** The limit of a release that the nodes do not have yet. */
export interface NextLimit {
  readonly network: Bytes
  readonly maxUnavailable: number
  readonly groupBy: string | null
  readonly inviteLabelsOf: (key: string) => NodeRow['labels']
}

export interface GroupCount {
  /** Including those that are unavailable. */
  readonly members: number
  readonly maxUnavailable: number
  readonly available: readonly GroupNode[]
  /** Completes "waits for", if no available member may stop. Escape it for a terminal. */
  readonly awaited: string | null
}

/** `nodes` are those of one channel. Without `next`, the limit is the one that they report, if any. */
export function countGroups(nodes: readonly GroupNode[], next?: NextLimit): readonly GroupCount[] {
  const members = nodes.filter(({ member, release }) => member && release !== null)
  const groupOf = next ? groupsUnder(members, next) : (node: GroupNode) => node.group?.id || null
  const askers = members.filter((node) => node.state !== 'offline' && (next ?? node.group))
  return [...new Set(askers.map(groupOf))].map((id) => {
    const counted = members.filter((node) => countsIn(id, groupOf(node)))
    const reports = askers.flatMap(({ group }) => (group?.id === (id ?? '') ? group : []))
    // Nodes remember a silent member until it is revoked. Before that, they know those of the last day.
    const size =
      reports.length > 0
        ? Math.max(...reports.map((group) => group.members))
        : counted.filter(({ ageMs }) => ageMs < DAY).length
    const maxUnavailable =
      next?.maxUnavailable ?? Math.max(...reports.map((group) => group.maxUnavailable))
    const available = counted.filter((node) => stateOf(node) === 'available')
    const unavailable = size - available.length
    const isBlocked = available.length > 0 && !hasRoom(unavailable, maxUnavailable)
    const awaited = isBlocked ? describeUnavailable(counted, unavailable) : null
    return { members: size, maxUnavailable, available, awaited }
  })
}

/** A silent member cannot state its operator's label, unless the nodes have asked for it earlier. */
function groupsUnder(
  members: readonly GroupNode[],
  { network, groupBy, inviteLabelsOf }: NextLimit
): (node: GroupNode) => string | null {
  const isInForce = members.some(
    ({ group, labels }) => group?.id === groupId(network, groupBy, labels)
  )
  return ({ key, state, labels }) =>
    groupId(network, groupBy, state === 'offline' && !isInForce ? inviteLabelsOf(key) : labels)
}

function stateOf({ state, faults }: GroupNode): 'available' | 'down' | 'silent' {
  if (state === 'offline') return 'silent'
  const health = faults?.app?.health
  return state === 'down' || health === 'unwell' || health === 'failing' ? 'down' : 'available'
}

function describeUnavailable(counted: readonly GroupNode[], count: number): string {
  const known = counted
    .filter((node) => stateOf(node) !== 'available')
    .toSorted((a, b) => a.ageMs - b.ageMs)
    .map((node) => ({ key: node.name, state: stateOf(node) }))
  const members = Array.from(
    { length: Math.min(count, listedMax) },
    (_, index) => known[index] ?? { key: 'an unlisted member', state: 'silent' }
  )
  return describeStopWait({ cause: 'unavailable', members }, String)
}

/** A node can report any size for its group. */
const listedMax = 1_000
