import { PPM } from '../../base/units.ts'
import type { Pool } from '../../crowd/pool.ts'
import type { Member } from '../../crowd/sets/census.ts'
import type { EraPlan } from './table.ts'

/** What one node said of the eras that its release supports. */
export interface Voice {
  /** Bit `n` belongs to the era with that number. */
  readonly bits: number
  /** Of its slot; 1 unless its invite says otherwise. */
  readonly weight: number
}

/** How much of the fleet supports an era. */
export interface Share {
  /** Nodes that were heard. */
  readonly voices: number
  /** By weight, in ppm; 0 where nobody was heard. */
  readonly ppm: number
  /** The share that 99 of 100 such samples are above; `ppm` itself where everybody was heard. */
  readonly leastPpm: number
}

/** What the censuses of a fleet say, as a node or a signer holds them. */
export interface Heard {
  /** Newest word of each node. */
  readonly now: readonly Voice[]
  /** The hourly censuses that are over, newest first. */
  readonly hours: readonly (readonly Voice[])[]
  /** Estimated size of the fleet: above it a census is a sample. */
  readonly nodes: number
}

export interface Readiness {
  readonly ready: boolean
  readonly share: Share
  /** Censuses in a row that reach the threshold, the present one included. */
  readonly inRow: number
}

/** The fleet as the evidence here tells it; each node weighs what its invite says. */
export function heardFrom(pool: Pick<Pool, 'eraHeard' | 'seatOf'>, nowMs: number): Heard {
  const { now, hours, nodes } = pool.eraHeard(nowMs)
  const voices = (members: readonly Member[]): readonly Voice[] =>
    members.map(({ key, eraBits }) => ({ bits: eraBits, weight: pool.seatOf(key)?.weight ?? 1 }))
  return { now: voices(now), hours: hours.map(voices), nodes }
}

/** 2.326 standard deviations leave one of a hundred below. */
const sigmas = 2.326

/** Share of the voices, by weight, with `bit` set. `nodes`: how many there are to be heard. */
export function shareOf(voices: readonly Voice[], bit: number, nodes: number): Share {
  let all = 0
  let own = 0
  for (const { bits, weight } of voices) {
    all += weight
    if (((bits >>> bit) & 1) === 1) own += weight
  }
  const ppm = all === 0 ? 0 : Math.floor((own * PPM) / all)
  const isWhole = nodes <= voices.length
  const spread = isWhole ? 0 : sigmas * Math.sqrt((ppm * (PPM - ppm)) / Math.max(1, voices.length))
  return { voices: voices.length, ppm, leastPpm: Math.max(0, Math.floor(ppm - spread)) }
}

/**
 * Whether an era may be dated: its share is there now, and was there in as many censuses in a row
 * as its announcement asks for.
 */
export function readinessOf(
  { bit, thresholdPpm, censuses }: Pick<EraPlan, 'bit' | 'thresholdPpm' | 'censuses'>,
  { now, hours, nodes }: Heard
): Readiness {
  const shares = [now, ...hours].map((voices) => shareOf(voices, bit, nodes))
  const short = shares.findIndex((one) => one.voices === 0 || one.leastPpm < thresholdPpm)
  const inRow = short < 0 ? shares.length : short
  const [share = shareOf([], bit, nodes)] = shares
  return { ready: inRow >= Math.max(1, censuses), share, inRow }
}
