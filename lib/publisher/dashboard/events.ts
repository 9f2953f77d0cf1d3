import type { Outlook, Problem } from '../../core/problems/types.ts'
import type { FleetSnapshot } from '../fleet/types.ts'

/** The body of a webhook request. */
export type FleetEvent = {
  /** The same for repeated deliveries and, except for the events of problems, on every dashboard. */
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
  /** Of the event's rollout. For the events of problems, of any rollout that is not complete. */
  readonly outlook?: Outlook
  readonly expiresMs?: number
  /** The worst of the fleet's current problems. Absent if there are none. */
  readonly problems?: readonly Problem[]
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
      const { summary = text, outlook } =
        fleet.rollouts.find((one) => one.release === release) ?? {}
      const id = `${event}/${release}/${resume}`
      return {
        id,
        event,
        atMs,
        network,
        text,
        channel,
        release,
        label,
        summary,
        ...(outlook && { outlook }),
        ...listed(fleet.problems)
      }
    })
  if (trust === null || trust.warning === null) return events
  const { version, expiresMs, warning } = trust
  const event = expiresMs > atMs ? 'trust-expiring' : 'trust-expired'
  const id = `${event}/${network}/${version}`
  return [...events, { id, event, atMs, network, text: `${name}: ${warning}`, expiresMs }]
}

const listedMax = 50

/** The fields with which an event carries the worst problems. */
export function listed(problems: readonly Problem[]): Pick<FleetEvent, 'problems'> {
  return problems.length === 0 ? {} : { problems: problems.slice(0, listedMax) }
}
