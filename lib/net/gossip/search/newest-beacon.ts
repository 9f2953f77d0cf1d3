/**
 * A beacon is a periodic signed summary, from which a node can tell that it is missing an update. This
 * compares the newest local beacon with the one that a peer reports in HELLO, its first message.
 */
import { alloc } from '../../../core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { decodeEvidence } from '../../../core/records/evidence/envelope.ts'
import type { Hello } from '../../../core/records/frames/hello.ts'
import type { SetRef } from '../../../core/records/frames/set-ref.ts'
import type { GossipContext } from '../context.ts'
import { orNull } from '../../../core/base/errors.ts'

/** The evidence set that holds the latest beacon of each key. */
export const beaconSet: SetRef = { type: 51, subject: alloc(8), a: 0, b: 0, c: 0 }
/** Beacon times further in the future than this are ignored. */
const maxFutureSeconds = (5 * MINUTE) / SECOND

/** Time and sequence number of the newest local beacon, or zeros if there is none. */
export function newestBeacon({
  pool,
  network
}: Pick<GossipContext, 'pool' | 'network'>): BeaconPosition {
  const set = pool.sets().find(({ ref }) => ref.type === beaconSet.type)
  let newest: BeaconPosition = { beaconTsS: 0, beaconSeq: 0 }
  for (const { wire } of set?.members ?? []) {
    const evidence = orNull(() => decodeEvidence(wire, network))
    if (evidence !== null && evidence.tsS > newest.beaconTsS) {
      newest = { beaconTsS: evidence.tsS, beaconSeq: evidence.seq }
    }
  }
  return newest
}

export type BeaconPosition = Pick<Hello, 'beaconTsS' | 'beaconSeq'>

/** Whether the peer reports a newer beacon than this node has. */
export function knowsNewerBeacon(
  context: Pick<GossipContext, 'pool' | 'network' | 'clock'>,
  hello: Hello | null
) {
  if (hello === null || hello.beaconTsS === 0) return false
  const latestS = context.clock.wallMs() / SECOND + maxFutureSeconds
  return hello.beaconTsS <= latestS && hello.beaconTsS > newestBeacon(context).beaconTsS
}
