import type { ReportedFailure } from '../../../core/records/failure-report.ts'
import type { TrafficPort } from '../../../core/records/measurement.ts'
import type { BlockingFinding } from '../../../core/rollout/analysis/analysis.ts'
import { afterRollback } from '../../../core/rollout/analysis/attribution.ts'
import {
  emptyCanary,
  observeTraffic,
  observeVerification,
  type Attempt,
  type Canary
} from '../../../core/rollout/analysis/driver.ts'
import { failingRoutes } from '../../../core/rollout/analysis/failing-routes.ts'
import { quotedErrors } from '../../../core/rollout/analysis/finding.ts'
import { analysisView } from '../../../core/rollout/analysis/view.ts'
import type { AnalysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import {
  beginTrialAnalysis,
  trialOutcome,
  trialSettings,
  variablesContext as context,
  type TrialOutcome
} from '../../../core/variables/trial-analysis.ts'
import type { Trial } from '../../../core/variables/trial.ts'
import type { NodePorts } from '../dependencies.ts'
import { TrafficSampler } from './traffic-sampler.ts'
import type { VerifyRunner } from './verify-runner.ts'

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
  readonly queue?: Trial['queue']
}

/** Both processes run one release, so no other version's traffic is told apart. */
const noOtherVersion = 'none'

interface Running {
  readonly attempt: Attempt
  readonly settings: AnalysisSettings
  /** Its own readings, since a release's analysis takes them at other times. */
  readonly sampler: TrafficSampler
}

/** Feeds measurements to the analysis of variables on trial. A restart of the daemon ends it. */
export class TrialAnalyser {
  /** The regression of the current trial, with the app's last lines at that moment. */
  finding: Pick<ReportedFailure, 'message' | 'routes' | 'output'> | null = null
  readonly #ports: NodePorts
  readonly #traffic: TrafficPort
  readonly #verifier: VerifyRunner
  #running: Running | null = null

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
    if (subject === null) {
      this.close()
      return 'passed'
    }
    const running =
      this.#running?.attempt.id === subject.id ? this.#running : await this.#begin(subject, past)
    return await this.#advance(running)
  }

  /** After the outcome `idle`: `failed` if the workers are busy again with the previous values. */
  async followRevert(hasValues: boolean): Promise<TrialOutcome> {
    const running = this.#running
    if (running === null) return 'passed'
    if (!hasValues) return 'pending'
    const { release, analysis } = running.attempt
    if (analysis.state !== 'regressed') return await this.#advance(running)
    await running.sampler.read()
    const attempt = {
      ...running.attempt,
      previous: release,
      analysis: afterRollback(analysis, context)
    }
    return await this.#advance({ ...running, attempt })
  }

  async #advance(running: Running): Promise<TrialOutcome> {
    const { attempt, settings, sampler } = (this.#running = running)
    const before = trialOutcome(attempt.analysis)
    const result = this.#verifier.follow(before === 'pending' ? attempt : null)
    if (before !== 'pending' || (result === null && sampler.ageMs < settings.windowMs))
      return before
    const next =
      result === null
        ? observeTraffic(attempt, { ...(await sampler.read()), context }, settings)
        : observeVerification(attempt, result, settings, context)
    this.#running = { ...running, attempt: next }
    const outcome = trialOutcome(next.analysis)
    if (outcome !== 'pending') {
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
    const store = { canary: emptyCanary }
    const sampler = new TrafficSampler(this.#ports.clock, this.#traffic, store, () => release)
    sampler.isRecording = false
    await sampler.read()
    const others = previous === undefined ? [] : [previous]
    const known = subject.queue === 'empty' ? { ...past, activities: [] } : past
    const analysis = beginTrialAnalysis(known, [release, ...others], settings, subject.verifies)
    return { attempt: { release, previous: noOtherVersion, id, analysis }, settings, sampler }
  }
}
