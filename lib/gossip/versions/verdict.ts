import type { Running } from '../../records/frames/hello.ts'
import { compareOrder } from '../../trust/belief/order.ts'

/**
 * What a node makes of the release a peer runs. `none`: nothing, or it did not say. `current`: the
 * newest one that the fleet has completed, or one that is on its way. `behind`: an older one; it is
 * told, and served last. `ahead`: one that this node has not heard of while the two still differ in
 * what they believe, as everybody does who has just upgraded. `unadmitted`: both believe the same,
 * and what it runs was never admitted: its evidence is not listened to.
 */
export type PeerVerdict = 'none' | 'current' | 'behind' | 'ahead' | 'unadmitted'

/** The place of a release in its channel. */
export type Order = Pick<Running, 'epoch' | 'seq'>

export interface Known {
  /** The highest order that was ever admitted here in the channel of the peer; null: none. */
  readonly height: Order | null
  /** The newest release of that channel that the fleet has completed; null: none is known. */
  readonly completed: Order | null
  /** Whether the peer believes just what this node does. */
  readonly agrees: boolean
}

/** Judges what a peer says it runs. */
export function judgePeer(running: Running | null, known: Known): PeerVerdict {
  if (running === null) return 'none'
  const { height, completed, agrees } = known
  if (height === null || compareOrder(running, height) > 0) return agrees ? 'unadmitted' : 'ahead'
  return completed !== null && compareOrder(running, completed) < 0 ? 'behind' : 'current'
}
