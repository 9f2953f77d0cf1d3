import type { AdoptionPoint, DashboardData, FleetSnapshot } from '../fleet/types.ts'

const pointsMax = 600

/** Adds a point for each current release whose node counts have changed. */
export function recordAdoption(
  before: DashboardData['adoption'],
  { atMs, rollouts }: FleetSnapshot
): DashboardData['adoption'] {
  const entries = rollouts.map(
    ({ release, state, running, nodes }): [string, readonly AdoptionPoint[]] => {
      const points = before[release] ?? []
      const [, lastRunning = 0, lastNodes = 0] = points.at(-1) ?? []
      if (state === 'unknown' || (running === lastRunning && nodes === lastNodes))
        return [release, points]
      // The chart needs ascending times, even after the clock was set back.
      const kept = points.filter(
        ([ms], index) => ms < atMs && (points.length < pointsMax || index % 2 === 0)
      )
      return [release, [...kept, [atMs, running, nodes]]]
    }
  )
  return Object.fromEntries(entries)
}
