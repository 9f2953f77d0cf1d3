/**
 * An era is a change of the app's behaviour that all nodes make at the same time. If its date is conditional,
 * a majority must confirm it (lock it in), by a bit in their hourly reports (the census).
 */
import { DAY, PPM } from '../../base/units.ts'
import type { EraPlan } from './plans.ts'

/** Census bit `n + 16` signals that the node considers era `n` locked in. */
export const lockBit = 16

/** Time reserved before the date for the fleet to converge on the result. */
const convergenceMs = DAY
/** Observations of less than this share of the largest fleet size seen are ignored. */
const minVisiblePpm = 900_000

/** A node's lock-in state for one date. Neither flag is ever cleared. */
export interface LockInState {
  /** This node signals lock-in in its census. */
  readonly signalsLockIn: boolean
  /** A majority signalled lock-in, so the era begins at its date. */
  readonly locked: boolean
  /** The largest fleet size seen so far. */
  readonly maxFleetSize?: number
}

export const initialLockIn: LockInState = { signalsLockIn: false, locked: false }

/** The fleet's support as observed by one node. */
export interface Backing {
  /** Support has reached the threshold in the required number of censuses. */
  readonly ready: boolean
  /** Share of the fleet that signals lock-in, in ppm. */
  readonly backedPpm: number
  /** Nodes currently reporting; 0 before the first sync with peers. */
  readonly nodes: number
}

/** Used before the first sync, when a node knows only its own report. */
export const noBacking: Backing = { ready: false, backedPpm: 0, nodes: 0 }

/** Whether the fleet must confirm the date. A forced date applies regardless of support. */
export function needsLockIn({ status, onShort }: Pick<EraPlan, 'status' | 'onShort'>): boolean {
  return status === 'dated' && onShort !== 'force'
}

/** The deadline for reaching the threshold, in unix ms. Null for counter-based dates. */
export function lockInDeadlineMs({ date }: Pick<EraPlan, 'date'>): number | null {
  return date?.source === 'time' ? date.atMs - convergenceMs : null
}

/**
 * Updates the state from one observation. Nodes near the threshold can disagree, so reaching it
 * only makes a node signal. Lock-in needs a majority of signals, which has a day to form. A node
 * that was offline follows the majority, even after the date.
 */
export function updateLockIn(
  before: LockInState,
  plan: EraPlan,
  { backing, nowMs }: { readonly backing: Backing; readonly nowMs: number }
): LockInState {
  const deadlineMs = lockInDeadlineMs(plan)
  const isOpen = deadlineMs === null || nowMs < deadlineMs
  const { maxFleetSize: maxNodes = 0 } = before
  // A node in a partition must not mistake it for the whole fleet.
  const seesFleet = backing.nodes > 0 && backing.nodes * PPM >= maxNodes * minVisiblePpm
  const hasMajority = seesFleet && backing.backedPpm * 2 > PPM
  const signalsLockIn =
    before.signalsLockIn || hasMajority || (isOpen && seesFleet && backing.ready)
  const locked = before.locked || hasMajority
  // Ignore growth below 5 %: the estimate fluctuates, and every change is written to disk.
  const hasGrown = backing.nodes * 20 > maxNodes * 21
  if (signalsLockIn === before.signalsLockIn && locked === before.locked && !hasGrown) return before
  return { signalsLockIn, locked, maxFleetSize: Math.max(maxNodes, backing.nodes) }
}
