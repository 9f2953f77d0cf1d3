/**
 * Tells the signers how many members a release stops at once, and whether any may stop now. The limit applies
 * to each group: the nodes of a channel, or those with the same `groupBy` label.
 */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { escapeText, listFirst, pluralize } from '../../core/base/format-text.ts'
import { defaultLimit, hasDefaultLimit } from '../../core/cutover/guard/group-count.ts'
import { majorityWarning, twoThirdsWarning } from '../../core/cutover/guard/majority.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Release } from '../../core/records/authority/release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { NodeRow } from '../fleet/types.ts'
import { countGroups, type GroupCount } from '../members/count-groups.ts'
import type { GroupReview } from './review.ts'

const namedMax = 3

export interface GroupSubject {
  readonly release: Release
  /** Those that are known here. */
  readonly otaJsons: readonly OtaJson[]
  readonly hasMembers: boolean
  /** The network has independent operators, which lowers the default limit. */
  readonly isIndependent?: boolean
  /** Null if the nodes cannot be asked. */
  readonly fleet: {
    readonly network: Bytes
    readonly nodes: readonly NodeRow[]
    readonly pool: Pick<PoolView, 'memberOf' | 'presence'>
  } | null
}

/** Safe for a terminal. */
export function reviewGroups(subject: GroupSubject): GroupReview {
  const { release, otaJsons, hasMembers } = subject
  const isChain = otaJsons.some(({ metrics }) => metrics?.read.some((one) => one.progress === true))
  const limit = otaJsons.find(({ handover }) => handover.maxUnavailable !== undefined)?.handover
  const groups = groupsOf(subject, limit)
  const sizeWarning = (size: Pick<GroupCount, 'members' | 'maxUnavailable'>): string | null =>
    majorityWarning(size) ?? (isChain ? twoThirdsWarning(size) : null)
  if (groups.length === 0) {
    // No group is larger than the channel.
    const members = release.policy.plan.nodes
    const stops = otaJsons.some(({ handover }) => handover.class === 'exclusive')
    const maxUnavailable = defaultLimit(members, subject.isIndependent)
    const warning =
      limit?.maxUnavailable !== undefined
        ? sizeWarning({ members, maxUnavailable: limit.maxUnavailable })
        : isChain && stops && hasMembers && hasDefaultLimit(members)
          ? twoThirdsWarning({ members, maxUnavailable }, { isSet: false })
          : null
    return { lines: [], isBlocked: false, warnings: warning === null ? [] : [warning] }
  }
  const named = ({ available }: GroupCount, text: string): string =>
    groups.length === 1 || available.length === 0
      ? text
      : `${listFirst(
          available.map(({ name }) => name),
          namedMax
        )}: ${text}`
  const warnings = groups.flatMap((group) =>
    [sizeWarning(group), waitWarning(group)].flatMap((text) => (text ? named(group, text) : []))
  )
  return {
    lines: [...new Set(groups.filter(({ members }) => members > 1).map(describeSize))],
    isBlocked: groups.some(({ awaited }) => awaited !== null),
    warnings: warnings.map(escapeText)
  }
}

/** A release without a limit keeps that of the running one. */
function groupsOf(
  { release, fleet }: GroupSubject,
  { maxUnavailable, groupBy }: Partial<OtaJson['handover']> = {}
): readonly GroupCount[] {
  if (fleet === null) return []
  const { network, nodes, pool } = fleet
  // The last report of a node that has just been shut down still looks current.
  const current = nodes
    .filter(({ channel }) => channel === release.channel)
    .map((node) =>
      pool.presence.get(toHex(fromZ32(node.key)))?.state === 'left'
        ? { ...node, state: 'offline' }
        : node
    )
  if (maxUnavailable === undefined) return countGroups(current)
  return countGroups(current, {
    network,
    maxUnavailable,
    groupBy: groupBy ?? null,
    inviteLabelsOf: (key) => pool.memberOf(fromZ32(key))?.labels ?? {}
  })
}

function describeSize({ members, maxUnavailable }: GroupCount): string {
  const left = Math.max(0, members - maxUnavailable)
  const share = 3 * left > 2 * members ? 'over' : 'not over'
  return `${pluralize(members, 'member')}; a stop leaves at least ${left} available, which is ${share} two thirds`
}

function waitWarning({ awaited, maxUnavailable }: GroupCount): string | null {
  if (awaited === null) return null
  return `the rollout will wait for ${awaited}: under handover.maxUnavailable ${maxUnavailable}, no healthy member may stop meanwhile`
}
