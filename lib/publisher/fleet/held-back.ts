/**
 * Counts the installations that cannot take a release because they lack one of its requirements. Only
 * programs that embed the Upswell library are counted.
 */
import { pluralize } from '../../core/base/format-text.ts'
import { followerScale } from './followers.ts'
import { asLastReported, sampleScale } from './rollout-state.ts'
import type { FleetSnapshot, NodeList, RolloutSummary } from './types.ts'

export function heldBackByChannel(fleet: FleetSnapshot): Record<string, readonly string[]> {
  return Object.fromEntries(fleet.rollouts.map((one) => [one.channel, heldBackLines(fleet, one)]))
}

/** One line for each requirement of the channel's newest release, or of the one in service. */
export function heldBackLines(list: NodeList, rollout: RolloutSummary): readonly string[] {
  const releases = [rollout, ...(rollout.inService ? [rollout.inService] : [])]
  const counts = new Map<string, number>()
  const [perFollower, perMember] = [followerScale(list), sampleScale(list)]
  for (const { kind, state, target, reason, follower } of list.nodes.map(asLastReported)) {
    const known = releases.find(({ release }) => release === target)
    const isHeld = kind === 'library' && state === 'waiting' && reason?.code === 'requirements'
    if (!isHeld || known === undefined) continue
    const cause = `${known.label} ${reason.text}`
    counts.set(cause, (counts.get(cause) ?? 0) + (follower ? perFollower : perMember))
  }
  const about = list.sample ? 'about ' : ''
  return [...counts].map(
    ([cause, count]) => `${about}${pluralize(Math.round(count), 'installation')}: ${cause}`
  )
}
