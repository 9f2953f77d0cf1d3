/**
 * Reads the launcher's counters of requests and resources. The difference between two readings is a window,
 * which goes to the canary analysis and into each version's history. The sampler also follows a rise in
 * errors and its end, for `status`.
 */
import type { Clock } from '../../../core/base/ports.ts'
import { noop } from '../../../core/base/noop.ts'
import { SECOND } from '../../../core/base/units.ts'
import {
  asPast,
  emptyErrorWatch,
  followRecovery,
  followRise,
  followSuccess,
  noRiseDetails,
  watchErrors,
  withNewProcess,
  type Span
} from '../../../core/problems/observation.ts'
import {
  unmeasuredText,
  type AppMeasurement,
  type TrafficPort
} from '../../../core/records/measurement.ts'
import {
  activitiesBetween,
  type Activities
} from '../../../core/rollout/analysis/checks/processes/idle-workers.ts'
import { blockMs } from '../../../core/rollout/analysis/baseline.ts'
import { recordWindow, type TrafficWindow } from '../../../core/rollout/analysis/driver.ts'
import {
  addSamples,
  emptySample,
  sampleBetween,
  type Sample
} from '../../../core/rollout/analysis/sample.ts'
import type { AnalysisStore } from './analysis-store.ts'
import { usageBetween, type Usage } from '../../../core/rollout/analysis/usage.ts'

/** How often the counters are read while requests fail, so that the end of that shows early. */
const recoveryCheckMs = 5 * SECOND

export class TrafficSampler {
  errors = emptyErrorWatch
  riseDetails = noRiseDetails
  /** False while the app has values on trial, which must not become the baseline. */
  isRecording = true
  /** Gets the requests of each window, by release. */
  onSamples: (samples: ReadonlyMap<string, Sample>) => void = noop
  readonly #clock: Clock
  readonly #traffic: TrafficPort
  readonly #store: Pick<AnalysisStore, 'canary'>
  readonly #running: () => string
  #apps: readonly AppMeasurement[] = []
  /** It outlasts the gap of an `exclusive` handover, in which no version serves. */
  #lastRouted: AppMeasurement | undefined
  /** The same from any reading, also from one between two windows. */
  #lastChecked: AppMeasurement | undefined
  /** Null before the first reading, whose counters may be much older than this daemon. */
  #checkedMs: number | null = null
  #readMs: number

  constructor(
    clock: Clock,
    traffic: TrafficPort,
    store: Pick<AnalysisStore, 'canary'>,
    running: () => string
  ) {
    this.#running = running
    this.#clock = clock
    this.#traffic = traffic
    this.#store = store
    this.#readMs = clock.steadyMs()
  }

  /** Why the serving version's requests cannot be counted, or null. */
  get unmeasured(): string | null {
    const app = this.#lastRouted
    const hasConnections = Object.keys(app?.routes ?? {}).length > 0
    return app?.unmeasured && !hasConnections ? unmeasuredText[app.unmeasured] : null
  }

  /** The last reading of the serving version's workers, if it has any. */
  get workers(): AppMeasurement['workers'] {
    return this.#apps.find(({ isRouted }) => isRouted)?.workers
  }

  /** The time since the last reading. */
  get ageMs(): number {
    return this.#clock.steadyMs() - this.#readMs
  }

