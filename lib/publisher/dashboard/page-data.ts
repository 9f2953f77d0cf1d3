/** Adds to a snapshot what only the page shows. */
import { heldBackByChannel } from '../fleet/held-back.ts'
import { countServing } from '../fleet/node-rows.ts'
import { stateWithoutRollout } from '../fleet/rollout-rows.ts'
import { countedNodes, sampleScale } from '../fleet/rollout-state.ts'
import type { AdoptionPoint, DashboardData, FleetSnapshot, RolloutSummary } from '../fleet/types.ts'

/** Beyond this many points, the chart's history is thinned to every second one. */
const pointsMax = 600

/** `before` is the chart's history so far. */
export function pageData(fleet: FleetSnapshot, before: DashboardData['adoption']): DashboardData {
  const counted = new Set(fleet.rollouts.flatMap(({ rows }) => rows.map(({ key }) => key)))
  const others = fleet.nodes.filter(({ key }) => !counted.has(key))
  // A rollout's card sums up the followers.
  const nodes = counted.size === 0 ? others : others.filter(({ follower }) => follower !== true)
  const histories = fleet.rollouts.map(
    (rollout) =>
      [rollout.release, withPoint(before[rollout.release] ?? [], rollout, fleet)] as const
  )
  return {
    ...fleet,
    adoption: Object.fromEntries(histories),
    heldBack: heldBackByChannel(fleet),
    otherRows: nodes.map((node) => {
      const { key, name, version } = node
      return {
        key,
        name,
        version,
        ...stateWithoutRollout(node),
        isNotable: false,
        figures: [],
        note: ''
      }
    })
  }
}

/** Adds a point if the numbers of serving nodes are known, and have changed. */
function withPoint(
  points: readonly AdoptionPoint[],
  { channel, release, serving: { serving } }: RolloutSummary,
  fleet: FleetSnapshot
): readonly AdoptionPoint[] {
  const { atMs, peers } = fleet
  const nodes = countedNodes(fleet.nodes.filter((node) => (node.channel ?? channel) === channel))
  if (peers === 0 || nodes.some(({ unconfirmed }) => unconfirmed === true)) return points
  const upgraded = nodes.filter((node) => node.release === release)
  const running = countServing(upgraded, sampleScale(fleet)).serving
  const [, lastRunning = 0, lastServing = 0] = points.at(-1) ?? []
  if (running === lastRunning && serving === lastServing) return points
  // The chart needs ascending times, even after the clock was set back.
  const kept = points.filter(
    ([ms], index) => ms < atMs && (points.length < pointsMax || index % 2 === 0)
  )
  return [...kept, [atMs, running, serving]]
}
