import { toHex, type Bytes } from '../../base/bytes.ts'
import { PPM } from '../../base/units.ts'
import type { Census } from '../../records/evidence/evidence.ts'
import type { PoolSeat } from './seats.ts'

/** What one node said of itself. */
export interface Told {
  readonly key: Bytes
  readonly census: Census
}

/** One node of the sample: what it said, and how much of the fleet's work it stands for. */
export interface Sampled {
  readonly census: Census
  /** As its invite says; 1 where nothing weighs. */
  readonly weight: number
}

/** A share of the fleet with the half width of its 95 % interval, in ppm. */
export interface Share {
  readonly ppm: number
  readonly errorPpm: number
}

/** Everybody who said the same thing. */
export interface Part {
  /**
   * Release: first eight bytes as hex, zeros for nothing. Platform, era bit, gossip version, what
   * holds a node back: their number.
   */
  readonly name: string
  readonly byCount: Share
  readonly byWeight: Share
}

/** The fleet as its newest census tells. */
export interface Fleet {
  readonly nodes: number
  /** Half width of the 95 % interval of `nodes`; 0: everybody was counted. */
  readonly errorNodes: number
  /** Size as the hours before told it; 0: none is known. */
  readonly before: number
  /** Nodes whose word this rests on. */
  readonly sampled: number
  readonly versions: readonly Part[]
  readonly platforms: readonly Part[]
  /** The newest version of the gossip channel that a node speaks. */
  readonly protocols: readonly Part[]
  /**
   * Why nodes take no release, or not each one: the flags of the census, 0 to 7, and 8 for a state
   * that cannot become what the release under way needs.
   */
  readonly waits: readonly Part[]
  /** Bits of announced eras that a node says it can switch to. */
  readonly eras: readonly Part[]
}

export interface Size {
  readonly nodes: number
  readonly before: number
}

/** Normal quantile of a 95 % interval. */
const z = 1.96
const eraBits = 32
const flagBits = 8

/** The fleet from its newest census, each node with the weight of its seat. */
export function fleetOf(
  said: readonly Told[],
  size: Size,
  seatOf: (key: Bytes) => PoolSeat | null
): Fleet {
  const sample = said.map(({ key, census }) => ({ census, weight: seatOf(key)?.weight ?? 1 }))
  return sharesOf(sample, size)
}

/** Shares from a sample of the smallest tickets; a fleet that was heard whole has no error. */
export function sharesOf(sample: readonly Sampled[], { nodes, before }: Size): Fleet {
  const isWhole = nodes <= sample.length
  const parts = (names: (census: Census) => readonly string[]): readonly Part[] =>
    partsOf(sample, names, isWhole)
  // The relative deviation of ⌊(k − 1) / t₍k₎⌋ is 1 / √(k − 2).
  const spread = isWhole || sample.length < 3 ? 0 : z / Math.sqrt(sample.length - 2)
  return {
    nodes,
    errorNodes: Math.round(nodes * spread),
    before,
    sampled: sample.length,
    versions: parts(({ running }) => [toHex(running)]),
    platforms: parts(({ platform }) => [`${platform}`]),
    protocols: parts(({ protoHigh }) => [`${protoHigh}`]),
    waits: parts(({ flags, migratable }) => [
      ...bitsOf(flags, flagBits),
      ...(migratable ? [] : [`${flagBits}`])
    ]),
    eras: parts(({ eraBits: bits }) => bitsOf(bits, eraBits))
  }
}

function bitsOf(bits: number, count: number): readonly string[] {
  const all = Array.from({ length: count }, (_, bit) => bit)
  return all.filter((bit) => ((bits >>> bit) & 1) === 1).map(String)
}

function partsOf(
  sample: readonly Sampled[],
  names: (census: Census) => readonly string[],
  isWhole: boolean
): readonly Part[] {
  const groups = new Map<string, number[]>()
  for (const { census, weight } of sample) {
    for (const name of names(census)) {
      const group = groups.get(name) ?? []
      group.push(weight)
      groups.set(name, group)
    }
  }
  const all = sample.map(({ weight }) => weight)
  return [...groups]
    .map(([name, weights]) => ({
      name,
      byCount: shareOf(even(weights), even(all), isWhole),
      byWeight: shareOf(weights, all, isWhole)
    }))
    .toSorted((a, b) => b.byCount.ppm - a.byCount.ppm || (a.name < b.name ? -1 : 1))
}

function even(weights: readonly number[]): readonly number[] {
  return weights.map(() => 1)
}

function sum(values: readonly number[]): number {
  return values.reduce((total, one) => total + one, 0)
}

function squares(values: readonly number[]): number {
  return sum(values.map((one) => one * one))
}

/** A ratio of weights and its deviation: √(Σ w²(x − p)²) / Σ w, with x 1 inside and 0 outside. */
function shareOf(inside: readonly number[], all: readonly number[], isWhole: boolean): Share {
  const total = sum(all)
  if (total === 0) return { ppm: 0, errorPpm: 0 }
  const p = sum(inside) / total
  const within = squares(inside)
  const variance = within * (1 - p) * (1 - p) + (squares(all) - within) * p * p
  const error = isWhole ? 0 : (z * Math.sqrt(variance)) / total
  return { ppm: Math.round(p * PPM), errorPpm: Math.round(error * PPM) }
}
