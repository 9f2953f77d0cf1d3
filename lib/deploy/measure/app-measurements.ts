import { isOtaError } from '../../base/errors.ts'
import type { Clock } from '../../base/ports.ts'
import type { LauncherView } from '../../host/launcher/types.ts'
import type {
  AppMeasurement,
  Measurements,
  MetricTotals,
  TrafficPort,
  TrafficSplit
} from '../../records/measurement.ts'
import { LauncherRefusal, type LauncherClient } from '../app/launcher-client.ts'
import type { MetricListener } from '../app/process-executor.ts'
import { ResourceUsage } from './resource-usage.ts'

type Launcher = Pick<LauncherClient, 'view' | 'request'>

const namesMax = 64
const oldLauncher = { generation: 0, http: null, unmeasured: 'old-launcher' } as const

/** Combines the launcher's request counts with resource usage and the app's own metrics. */
export class AppMeasurements implements TrafficPort {
  readonly #clock: Clock
  readonly #launcher: () => Launcher
  /** Part of every series, because CPU and metric totals do not survive the daemon. */
  readonly #startedMs: number
  readonly #usage = new Map<'a' | 'b', { series: string; usage: ResourceUsage }>()
  /** By release, then by name. */
  readonly #metrics = new Map<string, Map<string, MetricTotals>>()

  constructor(clock: Clock, launcher: () => Launcher) {
    this.#clock = clock
    this.#launcher = launcher
    this.#startedMs = clock.wallMs()
  }

  readonly addMetric: MetricListener = ({ release, name, value }) => {
    const totals = this.#metrics.get(release) ?? new Map<string, MetricTotals>()
    if (!totals.has(name) && totals.size >= namesMax) return
    const { count = 0, sum = 0, sumOfSquares = 0 } = totals.get(name) ?? {}
    const next = { count: count + 1, sum: sum + value, sumOfSquares: sumOfSquares + value ** 2 }
    if (Number.isFinite(next.sumOfSquares)) this.#metrics.set(release, totals.set(name, next))
  }

  async read(): Promise<Measurements> {
    const view = await unlessRefused(this.#launcher().view())
    if (view === null) return { apps: [], split: null }
    const apps = (['a', 'b'] as const).flatMap((slot) => this.#measure(slot, view) ?? [])
    for (const release of this.#metrics.keys()) {
      if (!apps.some((app) => app.release === release)) this.#metrics.delete(release)
    }
    return { apps, split: view.split ?? null }
  }

  async split(split: TrafficSplit | null): Promise<boolean> {
    const reply = await unlessRefused(this.#launcher().request('split', { split }))
    return reply?.['applied'] === true
  }

  #measure(slot: 'a' | 'b', view: LauncherView): AppMeasurement | null {
    const running = view.slots[slot]
    if (running === null) return null
    const { release, pid } = running
    const { generation, http, unmeasured } = view.requests?.[slot] ?? oldLauncher
    const series = [this.#startedMs, slot, generation, release].join(':')
    const known = this.#usage.get(slot)
    const usage = known?.series === series ? known.usage : new ResourceUsage()
    this.#usage.set(slot, { series, usage })
    const used = pid === null ? null : usage.read(pid, this.#clock.steadyMs())
    return {
      slot,
      release,
      series,
      isRouted: view.routed === slot,
      http,
      unmeasured,
      cpuMs: used?.cpuMs ?? null,
      memoryBytes: used?.memoryBytes ?? null,
      metrics: Object.fromEntries(this.#metrics.get(release) ?? [])
    }
  }
}

/** Null if the launcher is gone, does not answer, or is too old for the request. */
export async function unlessRefused<T>(reply: Promise<T>): Promise<T | null> {
  try {
    return await reply
  } catch (error) {
    if (error instanceof LauncherRefusal || isOtaError(error, 'TIMEOUT')) return null
    throw error
  }
}
