import { mapTimes, type TimeMap } from '../base/map-times.ts'
import type { JournalDraft } from '../records/journal-line.ts'
import { compactLines } from './journal-replay.ts'
import type { CutoverState, Slot } from './state.ts'
import { mapFailureTimes } from './failure-state.ts'

/** Moves every deadline after a clock jump. Returns the lines that make the change durable. */
export function shiftCutoverTimes(
  before: CutoverState,
  shift: TimeMap
): { readonly state: CutoverState; readonly lines: readonly JournalDraft[] } {
  const { op, gap, scheduledRollback, gcAt, quarantine, slots, fault } = before
  const shiftSlot = (slot: Slot | null) => slot && { ...slot, exits: slot.exits.map(shift) }
  const state = {
    ...mapTimes(before, shift, ['restartAt', 'gcAt', 'recoveredMs', 'trialPausedMs']),
    op: mapTimes(op, shift, ['deadline']),
    gap: mapTimes(gap, shift, ['endMs']),
    scheduledRollback: mapTimes(scheduledRollback, shift, ['atMs']),
    ...mapFailureTimes(before, shift, shift),
    lastFailure: mapTimes(before.lastFailure ?? null, shift, ['atMs']) ?? undefined,
    healthPeriod: mapTimes(before.healthPeriod, shift, ['installedMs', 'sinceMs']),
    quarantine: quarantine.map((entry) => mapTimes(entry, shift, ['nextMs'])),
    slots: { a: shiftSlot(slots.a), b: shiftSlot(slots.b) }
  }
  const retries = quarantine.map(({ nextMs }) => nextMs)
  const stored = [op?.deadline, scheduledRollback?.atMs, gcAt, ...retries]
  const isDurable = fault === null && stored.some((ms) => typeof ms === 'number')
  return { state, lines: isDurable ? compactLines(state) : [] }
}
