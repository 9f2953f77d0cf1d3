/** Says whether the installed version works on this node, judged by all of its processes. */
import { SECOND } from '../base/units.ts'
import { mainProcess } from '../records/ota-json/process-names.ts'
import type { CutoverState, Slot, SlotName } from './state.ts'
import type { StepBuilder } from './step-builder.ts'

export interface VersionHealth {
  /**
   * - `working`: every process runs and passes its probe.
   * - `starting`: too early to tell. A process has yet to pass its probe, waits for the process
   *   that it replaces, or has crashed and may do so again.
   * - `unready`: a process runs, but fails its probe.
   * - `crashing`: the main process is not back from a crash, or a process keeps crashing.
   * - `stopped`: nothing is installed, or Upswell has stopped the version.
   */
  readonly status: 'working' | 'starting' | 'unready' | 'crashing' | 'stopped'
  /** The process that the status is about. */
  readonly process: string
  /** Whether the main process passes its probe, whatever the others do. */
  readonly isServing: boolean
}

/** By default, the health of the installed release's slot. */
export function versionHealth(state: CutoverState, name: SlotName = state.live): VersionHealth {
  const slot = state.pointer === null ? null : state.slots[name]
  const main = slot === null ? 'stopped' : mainStatus(slot, state.recoveredMs)
  const isServing = main === 'working'
  const finding = isServing || main === 'starting' ? slot?.finding : undefined
  return { status: finding?.status ?? main, process: finding?.process ?? mainProcess, isServing }
}

export function isWorking(state: CutoverState): boolean {
  return versionHealth(state).status === 'working'
}

/** Whether the version on trial has had too little of the traffic to pass. */
export function awaitsTraffic({ op, slots, live }: CutoverState): boolean {
  return op?.state === 'trial' && slots[live]?.awaitsTraffic === true
}

/** An exit before this daemon's start says nothing: the process may have been serving since. */
function mainStatus(slot: Slot, recoveredMs: number | null): VersionHealth['status'] {
  const { status, exits, isExitPlanned } = slot
  if (status === 'healthy') return 'working'
  if (status === 'bad') return 'unready'
  if (status === 'ending' || status === 'released') return 'stopped'
  if (status === 'down') return isExitPlanned === true ? 'starting' : 'crashing'
  const hasCrashed = status === 'starting' && exits.some((ms) => ms > (recoveredMs ?? -Infinity))
  return hasCrashed ? 'crashing' : 'starting'
}

/** During a rollback, the pointer names the previous release while the failing one still serves. */
export function servingRelease({ slots, routed, pointer }: CutoverState): string {
  return (routed && slots[routed]?.release) ?? pointer?.release ?? ''
}

/** After this long, a release counts as having worked here, so it could reach the services that it needs. */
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
