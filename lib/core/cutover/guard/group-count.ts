/**
 * Counts the members of a group: the nodes of a channel, or those with the same `groupBy` label, of which
 * only a limited number may stop their app at once. Nodes and the publisher share these rules.
 */
import { fromText, toHex, type Bytes } from '../../base/bytes.ts'
import { hash } from '../../trust/hash.ts'

/** Smaller channels have no majority that a single stop would leave. */
const defaultMembersMin = 3
/** Every member answers every request, which larger channels cannot afford by default. */
const defaultMembersMax = 250

/** The digest of a node's value of `groupBy` in hex, since peers may not read labels. Null without one. */
export function groupId(
  network: Bytes,
  groupBy: string | null,
  labels: Readonly<Record<string, string>>
): string | null {
  if (groupBy === null || !Object.hasOwn(labels, groupBy)) return null
  return toHex(hash([network, fromText(`${groupBy}=${labels[groupBy]}`)]).subarray(0, 8))
}

/** A member without a known group counts in every group, and a null `group` is the whole channel. */
export function countsIn(group: string | null, memberGroup: string | null | undefined): boolean {
  return group === null || (memberGroup ?? group) === group
}

/** Whether one more member may stop while `unavailable` others are. */
export function hasRoom(unavailable: number, limit: number): boolean {
  return unavailable < limit
}

export function hasDefaultLimit(members: number): boolean {
  return members >= defaultMembersMin && members <= defaultMembersMax
}

/**
 * The most members of a channel that Upswell stops at once by default: fewer than half. Among
 * independent operators it is fewer than a third, since many chains need over two thirds.
 */
export function defaultLimit(members: number, isIndependent = false): number {
  return Math.max(1, Math.ceil(members / (isIndependent ? 3 : 2)) - 1)
}
