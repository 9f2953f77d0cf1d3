import type { Running } from '../../../core/records/frames/hello.ts'
import { compareOrder } from '../../../core/trust/state/release-order.ts'

/**
 * Classification of the release that a peer runs.
 * - `none`: it reports no release.
 * - `current`: the newest completed release, or one being rolled out.
 * - `behind`: an older release. The peer is notified and served last.
 * - `ahead`: an unknown release while the trust states differ, as is normal after an upgrade.
 * - `unadmitted`: an unknown release although the trust states match. Its evidence is ignored.
 */
export type PeerVerdict = 'none' | 'current' | 'behind' | 'ahead' | 'unadmitted'

/** The position of a release in its channel. */
export type ReleasePosition = Pick<Running, 'epoch' | 'seq'>

export interface PeerVerdictContext {
  /** The highest position ever admitted locally in the peer's channel, or null. */
  readonly height: ReleasePosition | null
  /** The newest release the fleet has completed in that channel, or null if unknown. */
  readonly completed: ReleasePosition | null
  /** Whether the peer's authority digest equals ours. */
  readonly agrees: boolean
}

export function classifyPeer(running: Running | null, context: PeerVerdictContext): PeerVerdict {
  if (running === null) return 'none'
  const { height, completed, agrees } = context
  if (height === null || compareOrder(running, height) > 0) return agrees ? 'unadmitted' : 'ahead'
  return completed !== null && compareOrder(running, completed) < 0 ? 'behind' : 'current'
}
