import type { Precedent } from '../../core/rollout/analysis/analysis.ts'
import type { AnalysisState } from '../../core/rollout/analysis/types.ts'
import type { AnalysisEvent, SimulatedAnalysis } from './simulated-analysis.ts'
import type { SimulatedMembers } from './simulated-members.ts'

/** Plays a machine's canary analysis as simulated time passes, and shares its steps with the other members. */
export class AgentAnalysis {
  state: AnalysisState | null = null
  readonly model: SimulatedAnalysis
  readonly #precedent: () => Precedent
  readonly #members: SimulatedMembers
  #events: Iterator<AnalysisEvent, void> | null = null
  #next: AnalysisEvent | null = null

  constructor(model: SimulatedAnalysis, precedent: () => Precedent, members: SimulatedMembers) {
    this.model = model
    this.#precedent = precedent
    this.#members = members
  }

  get nextMs(): number {
    return this.#next?.atMs ?? Infinity
  }

  /** Whether the machine has yet to reach a result. */
  get isPending(): boolean {
    return this.#next !== null || this.state === 'retrying'
  }

  begin(nowMs: number): void {
    const members = (atMs: number) => this.#members.seenBy(this, atMs)
    this.#events = this.model.events(nowMs, this.#precedent(), members)
    this.#next = this.#events.next().value ?? null
    this.state = 'measuring'
  }

  cancel(nowMs: number): void {
    this.#events = this.#next = this.state = null
    this.#members.publish(this, { step: null, runsRelease: false }, nowMs)
  }

  /** Enters and returns the next state that is due, or null. */
  advance(nowMs: number): AnalysisState | null {
    for (let event = this.#next; event !== null && event.atMs <= nowMs; event = this.#next) {
      this.#members.publish(this, event, event.atMs)
      this.#next = this.#events?.next().value ?? null
      if (event.state !== this.state) return (this.state = event.state)
    }
    return null
  }
}
