import { toHex, type Bytes } from '../base/bytes.ts'
import type { Tiers } from '../crowd/bands.ts'
import type { Pool } from '../crowd/pool.ts'
import type { Rollout } from '../crowd/rollouts.ts'
import type { Evidence } from '../records/evidence/evidence.ts'
import type { Decision, RolloutView } from '../rollout/decide/decision.ts'
import type { RolloutMemory } from '../rollout/decide/memory.ts'
import { Agent } from './agent.ts'
import { Attention } from './attention.ts'
import { keyOf, poolOf, type Fleet } from './fleet.ts'
import type { SimNetwork } from './network.ts'
import { SharedView } from './shared-view.ts'
import type { Ending } from './story.ts'

type Run = RolloutMemory['runs'][string]

export interface SideParts {
  readonly fleet: Fleet
  readonly salt: Bytes
  readonly tiers: Tiers
}

/**
 * The part of a fleet that hears the same: all of it, or what is left of it on one side of a
 * partition. Everybody in it shares one view of the evidence.
 */
export class Side {
  readonly pool: Pool
  readonly shared: SharedView
  /** Runs nothing and says nothing: through its eyes the side sees its phase change. */
  readonly watcher: Agent
  readonly attention: Attention
  /** Who is asked at every event. */
  readonly followers = new Set<Agent>()
  /** Said here, and heard by all one tick later. */
  outbox: Evidence[] = []
  /** Said on the other side while the fleet was apart. */
  owed: Evidence[] = []
  view: RolloutView | null = null
  readonly #rollout: Rollout
  readonly #hex: string
  /** The stage that was opened last, and the moment its turns count from. */
  #openedStage = 0
  #openedMs = 0
  /** When the shadows began whose turns were told. */
  #shadowsMs = 0
  #seen = ''

  constructor(rollout: Rollout, network: SimNetwork, it: SideParts) {
    const key = keyOf(it.salt, it.fleet.size)
    this.watcher = new Agent(it.fleet.size, key, network.old)
    this.pool = poolOf(network, { watcher: key, tiers: it.tiers })
    this.shared = new SharedView(this.pool)
    this.attention = new Attention(rollout, network.id, it)
    this.#rollout = rollout
    this.#hex = toHex(network.release)
  }

  /** Takes in what was said; true if anything of it is news. */
  hear(nowMs: number): boolean {
    let isNews = false
    const heard = this.outbox
    this.outbox = []
    for (const evidence of heard) {
      if (this.pool.add(evidence, nowMs).answer === 'accepted') isNews = true
    }
    return isNews
  }

  /** What the fleet knows of the rollout here. */
  get run(): Run | undefined {
    return this.watcher.memory.runs[this.#hex]
  }

  /**
   * Before anybody cuts over, those with the smallest places try it in a shadow: who, and when.
   * Told once for each time the shadows begin.
   */
  shadowTurns(): readonly { readonly index: number; readonly atMs: number }[] {
    const { run } = this
    if (run?.phase !== 'shadow' || this.#shadowsMs === run.startMs) return []
    this.#shadowsMs = run.startMs
    const { settleMs } = this.#rollout.policy.gate
    return this.attention
      .shadowers()
      .map(({ index, ticks }) => ({ index, atMs: run.startMs + ticks * settleMs }))
  }

  /** The run, once for each stage that opens or starts anew; null: none has. */
  opened(): Run | null {
    const { run } = this
    if (run === undefined || run.stage < 1) return null
    if (run.stage === this.#openedStage && run.startMs === this.#openedMs) return null
    this.#openedStage = run.stage
    this.#openedMs = run.startMs
    return run
  }

  get ending(): Ending | null {
    const phase = this.view?.phase
    return phase === 'halted' || phase === 'completed' || phase === 'stalled' ? phase : null
  }

  /** Whether what everybody goes by has changed: asked once per look of the watcher. */
  note({ view, memory }: Decision): boolean {
    const run = memory.runs[this.#hex]
    const seen = [
      view.phase,
      view.stage,
      view.reading.tag,
      run?.held,
      run?.solo,
      run?.bakeMs,
      run?.startMs,
      run?.calledUp
    ].join(' ')
    const isSame = seen === this.#seen
    this.#seen = seen
    this.view = view
    return !isSame
  }
}
