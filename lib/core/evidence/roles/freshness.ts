import { DAY, HOUR } from '../../base/units.ts'
import type { BeaconStore } from './beacon-store.ts'
import type { RoleContext } from './role-context.ts'
import type { Freshness } from './types.ts'

/** The state is stale after six missed beacons, and frozen after a day without any. */
export const staleMs = HOUR
const frozenMs = DAY

/**
 * The trust state is as fresh as the k-th most recent beacon key, where k is the role's threshold.
 * With fewer keys heard it is never fresh, and its age counts from `waitingMs`.
 */
export function evaluateFreshness(
  store: BeaconStore,
  { beacons, beaconsNeeded }: RoleContext,
  waitingMs: number,
  nowMs: number
): Freshness {
  if (beacons.size === 0) return { state: 'none' }
  const dates = [...beacons.keys()]
    .flatMap((signer) => store.signedBy(signer).slice(0, 1))
    .map(({ tsMs }) => tsMs)
    .toSorted((a, b) => b - a)
  const thresholdMs = dates[beaconsNeeded - 1]
  const sinceMs = thresholdMs ?? waitingMs
  const ageMs = Math.max(0, nowMs - sinceMs)
  const isStale = ageMs >= staleMs || thresholdMs === undefined
  const state = ageMs >= frozenMs ? 'frozen' : isStale ? 'stale' : 'fresh'
  return { state, ageMs: thresholdMs === undefined ? null : ageMs, sinceMs }
}
