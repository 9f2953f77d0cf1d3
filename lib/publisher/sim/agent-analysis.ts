import type { Bytes } from '../../core/base/bytes.ts'
import type { Precedent } from '../../core/rollout/analysis/analysis.ts'
import type { AnalysisState } from '../../core/rollout/analysis/types.ts'
import type { NodeFacts } from '../../core/rollout/state/input.ts'
import type { AnalysisEvent, SimulatedAnalysis } from './simulated-analysis.ts'

/** Replays the events of a machine's canary analysis as simulated time passes. */
export class AgentAnalysis {
  current: NonNullable<NodeFacts['analysis']> | null = null
  readonly model: SimulatedAnalysis
  readonly #precedent: () => Precedent
  #events: AnalysisEvent[] = []

  constructor(model: SimulatedAnalysis, precedent: () => Precedent) {
    this.model = model
    this.#precedent = precedent
  }

  get nextMs(): number {
    return this.#events[0]?.atMs ?? Infinity
  }

  /** Whether the machine has yet to reach a result. */
  get isPending(): boolean {
    return this.#events.length > 0 || this.current?.state === 'retrying'
  }

  begin(release: Bytes, nowMs: number): void {
    this.#events = [...this.model.attempt(nowMs, this.#precedent())]
    this.current = { release, state: 'measuring' }
  }

  cancel(): void {
    this.#events = []
    this.current = null
  }

  /** Enters and returns the next state that is due, or null. */
  advance(nowMs: number): AnalysisState | null {
    const event = this.nextMs <= nowMs ? this.#events.shift() : undefined
    if (event === undefined || this.current === null) return null
    this.current = { ...this.current, state: event.state }
    return event.state
  }
}
