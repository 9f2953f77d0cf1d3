import { fromText, toHex, toText } from '../../../core/base/bytes.ts'
import { memoize } from '../../../core/base/memoize.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { DAY } from '../../../core/base/units.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import type { PoolView } from '../../../core/evidence/pool-view.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import { migrateAnalysis } from '../../../core/migrations/stored-json.ts'
import * as json from '../../../core/records/json-format.ts'
import { asksAboutRegression, isUndecided } from '../../../core/rollout/analysis/analysis.ts'
import { baselineOf, samplesOf, type History } from '../../../core/rollout/analysis/baseline.ts'
import { compareRuns, type Comparison } from '../../../core/rollout/analysis/compare-runs.ts'
import { emptyCanary, type Canary } from '../../../core/rollout/analysis/driver.ts'
import { canaryFormat } from '../../../core/rollout/analysis/format.ts'
import { isMeasurable } from '../../../core/rollout/analysis/checks/requests/measuring.ts'
import { addSamples, emptySample, type Sample } from '../../../core/rollout/analysis/sample.ts'
import { Sketch } from '../../../core/rollout/gate/quantile-sketch.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../../core/rollout/plan/analysis-settings.ts'
import { errorsMetric, metricsOf } from '../../../core/rollout/plan/gate-extensions.ts'
import { isRollbackRelease } from '../../../core/rollout/plan/rollback-release.ts'
import { outcomeOf, type FleetKnowledge } from '../../../core/rollout/outcome/outcome.ts'
import { channelReleases } from '../../../core/rollout/state/release-facts.ts'
import { widenedToAllMs } from '../../../core/trust/queries/release-permission.ts'
import { precedentOf } from '../../../core/rollout/progress/pace.ts'
import type { Decision } from '../../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../../core/rollout/state/input.ts'
import { findHeldRelease } from '../../../core/trust/state/derive-state.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import {
  countEnrolments,
  measuredSinceMs,
  MetricHistory
} from '../../../net/replica/metric-history.ts'
import { canReturn } from '../can-return.ts'
import { advanceCanary, bundledKey, describeRegression, type Versions } from './canary.ts'
import { trialResult } from './trial-result.ts'
import { defaultWindowMs, type MetricWindow } from './window.ts'
import { findingName } from '../../../core/rollout/analysis/finding.ts'

/** A later rise is more likely to have another cause. */
const comparedMs = 7 * DAY
/** The pace of readings is that of so many windows. */
const pacedWindows = 30
const notCompared: Comparison = { result: 'none', finding: null }
const fileFormat = canaryFormat({ attempt: 'attempt', id: 'startedMs' })
const nothingRuns: Versions = {
  running: bundledKey,
  previous: bundledKey,
  sinceMs: null,
  isRollback: false
}

/** What the program must do about a release whose metrics are worse. */
export interface MetricVerdict {
  readonly release: string
  /** The failed tries to record, by unique ids. With none, it goes back to test the old version. */
  readonly failures: readonly string[]
  readonly message: string
}

interface MonitorFiles {
  readonly disk: Disk
  readonly log: Log
  readonly folder: string
  /** Prefix of the log events. */
  readonly owner: 'updater' | 'subscribe'
}

/** Feeds a program's readings to the canary analysis and the rollout gate. */
export class MetricMonitor {
  readonly #files: MonitorFiles
  readonly #readings: MetricHistory
  #canary: Canary
  #saved: Canary
  #hasNewReadings = false
  #versions = nothingRuns
  #windowMs = defaultWindowMs
  #windowEndsMs: readonly number[] = []

  private constructor(files: MonitorFiles, readings: MetricHistory, canary: Canary) {
    this.#files = files
    this.#readings = readings
    this.#canary = this.#saved = canary
  }

  /** A damaged file counts as empty. Throws `JOURNAL_NEWER` for a later format. */
  static async open(files: MonitorFiles): Promise<MetricMonitor> {
    const { disk, log, folder, owner } = files
    const readings = await MetricHistory.open(disk, log, `${folder}/readings`)
    const file = `${folder}/analysis.json`
    const bytes = await disk.read(file)
    if (bytes === null) return new MetricMonitor(files, readings, emptyCanary)
    const canary = json.parseOr(
      fileFormat,
      migrateAnalysis(toText(bytes), 'attempt'),
      (problem) => {
        json.rejectNewer(toText(bytes), file)
        log(`${owner}.file-damaged`, { file, problem })
        return emptyCanary
      }
    )
    return new MetricMonitor(files, readings, canary)
  }

