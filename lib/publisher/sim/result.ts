/**
 * The result of a simulated rollout (outcome, phase changes and progress curve), and the summary of many
 * runs.
 */

import { lowerMedian } from '../../core/base/collections.ts'
import { MINUTE, PPM } from '../../core/base/units.ts'
import type { ShadowSummary } from '../../core/evidence/preflight/shadow-results.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import type { Phase } from '../../core/rollout/state/memory.ts'
import type { Wait } from '../../core/rollout/state/wait.ts'

/** How a rollout ended; `unfinished` if it reached the simulation's time limit. */
export type SimulationEnding = 'halted' | 'completed' | 'stalled' | 'unfinished'

/** A snapshot of the fleet at a change of phase or stage. */
export interface PhaseSnapshot extends FleetCounts {
  /** Since the release was issued, in ms. */
  readonly atMs: number
  readonly phase: Phase | 'none'
  readonly stage: number

  /** Reports the gate counts: canary and control, and the failures among them. */
  readonly treated: number
  readonly controls: number
  readonly treatedFailed: number
  readonly controlsFailed: number
  /** The e-value for "worse than tolerated": 10 blocks the rollout and 100 halts it. */
  readonly e: number
  readonly waits: readonly Wait[]
}

/** The result of one simulation run. */
export interface SimulationResult {
  readonly seed: number
  readonly nodes: number
  readonly ending: SimulationEnding
  /** Stage it ended in, and the number of stages. */
  readonly stage: number
  readonly stages: number
  /** Counts at the time the rollout halted, stalled or completed. */
  readonly exposed: number
  readonly failed: number
  readonly endedMs: number
  /** When the wind-down ended, and how many nodes ran the new release then. */
  readonly restedMs: number
  readonly upgraded: number
  /** Set if it counts as stalled because failures block an open network until the signers act. */
  readonly isBlocked?: true
  /** After the wind-down. Absent without followers, who are in no other count. */
  readonly followers?: FollowerCounts
  /** Results of the shadow runs before the first cutover. */
  readonly shadows: ShadowSummary
  readonly moments: readonly PhaseSnapshot[]
  readonly curve: readonly CurvePoint[]
}

/** The fleet's counts at a time, in ms since the release. */
export interface CurvePoint extends FleetCounts {
  readonly atMs: number
}

/** Above this many points, the curve's resolution is halved. */
const pointsMax = 400

/** The fleet's progress over time, downsampled for plotting. */
export class ProgressCurve {
  points: readonly CurvePoint[] = []
  #stepMs = MINUTE
  #lastMs = -Infinity

  record(atMs: number, counts: FleetCounts): void {
    const isDue = atMs >= this.#lastMs + this.#stepMs
    // A canary can upgrade and roll back within one step.
    const wasUnused = (this.points.at(-1)?.upgraded ?? 0) === 0
    if (!isDue && wasUnused === (counts.upgraded === 0)) return
    if (isDue) this.#lastMs = atMs
    this.points = [...this.points, { atMs, ...counts }]
    if (this.points.length <= pointsMax) return
    this.points = this.points.filter((_, i) => i % 2 === 0)
    this.#stepMs *= 2
  }
}

/** The actual numbers of machines, as opposed to reported ones. */
export interface FleetCounts {
  /** Nodes that ever started the new version, that run it, and on which it failed. */
  readonly exposed: number
  readonly upgraded: number
  readonly failed: number
}

export type FollowerCounts = Pick<FleetCounts, 'exposed' | 'upgraded' | 'failed'> & {
  readonly total: number
  /** When the first and the last of them started the new version, in ms since the release. */
  readonly firstMs: number | null
  readonly lastMs: number | null
  /** The most that started it within any one minute. */
  readonly peakPerMinute: number
}

export function toPhaseSnapshot(
  atMs: number,
  view: RolloutView,
  counts: FleetCounts
): PhaseSnapshot {
  return {
    atMs,
    phase: view.phase,
    stage: view.stage,
    ...counts,
    treated: view.canaries,
    controls: view.controls,
    treatedFailed: view.failures,
    controlsFailed: view.controlsFailed,
    e: view.e,
    waits: view.waits
  }
}

/** Statistics over several simulation runs of one plan. */
export interface SimulationSummary {
  readonly runs: number
  readonly endings: Readonly<Record<SimulationEnding, number>>
  /** Median share of the fleet exposed when it halted, in ppm; null if none did. */
  readonly exposedPpm: number | null
  /** Median time until the rollout ended, in ms. */
  readonly endedMs: number
  readonly failed: number
}

/** Counts the endings and computes lower medians. */
export function summariseRuns(results: readonly SimulationResult[]): SimulationSummary {
  const endings = { halted: 0, completed: 0, stalled: 0, unfinished: 0 }
  for (const { ending } of results) endings[ending]++
  const halted = results.filter(({ ending }) => ending === 'halted')
  const shares = halted.map(({ exposed, nodes }) => Math.round((exposed * PPM) / nodes))
  return {
    runs: results.length,
    endings,
    exposedPpm: lowerMedian(shares) ?? null,
    endedMs: lowerMedian(results.map(({ endedMs }) => endedMs)) ?? 0,
    failed: lowerMedian(results.map(({ failed }) => failed)) ?? 0
  }
}
