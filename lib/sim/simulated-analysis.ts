import { PPM } from '../base/units.ts'
import { baselineOf, blockMs, blocksPerRelease } from '../rollout/analysis/baseline.ts'
import { addSamples, type Sample } from '../rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../rollout/analysis/settings.ts'
import {
  afterRollback,
  beginAnalysis,
  isMeasurable,
  isObserving,
  observeWindow,
  type Analysis
} from '../rollout/analysis/state-machine.ts'
import type { AnalysisState } from '../rollout/analysis/types.ts'
import { noTrafficEffect, type TrafficEffect, type TrafficModel } from './traffic-model.ts'

/** A change of state during an attempt. */
export interface AnalysisEvent {
  readonly atMs: number
  readonly state: AnalysisState
}

/** Ends an attempt that requires data and never gets enough. */
const windowsMax = 10_000

/** Runs one node's production analysis on modelled traffic. */
export class SimulatedAnalysis {
  readonly #traffic: Pick<TrafficModel, 'sample'>
  readonly #effect: TrafficEffect
  readonly #settings: AnalysisSettings
  #previous: Analysis | null = null
  #hasBaseline: boolean | undefined

  constructor(
    traffic: Pick<TrafficModel, 'sample'>,
    effect: TrafficEffect,
    settings: AnalysisSettings
  ) {
    this.#traffic = traffic
    this.#effect = effect
    this.#settings = settings
  }

  hasBaseline(nowMs: number): boolean {
    return (this.#hasBaseline ??= isMeasurable(this.#baseline(nowMs), this.#settings))
  }

  /** The events of an attempt that starts at `startMs`. The node rolls back at `regressed`. */
  attempt(startMs: number): readonly AnalysisEvent[] {
    const settings = this.#settings
    const durationMs = settings.windowMs
    let analysis = beginAnalysis(this.#previous, this.#baseline(startMs), settings)
    const events = [{ atMs: startMs, state: analysis.state }]
    for (let i = 0; i < windowsMax && isObserving(analysis); i++) {
      const fromMs = startMs + i * durationMs
      const { state, method } = analysis
      const share = state !== 'measuring' ? 0 : method === 'split' ? settings.splitPpm / PPM : 1
      const window = {
        durationMs,
        old: this.#traffic.sample(fromMs, durationMs, noTrafficEffect, 1 - share),
        new: this.#traffic.sample(fromMs, durationMs, this.#effect, share)
      }
      analysis =
        state === 'regressed' ? afterRollback(analysis) : observeWindow(analysis, window, settings)
      if (analysis.state !== state)
        events.push({ atMs: fromMs + durationMs, state: analysis.state })
    }
    this.#previous = analysis
    return events
  }

  #baseline(nowMs: number): Sample {
    const half = (fromMs: number) => this.#traffic.sample(fromMs, blockMs / 2, noTrafficEffect)
    const history = Array.from({ length: blocksPerRelease }, (_, i) => {
      const fromMs = nowMs - (blocksPerRelease - i) * blockMs
      return {
        release: 'old',
        fromMs,
        sample: addSamples(half(fromMs), half(fromMs + blockMs / 2))
      }
    })
    return baselineOf(history, 'old')
  }
}
