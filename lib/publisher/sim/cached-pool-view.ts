import type { Bytes } from '../../core/base/bytes.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Endorsement,
  Freshness
} from '../../core/evidence/roles/types.ts'
import type { Tiers } from '../../core/evidence/stage-bands.ts'
import type { ShadowSummary } from '../../core/evidence/preflight/shadow-results.ts'
import type { VoteTally } from '../../core/evidence/preflight/votes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import type { CensusEstimate } from '../../core/evidence/census/census-store.ts'
import type { CensusMember } from '../../core/evidence/census/census-set.ts'
import type { Aggregate } from '../../core/evidence/reports/aggregator.ts'
import type { Reporter } from '../../core/evidence/reports/reporter.ts'
import type { PoolSeat } from '../../core/evidence/membership/pool-seat.ts'
import type { MajorityVerdict } from '../../core/evidence/reports/verdict-set.ts'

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
export class CachedPoolView implements PoolView {
  readonly isOpen: boolean
  readonly presence: PoolView['presence']
  readonly #pool: Pool
  readonly #seats = new Map<Bytes, PoolSeat | null>()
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

  seatOf(nodeKey: Bytes): PoolSeat | null {
    const cached = this.#seats.get(nodeKey)
    if (cached !== undefined) return cached
    const seat = this.#pool.seatOf(nodeKey)
    this.#seats.set(nodeKey, seat)
    return seat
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
