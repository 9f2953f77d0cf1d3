/**
 * Detects a canary that harms its cluster. It tracks how long other members (nodes) that were healthy before
 * the upgrade have been failing or silent, and judges the canary by that. Times are on the monotonic clock.
 */
import { SECOND } from '../../base/units.ts'
import type { GroupView, MemberHealth } from './group-view.ts'
import { findRow } from '../../blame/blame.ts'
import { memberDownRows } from '../../blame/other-rows.ts'

/**
 * A member that fails for this long blocks the rollout. A shorter failure is usual during an election. Failing
 * members wait 45 seconds for the canary's report before they take the release, so it must stay below that.
 */
const lastingMs = 30 * SECOND

interface Downtime {
  readonly state: 'down' | 'silent'
  /** When the member was first and last seen in such a state. */
  readonly firstMs: number
  readonly lastMs: number
  /** It has said that its app fails, for long enough to block the rollout. */
  readonly wasHarmed: boolean
}

/** By the member's key in hex. */
export type Downtimes = ReadonlyMap<string, Downtime>

/**
 * `waiting`: it is too early to tell. `failing` and `silent`: members have been so for long enough
 * to block the rollout.
 */
export type CanaryVerdict = 'passed' | 'waiting' | 'failing' | 'silent'

/** A downtime ends only with health, because a member that keeps crashing is often `restarting`. */
export function trackDowntimes(before: Downtimes, view: GroupView, nowMs: number): Downtimes {
  const downtimes = new Map<string, Downtime>()
  for (const [key, health] of view) {
    const known = before.get(key)
    if (health === 'restarting' && known !== undefined) downtimes.set(key, known)
    if (health !== 'failing' && health !== 'silent') continue
    const state = health === 'failing' ? 'down' : 'silent'
    const firstMs = known?.firstMs ?? nowMs
    const wasHarmed =
      known?.wasHarmed === true || (state === 'down' && nowMs - firstMs >= lastingMs)
    downtimes.set(key, { state, firstMs, lastMs: nowMs, wasHarmed })
  }
  return downtimes
}

export function lastingDowntimes(
  downtimes: Downtimes
): readonly (Downtime & { readonly key: string })[] {
  return [...downtimes]
    .filter(([, { firstMs, lastMs }]) => lastMs - firstMs >= lastingMs)
    .map(([key, downtime]) => ({ key, ...downtime }))
}

/** Leaves out the members whose absence says nothing about the canary. */
export function affectedMembers(
  view: GroupView,
  downtimes: Downtimes,
  wasShutDown: (key: string) => boolean
): GroupView {
  const counts = ([key, health]: readonly [string, MemberHealth]): boolean => {
    // An operator may also shut a member down because the canary has made it fail.
    const wasHarmed = downtimes.get(key)?.wasHarmed === true
    const { action } = findRow(memberDownRows, { wasShutDown: wasShutDown(key), wasHarmed })
    return health === 'healthy' || action === 'count'
  }
  return new Map([...view].filter(counts))
}

/** `view` is null while it is too early for a pass. */
export function judgeGroup(view: GroupView | null, downtimes: Downtimes): CanaryVerdict {
  const lasting = lastingDowntimes(downtimes)
  if (lasting.length > 0)
    return lasting.some(({ state }) => state === 'down') ? 'failing' : 'silent'
  const isHealthy = view !== null && [...view.values()].every((health) => health === 'healthy')
  return isHealthy ? 'passed' : 'waiting'
}
