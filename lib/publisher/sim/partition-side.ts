import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Tiers } from '../../core/evidence/stage-bands.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import type { Decision, RolloutView } from '../../core/rollout/decide/decision.ts'
import type { RolloutMemory } from '../../core/rollout/decide/memory.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Endorsement,
  Freshness
} from '../../core/evidence/roles/types.ts'
import type { ShadowSummary } from '../../core/evidence/preflight/shadow-results.ts'
import type { VoteTally } from '../../core/evidence/preflight/votes.ts'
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

type Run = RolloutMemory['runs'][string]

export interface PartitionSideDeps {
  readonly fleet: SimFleet
  readonly salt: Bytes
  readonly tiers: Tiers
}

/** The nodes that share one view of the evidence: the whole fleet, or one side of a partition. */
export class PartitionSide {
  readonly pool: Pool
  readonly shared: CachedPoolView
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
    this.shared = new CachedPoolView(this.pool)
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
      run?.held,
      run?.solo,
      run?.bakeMs,
      run?.startMs,
      run?.reservesActive
    ].join(' ')
    const isSame = fingerprint === this.#fingerprint
    this.#fingerprint = fingerprint
    this.view = view
    return !isSame
  }
}

/** The cached query results for one rollout. */
interface RolloutCache {
  readonly aggregate: Aggregate
  readonly reading: MajorityVerdict
  reporters: readonly Reporter[] | null
}

/**
 * A pool view shared by all simulated nodes. The pool does not change within a tick, so fleet-wide
 * queries are computed once. Node-specific queries are passed through.
 */
class CachedPoolView implements PoolView {
  readonly isOpen: boolean
  readonly presence: PoolView['presence']
  readonly #pool: Pool
  readonly #poolMembers = new Map<Bytes, PoolMember | null>()
  #caches = new Map<string, RolloutCache>()
  #members: readonly CensusMember[] | null = null
  #census: CensusEstimate | null = null

  constructor(pool: Pool) {
    this.#pool = pool
    this.isOpen = pool.isOpen
    this.presence = pool.presence
  }

  /** Call after new evidence and on every tick, since some results depend on the time. */
  invalidate(): void {
    this.#caches = new Map()
    this.#members = null
    this.#census = null
  }

  rollout(hex: string): Rollout | null {
    return this.#pool.rollout(hex)
  }

  aggregate(hex: string): Aggregate {
    return this.#cacheFor(hex).aggregate
  }

  reporters(hex: string): readonly Reporter[] {
    const cache = this.#cacheFor(hex)
    return (cache.reporters ??= this.#pool.reporters(hex))
  }

  verdicts(hex: string): MajorityVerdict {
    return this.#cacheFor(hex).reading
  }

  finalVerdicts(hex: string): ReturnType<PoolView['finalVerdicts']> {
    return this.#pool.finalVerdicts(hex)
  }

  members(nowMs: number): readonly CensusMember[] {
    return (this.#members ??= this.#pool.members(nowMs))
  }

  census(nowMs: number): CensusEstimate {
    return (this.#census ??= this.#pool.census(nowMs))
  }

  memberOf(nodeKey: Bytes): PoolMember | null {
    const cached = this.#poolMembers.get(nodeKey)
    if (cached !== undefined) return cached
    const member = this.#pool.memberOf(nodeKey)
    this.#poolMembers.set(nodeKey, member)
    return member
  }

  tiers(): Tiers {
    return this.#pool.tiers()
  }

  heldByWeight(hex: string): ReadonlyMap<string, number> {
    return this.#pool.heldByWeight(hex)
  }

  isHeavy(nodeKey: Bytes): boolean {
    return this.#pool.isHeavy(nodeKey)
  }

  lacksReport(...args: Parameters<PoolView['lacksReport']>): boolean {
    return this.#pool.lacksReport(...args)
  }

  lacksVerdict(...args: Parameters<PoolView['lacksVerdict']>): boolean {
    return this.#pool.lacksVerdict(...args)
  }

  shadows(hex: string): ShadowSummary {
    return this.#pool.shadows(hex)
  }

  lacksShadow(...args: Parameters<PoolView['lacksShadow']>): boolean {
    return this.#pool.lacksShadow(...args)
  }

  votes(hex: string): VoteTally | null {
    return this.#pool.votes(hex)
  }

  endorsement(hex: string, nowMs: number): Endorsement {
    return this.#pool.endorsement(hex, nowMs)
  }

  brakes(hex: string, nowMs: number): Brakes {
    return this.#pool.brakes(hex, nowMs)
  }

  attestations(...args: Parameters<PoolView['attestations']>): Attestations {
    return this.#pool.attestations(...args)
  }

  freshness(nowMs: number): Freshness {
    return this.#pool.freshness(nowMs)
  }

  claim(nowMs: number): WithholdingClaim | null {
    return this.#pool.claim(nowMs)
  }

  #cacheFor(hex: string): RolloutCache {
    const cached = this.#caches.get(hex)
    if (cached !== undefined) return cached
    const aggregate = this.#pool.aggregate(hex)
    const cache: RolloutCache = { aggregate, reading: this.#pool.verdicts(hex), reporters: null }
    this.#caches.set(hex, cache)
    return cache
  }
}