  get isObserving(): boolean {
    const analysis = this.#canary.attempt?.analysis
    return analysis !== undefined && isUndecided(analysis) && !asksAboutRegression(analysis)
  }

  get hasReadings(): boolean {
    return this.#canary.history.length > 0
  }

  /** Whether the next release can be compared with the running version's `errors`. */
  get recordsErrors(): boolean {
    const samples = samplesOf(this.#canary.history, this.#versions.running)
    return samples.some(({ metrics }) => metrics.has(errorsMetric.name))
  }

  /** The mean time between the latest windows with readings; null until there are two. */
  get readingGapMs(): number | null {
    const [firstMs = 0, ...later] = this.#windowEndsMs
    const lastMs = later.at(-1)
    return lastMs === undefined ? null : Math.max(0, Math.round((lastMs - firstMs) / later.length))
  }

  /** The length that the analysis wants its windows to have. */
  get windowMs(): number {
    return this.#windowMs
  }

  /** Takes new windows, and follows an upgrade or a rollback. `save` stores the result. */
  advance(
    taken: readonly MetricWindow[],
    versions: Versions,
    { trustState, pool }: { readonly trustState: TrustState; readonly pool: PoolView }
  ): void {
    const windows = taken
      .toSorted((a, b) => a.atMs - b.atMs)
      .map(({ release, atMs, readings }) => {
        const metrics = new Map(readings.map((entry) => [entry.name, entry]))
        const sample = { ...emptySample, metrics }
        return { release: release ?? bundledKey, atMs, readings, sample }
      })
    const before = this.#canary.attempt
    this.#versions = versions
    const endsMs = windows.map(({ atMs }) => atMs)
    this.#windowEndsMs = [...this.#windowEndsMs, ...endsMs].slice(-pacedWindows)
    const fleet = { trustState, pool, nowMs: windows.at(-1)?.atMs ?? 0 }
    this.#canary = advanceCanary(this.#canary, {
      versions,
      windows,
      settingsOf: (id) => (comparesAcrossRuns(trustState, id) ? null : settingsOf(trustState, id)),
      precedent: (id) => precedentOf(pool, toHex(fromZ32(id))),
      canRollBack: (attempt) => canRollBack(trustState, attempt),
      isCompleted: (id) => isCompleted(fleet, id),
      isWidened: (id) => isCompleted(fleet, id) || widenedToAllMs(trustState, fromZ32(id)) > 0
    })
    for (const { release, atMs, readings } of windows) {
      this.#hasNewReadings = true
      for (const { name, sum, cells } of readings) {
        this.#readings.merge({ release, name, sum, sketch: Sketch.of(cells) }, atMs)
      }
    }
    const { attempt } = this.#canary
    const settings = attempt && settingsOf(trustState, attempt.release)
    this.#windowMs = settings?.windowMs ?? defaultWindowMs
    if (attempt !== null && attempt.analysis.state !== before?.analysis.state) {
      const { release, analysis } = attempt
      const { log, owner } = this.#files
      const { state, finding } = analysis
      const signal = finding && findingName(finding)
      // The compatibility tests look for the names and fields of events in the source.
      if (owner === 'updater') log('updater.analysis', { release, state, signal })
      else log('subscribe.analysis', { release, state, signal })
    }
  }

  async save(): Promise<void> {
    const { disk, folder } = this.#files
    const canary = this.#canary
    if (this.#hasNewReadings) {
      this.#hasNewReadings = false
      await this.#readings.save()
    }
    if (canary === this.#saved) return
    const text = json.stringify(fileFormat, canary)
    await disk.writeDurable(`${folder}/analysis.json`, fromText(text))
    this.#saved = canary
  }

  /** Null also if the program cannot go back. Its reports then stop the rollout by themselves. */
  verdict(trustState: TrustState, nowMs: number): MetricVerdict | null {
    const { attempt } = this.#canary
    const { running, previous, sinceMs } = this.#versions
    const comparison = this.#compare(trustState, nowMs)
    if (comparison?.result === 'regressed') {
      if (!canRollBack(trustState, { release: running, previous })) return null
      const { history, previous: old } = this.#compared
      const total = (id: string): Sample => samplesOf(history, id).reduce(addSamples, emptySample)
      const message = describeRegression(comparison.finding, total(old), total(running))
      return { release: running, failures: [`regression ${sinceMs}`], message }
    }
    if (attempt === null || asksAboutRegression(attempt.analysis)) return null
    const { release, id, analysis } = attempt
    if (analysis.state !== 'regressed' && analysis.state !== 'failed') return null
    if (release === running && !canRollBack(trustState, attempt)) return null
    const message = describeRegression(analysis.finding, analysis.baseline, analysis.canary)
    // The analysis fails a release at its second regression, so both tries count.
    const tries = analysis.state === 'failed' ? [1, 2] : []
    return { release, failures: tries.map((count) => `regression ${id} ${count}`), message }
  }

  /** Compares the running version with the one before, if its plan is intermittent and it is new. */
  #compare(trustState: TrustState, nowMs: number): Comparison | null {
    const { running: release, sinceMs } = this.#versions
    if (sinceMs === null || !comparesAcrossRuns(trustState, release)) return null
    const settings = settingsOf(trustState, release)
    if (settings === null || nowMs > sinceMs + comparedMs) return notCompared
    const { history, previous } = this.#compared
    return compareRuns(history, { release, previous }, settings)
  }

  /** The last proven version that has readings, and a history with those and the running version's. */
  get #compared(): { readonly history: History; readonly previous: string } {
    const { history, proven } = this.#canary
    const { running, previous } = this.#versions
    if (proven === undefined || proven.history.length === 0) return { history, previous }
    const own = history.filter(({ release }) => release === running)
    return { history: [...proven.history, ...own], previous: proven.previous }
  }

  /** Adds the measurements to a decision's facts. */
  facts(input: DecideInput): DecideInput['node'] {
    const { node, self, trustState, memory, nowMs } = input
    const { history, attempt } = this.#canary
    const { running } = this.#versions
    const [newest] = admittedReleases(trustState, self.channel)
    const specs = (newest && metricsOf(newest.body.policy)) ?? []
    const measured = {
      ...node,
      metrics: this.#readings.measure(specs, { running, sinceMs: measuredSinceMs(memory) }),
      hasBaseline: (policy: Policy) =>
        isMeasurable(baselineOf(history, running), programSettings(policy))
    }
    const comparison = this.#compare(trustState, nowMs)
    if (comparison !== null && !this.isObserving)
      return { ...measured, analysis: trialResult(input, this.#versions, comparison) }
    const settings = attempt && settingsOf(trustState, attempt.release)
    if (attempt === null || settings === null) return measured
    const release = fromZ32(attempt.release)
    const { state, question } = attempt.analysis
    if (question !== null)
      return { ...measured, analysis: { release, state: 'not-measured', hold: question.text } }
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
      analysis: {
        release,
        state: isOverdue ? 'not-measured' : state,
        attempt: attempt.analysis.attempt
      }
    }
  }

  /** An enrolment ends the gate's baseline. */
  async afterDecision(step: { input: DecideInput; decision: Decision }): Promise<void> {
    if (countEnrolments(step.decision.memory) > countEnrolments(step.input.memory)) {
      await this.#readings.cut(step.input.nowMs)
    }
  }
}

