/**
 * Deterministic draws that assign each node its rollout position, ranks and delays. A draw is a
 * hash of the rollout's seed and a node's key. It looks random, but every node can compute it for
 * every other node, so nobody has to hand out turns.
 */
import { alloc, copy, equal, fromText, toBigInt, type Bytes } from '../base/bytes.ts'
import { PPM } from '../base/units.ts'
import { draw64, batchDraw64 } from '../trust/draw.ts'
import { hash, hash128 } from '../trust/hash.ts'
import { BatchHasher } from '../trust/batch-hasher.ts'

/** A rank or position: the first eight bytes of a hash, big-endian. */
export type U64 = bigint

export const rankSpace = 1n << 64n

/** A node's rank in some draw, with its hex key, which breaks ties. */
export interface Ranked {
  readonly rank: U64
  readonly hex: string
}

export function byRank(a: Ranked, b: Ranked): number {
  if (a.rank !== b.rank) return a.rank < b.rank ? -1 : 1
  return a.hex < b.hex ? -1 : a.hex > b.hex ? 1 : 0
}

/** A node's position in the rollout order. Nobody can vary an input freely to bias the position. */
export function drawPosition(seed: Bytes, nodeKey: Bytes): U64 {
  return draw64('cohort', [seed, nodeKey])
}

/** A batch version of `drawPosition`. */
export function drawPositions(seed: Bytes): (nodeKey: Bytes) => U64 {
  return batchDraw64('cohort', [seed])
}

export interface RolloutDraw {
  readonly seed: Bytes
  readonly resume: number
}

/** A node's rank among the reporters of a stage. Redrawn at each resume. */
export function reporterRank({ seed, resume }: RolloutDraw, stage: number, nodeKey: Bytes): U64 {
  return draw64('report', [seed, resume, stage, nodeKey])
}

/** A batch version of `reporterRank`. */
export function reporterRanks(
  { seed, resume }: RolloutDraw,
  stage: number
): (nodeKey: Bytes) => U64 {
  return batchDraw64('report', [seed, resume, stage])
}

/**
 * A node's rank among the signers of verdicts. The rank is the same for all three kinds of verdict,
 * so that each node counts once.
 */
export function verdictRank({ seed, resume }: RolloutDraw, nodeKey: Bytes): U64 {
  return draw64('verdict', [seed, resume, nodeKey])
}

/** A batch version of `verdictRank`. */
export function verdictRanks({ seed, resume }: RolloutDraw): (nodeKey: Bytes) => U64 {
  return batchDraw64('verdict', [seed, resume])
}

export interface JitterInput {
  readonly draw: RolloutDraw
  readonly stage: number
  readonly nodeKey: Bytes
}

/** The random delay of a node's upgrade or enrolment, as a share of its window in units of 2⁻⁶⁴. */
export function jitterDraw({ draw, stage, nodeKey }: JitterInput): U64 {
  return draw64('jitter', [draw.seed, draw.resume, stage, nodeKey])
}

/** The random delay of a node's upgrade or enrolment, within a window of `windowMs`. */
export function jitterMs(input: JitterInput, windowMs: number): number {
  return scaleToWindow(jitterDraw(input), windowMs)
}

/** Delay in ms of a rollback ordered by the fleet or a quorum, within `spreadMs`. */
export function rollbackDelayMs(release: Bytes, nodeKey: Bytes, spreadMs: number): number {
  return scaleToWindow(draw64('undo', [release, nodeKey]), spreadMs)
}

/** A follower's delay in ms within the period of the plan, or the one for the number of followers. */
export function followerDelayMs(
  period: 'plan' | 'count',
  release: Bytes,
  nodeKey: Bytes,
  periodMs: number
): number {
  return scaleToWindow(draw64(`follower-${period}`, [release, nodeKey]), periodMs)
}

/** Delay in ms from admission to the prefetch, which downloads ahead of the node's turn. */
export function prefetchMs(release: Bytes, nodeKey: Bytes, windowMs: number): number {
  return scaleToWindow(draw64('prefetch', [release, nodeKey]), windowMs)
}

/** ⌊ppm · 2⁶⁴ / 10⁶⌋: the position below which that share of the fleet falls. */
export function shareBound(ppm: number): U64 {
  return (BigInt(ppm) << 64n) / BigInt(PPM)
}

/**
 * A node reports if its rank is below 1.25 · k · 2⁶⁴ / N, where N is the arm's size; in a small arm
 * all do. N comes from the signed fleet size, so every node computes the same cutoff.
 */
export function reporterCutoff(k: number, nodes: number, armPpm: number): U64 {
  const arm = BigInt(nodes) * BigInt(armPpm)
  const wanted = BigInt(k) * 125n * BigInt(PPM)
  return arm * 100n <= wanted ? rankSpace : (wanted << 64n) / (arm * 100n)
}

/** A node signs verdicts if its rank is below 80 · 2⁶⁴ / N. With up to 80 nodes, all do. */
export function verdictCutoff(nodes: number): U64 {
  return nodes <= 80 ? rankSpace : (80n << 64n) / BigInt(nodes)
}

/** The salt of one census. It prevents choosing a key in advance to obtain a low ticket. */
export function censusSalt(network: Bytes, anchor: Bytes, interval: number): Bytes {
  const isSame = lastSalt.interval === interval && equal(lastSalt.anchor, anchor)
  if (isSame && equal(lastSalt.network, network)) return lastSalt.salt
  const count = alloc(4)
  new DataView(count.buffer, count.byteOffset, 4).setUint32(0, interval, false)
  const salt = hash([fromText('upswell/census/1'), network, anchor, count])
  lastSalt = { network: copy(network), anchor: copy(anchor), interval, salt }
  return salt
}

/** The last salt computed, since all tickets of a census use the same one. */
let lastSalt = { network: alloc(0), anchor: alloc(0), interval: -1, salt: alloc(0) }

/** A node's 128-bit census ticket. The smallest tickets form the sample. */
export function censusTicket(salt: Bytes, nodeKey: Bytes): bigint {
  return toBigInt(hash128([nodeKey], salt))
}

/** Returns a fast test for whether a node's ticket is below `cutoff`. */
export function ticketsBelow(salt: Bytes, cutoff: bigint): (nodeKey: Bytes) => boolean {
  const hasher = new BatchHasher(alloc(0), { size: 16, key: salt })
  const cutoffHead = Number(cutoff >> 96n)
  return (nodeKey) => {
    const ticket = hasher.digest(nodeKey)
    // The first four bytes almost always decide.
    const head = ticket.getUint32(0, false)
    if (head !== cutoffHead) return head < cutoffHead
    return ((ticket.getBigUint64(0, false) << 64n) | ticket.getBigUint64(8, false)) < cutoff
  }
}

/** A node takes part in the census iff its ticket is below this: 1.25 · k · 2¹²⁸ / N̂. */
export function censusCutoff(k: number, nodes: number): bigint {
  return nodes * 100 <= k * 125 ? 1n << 128n : ((BigInt(k) * 125n) << 128n) / (BigInt(nodes) * 100n)
}

function scaleToWindow(u: U64, windowMs: number): number {
  return Number((BigInt(Math.floor(windowMs)) * u) >> 64n)
}
