import { DAY, PPM } from '../../base/units.ts'
import type { EraPlan } from './table.ts'

/** Bits 16 to 31 of a census: the era sixteen bits below is locked in, as that node sees it. */
export const lockBit = 16

/** A fleet that decides by itself has a whole day of censuses to agree on what it decided. */
const agreeMs = DAY
/** Fewer than that of the most nodes ever heard, and a look counts for nothing. */
const wholePpm = 900_000

/** What a node remembers of a fleet that decides about one date. Neither is ever taken back. */
export interface Signal {
  /** It says in its census that the era is locked in. */
  readonly backs: boolean
  /** More than half of the fleet said so: the era begins at its date. */
  readonly locked: boolean
  /** Most nodes that were heard at one time; absent: none yet. */
  readonly most?: number
}

export const noSignal: Signal = { backs: false, locked: false }

/** The fleet as one node hears it. */
export interface Backing {
  /** The share that the era asks for is there, in as many censuses as it asks for. */
  readonly ready: boolean
  /** Share of the fleet that says "locked in", in ppm. */
  readonly backedPpm: number
  /** Nodes that are heard now; 0 while peers were not asked yet. */
  readonly nodes: number
}

/** Before peers were asked a node hears itself alone, which is no fleet. */
export const unheard: Backing = { ready: false, backedPpm: 0, nodes: 0 }

/** A date that the fleet has to confirm; one that is forced begins whatever the share. */
export function isSignalled({ stand, onShort }: Pick<EraPlan, 'stand' | 'onShort'>): boolean {
  return stand === 'dated' && onShort !== 'force'
}

/** Until when the share must be there, unix ms; null, by a counter: until it is reached. */
export function lockByMs({ date }: Pick<EraPlan, 'date'>): number | null {
  return date?.source === 'time' ? date.atMs - agreeMs : null
}

/**
 * One look at the fleet. The threshold is judged by each node alone and near it two may differ, so
 * that it only opens the vote: what counts is the majority, which grows or stays away, and has a
 * day to do so. A node that was away follows it, also after the date.
 */
export function signalAfter(
  before: Signal,
  plan: EraPlan,
  { backing, nowMs }: { readonly backing: Backing; readonly nowMs: number }
): Signal {
  const byMs = lockByMs(plan)
  const isOpen = byMs === null || nowMs < byMs
  const { most = 0 } = before
  // Who is cut off with a part of the fleet must not take that part for all of it.
  const isWhole = backing.nodes > 0 && backing.nodes * PPM >= most * wholePpm
  const isMost = isWhole && backing.backedPpm * 2 > PPM
  const backs = before.backs || isMost || (isOpen && isWhole && backing.ready)
  const locked = before.locked || isMost
  // An estimate goes up and down by a little; each change of it would be written to disk.
  const isMore = backing.nodes * 20 > most * 21
  if (backs === before.backs && locked === before.locked && !isMore) return before
  return { backs, locked, most: Math.max(most, backing.nodes) }
}
