/** Decides which memberships belong to machines that have left. Certificates never expire. */
import { DAY, SECOND } from '../../base/units.ts'

/** Time for the first status or census record of a node to follow its membership. */
export const arrivalMs = 30 * SECOND
/** A member that stays silent for this long is forgotten. It is known again once it reports. */
export const forgetAfterMs = 30 * DAY
/** The newest certificates always count, so a small fleet needs no sign of life. */
export const newestKept = 16

export interface SeenMembership {
  /** The node's key, in hex. */
  readonly node: string
  readonly slotId: string
  readonly issuedMs: number
  readonly receivedMs: number
  /** When a record last showed that the slot is in use; null if none has. */
  seenMs: number | null
}

/**
 * Returns the slots in which no node shows a sign of life, and updates `seenMs` for the others. A
 * slot is judged as a whole, so that a clash is passed on with both of its claims.
 */
export function findSilentSlots(
  memberships: readonly SeenMembership[],
  isSeen: (node: string) => boolean,
  nowMs: number
): ReadonlySet<string> {
  const seen = slotsOf(memberships.filter(({ node }) => isSeen(node)))
  for (const membership of memberships) if (seen.has(membership.slotId)) membership.seenMs = nowMs
  const recent = slotsOf([
    ...memberships.toSorted(newestFirst).slice(0, newestKept),
    ...memberships.filter(({ receivedMs }) => Math.abs(nowMs - receivedMs) < arrivalMs)
  ])
  return slotsOf(memberships.filter(({ slotId }) => !seen.has(slotId) && !recent.has(slotId)))
}

function slotsOf(memberships: readonly SeenMembership[]): ReadonlySet<string> {
  return new Set(memberships.map(({ slotId }) => slotId))
}

function newestFirst(a: SeenMembership, b: SeenMembership): number {
  return b.issuedMs - a.issuedMs || (a.slotId < b.slotId ? -1 : 1)
}
