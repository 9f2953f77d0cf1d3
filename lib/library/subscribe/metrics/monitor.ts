import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import {
  countEnrolments,
  measuredSinceMs,
  MetricHistory
} from '../../net/replica/metric-history.ts'
import { isUndecided } from '../../core/rollout/analysis/analysis.ts'
import { baselineOf } from '../../core/rollout/analysis/baseline.ts'
import { emptyCanary, type Canary } from '../../core/rollout/analysis/driver.ts'
import { canaryFormat } from '../../core/rollout/analysis/format.ts'
import { isMeasurable } from '../../core/rollout/analysis/measuring.ts'
import { emptySample } from '../../core/rollout/analysis/sample.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../core/rollout/plan/analysis-settings.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import { Sketch } from '../../core/rollout/gate/quantile-sketch.ts'
import { metricsOf } from '../../core/rollout/plan/gate-extensions.ts'
import type { Reconciled } from '../subscribe/subscription-node.ts'
import { precedentOf } from '../../core/rollout/progress/pace.ts'
import { findHeldRelease } from '../../core/trust/state/derive-state.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { advanceCanary, bundledKey } from './canary.ts'
import { emptySpool, spoolFile, spoolFormat, takeExitWindows } from './metric-recorder.ts'
import { lastConfirmed, type UpdaterState } from './state.ts'
import type { VersionStore } from './version-store.ts'
import { DAY } from '../../core/base/units.ts'
import { compareRuns, type Comparison } from '../../core/rollout/analysis/compare-runs.ts'
import { trialResult } from './trial-result.ts'
import { isRollbackRelease } from '../../core/rollout/plan/rollback-release.ts'
import { planRules } from '../../core/evidence/modes.ts'

/** A later rise is more likely to have another cause. */
const comparedMs = 7 * DAY
const notCompared: Comparison = { result: 'none', signal: null }
const canaryFile = 'network/analysis.json'
const fileFormat = canaryFormat({ attempt: 'attempt', id: 'startedMs' })

/** Feeds the readings of all instances to the canary analysis and the rollout gate. */
export class MetricMonitor {
  readonly #store: VersionStore
  readonly #readings: MetricHistory
  #canary: Canary
  #running = bundledKey
  #state: UpdaterState | null = null

  private constructor(store: VersionStore, readings: MetricHistory, canary: Canary) {
    this.#store = store
    this.#readings = readings
    this.#canary = canary
  }

  static async open(store: VersionStore): Promise<MetricMonitor> {
    const readings = await MetricHistory.open(store.disk, store.log, store.path('network/readings'))
    const canary = await store.readFile(canaryFile, fileFormat)
    return new MetricMonitor(store, readings, canary ?? emptyCanary)
  }

  get isObserving(): boolean {
    return this.#canary.attempt !== null && isUndecided(this.#canary.attempt.analysis)
  }

  /** A release that regressed is not staged again until the old version has been measured. */
  get suspended(): readonly Bytes[] {
    const { attempt } = this.#canary
    const isSuspended =
      attempt !== null && this.isObserving && attempt.analysis.state !== 'measuring'
    return isSuspended ? [fromZ32(attempt.release)] : []
  }

