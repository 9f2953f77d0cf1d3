/**
 * Runs the canary analysis for a change of the app's variables. During their trial, the app with the new
 * values is compared with its earlier measurements. After a failure, the app is observed with the previous
 * values, to tell bad values from an outage.
 */
import type { ReportedFailure } from '../../../core/records/failure-report.ts'
import type { TrafficPort } from '../../../core/records/measurement.ts'
import type { Analysis, BlockingFinding } from '../../../core/rollout/analysis/analysis.ts'
import { afterRollback, hasNewBaseline } from '../../../core/rollout/analysis/attribution.ts'
import {
  emptyCanary,
  observeTraffic,
  observeVerification,
  type Attempt,
  type Canary
} from '../../../core/rollout/analysis/driver.ts'
import { failingRoutes } from '../../../core/rollout/analysis/checks/requests/words.ts'
import { addSamples, emptySample, type Sample } from '../../../core/rollout/analysis/sample.ts'
import { quotedErrors, analysisView } from '../../../core/rollout/analysis/view.ts'
import type { AnalysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import {
  beginTrialAnalysis,
  failsMostRequests,
  previousOutcome,
  trialOutcome,
  trialSettings,
  trialWindowMs,
  variablesContext as context,
  type PreviousOutcome,
  type TrialOutcome
} from '../../../core/variables/trial-analysis.ts'
import type { NodePorts } from '../dependencies.ts'
import { TrafficSampler } from './traffic-sampler.ts'
import type { VerifyRunner } from './verify-runner.ts'
import { recordSample, type History } from '../../../core/rollout/analysis/baseline.ts'

interface Subject {
  /** Differs between trials. */
  readonly id: number
  readonly release: string
  /** The release before it. */
  readonly previous: string | undefined
  /** Those of the release's plan. */
  readonly settings: AnalysisSettings
  /** Whether the values must also pass the release's `verify` command. */
  readonly verifies: boolean
  /** A worker was idle with the previous values too, so its activity is not compared. */
  readonly wasIdle?: boolean | undefined
}

/** Both processes run one release, so no other version's traffic is told apart. */
const noOtherVersion = 'none'

interface Running {
  readonly attempt: Attempt
  readonly settings: AnalysisSettings
  /** Its own readings, since a release's analysis takes them at other times. */
  readonly sampler: TrafficSampler
}

/** Keeps its state in memory, so a restart of the daemon ends the analysis. */
export class TrialAnalyser {
  /** The regression of the current trial, with the app's last lines at that moment. */
  finding: Pick<ReportedFailure, 'message' | 'routes' | 'output'> | null = null
  readonly #ports: NodePorts
  readonly #traffic: TrafficPort
  readonly #verifier: VerifyRunner
  #running: Running | null = null
  /** A baseline that a test of the previous values has given, for the next attempt. */
  #tested: History = []
  /** The requests with the previous values, after a failure that the analysis has not found. */
  #previous: { sampler: TrafficSampler; recent: Sample; fails: boolean } | null = null

  constructor(ports: NodePorts, traffic: TrafficPort, verifier: VerifyRunner) {
    this.#verifier = verifier
    this.#ports = ports
    this.#traffic = traffic
  }

  get question(): BlockingFinding | null {
    return this.#running?.attempt.analysis.question ?? null
  }

  /** `subject` is null while there is nothing to compare. `past` yields the baseline. */
  async follow(subject: Subject | null, past: Canary): Promise<TrialOutcome> {
    this.#previous = null
    if (subject === null) {
      this.close()
      return 'passed'
    }
    const running =
      this.#running?.attempt.id === subject.id ? this.#running : await this.#begin(subject, past)
    return await this.#advance(running, trialOutcome)
  }

  /** After a failure. `hasValues` once only the process with the previous values serves. */
  async followPrevious(release: string, hasValues: boolean): Promise<PreviousOutcome> {
    const running = this.#running
    if (!hasValues) return 'pending'
    if (!running?.attempt.analysis.finding) return await this.#followRequests(release)
    const { analysis } = running.attempt
    if (analysis.state !== 'regressed') return await this.#advance(running, previousOutcome)
    await running.sampler.read()
    const attempt = {
      ...running.attempt,
      previous: release,
      analysis: afterRollback(analysis, context)
    }
    return await this.#advance({ ...running, attempt }, previousOutcome)
  }

  async #followRequests(release: string): Promise<PreviousOutcome> {
    this.#running = null
    this.#verifier.follow(null)
    this.#previous ??= { sampler: await this.#sample(release), recent: emptySample, fails: false }
    const previous = this.#previous
    if (previous.sampler.ageMs >= trialWindowMs) {
      const { samples } = await previous.sampler.read()
      const recent = addSamples(previous.recent, samples.get(release) ?? emptySample)
      const fails = failsMostRequests(recent)
      previous.recent = fails === null ? recent : emptySample
      previous.fails = fails ?? previous.fails
    }
    return previous.fails ? 'fails' : 'works'
  }

  async #sample(release: string): Promise<TrafficSampler> {
    const store = { canary: emptyCanary }
    const sampler = new TrafficSampler(this.#ports.clock, this.#traffic, store, () => release)
    sampler.isRecording = false
    await sampler.read()
    return sampler
  }

  async #advance<Outcome extends TrialOutcome | PreviousOutcome>(
    running: Running,
    outcomeOf: (analysis: Analysis, settings: AnalysisSettings) => Outcome
  ): Promise<Outcome> {
    const { attempt, settings, sampler } = (this.#running = running)
    const before = outcomeOf(attempt.analysis, settings)
    const isOpen = before === 'pending' || before === 'fails'
    const result = this.#verifier.follow(isOpen ? attempt : null)
    if (!isOpen || (result === null && sampler.ageMs < settings.windowMs)) return before
    const next =
      result === null
        ? observeTraffic(attempt, { ...(await sampler.read()), context }, settings)
        : observeVerification(attempt, result, settings, context)
    this.#running = { ...running, attempt: next }
    if (hasNewBaseline(next.analysis))
      this.#tested = recordSample(
        [],
        next.release,
        next.analysis.baseline,
        this.#ports.clock.wallMs()
      )
    const outcome = outcomeOf(next.analysis, settings)
    if (outcome !== before) {
      const { finding, text } = analysisView(next.release, next.analysis)
      this.#ports.log('variables-analysis', { result: outcome, text: finding ?? text })
      if (next.analysis.state === 'regressed') {
        const output =
          (await this.#traffic.lastOutput?.(next.release, quotedErrors(next.analysis))) ?? ''
        this.finding = { message: finding ?? text, routes: failingRoutes(next.analysis), output }
      }
    }
    return outcome
  }

  close(): void {
    this.#running = null
    this.finding = null
    this.#verifier.follow(null)
  }

  async #begin({ id, release, previous, ...subject }: Subject, past: Canary): Promise<Running> {
    const settings = trialSettings(subject.settings)
    const sampler = await this.#sample(release)
    const others = previous === undefined ? [] : [previous]
    const history = [...past.history, ...this.#tested]
    const known = { ...past, history, ...(subject.wasIdle === true && { activities: [] }) }
    this.#tested = []
    const analysis = beginTrialAnalysis(known, [release, ...others], settings, subject.verifies)
    return { attempt: { release, previous: noOtherVersion, id, analysis }, settings, sampler }
  }
}
