import { PPM, SECOND } from '../../core/base/units.ts'
import {
  asksAboutRegression,
  enter,
  hasPassed,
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
import type { AnalysisContext } from '../../core/rollout/analysis/blame.ts'
import { isMeasurable } from '../../core/rollout/analysis/checks/requests/measuring.ts'
import type { Sample } from '../../core/rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../../core/rollout/plan/analysis-settings.ts'
import type { AnalysisState } from '../../core/rollout/analysis/types.ts'
import {
  awaitSecondAttempt,
  noMembers,
  stepOf,
  type Members
} from '../../core/rollout/analysis/turns.ts'
import { isVerificationDue } from '../../core/rollout/analysis/checks/verify.ts'
import type { MemberStatus } from './simulated-members.ts'
import type { TrafficModel } from './traffic-model.ts'
import type { Workload } from './workloads.ts'

/** A change of state or step during an attempt, or a moment at which the node looks at other members. */
export interface AnalysisEvent extends MemberStatus {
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
const ordinary: AnalysisContext = {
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

/**
 * Simulates how one node judges a new release. It feeds modelled traffic, one time window after another, to
 * the code with which real nodes compare the release with the old version. After a regression the node rolls
 * back, and if the old version works (step `works`), it waits for its turn at a second attempt.
 */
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

  /** The changes of state in an attempt of a node that has no other members. */
  attempt(startMs: number, precedent: Precedent): readonly AnalysisEvent[] {
    const events = [...this.events(startMs, precedent, () => noMembers)]
    return events.filter(({ state }, index) => state !== events[index - 1]?.state)
  }

  /**
   * The events of an attempt that starts at `startMs`, including the watch for late regressions after a
   * pass. The node rolls back at `regressed`. Resume the generator only when the simulation has reached the
   * `atMs` of its last event, since it then calls `membersAt` for the other members' statuses at that time.
   */
  *events(
    startMs: number,
    precedent: Precedent,
    membersAt: (nowMs: number) => Members
  ): Generator<AnalysisEvent, void> {
    const settings = this.#settings
    const upgrade = { release, previous, id: (this.#attempt?.id ?? 0) + 1, settings }
    let hasLooked = false
    let members = noMembers
    const context = { ...ordinary, members: () => ((hasLooked = true), members) }
    const installation = {
      running: release,
      upgrade,
      verifies: this.#verifies,
      precedent: () => precedent,
      context: () => context
    }
    let attempt = followInstallation(this.#canary(startMs), installation)
    this.#upgradedMs = Math.min(this.#upgradedMs, startMs)
    let last: AnalysisEvent | undefined
    let [nowMs, switchedMs] = [startMs, startMs]
    for (let i = 0; i < windowsMax && attempt !== null; i++) {
      this.#attempt = attempt
      // No signer answers in the model. The node keeps the release, whose failure may end by itself.
      const isAsking = asksAboutRegression(attempt.analysis)
      if (isAsking && (attempt.analysis.question?.ageMs ?? 0) > settings.extendedMs) return
      const state = isAsking ? 'measuring' : attempt.analysis.state
      const step = stepOf(attempt.analysis, settings, false)
      if (step === 'works' && state === 'retrying')
        return yield* this.#awaitTurn(attempt, nowMs, membersAt)
      const runsRelease = state === 'measuring' || hasPassed(attempt.analysis)
      if (state !== last?.state || step !== last?.step)
        yield (last = { atMs: nowMs, state, step, runsRelease })
      const durationMs = nextWindowMs(attempt.analysis, settings)
      if (durationMs === null) return
      if (state === 'regressed') {
        const rolledBack = { ...installation, running: previous, upgrade: null }
        attempt = followInstallation({ ...emptyCanary, attempt }, rolledBack)
        switchedMs = nowMs + durationMs
      } else {
        const before: Attempt = attempt
        const samples = this.#samples(before, nowMs, durationMs, nowMs - switchedMs)
        const window = { durationMs, samples, context }
        attempt = observeTraffic(before, window, settings)
        // This node is simulated ahead of the others. If the window's result depended on them, wait until
        // they have reached the end of the window, and judge it again with their statuses.
        if (hasLooked) {
          yield { atMs: nowMs + durationMs, state, step, runsRelease }
          members = membersAt(nowMs + durationMs)
          attempt = observeTraffic(before, window, settings)
          hasLooked = false
        }
        if (isVerificationDue(attempt.analysis))
          attempt = observeVerification(attempt, verifyPass, settings, context)
      }
      nowMs += durationMs
    }
  }

  /** The node stays on the old version until the second attempt is its turn, or has failed elsewhere. */
  *#awaitTurn(
    attempt: Attempt,
    sinceMs: number,
    membersAt: (nowMs: number) => Members
  ): Generator<AnalysisEvent, void> {
    const settings = this.#settings
    for (let atMs = sinceMs; ; atMs += settings.windowMs) {
      yield { atMs, state: 'verifying', step: 'works', runsRelease: false }
      const { action } = awaitSecondAttempt(
        attempt.analysis,
        atMs - sinceMs,
        membersAt(atMs),
        settings
      )
      if (action === 'wait') continue
      const analysis = action === 'retry' ? attempt.analysis : enter(attempt.analysis, 'failed')
      this.#attempt = { ...attempt, analysis }
      const step = stepOf(analysis, settings, true)
      return yield { atMs, state: analysis.state, step, runsRelease: false }
    }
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
