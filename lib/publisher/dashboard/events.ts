import type { FleetSnapshot } from '../fleet/types.ts'

/** The body of a webhook request. */
export type FleetEvent = {
  /** The same for repeated deliveries and on every dashboard. */
  readonly id: string
  readonly event: string
  readonly atMs: number
  readonly network: string
  /** For chat services, which interpret markup. It contains no text from nodes. */
  readonly text: string
  readonly channel?: string
  readonly release?: string
  readonly label?: string
  readonly summary?: string
  readonly expiresMs?: number
}

const reportedStates = new Set(['halted', 'stalled', 'completed', 'aborted', 'failed', 'rejected'])

/**
 * The events that hold now. `before` adds a rollout that ended and was succeeded by the next one
 * between two snapshots.
 */
export function currentEvents(fleet: FleetSnapshot, before: FleetSnapshot): readonly FleetEvent[] {
  const { atMs, network, trust } = fleet
  const name = fleet.name ?? network
  const watched = new Set([...fleet.rollouts, ...before.rollouts].map(({ release }) => release))
  const events = fleet.releases
    .filter(({ release, state }) => watched.has(release) && reportedStates.has(state))
    .map(({ release, label, channel, state: event, resume }): FleetEvent => {
      const text = `${name}: release ${label} in channel ${channel}: ${event}`
      const summary = fleet.rollouts.find((rollout) => rollout.release === release)?.summary ?? text
      const id = `${event}/${release}/${resume}`
      return { id, event, atMs, network, text, channel, release, label, summary }
    })
  if (trust === null || trust.warning === null) return events
  const { version, expiresMs, warning } = trust
  const event = expiresMs > atMs ? 'trust-expiring' : 'trust-expired'
  const id = `${event}/${network}/${version}`
  return [...events, { id, event, atMs, network, text: `${name}: ${warning}`, expiresMs }]
}
