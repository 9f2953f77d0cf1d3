import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { DecideInput } from '../../../../lib/core/rollout/state/input.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from './simulated-fleet.ts'

type Finding = Omit<NonNullable<DecideInput['node']['analysis']>, 'release'>

/** The analysis of a node that has run the release for `ageMs`. */
export type Analyse = (node: SimulatedNode, ageMs: number) => Finding

export const passesInThreeMinutes: Analyse = (_, ageMs) => ({
  state: ageMs < 3 * MINUTE ? 'measuring' : 'passed'
})

/** A fleet with a complete census, which rolls out one release and reports scripted analyses. */
export class MeasuringFleet extends SimulatedFleet {
  analyse: Analyse = passesInThreeMinutes
  readonly first: Bytes
  readonly id: Bytes
  readonly startMs: number

  constructor(options: SimulatedFleetOptions, policy?: Policy) {
    // A long latency batches the evidence, which saves most decisions.
    super({ latencyMs: 10 * SECOND, ...options })
    const plan = policy ?? compilePlan('auto', options)
    this.first = this.release(1, plan)
    this.installed(this.first)
    this.run(3 * MINUTE)
    this.id = this.release(2, plan)
    this.startMs = this.nowMs
  }

  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    const { ownUpgrade } = node
    if (ownUpgrade?.state !== 'running') return input
    const finding = this.analyse(node, this.nowMs - ownUpgrade.startedMs)
    const analysis = { release: ownUpgrade.release, ...finding }
    return { ...input, node: { ...input.node, analysis } }
  }

  /** The rollout's phases on the nodes, each once. */
  get phases(): string {
    const phases = this.nodes.map(({ memory, decision }) =>
      decision?.view.phase === 'stalled' ? 'stalled' : memory.runs[toHex(this.id)]?.phase
    )
    return [...new Set(phases)].join()
  }

  get upgraded(): readonly SimulatedNode[] {
    return this.nodes.filter(({ attempts }) => attempts.length > 0)
  }

  /** Runs until `done`, waking the nodes as their analyses would. Returns the rollout's minutes. */
  advance(forMs: number, done: () => boolean = () => false): number {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs && !done();) {
      this.run(MINUTE, done)
      this.wake()
    }
    return (this.nowMs - this.startMs) / MINUTE
  }

  until(phase: string): number {
    return this.advance(DAY, () => this.phases === phase)
  }

  /** The node has rolled back for good after `tries` failed attempts; two confirm a regression. */
  fail(node: SimulatedNode | undefined, tries: number): void {
    if (!node?.ownUpgrade) throw new Error('the node has not upgraded')
    node.running = this.first
    node.previous = null
    node.ownUpgrade = { ...node.ownUpgrade, state: 'failed', cause: 'health', tries }
    node.quarantine = [{ release: this.id, why: 'own', retryAtMs: null }]
    this.wake()
  }
}
