import { toHex } from '../../core/base/bytes.ts'
import { HOUR, MINUTE } from '../../core/base/units.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { GossipNetwork } from '../gossip/gossip-network.ts'

/** How long beacons may be missing before the alarm and the search start. */
const overdueMs = HOUR
/** One full search: six steps of five minutes. */
const searchMs = 30 * MINUTE

type Beacons = Pick<PoolView, 'freshness' | 'claim'>

/** The alarm for overdue beacons, if any. A new node counts from when it began to listen. */
export function beaconAlarm(pool: Beacons, nowMs: number): 'STALE' | 'FROZEN' | null {
  const fresh = pool.freshness(nowMs)
  if (fresh.state === 'none' || fresh.state === 'fresh') return null
  if (fresh.state === 'frozen') return 'FROZEN'
  return nowMs - fresh.sinceMs >= overdueMs ? 'STALE' : null
}

/** Widens the peer search while beacons are overdue or name missing statements. */
export class SearchTrigger {
  readonly #pool: Beacons
  readonly #gossip: Pick<GossipNetwork, 'search'>
  #isSearching = false
  #minorityClaim: { readonly digest: string; readonly sinceMs: number } | null = null

  constructor(pool: Beacons, gossip: Pick<GossipNetwork, 'search'>) {
    this.#pool = pool
    this.#gossip = gossip
  }

  update(nowMs: number): void {
    const shouldSearch = beaconAlarm(this.#pool, nowMs) !== null || this.#hasOpenClaim(nowMs)
    if (shouldSearch !== this.#isSearching) this.#gossip.search(shouldSearch)
    this.#isSearching = shouldSearch
  }

  /** A majority's claim is searched for as long as it lasts, a minority's only once. */
  #hasOpenClaim(nowMs: number): boolean {
    const claim = this.#pool.claim(nowMs)
    if (claim === null) return false
    if (claim.majority) return true
    const digest = toHex(claim.digest)
    if (this.#minorityClaim?.digest !== digest) this.#minorityClaim = { digest, sinceMs: nowMs }
    return nowMs < this.#minorityClaim.sinceMs + searchMs
  }
}
