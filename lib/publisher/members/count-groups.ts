/**
 * A group is the nodes of a channel, or those with the same `groupBy` label. A node may stop its app only
 * while fewer than `maxUnavailable` others of its group are unavailable. This repeats the nodes' count from
 * their reports, so that the publisher can tell whether a rollout has to wait.
 */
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
  /** Text to follow "waits for", if no available member may stop; else null. Escape it for a terminal. */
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
    // A size that nodes report includes silent members until they are revoked. If no node reports this
    // group yet, count the members that were heard in the last day.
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

/**
 * Returns each node's group under the next release's `groupBy`. Nodes learn a label that an operator has set
 * by asking that member. So only its invite's labels place an offline member, unless this `groupBy` is
 * already in force and the nodes have stored its answer.
 */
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