  /** Takes the spooled windows. Call with the store locked. */
  async update(state: UpdaterState, trustState: TrustState, pool: PoolView): Promise<Canary> {
    const store = this.#store
    const spool = (await store.readFile(spoolFile, spoolFormat)) ?? emptySpool
    const taken = [...spool.windows, ...(await takeExitWindows(store))]
    const windows = taken
      .toSorted((a, b) => a.atMs - b.atMs)
      .map(({ release, atMs, readings }) => {
        const metrics = new Map(readings.map((entry) => [entry.name, entry]))
        return {
          release: release ?? bundledKey,
          atMs,
          readings,
          sample: { ...emptySample, metrics }
        }
      })
    this.#running = lastConfirmed(state)?.id ?? bundledKey
    const before = this.#canary
    const canary = advanceCanary(before, {
      state,
      windows,
      settingsOf: (id) => (comparesAcrossRuns(trustState, id) ? null : settingsOf(trustState, id)),
      precedent: (id) => precedentOf(pool, toHex(fromZ32(id)))
    })
    const { attempt } = canary
    if (windows.length > 0) {
      const settings = attempt && settingsOf(trustState, attempt.release)
      // Emptied first: a kill may lose these windows, but cannot count them twice.
      await store.writeFile(spoolFile, spoolFormat, {
        windowMs: (settings ?? emptySpool).windowMs,
        windows: []
      })
      for (const { release, atMs, readings } of windows) {
        for (const { name, sum, cells } of readings) {
          this.#readings.merge({ release, name, sum, sketch: Sketch.of(cells) }, atMs)
        }
      }
      await this.#readings.save()
    }
    if (canary !== before) await store.writeFile(canaryFile, fileFormat, canary)
    this.#canary = canary
    this.#state = state
    if (attempt !== null && attempt.analysis.state !== before.attempt?.analysis.state) {
      const { release, analysis } = attempt
      store.log('updater.analysis', { release, state: analysis.state, signal: analysis.signal })
    }
    return canary
  }

  /** Compares the current version with the one before, if its plan is intermittent and it is new. */
  compare(trustState: TrustState, nowMs: number): Comparison | null {
    const { current = null, previous = null } = this.#state ?? {}
    if (current?.confirmedMs == null || !comparesAcrossRuns(trustState, current.id)) return null
    const settings = settingsOf(trustState, current.id)
    if (settings === null || nowMs > current.confirmedMs + comparedMs) return notCompared
    const versions = { release: current.id, previous: previous?.id ?? bundledKey }
    return compareRuns(this.#canary.history, versions, settings)
  }

  /** Adds the measurements to a decision's facts. */
  facts(input: DecideInput) {
    const { node, self, trustState, memory, nowMs } = input
    const { history, attempt } = this.#canary
    const running = this.#running
    const [newest] = admittedReleases(trustState, self.channel)
    const specs = (newest && metricsOf(newest.body.policy)) ?? []
    const measured = {
      ...node,
      metrics: this.#readings.measure(specs, { running, sinceMs: measuredSinceMs(memory) }),
      hasBaseline: (policy: Policy) =>
        isMeasurable(baselineOf(history, running), analysisSettings(policy))
    }
    const comparison = this.compare(trustState, nowMs)
    if (comparison !== null && this.#state !== null && !this.isObserving)
      return { ...measured, analysis: trialResult(input, this.#state, comparison) }
    const settings = attempt && settingsOf(trustState, attempt.release)
    if (attempt === null || settings === null) return measured
    const release = fromZ32(attempt.release)
    const { state } = attempt.analysis
    // An app that rarely runs must not hold the rollout. Its analysis continues regardless.
    const isOverdue =
      state === 'measuring' &&
      settings.policy !== 'require' &&
      nowMs > attempt.id + (settings.periodMs * 4) / 3
    const skipped =
      state === 'inconclusive' ? [{ release, why: 'host', retryAtMs: null } as const] : []
    return {
      ...measured,
      quarantine: [...node.quarantine, ...skipped],
      analysis: { release, state: isOverdue ? 'not-measured' : state }
    }
  }

  /** An enrolment ends the gate's baseline. */
  async afterDecision({ input, decision }: Reconciled): Promise<void> {
    if (countEnrolments(decision.memory) > countEnrolments(input.memory)) {
      await this.#readings.cut(input.nowMs)
    }
  }
}

function comparesAcrossRuns(trustState: TrustState, release: string): boolean {
  const known = findHeldRelease(trustState, fromZ32(release))
  return known !== null && planRules(known.body.policy).comparesAcrossRuns
}

/** Null for a rollback, which no measurement may undo. */
function settingsOf(trustState: TrustState, release: string): AnalysisSettings | null {
  const known = findHeldRelease(trustState, fromZ32(release))
  if (known === null || isRollbackRelease(trustState, known)) return null
  return analysisSettings(known.body.policy)
}
