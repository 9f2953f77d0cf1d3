/**
 * Collects the results of one call of `decide`: the reports to publish (evidence), and the changes to the
 * node's stored memory, which has a `Run` with the state of each rollout.
 */
import type { EvidenceDraft } from '../../records/evidence/types.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import type { DecideInput } from '../state/input.ts'
import type { EraSignalMemory, FollowerDelay, RolloutMemory, Run } from '../state/memory.ts'
import type { EvidenceUpdate } from '../reporting/own-evidence.ts'

/** Unchanged memory keeps its object identity. */
export class DecisionBuilder {
  #input: DecideInput
  readonly evidence: EvidenceDraft[] = []

  constructor(input: DecideInput) {
    this.#input = input
  }

  get input(): DecideInput {
    return this.#input
  }

  get memory(): RolloutMemory {
    return this.#input.memory
  }

  addEvidence(drafts: readonly EvidenceDraft[]): void {
    this.evidence.push(...drafts)
  }

  getRun(hex: string): Run | null {
    return this.memory.runs[hex] ?? null
  }

  setRun(hex: string, run: Run): void {
    if (this.memory.runs[hex] === run) return
    this.#replace({ runs: { ...this.memory.runs, [hex]: run } })
  }

  /** Stores a run and queues the evidence that belongs to it. */
  update(hex: string, { run, evidence }: EvidenceUpdate): Run {
    this.setRun(hex, run)
    this.addEvidence(evidence)
    return run
  }

  dropRun(hex: string): void {
    const { [hex]: dropped, ...runs } = this.memory.runs
    if (dropped !== undefined) this.#replace({ runs })
  }

  setCensus(census: RolloutMemory['census']): void {
    if (census !== this.memory.census) this.#replace({ census })
  }

  setEraSignal(signal: EraSignalMemory | null): void {
    if (signal !== (this.memory.eraSignal ?? null)) this.#replace({ eraSignal: signal })
  }

  setFollowerDelay(hex: string, delay: FollowerDelay | null): void {
    const { [hex]: stored = null, ...others } = this.memory.followerDelays ?? {}
    if (stored === delay) return
    this.#replace({ followerDelays: delay === null ? others : { ...others, [hex]: delay } })
  }

  /** Records when each abort was first seen, and forgets lifted aborts. */
  recordAborts(releases: readonly ReleaseFacts[]): void {
    for (const { hex, aborted } of releases) {
      const abortedMs = this.memory.aborted[hex]
      if (aborted === (abortedMs !== undefined)) continue
      const { [hex]: _, ...rest } = this.memory.aborted
      this.#replace({ aborted: aborted ? { ...rest, [hex]: this.#input.nowMs } : rest })
    }
  }

  /** Records when each release was first seen, and forgets those that are no longer retained. */
  recordFirstSeen(releases: readonly ReleaseFacts[], isRetained: (hex: string) => boolean): void {
    const { firstSeen = {} } = this.memory
    const added = releases.filter(({ hex }) => firstSeen[hex] === undefined)
    if (added.length === 0) return
    const entries = [
      ...Object.entries(firstSeen).filter(([hex]) => isRetained(hex)),
      ...added.map(({ hex }) => [hex, this.#input.nowMs] as const)
    ]
    this.#replace({ firstSeen: Object.fromEntries(entries) })
  }

  /** Drops the runs of releases that are no longer retained, which bounds the memory's size. */
  prune(isRetained: (hex: string) => boolean): void {
    const { runs } = this.memory
    if (Object.keys(runs).every(isRetained)) return
    const retained = Object.entries(runs).filter(([hex]) => isRetained(hex))
    this.#replace({ runs: Object.fromEntries(retained) })
  }

  #replace(changes: Partial<RolloutMemory>): void {
    this.#input = { ...this.#input, memory: { ...this.memory, ...changes } }
  }
}