  /**
   * Takes the usual share of errors from the stored history, and the size of the last rise, so that a
   * restart loses neither. Only new requests say whether the app fails now.
   */
  recallErrors(): void {
    const nowMs = this.#readMs
    const offsetMs = nowMs - this.#clock.wallMs()
    const blocks = this.#store.canary.history.toSorted((a, b) => a.fromMs - b.fromMs)
    for (const { release, fromMs: wallMs, sample } of blocks) {
      const fromMs = Math.min(nowMs, wallMs + offsetMs)
      const toMs = Math.min(nowMs, fromMs + blockMs)
      this.#watchErrors(sample, { release, fromMs, toMs })
    }
    this.errors = asPast(this.errors)
    this.riseDetails = { ...noRiseDetails, last: this.riseDetails.last }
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
    const activities = new Map<string, Activities>()
    let isLocalOnly = false
    for (const app of apps) {
      const { release } = app
      const before = this.#apps.find(({ series }) => series === app.series) ?? null
      if (app.isRouted) isLocalOnly = hasServedOnlyLocally(before, app)
      const sample = sampleBetween(before, app, durationMs)
      if (before === null && !this.#adoptsCounters(release, sample)) continue
      samples.set(release, addSamples(samples.get(release) ?? emptySample, sample))
      const used = before && usageBetween(before, app, { durationMs, requests: sample.requests })
      if (used !== null && (app.isRouted || !usage.has(release))) usage.set(release, used)
      if (app.isRouted && app.workers !== undefined)
        activities.set(release, activitiesBetween(before?.workers ?? {}, app.workers, durationMs))
    }
    const hasOldWorkers = [...this.#apps, ...apps].some((app) => app.hasOldWorkers === true)
    const window = {
      durationMs,
      samples,
      usage,
      activities,
      hasOldWorkers,
      isLocalOnly,
      isSplit: split !== null
    }
    if (this.isRecording)
      this.#store.canary = recordWindow(this.#store.canary, window, this.#clock.wallMs())
    this.onSamples(samples)
    const span = { release: this.#running(), fromMs: this.#readMs, toMs: this.#readMs + durationMs }
    const left = this.riseDetails.release
    const lastOfLeft = left === span.release ? undefined : samples.get(left)
    if (lastOfLeft !== undefined) this.#watchErrors(lastOfLeft, { ...span, release: left })
    this.#watchErrors(samples.get(span.release) ?? emptySample, span)
    this.#checkRecovery(apps)
    this.#readMs += durationMs
    this.#apps = apps
    this.#lastRouted = apps.find(({ isRouted }) => isRouted) ?? this.#lastRouted
    return window
  }

  /**
   * Calls `onDue` when the window ends, and returns a function that cancels that. While requests
   * fail it also reads the counters meanwhile, without any effect on the windows.
   */
  awaitWindow(windowMs: number, onDue: () => void): () => void {
    const check = (): void =>
      void this.#traffic.read().then(({ apps }) => this.#checkRecovery(apps), noop)
    // After a switch, requests can fail before the new version has a rise of its own.
    const isFailing = this.errors.rise !== null || this.riseDetails.failed !== null
    const length = isFailing ? Math.ceil(windowMs / recoveryCheckMs) - 1 : 0
    const cancels = Array.from({ length }, (_, index) =>
      this.#clock.after((index + 1) * recoveryCheckMs, check)
    )
    cancels.push(this.#clock.after(windowMs, onDue))
    return () => {
      for (const cancel of cancels) cancel()
    }
  }

  #watchErrors(sample: Sample, span: Span): void {
    const before = this.errors
    this.errors = watchErrors(before, sample, span)
    this.riseDetails = followRise(this.riseDetails, { before, after: this.errors }, span)
  }

  #checkRecovery(apps: readonly AppMeasurement[]): void {
    const app = apps.find((one) => one.isRouted && one.release === this.riseDetails.release)
    const [fromMs, toMs] = [this.#checkedMs, this.#clock.steadyMs()]
    if (app !== undefined || fromMs === null) this.#checkedMs = toMs
    if (app === undefined) return
    const isSame = this.#lastChecked?.series === app.series
    // A process that gets its traffic back still has the counters of its earlier requests.
    const before = isSame
      ? this.#lastChecked
      : this.#apps.find(({ series }) => series === app.series)
    this.#lastChecked = app
    if (fromMs === null) return
    const reading = { sample: sampleBetween(before ?? null, app, 0), fromMs, toMs }
    const details = isSame ? this.riseDetails : withNewProcess(this.riseDetails)
    this.riseDetails = followSuccess(followRecovery(details, reading), reading, this.errors.usual)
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

function hasServedOnlyLocally(before: AppMeasurement | null, after: AppMeasurement): boolean {
  const local = (after.http?.local ?? 0) - (before?.http?.local ?? 0)
  return local > 0 && local >= (after.outcomes?.successes ?? 0) - (before?.outcomes?.successes ?? 0)
}

export const noTraffic: TrafficPort = {
  read: () => Promise.resolve({ apps: [], split: null }),
  split: () => Promise.resolve(false)
}
