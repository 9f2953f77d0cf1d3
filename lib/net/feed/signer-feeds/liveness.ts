/** Decides when a feed listed in the trust counts as dead. */
import { DAY, MINUTE } from '../../../core/base/units.ts'

/** Connected time for which a feed must be unavailable. */
const deadAfterMs = 7 * DAY
/** Caps each interval, so that time spent suspended is not counted. */
const maxIntervalMs = MINUTE

export interface FeedLiveness {
  /** Connected time since the feed was last available, accumulated across restarts. */
  readonly silentMs: number
  readonly isDead: boolean
}

export const initialLiveness: FeedLiveness = { silentMs: 0, isDead: false }

export interface FeedObservation {
  /** Time since the previous observation. */
  readonly elapsedMs: number
  /** Without peers, silence says nothing about the feed. */
  readonly hasPeers: boolean
  /** A peer has the feed, and this node has read at least one of its blocks. */
  readonly hasResponded: boolean
}

/** Applies one observation. A dead feed recovers as soon as it is available again. */
export function updateLiveness(
  liveness: FeedLiveness,
  { elapsedMs, hasPeers, hasResponded }: FeedObservation
): FeedLiveness {
  if (hasResponded) return initialLiveness
  if (!hasPeers) return liveness
  const silentMs = Math.min(deadAfterMs, liveness.silentMs + Math.min(elapsedMs, maxIntervalMs))
  return { silentMs, isDead: silentMs >= deadAfterMs }
}
