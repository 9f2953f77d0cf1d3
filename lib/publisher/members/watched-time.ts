/** Tracks when somebody was listening for nodes, since only then does silence mean anything. */
import { DAY, MINUTE } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'

/** A node that is online renews its status every ten minutes. */
const awayAfterMs = 15 * MINUTE
/** Peers forget an older status, and all of them when they restart. */
const peerMemoryMs = 7 * DAY

const span = json.struct({ fromMs: json.number, toMs: json.number })

/** The latest unbroken spans. */
export const watchedFormat = json.struct({
  /** This home has heard of every node that any member heard in this time. */
  fleet: json.optional(span),
  /** This home was itself connected in this time. */
  own: json.optional(span)
})

export type WatchedTime = json.Infer<typeof watchedFormat>
type Span = json.Infer<typeof span>
type Status = Pick<KnownStatus, 'ageMs' | 'report'>

/** `statuses` must be all that the peers have. */
export function extendWatched(
  before: WatchedTime,
  statuses: readonly Status[],
  nowMs: number
): WatchedTime {
  if (!statuses.some(({ ageMs }) => ageMs <= awayAfterMs)) return before
  return {
    fleet: join(before.fleet, { fromMs: nowMs - fleetMemoryMs(statuses), toMs: nowMs }),
    own: join(before.own, { fromMs: nowMs, toMs: nowMs })
  }
}

/** Only this home can hear a node that had no other member among its peers. */
export function confirmedSilenceMs(
  watched: WatchedTime,
  { lastSignMs, isAlone }: { readonly lastSignMs: number; readonly isAlone: boolean }
): number {
  const known = isAlone ? watched.own : watched.fleet
  return known === undefined ? 0 : Math.max(0, known.toMs - Math.max(known.fromMs, lastSignMs))
}

/** How far back the statuses that peers keep are complete. */
function fleetMemoryMs(statuses: readonly Status[]): number {
  const stated = statuses.flatMap(({ ageMs, report }) =>
    ageMs <= awayAfterMs ? (report.listenedMs ?? []) : []
  )
  // Older nodes do not say, but some peer has run for as long as it has kept a status.
  const times = stated.length > 0 ? stated : statuses.map(({ ageMs }) => ageMs)
  return Math.min(peerMemoryMs, Math.max(...times))
}

function join(earlier: Span | undefined, later: Span): Span {
  const isUnbroken = earlier !== undefined && later.fromMs <= earlier.toMs + awayAfterMs
  return isUnbroken ? { ...later, fromMs: Math.min(earlier.fromMs, later.fromMs) } : later
}
