import type { Outlook, Problem } from '../../core/problems/problem.ts'
import type { FleetSnapshot, Headline, Impact, RolloutSummary, Serving } from '../fleet/types.ts'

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
  /** Of the event's channel. For the events of problems, of the whole fleet. */
  readonly serving?: Serving
  /** Of the event's rollout, unless the next one has begun. */
  readonly headline?: Headline
  readonly impact?: Impact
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
  const events = fleet.releases.flatMap(
    ({ release, label, channel, state, resume }): FleetEvent[] => {
      const rollout = fleet.rollouts.find((one) => one.release === release)
      const news = watched.has(release) ? newsOf(state, rollout) : null
      if (news === null) return []
      const { event, detail } = news
      const text = `${name}: release ${label} in channel ${channel}: ${event}`
      const { summary = text, outlook, headline, impact } = rollout ?? {}
      const serving = fleet.rollouts.find((one) => one.channel === channel)?.serving
      const id = `${event}/${release}/${resume}${detail}`
      const fields = {
        ...(serving && { serving }),
        ...(headline && { headline }),
        ...(impact && { impact }),
        ...(outlook && { outlook })
      }
      return [
        {
          id,
          event,
          atMs,
          network,
          text,
          channel,
          release,
          label,
          summary,
          ...fields,
          ...listed(fleet.problems)
        }
      ]
    }
  )
  if (trust === null || trust.warning === null) return events
  const { version, expiresMs, warning } = trust
  const event = expiresMs > atMs ? 'trust-expiring' : 'trust-expired'
  const id = `${event}/${network}/${version}`
  return [...events, { id, event, atMs, network, text: `${name}: ${warning}`, expiresMs }]
}

/** A brake or a missing approval needs a person, although no problem is listed for it. */
function newsOf(state: string, rollout: RolloutSummary | undefined) {
  const { needsPerson = false, cause = '' } = rollout?.outlook ?? {}
  // A stall that needs nobody, as in an outage, ends by itself.
  if (state === 'stalled' && rollout?.outlook?.needsPerson === false) return null
  if (reportedStates.has(state)) return { event: state, detail: '' }
  if (!needsPerson || !['brake', 'approval'].includes(cause)) return null
  const stage = rollout?.stages.findIndex((one) => one.state === 'current')
  return { event: 'blocked', detail: `/${cause}/${stage}` }
}

const listedMax = 50

/** The fields with which an event carries the worst problems. */
export function listed(problems: readonly Problem[]): Pick<FleetEvent, 'problems'> {
  return problems.length === 0 ? {} : { problems: problems.slice(0, listedMax) }
}
