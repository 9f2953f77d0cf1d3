/** Rolls a release out to validators whose reading is their own signing, and not the chain's height. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { counter, metric, PeerFleet, withProgress, type Member, type World } from './peer-fleet.ts'

/** `in-turns`: one validator signs each block. `by-epoch`: each signs a random one of 32 slots of 12 seconds. */
export const duties = ['every-block', 'in-turns', 'by-epoch'] as const

export interface Signers {
  readonly duty: (typeof duties)[number]
  readonly as: 'gauge' | 'counter'
  readonly validators: number
  /** The place in the queue of a further member, which has no keys. */
  readonly keyless?: number | undefined
  /** Whether the validator signs at this time, if it has a duty. */
  readonly signs: (node: Member, ms: number) => boolean
}

const stepMs = 10 * SECOND
const epochSlots = 32

/**
 * The seed chooses the pace of the blocks, whether the gauge counts slots or epochs, and what it is after
 * a start or without keys. A validator misses its duties for up to two minutes after a start.
 */
export function signing({ duty, as, validators, keyless, signs }: Signers, seed: number): World {
  const random = new SeededRandom(seed + 4e6)
  const oneOf = <const T>(...list: T[]): T => list[Math.floor(random.next() * list.length)]!
  const slotMs = SECOND * (duty === 'by-epoch' ? 12 : oneOf(2, 6, 12, 30, 60))
  const unit = duty === 'by-epoch' ? oneOf(1, epochSlots) : 1
  const [afterStart, withoutKeys] = [
    oneOf<'last' | 0 | null>('last', 'last', 0, null),
    oneOf<number | null>(0, 0, 123_456, null)
  ]
  const slotAt = (ms: number): number => 9e6 + 7 * seed + Math.floor(ms / slotMs)
  const drawn = new Map<string, number>()
  const draw = (key: string): number => drawn.get(key) ?? drawn.set(key, random.next()).get(key)!
  const hasDuty = (place: number, slot: number): boolean => {
    if (duty !== 'by-epoch') return duty === 'every-block' || slot % validators === place
    const epoch = Math.floor(slot / epochSlots)
    return slot % epochSlots === Math.floor(epochSlots * draw(`${place} ${epoch}`))
  }
  const signed = new Map<number, { readonly slot: number; readonly starts: number }>()
  const reading = (node: Member, ms: number): number | null => {
    const { index, uptimeMs } = node
    if (index === keyless) return as === 'gauge' ? withoutKeys : withoutKeys && 0
    const starts = node.upgrades + node.rollbacks
    const isReady = uptimeMs > 2 * MINUTE * draw(`start ${starts} of ${index}`) && signs(node, ms)
    const [from, place] = [slotAt(ms - stepMs), index - Number(index > (keyless ?? Infinity))]
    const slots = Array.from({ length: slotAt(ms) - from }, (_, at) => from + at + 1).filter(
      (slot) => isReady && hasDuty(place, slot)
    )
    if (as === 'counter') return (SECOND * slots.length) / stepMs
    if (slots.length > 0 || !signed.has(index))
      signed.set(index, { slot: slots.at(-1) ?? from - epochSlots, starts })
    const last = signed.get(index)!
    return last.starts === starts || afterStart === 'last'
      ? Math.floor(last.slot / unit)
      : afterStart
  }
  const keys = withProgress(as === 'gauge' ? metric() : counter(), true)
  const members = validators + Number(keyless !== undefined)
  return { keys, reading, members, hasDaemonWindows: true }
}

interface Outcome {
  /** The good release has completed without a rollback, or the bad one has reached one validator. */
  readonly isRight: boolean
  readonly minutes: number
  readonly text: string
}

export async function playSigners(
  {
    isGood,
    hasKeyless,
    ...cell
  }: Pick<Signers, 'duty' | 'as' | 'validators'> & {
    readonly isGood: boolean
    readonly hasKeyless: boolean
  },
  seed: number
): Promise<Outcome> {
  // It goes first in half of the runs.
  const keyless = hasKeyless ? (seed % 2) * (seed % (cell.validators + 1)) : undefined
  const world = signing({ ...cell, keyless, signs: ({ isNew }) => isGood || !isNew }, seed)
  const fleet = new PeerFleet(world, seed)
  fleet.ms = -HOUR
  const result = await fleet.rollOutInQueue(isGood ? 6 * HOUR : 4 * HOUR)
  const minutes = fleet.ms / MINUTE
  if (result === 'completed') await fleet.run(HOUR)
  const reached = fleet.members.filter(({ upgrades }) => upgrades > 0)
  const texts = reached.map(
    ({ index, findings, text }) => `\n  node ${index}: ${[...findings, text].join(' | ')}`
  )
  const isRight = isGood
    ? result === 'completed' && fleet.rollbacks === 0
    : result !== 'completed' && reached.filter(({ index }) => index !== keyless).length === 1
  return { isRight, minutes, text: `${result} after ${Math.round(minutes)} min${texts.join('')}` }
}
