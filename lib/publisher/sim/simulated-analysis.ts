import { PPM, SECOND } from '../../core/base/units.ts'
import {
  asksAboutRegression,
  usesSplit,
  type Precedent
} from '../../core/rollout/analysis/analysis.ts'
import {
  baselineOf,
  blockMs,
  blocksPerRelease,
  recordSample,
  type History
} from '../../core/rollout/analysis/baseline.ts'
import {
  emptyCanary,
  followInstallation,
  nextWindowMs,
  observedRelease,
  observeTraffic,
  observeVerification,
  type Attempt,
  type Canary
} from '../../core/rollout/analysis/driver.ts'
import type { AnalysisContext } from '../../core/rollout/analysis/finding.ts'
import { isMeasurable } from '../../core/rollout/analysis/measuring.ts'
import type { Sample } from '../../core/rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../../core/rollout/plan/analysis-settings.ts'
import type { AnalysisState } from '../../core/rollout/analysis/types.ts'
import { isVerificationDue } from '../../core/rollout/analysis/verification.ts'
import type { TrafficModel } from './traffic-model.ts'
import type { Workload } from './workloads.ts'

/** A change of state during an attempt. */
export interface AnalysisEvent {
  readonly atMs: number
  readonly state: AnalysisState
}

/** Ends an attempt that requires data and never gets enough. */
const windowsMax = 10_000
/** How often an idle node reads its counters. */
const readingMs = 30 * SECOND
const [release, previous] = ['new', 'old']
/** What a `verify` command would find cannot be modelled, so it passes within a window. */
const verifyPass = { failure: null, hasOwnCommand: true }

/** The model has an ordinary release in an open rollout, and no commands. */
const context: AnalysisContext = {
  canRollBack: true,
  isCompleted: false,
  isWidened: false,
  isOutageFix: false,
  widenAgeMs: Infinity,
  failsOnOldNodes: false,
  accepted: [],
  isHotfix: false,
  isRollback: false,
  hasReleaseCommand: false
}

/** Runs one node's production analysis on modelled traffic. */
export class SimulatedAnalysis {
  readonly #traffic: Pick<TrafficModel, 'sample'>
  readonly #workload: Workload
  readonly #settings: AnalysisSettings
  readonly #verifies: boolean
  #attempt: Attempt | null = null
  #hasBaseline: boolean | undefined
  #upgradedMs = Infinity

  constructor(
    traffic: Pick<TrafficModel, 'sample'>,
    workload: Workload,
    settings: AnalysisSettings,
    verifies = false
  ) {
    this.#verifies = verifies
    this.#traffic = traffic
    this.#workload = workload
    this.#settings = settings
  }

  hasBaseline(nowMs: number): boolean {
    this.#hasBaseline ??= isMeasurable(
      baselineOf(this.#canary(nowMs).history, previous),
      this.#settings,
      this.#verifies
    )
    return this.#hasBaseline
  }

  /**
   * The events of an attempt that starts at `startMs`, including those of its watch. The node rolls
   * back at `regressed`.
   */
  attempt(startMs: number, precedent: Precedent): readonly AnalysisEvent[] {
    const settings = this.#settings
    const upgrade = { release, previous, id: (this.#attempt?.id ?? 0) + 1, settings }
    const installation = {
      running: release,
      upgrade,
      verifies: this.#verifies,
      precedent: () => precedent,
      context: () => context
    }
    let attempt = followInstallation(this.#canary(startMs), installation)
    this.#upgradedMs = Math.min(this.#upgradedMs, startMs)
    const events: AnalysisEvent[] = []
    let [nowMs, switchedMs] = [startMs, startMs]
    for (let i = 0; i < windowsMax && attempt !== null; i++) {
      // No signer answers in the model.
      if (asksAboutRegression(attempt.analysis)) break
      const { state } = attempt.analysis
      if (state !== events.at(-1)?.state) events.push({ atMs: nowMs, state })
      const durationMs = nextWindowMs(attempt.analysis, settings)
      if (durationMs === null) break
      if (state === 'regressed') {
        const rolledBack = { ...installation, running: previous, upgrade: null }
        attempt = followInstallation({ ...emptyCanary, attempt }, rolledBack)
        switchedMs = nowMs + durationMs
      } else {
        const samples = this.#samples(attempt, nowMs, durationMs, nowMs - switchedMs)
        attempt = observeTraffic(attempt, { durationMs, samples, context }, settings)
        if (isVerificationDue(attempt.analysis))
          attempt = observeVerification(attempt, verifyPass, settings, context)
      }
      nowMs += durationMs
    }
    this.#attempt = attempt
    return events
  }

  #samples(
    attempt: Attempt,
    fromMs: number,
    durationMs: number,
    ageMs: number
  ): ReadonlyMap<string, Sample> {
    const sinceUpgradeMs = fromMs - this.#upgradedMs
    const serving = observedRelease(attempt)
    const share = usesSplit(attempt.analysis) ? this.#settings.splitPpm / PPM : 1
    const routes = this.#workload({ isNew: serving === release, ageMs, sinceUpgradeMs })
    const samples = new Map<string, Sample>()
    samples.set(serving, this.#traffic.sample(fromMs, durationMs, routes, share))
    if (share === 1) return samples
    const old = this.#workload({ isNew: false, ageMs: Infinity, sinceUpgradeMs })
    return samples.set(previous, this.#traffic.sample(fromMs, durationMs, old, 1 - share))
  }

  /** What the node has recorded by `nowMs`. A retry keeps its baseline and needs no history. */
  #canary(nowMs: number): Canary {
    const attempt = this.#attempt
    if (attempt?.analysis.state === 'retrying') return { ...emptyCanary, attempt }
    const routes = this.#workload({ isNew: false, ageMs: Infinity, sinceUpgradeMs: -1 })
    let history: History = Array.from({ length: blocksPerRelease - 1 }, (_, i) => {
      const fromMs = nowMs - (blocksPerRelease - i) * blockMs
      return { release: previous, fromMs, sample: this.#traffic.sample(fromMs, blockMs, routes) }
    })
    // As on a node, the last block shows whether an incident still goes on.
    for (let fromMs = nowMs - blockMs; fromMs < nowMs; fromMs += readingMs)
      history = recordSample(
        history,
        previous,
        this.#traffic.sample(fromMs, readingMs, routes),
        fromMs
      )
    return { ...emptyCanary, history, attempt }
  }
}
