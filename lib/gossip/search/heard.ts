import { alloc } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { decodeEvidence } from '../../records/evidence/envelope.ts'
import type { Hello } from '../../records/frames/hello.ts'
import type { SetRef } from '../../records/frames/set-ref.ts'
import type { Hub } from '../ports.ts'

/** The set of what beacons say: the newest word of each key. */
export const beaconSet: SetRef = { type: 51, subject: alloc(8), a: 0, b: 0, c: 0 }
/** A beacon dated further ahead of this clock is ignored, and so is who tells of one (S48). */
const aheadMax = (5 * MINUTE) / SECOND

/** The newest word of a beacon that is held here, as HELLO tells it; zeros: there is none. */
export function newestBeacon({ pool, network }: Pick<Hub, 'pool' | 'network'>): HeardBeacon {
  const set = pool.sets().find(({ ref }) => ref.type === beaconSet.type)
  let newest: HeardBeacon = { beaconTsS: 0, beaconSeq: 0 }
  for (const { wire } of set?.members ?? []) {
    const said = readSaid(wire, network)
    if (said !== null && said.tsS > newest.beaconTsS) {
      newest = { beaconTsS: said.tsS, beaconSeq: said.seq }
    }
  }
  return newest
}

export type HeardBeacon = Pick<Hello, 'beaconTsS' | 'beaconSeq'>

/** Whether a peer has heard a newer beacon than this node, and is to be asked for it. */
export function knowsNewerBeacon(
  hub: Pick<Hub, 'pool' | 'network' | 'clock'>,
  hello: Hello | null
) {
  if (hello === null || hello.beaconTsS === 0) return false
  const latestS = hub.clock.wallMs() / SECOND + aheadMax
  return hello.beaconTsS <= latestS && hello.beaconTsS > newestBeacon(hub).beaconTsS
}

function readSaid(wire: Uint8Array, network: Uint8Array) {
  try {
    return decodeEvidence(wire, network)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return null
  }
}
