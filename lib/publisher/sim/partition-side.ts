import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Tiers } from '../../core/evidence/stage-plan.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import type { Decision, RolloutView } from '../../core/rollout/state/decision.ts'
import type { Run } from '../../core/rollout/state/memory.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { CensusEstimate } from '../../core/evidence/census/census-store.ts'
import type { CensusMember } from '../../core/evidence/census/census-set.ts'
import type { Aggregate } from '../../core/evidence/reports/aggregator.ts'
import type { Reporter } from '../../core/evidence/reports/reporter.ts'
import type { PoolMember } from '../../core/evidence/membership/pool-member.ts'
import type { MajorityVerdict } from '../../core/evidence/reports/verdict-set.ts'
import { Agent } from './agent.ts'
import { WakePlanner } from './wake-planner.ts'
import { simNodeKey, createSimPool, type SimFleet } from './fleet.ts'
import type { SimNetwork } from './network.ts'
import type { SimulationEnding } from './result.ts'
import { cached } from '../../core/base/memoize.ts'

export interface PartitionSideDeps {
  readonly fleet: SimFleet
  readonly salt: Bytes
  readonly tiers: Tiers
}

/** The nodes that share one view of the evidence: the whole fleet, or one side of a partition. */
export class PartitionSide {
  readonly pool: Pool
  readonly shared: SharedView
  /** A passive agent that tracks the rollout's phase without upgrading or reporting. */
  readonly watcher: Agent
  readonly planner: WakePlanner
  /** Agents that run `decide` on every event. */
  readonly followers = new Set<Agent>()
  /** Evidence to deliver on the next tick. */
  outbox: Evidence[] = []
  /** Evidence from the other side, to deliver when the partition heals. */
  delayed: Evidence[] = []
  view: RolloutView | null = null
  readonly #rollout: Rollout
  readonly #hex: string
  /** The last stage opened, and its start time. */
  #openedStage = 0
  #openedMs = 0
  /** Start time of the last shadow phase that was scheduled. */
  #shadowsMs = 0
  #fingerprint = ''

  constructor(rollout: Rollout, network: SimNetwork, deps: PartitionSideDeps) {
    const key = simNodeKey(deps.salt, deps.fleet.size)
    this.watcher = new Agent(deps.fleet.size, key, network.old)
    this.pool = createSimPool(network, { watcher: key, tiers: deps.tiers })
    this.shared = sharedView(this.pool)
    this.planner = new WakePlanner(rollout, network.id, deps)
    this.#rollout = rollout
    this.#hex = toHex(network.release)
  }

  /** Delivers the outbox to the pool. Returns whether any record was new. */
  deliver(nowMs: number): boolean {
    let hasNew = false
    const records = this.outbox
    this.outbox = []
    for (const evidence of records) {
      if (this.pool.add(evidence, nowMs).answer === 'accepted') hasNew = true
    }
    return hasNew
  }

  /** The rollout's state as seen on this side. */
  get run(): Run | undefined {
    return this.watcher.memory.runs[this.#hex]
  }

  /** The nodes that run a shadow, with their start times. Returned once per shadow phase. */
  shadowTurns(): readonly { readonly index: number; readonly atMs: number }[] {
    const { run } = this
    if (run?.phase !== 'shadow' || this.#shadowsMs === run.startMs) return []
    this.#shadowsMs = run.startMs
    const { settleMs } = this.#rollout.policy.gate
    return this.planner
      .shadowCandidates()
      .map(({ index, ticks }) => ({ index, atMs: run.startMs + ticks * settleMs }))
  }

  /** Returns the run once each time a stage opens or restarts, and null otherwise. */
  takeOpenedStage(): Run | null {
    const { run } = this
    if (run === undefined || run.stage < 1) return null
    if (run.stage === this.#openedStage && run.startMs === this.#openedMs) return null
    this.#openedStage = run.stage
    this.#openedMs = run.startMs
    return run
  }

  get ending(): SimulationEnding | null {
    // The view also shows stalls that end by themselves.
    const phase = this.view?.phase === 'stalled' ? this.run?.phase : this.view?.phase
    return phase === 'halted' || phase === 'completed' || phase === 'stalled' ? phase : null
  }

  /** Records the watcher's decision and returns whether the shared rollout state changed. */
  recordDecision({ view, memory }: Decision): boolean {
    const run = memory.runs[this.#hex]
    const fingerprint = [
      view.phase,
      view.stage,
      view.reading.tag,
      run?.staged.held,
      run?.staged.solo,
      run?.staged.bakeMs,
      run?.startMs,
      run?.staged.reservesActive
    ].join(' ')
    const isSame = fingerprint === this.#fingerprint
    this.#fingerprint = fingerprint
    this.view = view
    return !isSame
  }
}

interface SharedView extends PoolView {
  /** Call after new evidence and on every tick, since some results depend on the time. */
  invalidate(): void
}

/**
 * A pool view shared by all simulated nodes. The pool does not change within a tick, so fleet-wide
 * queries are computed once. Node-specific queries are passed through.
 */
function sharedView(pool: Pool): SharedView {
  const poolMembers = new Map<Bytes, PoolMember | null>()
  const results = new Map<string, { aggregate: Aggregate; verdict: MajorityVerdict }>()
  const reporters = new Map<string, readonly Reporter[]>()
  let members: readonly CensusMember[] | null = null
  let census: CensusEstimate | null = null
  const resultOf = (hex: string) =>
    cached(results, hex, () => ({ aggregate: pool.aggregate(hex), verdict: pool.verdicts(hex) }))
  return {
    invalidate() {
      results.clear()
      reporters.clear()
      members = null
      census = null
    },
    aggregate: (hex) => resultOf(hex).aggregate,
    verdicts: (hex, expired) => (expired ? pool.verdicts(hex, expired) : resultOf(hex).verdict),
    reporters: (hex) => cached(reporters, hex, () => pool.reporters(hex)),
    members: (nowMs) => (members ??= pool.members(nowMs)),
    census: (nowMs) => (census ??= pool.census(nowMs)),
    memberOf: (nodeKey) => cached(poolMembers, nodeKey, () => pool.memberOf(nodeKey)),
    // oxlint-disable-next-line upswell/no-mode-tests -- it is passed on, not tested
    isOpen: pool.isOpen,
    presence: pool.presence,
    rollout: pool.rollout.bind(pool),
    finalVerdicts: pool.finalVerdicts.bind(pool),
    tiers: pool.tiers.bind(pool),
    heldByWeight: pool.heldByWeight.bind(pool),
    isHeavy: pool.isHeavy.bind(pool),
    lacksReport: pool.lacksReport.bind(pool),
    lacksVerdict: pool.lacksVerdict.bind(pool),
    shadows: pool.shadows.bind(pool),
    lacksShadow: pool.lacksShadow.bind(pool),
    votes: pool.votes.bind(pool),
    endorsement: pool.endorsement.bind(pool),
    brakes: pool.brakes.bind(pool),
    attestations: pool.attestations.bind(pool),
    freshness: pool.freshness.bind(pool),
    claim: pool.claim.bind(pool)
  }
}
