/**
 * Warns if upgrades may leave no majority of a group running. A group is the nodes of a channel, or those
 * with the same `groupBy` label, of which `handover.maxUnavailable` may be stopped at once.
 */
import { equal } from '../../core/base/bytes.ts'
import { escapeText, listFirst, pluralize } from '../../core/base/format-text.ts'
import { countsIn } from '../../core/cutover/guard/group-count.ts'
import { leavesMajority, majorityWarning } from '../../core/cutover/guard/majority.ts'
import type { NodeGroup } from '../../core/records/node-pace.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { RevokeTarget } from '../drafts/revoke.ts'
import type { NodeRow } from '../fleet/types.ts'
import { liveSlots } from './find-node.ts'
import type { KnownNode, KnownSlot } from './known-nodes.ts'

const namedMax = 3

interface Member {
  readonly channel?: string | null | undefined
  readonly group?: NodeGroup | undefined
}

export function majorityWarnings(
  nodes: readonly Pick<NodeRow, 'name' | 'channel' | 'group' | 'revoked'>[]
): readonly string[] {
  const members = nodes.filter(({ revoked }) => revoked !== true)
  return groupsOf(members).flatMap(({ group, includes }) => {
    const warning = majorityWarning(group)
    const names = members.filter(includes).map(({ name }) => escapeText(name))
    return warning === null ? [] : [`${listFirst(names, namedMax)}: ${warning}`]
  })
}

/** One warning for each group that may lose its quorum once the targets are revoked. */
export function revokeWarnings(
  known: readonly KnownNode[],
  trustState: Parameters<typeof liveSlots>[1],
  targets: readonly RevokeTarget[]
): readonly string[] {
  const isTarget = ({ invite, slot }: KnownSlot): boolean =>
    targets.some(
      (target) =>
        equal(target.invite, fromZ32(invite)) &&
        (target.slots.length === 0 || target.slots.includes(slot))
    )
  const members = known.filter((node) => liveSlots(node, trustState).length > 0)
  const leaving = new Set(members.filter((node) => liveSlots(node, trustState).every(isTarget)))
  const staying = members.filter((node) => !leaving.has(node))
  const newestFirst = staying.toSorted((a, b) => b.seenMs - a.seenMs)
  return groupsOf(newestFirst).flatMap(({ group, includes }) => {
    const revoked = [...leaving].filter(includes).length
    const { maxUnavailable } = group
    if (revoked === 0 || leavesMajority({ ...group, maxUnavailable: maxUnavailable + revoked }))
      return []
    const left = Math.max(1, group.members - revoked)
    const effect = `after this, handover.maxUnavailable lets Upswell stop ${Math.min(left, maxUnavailable)} of the remaining ${pluralize(left, 'member')}`
    return leavesMajority({ members: left, maxUnavailable })
      ? `${effect}, which leaves no majority of the former ${group.members}; if the app needs a quorum, first remove what you revoke from the app's own list of members`
      : `${effect}, which leaves no majority; if the app needs a quorum, add a replacement first`
  })
}

interface Group {
  readonly group: NodeGroup
  /** A node that has reported no group counts in every group of its channel. */
  readonly includes: (node: Member) => boolean
}

/** Each group once, as the first of its members reports it. */
function groupsOf(nodes: readonly Member[]): readonly Group[] {
  const groups = new Map<string, Group>()
  for (const { channel, group } of nodes) {
    const name = `${channel}/${group?.id}`
    if (group === undefined || groups.has(name)) continue
    const includes = (node: Member): boolean =>
      node.channel === channel && countsIn(group.id || null, node.group?.id || null)
    groups.set(name, { group, includes })
  }
  return [...groups.values()]
}
