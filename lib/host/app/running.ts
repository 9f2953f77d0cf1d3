import type { Slot } from '../../cutover/state.ts'
import type { SlotView } from '../launcher/config.ts'
import { silence, type Word } from '../launcher/said.ts'
import type { Appetite } from './appetite.ts'
import type { Burden } from './burden.ts'
import type { Chargeable } from './charge.ts'
import type { Gate, Prober } from './prober.ts'
import type { RunSpec } from './runspec.ts'

const drainedGraceMs = 5_000
/** Good looks in a row at a socket on which the old version accepts too. */
const sharedLooks = 5
const shutdownDrainMs = 45_000
const unusedGraceMs = 2_000

/** A process as the daemon sees it. */
export interface Running extends Chargeable {
  /** Another one when it takes a release without a new start. */
  spec: RunSpec
  readonly gen: string
  prober: Prober | null
  /** Of a process whose memory is bounded and nobody else counts it. */
  appetite: Appetite | null
  /** Of one whose responsibility a program of its release tells. */
  burden: Burden | null
  /** What it said over its control stream. */
  word: Word
  /** It may serve: at level 2 not before it said so. */
  isPrimary: boolean
  /** It was not put in charge yet, and is not asked to be. */
  waits: boolean
  /** Its probes have passed at least once, so it may hold data to save. */
  wasHealthy?: boolean
}

/** Of a process that nobody here started. */
export const usualManners = {
  lingerMs: 1_500,
  drainMaxMs: 30_000,
  proxy: true,
  passes: false,
  level: 0,
  stopTimeoutMs: 30_000
} as const

/** From the signal to SIGKILL, once it was drained: one that drains by itself needs that long. */
export function graceOf({
  proxy,
  passes,
  level,
  drainMaxMs,
  stopTimeoutMs
}: Pick<RunSpec, keyof typeof usualManners>): number {
  if (proxy || level === 2) return Math.max(stopTimeoutMs, drainedGraceMs)
  return (passes ? Math.max(stopTimeoutMs, drainMaxMs) : stopTimeoutMs) + drainedGraceMs
}

/** The grace period when the node stops, where a long drain is cut short. */
export function shutdownGraceOf(spec: RunSpec): number {
  return graceOf({ ...spec, drainMaxMs: Math.min(spec.drainMaxMs, shutdownDrainMs) })
}

/** The grace period in a rollback: a process that never served must not delay it. */
export function rollbackGraceOf(running: Running | null): number {
  const hasServed = running?.wasHealthy === true && running.isPrimary
  return Math.max(hasServed ? running.spec.stopTimeoutMs : 0, unusedGraceMs)
}

/** A process that is about to start, or that the launcher runs already. */
export function newRunning(
  spec: RunSpec,
  gen: string,
  { word = silence, waits }: { readonly word?: Word; readonly waits: boolean }
): Running {
  const made: Running = {
    spec,
    gen,
    word,
    waits,
    prober: null,
    appetite: null,
    burden: null,
    isPrimary: isPrimary(spec, word),
    awaited: null,
    isHealthy: () => made.prober?.isHealthy === true
  }
  return made
}

/** Whether it accepts: one that takes sockets over its stream does once it is in charge. */
export function isPrimary(spec: RunSpec, { state }: Word): boolean {
  return spec.level < 2 || state === 'primary' || state === 'frozen'
}

/** What a process says of itself, as far as it says how well it is. */
export function gateOf(running: Running): Gate {
  const { spec, word, waits, isPrimary: isOpen } = running
  const isLoading = word.state === null || word.state === 'idle' || word.state === 'synced'
  // Taking charge has a time of its own: one that was well is not found bad for it.
  const mayLoad = waits || running.isHealthy()
  const isReady = spec.level < 2 || (word.ready && (mayLoad || !isLoading))
  const looks = spec.passes && spec.level === 1 ? sharedLooks : 1
  return { isReady, isBad: word.bad !== null, isOpen: isOpen || !spec.passes, looks }
}

/** An address as the app itself binds it, asked from this machine. */
export function local(address: string): string {
  return address.replace(/^(0\.0\.0\.0|\[::\]|):/, '127.0.0.1:')
}

/** A slot of the launcher as the upgrade machine sees it. */
function slotOf(view: SlotView | null): Slot | null {
  if (view === null) return null
  const { release, exits, tree } = view
  switch (view.status) {
    case 'up':
    case 'waiting':
      return { release, tree, exits, status: 'starting' }
    case 'ending':
    case 'down':
      return { release, tree, exits, status: view.status }
    default:
      return null
  }
}

/** One that let go and was not put in charge again is so also for a daemon that comes anew. */
export function foundSlot(view: SlotView | null): Slot | null {
  const slot = slotOf(view)
  if (slot === null || slot.status !== 'starting') return slot
  return view?.word?.state === 'released' ? { ...slot, status: 'released' } : slot
}