function isCompleted(fleet: FleetKnowledge, release: string): boolean {
  const known = release === bundledKey ? null : findHeldRelease(fleet.trustState, fromZ32(release))
  if (known === null) return false
  const facts = channelReleases(fleet.trustState, known.body.channel).find(
    ({ hex }) => hex === toHex(known.id)
  )
  return facts !== undefined && outcomeOf('known', fleet, facts) === 'completed'
}

function canRollBack(
  trustState: TrustState,
  { release, previous }: { readonly release: string; readonly previous: string }
): boolean {
  return canReturn(trustState, release, previous === bundledKey ? null : previous)
}

function comparesAcrossRuns(trustState: TrustState, release: string): boolean {
  const known = findHeldRelease(trustState, fromZ32(release))
  return known !== null && planRules(known.body.policy).isIntermittent
}

/** Null for a rollback, which no measurement may undo. */
function settingsOf(trustState: TrustState, release: string): AnalysisSettings | null {
  const known = findHeldRelease(trustState, fromZ32(release))
  if (known === null || isRollbackRelease(trustState, known)) return null
  return programSettings(known.body.policy)
}

/** No proxy counts a program's failed requests, so its `errors` take their place under every plan. */
const programSettings = memoize((policy: Policy): AnalysisSettings => {
  const settings = analysisSettings(policy)
  if (settings.metrics.some(({ name }) => name === errorsMetric.name)) return settings
  return { ...settings, metrics: [...settings.metrics, { ...errorsMetric, isOptional: true }] }
})
