/**
 * Judges the values (readings) that a program records with `metric`, summed over short windows. After an
 * upgrade, the canary analysis compares them with the old version's, and a regression yields a verdict to
 * roll back. Under an intermittent plan, for programs that are rarely online, whole runs are compared
 * instead.
 */

import { fromText, toHex, toText } from '../../../core/base/bytes.ts'
import { memoize } from '../../../core/base/memoize.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { DAY, HOUR, MINUTE } from '../../../core/base/units.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import { checkpoint } from '../../../core/evidence/reports/checkpoints.ts'
import { migrateAnalysis } from '../../../core/migrations/stored-json.ts'
import { withPace } from '../../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import * as json from '../../../core/records/json-format.ts'
import {
  asksAboutRegression,
  hasPassed,
  isUndecided
} from '../../../core/rollout/analysis/analysis.ts'
import { baselineOf, samplesOf, type History } from '../../../core/rollout/analysis/baseline.ts'
import { isMeasurable } from '../../../core/rollout/analysis/checks/requests/measuring.ts'
import { compareRuns, type Comparison } from '../../../core/rollout/analysis/compare-runs.ts'
import { emptyCanary, type Canary } from '../../../core/rollout/analysis/driver.ts'
import { findingName } from '../../../core/rollout/analysis/finding.ts'
import { canaryFormat } from '../../../core/rollout/analysis/format.ts'
import { addSamples, emptySample, type Sample } from '../../../core/rollout/analysis/sample.ts'
import { Sketch } from '../../../core/rollout/gate/quantile-test.ts'
import { intermittentProgress } from '../../../core/rollout/outcome/intermittent-progress.ts'
import { outcomeOf, type FleetKnowledge } from '../../../core/rollout/outcome/outcome.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../../core/rollout/plan/analysis-settings.ts'
import { defaultPolicy } from '../../../core/rollout/plan/defaults.ts'
import { errorsMetric, metricsOf } from '../../../core/rollout/plan/gate-extensions.ts'
import { isRollbackRelease } from '../../../core/rollout/plan/rollback-release.ts'
import { precedentOf } from '../../../core/rollout/progress/pace.ts'
import type { Decision } from '../../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../../core/rollout/state/input.ts'
import { channelReleases } from '../../../core/rollout/state/release-facts.ts'
import { widenedToAllMs } from '../../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import {
  countEnrolments,
  measuredSinceMs,
  MetricHistory
} from '../../../net/replica/metric-history.ts'
import { canReturn } from '../can-return.ts'
import {
  advanceCanary,
  bundledKey,
  describeRegression,
  type ReleaseWindow,
  type Versions
} from './canary.ts'
import { defaultWindowMs, type MetricWindow } from './window.ts'

/** A run that has lasted this long counts like one that has ended well. */
const provenMs = 5 * MINUTE
/** The first stage waits this long for enough readings: three runs of a program that runs twice a day. */
const readingsWaitMs = 20 * HOUR

/** What this installation can say about its confirmed version, under an intermittent plan. */
function trialResult(
  input: DecideInput,
  { running, sinceMs, hasRun, streak }: Versions,
  { result, finding }: Comparison
): NonNullable<DecideInput['node']['analysis']> {
  const release = fromZ32(running)
  const hasCrashed = (streak?.crashes ?? 0) > 0 && streak?.isUnexplained !== true
  if (hasCrashed || finding !== null) {
    const hold =
      finding && !hasCrashed ? `${findingName(finding)} is worse` : 'the program has crashed'
    return { release, state: 'not-measured', hold }
  }
  const facts = channelReleases(input.trustState, input.self.channel).find(
    ({ id }) => toZ32(id) === running
  )
  const isFirstStage = facts === undefined || intermittentProgress(input, facts).stage.step === 1
  const ageMs = input.nowMs - (sinceMs ?? input.nowMs)
  // Even a hotfix does not pass while every run of it has ended badly, and none has stayed up since.
  if (hasRun !== true && streak !== undefined && input.self.shortLived === true)
    return { release, state: 'measuring', isFailing: true, isFirstNode: true }
  const hasWorked = hasRun === true || ageMs >= provenMs
  const lacksReadings = result === 'few' && ageMs < readingsWaitMs
  if (isFirstStage && (!hasWorked || lacksReadings)) return { release, state: 'measuring' }
  return { release, state: result === 'fine' ? 'passed' : 'not-measured' }
}

/** Runs are compared for this long after an upgrade. A later regression probably has another cause. */
const comparedMs = 7 * DAY
/** A run is brief until it has lasted this many windows. The analysis needs five for an alarm. */
const briefWindows = 4
/** `readingGapMs` is averaged over this many of the latest windows. */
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

interface Session extends FleetKnowledge {
  /** For how long this run of the program has been online. */
  readonly onlineMs: number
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
  #onlineMs = 0
  /** The windows of a run that is still brief. Null unless their analysis may yet begin. */
  #backlog: readonly ReleaseWindow[] | null = null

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

