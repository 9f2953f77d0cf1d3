import type { Clock } from '../../../core/base/ports.ts'
import {
  unmeasuredText,
  type AppMeasurement,
  type TrafficPort
} from '../../../core/records/measurement.ts'
import { recordWindow, type TrafficWindow } from '../../../core/rollout/analysis/driver.ts'
import { usageBetween, type Usage } from '../../../core/rollout/analysis/resources.ts'
import {
  addSamples,
  emptySample,
  sampleBetween,
  type Sample
} from '../../../core/rollout/analysis/sample.ts'
import type { AnalysisStore } from './analysis-store.ts'

/** Turns cumulative counters into windows and adds them to the history. */
export class TrafficSampler {
  readonly #clock: Clock
  readonly #traffic: TrafficPort
  readonly #store: Pick<AnalysisStore, 'canary'>
  #apps: readonly AppMeasurement[] = []
  #readMs: number

  constructor(clock: Clock, traffic: TrafficPort, store: Pick<AnalysisStore, 'canary'>) {
    this.#clock = clock
    this.#traffic = traffic
    this.#store = store
    this.#readMs = clock.steadyMs()
  }

  /** Why the serving version's requests cannot be counted, or null. */
  get unmeasured(): string | null {
    const app = this.#apps.find(({ isRouted }) => isRouted)
    const hasConnections = Object.keys(app?.routes ?? {}).length > 0
    return app?.unmeasured && !hasConnections ? unmeasuredText[app.unmeasured] : null
  }

  /** The time since the last reading. */
  get ageMs(): number {
    return this.#clock.steadyMs() - this.#readMs
  }

  /** Whether the last reading included the release. */
  hasSeen(release: string): boolean {
    return this.#apps.some((app) => app.release === release)
  }

  async read(): Promise<TrafficWindow & { readonly isSplit: boolean }> {
    const { apps, split } = await this.#traffic.read()
    const durationMs = this.ageMs
    const samples = new Map<string, Sample>()
    const usage = new Map<string, Usage>()
    for (const app of apps) {
      const { release } = app
      const before = this.#apps.find(({ series }) => series === app.series) ?? null
      const sample = sampleBetween(before, app, durationMs)
      if (before === null && !this.#adoptsCounters(release, sample)) continue
      samples.set(release, addSamples(samples.get(release) ?? emptySample, sample))
      const used = before && usageBetween(before, app, { durationMs, requests: sample.requests })
      if (used !== null && (app.isRouted || !usage.has(release))) usage.set(release, used)
    }
    const window = { durationMs, samples, usage, isSplit: split !== null }
    this.#store.canary = recordWindow(this.#store.canary, window, this.#clock.wallMs())
    this.#readMs += durationMs
    this.#apps = apps
    return window
  }

  /**
   * The launcher's counters outlive a daemon, so a first reading may overlap with the history. It
   * replaces only a history that had barely begun.
   */
  #adoptsCounters(release: string, counted: Sample): boolean {
    const { canary } = this.#store
    const [first, second] = canary.history.filter((block) => block.release === release)
    if (first === undefined) return true
    const { requests, metrics } = first.sample
    if (second !== undefined || metrics.size > 0 || requests >= counted.requests) return false
    this.#store.canary = { ...canary, history: canary.history.filter((block) => block !== first) }
    return true
  }
}
