/** Keeps track of how long the installed version has worked, or has failed to. */
import { SECOND } from '../base/units.ts'
import type { CutoverState } from './state.ts'
import type { StepBuilder } from './step-builder.ts'
import { isWorking } from './version-health.ts'

/** A version that has worked this long has reached the services that it needs. */
const workedAfterMs = 30 * SECOND
/** The installed release, its predecessor, and a release that was rolled back. */
const rememberedReleases = 3

/** Call it before and after each event. */
export function trackHealth(step: StepBuilder): void {
  const { state, nowMs } = step
  const { pointer, healthPeriod: before, workedHere, slots, live } = state
  if (pointer === null) return
  const { release } = pointer
  const now = { isWorking: slots[live]?.release === release && isWorking(state), sinceMs: nowMs }
  if (before?.release !== release)
    step.set({ healthPeriod: { release, installedMs: nowMs, ...now } })
  else if (before.isWorking !== now.isWorking) step.set({ healthPeriod: { ...before, ...now } })
  if (workedHere.at(-1) === release) return
  if (pointer.phase === 'committed' || nowMs >= workingSinceMs(step.state) + workedAfterMs) {
    const others = workedHere.filter((name) => name !== release)
    step.set({ workedHere: [...others, release].slice(-rememberedReleases) })
  }
}

/** Infinity while the installed version does not work. */
function workingSinceMs({ healthPeriod }: CutoverState): number {
  return healthPeriod?.isWorking === true ? healthPeriod.sinceMs : Infinity
}
