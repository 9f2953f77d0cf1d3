/** Models of a chain and of downloads, for `PeerFleet`. Each reading stands for ten seconds. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Movements } from '../../../lib/core/rollout/analysis/checks/declared/usual-progress.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { counter, metric, type Member, type World } from './peer-fleet.ts'

/** `stalls-later` works for up to a minute after it has found its peers. */
export type Quality = 'good' | 'stalls' | 'stalls-later'
export type Model = Required<Pick<World, 'keys' | 'reading'>>

const stepMs = 10 * SECOND
const firstHeight = 2_000_000

const exponential = (random: SeededRandom): number => -Math.log(1 - random.next())

/** The number of random events in one step. */
function eventsInStep(random: SeededRandom, meanGapMs: number): number {
  let count = 0
  for (let at = exponential(random); at < stepMs / meanGapMs; at += exponential(random)) count++
  return count
}

/** Whether a node does its work now. Each start needs up to two minutes to find peers. */
function workOf(quality: Quality, random: SeededRandom): (node: Member) => boolean {
  const starts = new Map<string, { readonly fromMs: number; readonly untilMs: number }>()
  return ({ index, upgrades, rollbacks, isNew, uptimeMs }) => {
    if (upgrades === 0) return true
    const key = `${index} ${upgrades + rollbacks}`
    const fromMs = starts.get(key)?.fromMs ?? SECOND * 120 ** random.next()
    const untilMs = starts.get(key)?.untilMs ?? fromMs + stepMs + 50 * SECOND * random.next()
    starts.set(key, { fromMs, untilMs })
    if (!isNew || quality === 'good') return uptimeMs > fromMs
    return quality === 'stalls-later' && uptimeMs > fromMs && uptimeMs <= untilMs
  }
}

interface Chain {
  readonly meanGapMs: number
  readonly as: 'gauge' | 'counter'
  readonly quality: Quality
  /** Whether no node makes a block at this time. */
  readonly isHalted?: (ms: number) => boolean
  /** Overrides `quality` for a node that has found its peers. */
  readonly follows?: (node: Member, ms: number) => boolean
}

/** Blocks at random gaps. One in ten reaches a node a step late. */
export function chain({ meanGapMs, as, quality, isHalted, follows }: Chain, seed: number): Model {
  const [blocks, random] = [new SeededRandom(seed), new SeededRandom(seed + 1e6)]
  const works = workOf(quality, random)
  const heights = new Map<number, number>()
  let tip = { atMs: -Infinity, height: firstHeight, before: firstHeight }
  const reading = (node: Member, ms: number): number => {
    if (ms !== tip.atMs) {
      const mined = isHalted?.(ms) === true ? 0 : eventsInStep(blocks, meanGapMs)
      tip = { atMs: ms, height: tip.height + mined, before: tip.height }
    }
    const before = heights.get(node.index) ?? firstHeight
    const known = random.next() < 0.1 ? tip.before : tip.height
    const height = works(node) && follows?.(node, ms) !== false ? known : before
    heights.set(node.index, height)
    return as === 'gauge' ? height : (SECOND * (height - before)) / stepMs
  }
  return { keys: as === 'gauge' ? metric() : counter(), reading }
}

/** Each node has downloads of its own, at random times. Sizes are log-normal around 1 MB, at 1 MB a second. */
export function downloads(perHour: number, quality: Quality, seed: number): Model {
  const random = new SeededRandom(seed)
  const works = workOf(quality, random)
  const open = new Map<number, readonly number[]>()
  const normal = (): number =>
    Math.sqrt(2 * exponential(random)) * Math.cos(2 * Math.PI * random.next())
  const bytesInStep = 1e7
  const reading = (node: Member): number => {
    const length = eventsInStep(random, HOUR / perHour)
    const added = Array.from({ length }, () => 1e6 * Math.exp(2 * normal()))
    const left = works(node) ? [...(open.get(node.index) ?? []), ...added] : []
    open.set(
      node.index,
      left.flatMap((bytes) => (bytes > bytesInStep ? bytes - bytesInStep : []))
    )
    return (SECOND * left.reduce((sum, bytes) => sum + Math.min(bytes, bytesInStep), 0)) / stepMs
  }
  return { keys: counter(), reading }
}

interface Validators extends Pick<Chain, 'meanGapMs' | 'as'> {
  readonly members: number
  /** Whether the new version votes. It follows the chain in either case. */
  readonly votes: (node: Member) => boolean
  /** How long a validator casts no vote after any start. By default it is up to two minutes. */
  readonly restartMs?: (node: Member) => number
  /** Whether the chain pauses for a reason of its own. */
  readonly isHalted?: (ms: number) => boolean
}

/** A chain that makes blocks only while more than two thirds of its validators vote. */
export function validators(
  options: Validators,
  seed: number
): Model & { readonly members: number } {
  const { members, votes, isHalted } = options
  const random = new SeededRandom(seed + 2e6)
  const starts = new Map<number, { uptimeMs: number; neededMs: number }>()
  const voters = new Set(Array.from({ length: members }, (_, index) => index))
  const lacksQuorum = (ms: number): boolean =>
    3 * voters.size <= 2 * members || isHalted?.(ms) === true
  const blocks = chain({ ...options, quality: 'good', isHalted: lacksQuorum }, seed)
  const reading = (node: Member, ms: number): number | null => {
    const { index, uptimeMs, isNew } = node
    const last = starts.get(index) ?? { uptimeMs, neededMs: 0 }
    const hasRestarted = uptimeMs < last.uptimeMs
    const neededMs = hasRestarted
      ? (options.restartMs?.(node) ?? 2 * MINUTE * random.next())
      : last.neededMs
    starts.set(index, { uptimeMs, neededMs })
    if (uptimeMs > neededMs && (!isNew || votes(node))) voters.add(index)
    else voters.delete(index)
    return blocks.reading(node, ms)
  }
  return { keys: blocks.keys, reading, members }
}

/**
 * A count of products, which all nodes read from one database. Somebody adds a few in a row now and
 * then, and always does so in the hour before the rollout.
 */
export function products(seed: number): Model {
  const random = new SeededRandom(seed)
  const first = [40, 800, 50_000, 3e6][Math.floor(4 * random.next())]!
  const meanGapMs = 20 * MINUTE * 30 ** random.next()
  const addedMs: number[] = []
  for (
    let atMs = -HOUR * (0.1 + 0.8 * random.next());
    atMs < 8 * HOUR;
    atMs += meanGapMs * exponential(random)
  ) {
    for (let left = 3 + Math.floor(5 * random.next()); left > 0; left--)
      addedMs.push((atMs += 90 * SECOND * random.next()))
  }
  return { keys: metric(), reading: (_, ms) => first + addedMs.filter((atMs) => atMs <= ms).length }
}

/** The member `liar` claims to be far ahead of the others, or never to have risen. */
export function lying(liar: number, claim: 'ahead' | 'still'): NonNullable<World['claims']> {
  return ({ index }, record): Movements => {
    const own = record.get('work')
    if (index !== liar || own === undefined) return record
    const list = Array.from({ length: claim === 'ahead' ? 24 : 0 }, (_, rise) => ({
      atMs: own.seenMs - (23 - rise) * 3 * MINUTE,
      gapMs: 3 * MINUTE
    }))
    const rises = { ...own.asGauge, list }
    const value = claim === 'ahead' ? own.value + 500 : firstHeight
    return new Map([['work', { ...own, value, fallsMs: [], asGauge: rises, asCounter: rises }]])
  }
}