  /** Whether the next window should be analysed at once. */
  get isObserving(): boolean {
    const analysis = this.#canary.attempt?.analysis
    if (analysis === undefined) return this.#backlog !== null
    return isUndecided(analysis) && !asksAboutRegression(analysis)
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
  advance(taken: readonly MetricWindow[], versions: Versions, session: Session): void {
    const { trustState, pool, nowMs, onlineMs } = session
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
    this.#onlineMs = onlineMs
    const isRecent = nowMs <= (versions.sinceMs ?? -Infinity) + comparedMs
    const isAnalysed = (id: string): boolean =>
      !hasIntermittentPlan(trustState, id) ||
      id === before?.release ||
      (isRecent && !this.#isBrief(trustState, id))
    this.#canary = advanceCanary(this.#canary, {
      versions,
      windows,
      backlog: this.#backlog ?? [],
      settingsOf: (id) => (isAnalysed(id) ? settingsOf(trustState, id) : null),
      precedent: (id) => precedentOf(pool, toHex(fromZ32(id))),
      canRollBack: (attempt) => canRollBack(trustState, attempt),
      isCompleted: (id) => isCompleted(session, id),
      isWidened: (id) => isCompleted(session, id) || widenedToAllMs(trustState, fromZ32(id)) > 0
    })
    const mayBegin = isRecent && !isAnalysed(versions.running)
    this.#backlog = mayBegin ? [...(this.#backlog ?? []), ...windows] : null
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

  /**
   * The regression to act on, or null. Also null if a rollback is impossible; reports then stop the rollout.
   */
  verdict(trustState: TrustState, nowMs: number): MetricVerdict | null {
    const { attempt } = this.#canary
    const { running, previous, sinceMs } = this.#versions
    const comparison = this.#compare(trustState, nowMs)
    if (comparison?.result === 'regressed' && !this.#isLeftToAnalysis(trustState)) {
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

  #isBrief(trustState: TrustState, release: string): boolean {
    const windowMs = settingsOf(trustState, release)?.windowMs ?? defaultWindowMs
    return this.#onlineMs < briefWindows * windowMs
  }

  /** Only the analysis can tell an outage from a regression, so it decides while the program stays online. */
  #isLeftToAnalysis(trustState: TrustState): boolean {
    return this.#canary.attempt !== null && !this.#isBrief(trustState, this.#versions.running)
  }

  /** Under an intermittent plan, compares a new version's runs with the old one's, until an analysis has a result. */
  #compare(trustState: TrustState, nowMs: number): Comparison | null {
    const { running: release, sinceMs } = this.#versions
    if (sinceMs === null || !hasIntermittentPlan(trustState, release)) return null
    const analysis = this.#canary.attempt?.analysis
    if (analysis && (analysis.state !== 'measuring' || analysis.repeats !== null)) return null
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
    if (comparison !== null && !this.#isLeftToAnalysis(trustState))
      return { ...measured, analysis: trialResult(input, this.#versions, comparison) }
    const settings = attempt && settingsOf(trustState, attempt.release)
    if (attempt === null || settings === null) return measured
    const release = fromZ32(attempt.release)
    const { state, question } = attempt.analysis
    if (question !== null)
      return { ...measured, analysis: { release, state: 'not-measured', hold: question.text } }
    const isIntermittent = hasIntermittentPlan(trustState, attempt.release)
    // An app that rarely runs must not hold a plan that expects it online. Its analysis continues regardless.
    const waitedMs = Math.min(nowMs - attempt.id, isIntermittent ? this.#onlineMs : Infinity)
    const isOverdue =
      state === 'measuring' &&
      settings.policy !== 'require' &&
      waitedMs > (settings.periodMs * 4) / 3
    const isInService = state === 'measuring' || hasPassed(attempt.analysis)
    if (isIntermittent && attempt.release === running && isInService) {
      const result = state === 'passed' ? 'fine' : 'none'
      // The user may quit before the analysis can fail the release, so a doubt is reported at once.
      const finding = comparison?.finding ?? null
      const trial = trialResult(input, this.#versions, { result, finding })
      const isDecided = state !== 'measuring' || isOverdue || trial.state === 'measuring'
      if (isDecided || trial.hold !== undefined) return { ...measured, analysis: trial }
    }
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

  /**
   * Joining a rollout's stage (enrolment) closes the period of readings with which later ones are compared.
   */
  async afterDecision(step: { input: DecideInput; decision: Decision }): Promise<void> {
    if (countEnrolments(step.decision.memory) > countEnrolments(step.input.memory)) {
      await this.#readings.cut(step.input.nowMs)
    }
  }
}

function isCompleted(fleet: FleetKnowledge, release: string): boolean {
  const known =
    release === bundledKey ? null : findStoredRelease(fleet.trustState, fromZ32(release))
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

function hasIntermittentPlan(trustState: TrustState, release: string): boolean {
  const known = findStoredRelease(trustState, fromZ32(release))
  return known !== null && planRules(known.body.policy).isIntermittent
}

/** Null for a rollback, which no measurement may undo. */
function settingsOf(trustState: TrustState, release: string): AnalysisSettings | null {
  const known = findStoredRelease(trustState, fromZ32(release))
  if (known === null || isRollbackRelease(trustState, known)) return null
  return programSettings(known.body.policy)
}

/** No proxy counts a program's failed requests, so its `errors` take their place under every plan. */
const programSettings = memoize((policy: Policy): AnalysisSettings => {
  const settings = analysisSettings(planRules(policy).isIntermittent ? asPaced(policy) : policy)
  if (settings.metrics.some(({ name }) => name === errorsMetric.name)) return settings
  return { ...settings, metrics: [...settings.metrics, { ...errorsMetric, isOptional: true }] }
})

/**
 * An intermittent plan's report times are days apart. A program that stays online gets the default timing.
 */
function asPaced({ gate, ext, ...policy }: Policy): Policy {
  const usualMs = defaultPolicy.gate.checkpointsMs[checkpoint.success] ?? Infinity
  const checkpointsMs = gate.checkpointsMs.map((ms, index) =>
    index === checkpoint.success ? Math.min(ms, usualMs) : ms
  )
  return { ...policy, gate: { ...gate, checkpointsMs }, ext: withPace(ext) }
}
