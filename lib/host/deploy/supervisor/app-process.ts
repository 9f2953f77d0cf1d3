/** The daemon's record of an app process, and the values derived from it. */
import { isCleanExit, shortestRunMs } from '../../../core/cutover/restart-backoff.ts'
import type { Slot } from '../../../core/cutover/state.ts'
import type { SlotView } from '../../launcher/types.ts'
import { emptyAppReport, type AppReport } from '../../launcher/process/control-stream.ts'
import type { MemoryMonitor } from './memory-monitor.ts'
import type { ResponsibilityProbe } from './responsibility-probe.ts'
import type { Activatable } from './activator.ts'
import type { Readiness, HealthMonitor } from '../health/health-monitor.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

const drainedGraceMs = 5_000
/** Consecutive passes required on a socket that the old version also accepts on. */
const sharedSocketPasses = 5
const shutdownDrainMs = 45_000
const unusedGraceMs = 2_000

export interface AppProcess extends Activatable {
  /** Replaced when a release is applied without a restart. */
  spec: RunSpec
  readonly gen: string
  prober: HealthMonitor | null
  /** Set if the process has a memory limit. */
  memoryMonitor: MemoryMonitor | null
  /** Set while a first install is starting after its start timeout. */
  stopActivityWatch?: (() => void) | undefined
  /** Set if a command reports the responsibility. */
  responsibilityProbe: ResponsibilityProbe | null
  /** The state reported over the control stream. */
  report: AppReport
  /** Whether it may serve. At level 2 the app must confirm this. */
  isPrimary: boolean
  /** Activation has not been requested yet. */
  waits: boolean
  /** Its probes have passed at least once, so it may hold data to save. */
  wasHealthy?: boolean
  /** Its release has passed a trial, or an earlier daemon has probed it. */
  wasProbed?: boolean
  /** In steady time. Unknown for a process that an earlier daemon started. */
  startedMs?: number
  /** The time from its start until its probes first passed. */
  readyAfterMs?: number
  /** It replaces a process of its release whose exit was planned. */
  followsPlannedExit?: boolean | undefined
}

/** Whether the process has exited in order to be replaced. */
export function isPlannedExit(running: AppProcess, code: number | null, nowMs: number): boolean {
  const { startedMs = -Infinity } = running
  return running.isHealthy() && isCleanExit(code, nowMs - startedMs)
}

/** A worker that has passed `alive` and exited as planned may have shorter runs when it is busy. */
export function probedSpec({ spec, followsPlannedExit }: AppProcess): RunSpec {
  if (followsPlannedExit !== true) return spec
  const probes = spec.probes.map((probe) =>
    probe.tag === 'alive' ? { ...probe, aliveMs: Math.min(probe.aliveMs, shortestRunMs) } : probe
  )
  return { ...spec, probes }
}

/** For a process whose run spec is unknown. */
export const defaultStopSettings = {
  lingerMs: 1_500,
  drainMaxMs: 30_000,
  proxy: true,
  passes: false,
  level: 0,
  stopTimeoutMs: 30_000
} as const

/** Time from the stop signal to SIGKILL; longer for an app that drains itself. */
export function graceOf({
  proxy,
  passes,
  level,
  drainMaxMs,
  stopTimeoutMs
}: Pick<RunSpec, keyof typeof defaultStopSettings>): number {
  if (proxy || level === 2) return Math.max(stopTimeoutMs, drainedGraceMs)
  return (passes ? Math.max(stopTimeoutMs, drainMaxMs) : stopTimeoutMs) + drainedGraceMs
}

/** The grace period when the node stops, where a long drain is cut short. */
export function shutdownGraceOf(spec: RunSpec): number {
  return graceOf({ ...spec, drainMaxMs: Math.min(spec.drainMaxMs, shutdownDrainMs) })
}

/**
 * The grace period in a rollback. A process that never served must not delay it, unless the app has
 * state: it may be converting its data.
 */
export function rollbackGraceOf(running: AppProcess | null): number {
  if (running === null || !mayHoldData(running)) return unusedGraceMs
  return Math.max(running.spec.stopTimeoutMs, unusedGraceMs)
}

/** False for a process that has never served and has no state. */
export function mayHoldData({ wasHealthy, isPrimary: isActive, spec }: AppProcess): boolean {
  return (wasHealthy === true && isActive) || spec.stateClass !== 'none'
}

/** A process that is about to start, or that the launcher runs already. */
export function createAppProcess(
  spec: RunSpec,
  gen: string,
  { word: report = emptyAppReport, waits }: { readonly word?: AppReport; readonly waits: boolean }
): AppProcess {
  const app: AppProcess = {
    spec,
    gen,
    report,
    waits,
    prober: null,
    memoryMonitor: null,
    responsibilityProbe: null,
    isPrimary: isPrimary(spec, report),
    onHealthy: null,
    isHealthy: () => app.prober?.isHealthy === true
  }
  return app
}

/** A level 2 app accepts connections only once it is active. */
export function isPrimary(spec: RunSpec, { state }: AppReport): boolean {
  return spec.level < 2 || state === 'primary' || state === 'frozen'
}

export function readinessOf(running: AppProcess): Readiness {
  const { spec, report, waits, isPrimary: isOpen } = running
  const isLoading = report.state === null || report.state === 'idle' || report.state === 'synced'
  // Activation has its own timeout and does not make a healthy process unhealthy.
  const mayLoad = waits || running.isHealthy()
  const isReady = spec.level < 2 || (report.ready && (mayLoad || !isLoading))
  const passes = spec.passes && spec.level === 1 ? sharedSocketPasses : 1
  return {
    isReady,
    isBad: report.bad !== null,
    isOpen: isOpen || !spec.passes,
    requiredPasses: passes
  }
}

/** Replaces a wildcard host with loopback. */
export function toLoopback(address: string): string {
  return address.replace(/^(0\.0\.0\.0|\[::\]|):/, '127.0.0.1:')
}

/** A launcher's slot as the cutover sees it. A released process stays so across a daemon restart. */
export function recoveredSlot(view: SlotView | null): Slot | null {
  if (view === null) return null
  const { release, exits, tree, status } = view
  if (status === 'ending' || status === 'down') return { release, tree, exits, status }
  return { release, tree, exits, status: view.word?.state === 'released' ? 'released' : 'starting' }
}
