import type { Clock } from '../../base/ports.ts'
import { unmeasuredText, type AppMeasurement, type TrafficPort } from '../../records/measurement.ts'
import { recordSample } from '../../rollout/analysis/baseline.ts'
import {
  addSamples,
  emptySample,
  sampleBetween,
  type Sample
} from '../../rollout/analysis/sample.ts'
import type { AnalysisStore } from './analysis-store.ts'

/** What happened since the previous reading. */
export interface TrafficWindow {
  readonly durationMs: number
  /** By release. */
  readonly samples: ReadonlyMap<string, Sample>
  readonly isSplit: boolean
}

/** Turns cumulative counters into windows and adds them to the history. */
export class TrafficSampler {
  readonly #clock: Clock
  readonly #traffic: TrafficPort
  readonly #store: Pick<AnalysisStore, 'history'>
  #apps: readonly AppMeasurement[] = []
  #readMs: number

  constructor(clock: Clock, traffic: TrafficPort, store: Pick<AnalysisStore, 'history'>) {
    this.#clock = clock
    this.#traffic = traffic
    this.#store = store
    this.#readMs = clock.steadyMs()
  }

  /** Why the serving version's requests cannot be counted, or null. */
  get unmeasured(): string | null {
    const reason = this.#apps.find(({ isRouted }) => isRouted)?.unmeasured ?? null
    return reason === null ? null : unmeasuredText[reason]
  }

  /** The time since the last reading. */
  get ageMs(): number {
    return this.#clock.steadyMs() - this.#readMs
  }

  async read(): Promise<TrafficWindow> {
    const { apps, split } = await this.#traffic.read()
    const store = this.#store
    const samples = new Map<string, Sample>()
    for (const app of apps) {
      const { release } = app
      const before = this.#apps.find(({ series }) => series === app.series) ?? null
      if (before === null && !this.#adoptsCounters(app)) continue
      const sample = sampleBetween(before, app)
      samples.set(release, addSamples(samples.get(release) ?? emptySample, sample))
      store.history = recordSample(store.history, release, sample, this.#clock.wallMs())
    }
    const durationMs = this.#clock.steadyMs() - this.#readMs
    this.#readMs += durationMs
    this.#apps = apps
    return { durationMs, samples, isSplit: split !== null }
  }

  /**
   * The launcher's counters outlive a daemon, so a first reading may overlap with the history. It
   * replaces only a history that had barely begun.
   */
  #adoptsCounters({ release, http }: AppMeasurement): boolean {
    const { history } = this.#store
    const [first, second] = history.filter((block) => block.release === release)
    if (first === undefined) return true
    const { requests, metrics } = first.sample
    if (second !== undefined || metrics.size > 0 || requests >= (http?.requests ?? 0)) return false
    this.#store.history = history.filter((block) => block !== first)
    return true
  }
}
