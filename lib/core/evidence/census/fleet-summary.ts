/**
 * Estimates the fleet's shares by release, platform and so on, with error bounds, from a census: a random
 * sample of nodes that report what they run. An era is a change of behaviour that all nodes make together.
 */

import { toHex, type Bytes } from '../../base/bytes.ts'
import { PPM } from '../../base/units.ts'
import type { Census } from '../../records/evidence/types.ts'
import type { PoolMember } from '../membership/pool-member.ts'

/** One node's census record. */
export interface CensusRecord {
  readonly key: Bytes
  readonly census: Census
  readonly signedMs: number
}

/** A sampled node's record and weight. */
export interface SampledNode {
  readonly census: Census
  /** The weight in its invite; 1 by default. */
  readonly weight: number
}

/** A share of the fleet with the half width of its 95 % interval, in ppm. */
export interface Share {
  readonly ppm: number
  readonly errorPpm: number
}

/** The nodes that reported the same value. */
export interface FleetGroup {
  /**
   * For a release, the first eight bytes of its id in hex (zeros for none). For a platform, era
   * bit, gossip version or wait reason, its number.
   */
  readonly name: string
  readonly byCount: Share
  readonly byWeight: Share
}

/** The fleet according to its newest census. */
export interface FleetSummary {
  readonly nodes: number
  /** Half width of the 95% interval of `nodes`; 0 if every node was counted. */
  readonly errorNodes: number
  /** The size in the preceding hours, or 0 if unknown. */
  readonly before: number
  /** When the oldest record of the sample was signed. Omitted by older daemons. */
  readonly asOfMs?: number
  /** Sample size. */
  readonly sampled: number
  readonly versions: readonly FleetGroup[]
  readonly platforms: readonly FleetGroup[]
  /** By the highest gossip protocol version supported. */
  readonly protocols: readonly FleetGroup[]
  /**
   * By reason for not upgrading: census flags 0 to 7, or 8 if the app's state cannot be migrated
   * for the current release.
   */
  readonly waits: readonly FleetGroup[]
  /** By the bits of the announced eras that nodes support. */
  readonly eras: readonly FleetGroup[]
}

export interface CensusSize {
  readonly nodes: number
  readonly before: number
}

/** Normal quantile of a 95 % interval. */
const z = 1.96
const eraBits = 32
const flagBits = 8

/** Summarises a census, weighting each node by its membership. */
export function summariseFleet(
  records: readonly CensusRecord[],
  size: CensusSize,
  memberOf: (key: Bytes) => PoolMember | null
): FleetSummary {
  const sample = records.map(({ key, census }) => ({ census, weight: memberOf(key)?.weight ?? 1 }))
  const summary = summariseSample(sample, size)
  if (records.length === 0) return summary
  return { ...summary, asOfMs: Math.min(...records.map(({ signedMs }) => signedMs)) }
}

/** Computes shares from a sample. The error is zero if the sample covers the whole fleet. */
export function summariseSample(
  sample: readonly SampledNode[],
  { nodes, before }: CensusSize
): FleetSummary {
  const isComplete = nodes <= sample.length
  const groupBy = (names: (census: Census) => readonly string[]): readonly FleetGroup[] =>
    groupSample(sample, names, isComplete)
  // The relative deviation of ⌊(k − 1) / t₍k₎⌋ is 1 / √(k − 2).
  const spread = isComplete || sample.length < 3 ? 0 : z / Math.sqrt(sample.length - 2)
  return {
    nodes,
    errorNodes: Math.round(nodes * spread),
    before,
    sampled: sample.length,
    versions: groupBy(({ running }) => [toHex(running)]),
    platforms: groupBy(({ platform }) => [`${platform}`]),
    protocols: groupBy(({ protoHigh }) => [`${protoHigh}`]),
    waits: groupBy(({ flags, migratable }) => [
      ...setBits(flags, flagBits),
      ...(migratable ? [] : [`${flagBits}`])
    ]),
    eras: groupBy(({ eraBits: bits }) => setBits(bits, eraBits))
  }
}

function setBits(bits: number, count: number): readonly string[] {
  const all = Array.from({ length: count }, (_, bit) => bit)
  return all.filter((bit) => ((bits >>> bit) & 1) === 1).map(String)
}

function groupSample(
  sample: readonly SampledNode[],
  names: (census: Census) => readonly string[],
  isComplete: boolean
): readonly FleetGroup[] {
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
      byCount: shareOf(unitWeights(weights), unitWeights(all), isComplete),
      byWeight: shareOf(weights, all, isComplete)
    }))
    .toSorted((a, b) => b.byCount.ppm - a.byCount.ppm || (a.name < b.name ? -1 : 1))
}

function unitWeights(weights: readonly number[]): readonly number[] {
  return weights.map(() => 1)
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function sumOfSquares(values: readonly number[]): number {
  return sum(values.map((value) => value * value))
}

/** A ratio of weights and its deviation: √(Σ w²(x − p)²) / Σ w, with x 1 inside and 0 outside. */
function shareOf(inside: readonly number[], all: readonly number[], isComplete: boolean): Share {
  const total = sum(all)
  if (total === 0) return { ppm: 0, errorPpm: 0 }
  const p = sum(inside) / total
  const within = sumOfSquares(inside)
  const variance = within * (1 - p) * (1 - p) + (sumOfSquares(all) - within) * p * p
  const error = isComplete ? 0 : (z * Math.sqrt(variance)) / total
  return { ppm: Math.round(p * PPM), errorPpm: Math.round(error * PPM) }
}
