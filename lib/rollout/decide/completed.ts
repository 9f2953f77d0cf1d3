import { toHex, type Bytes } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import type { PoolView } from '../../crowd/pool-view.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { KnownRelease } from '../../trust/belief/known.ts'
import { admittedReleases } from '../../trust/belief/order.ts'
import { leastMs } from '../plan/policy.ts'

export interface Seen {
  readonly believed: Believed
  readonly pool: Pick<PoolView, 'verdicts' | 'isOpen'>
  readonly nowMs: number
}

/**
 * The newest release of a channel that the fleet has completed, by the word of others alone: who
 * runs an older one is behind. While a release is on its way nobody is behind for waiting.
 */
export function newestCompleted(seen: Seen, channel: string): CompletedRelease | null {
  const { believed, pool, nowMs } = seen
  const isCompleted = (known: KnownRelease): boolean =>
    pool.verdicts(toHex(known.id)).tag === 'completed' || (pool.isOpen && isOld(known, nowMs))
  const found = admittedReleases(believed, channel).find(isCompleted)
  return found === undefined
    ? null
    : { release: found.id, epoch: found.body.epoch, seq: found.body.seq }
}

export interface CompletedRelease {
  readonly release: Bytes
  readonly epoch: number
  readonly seq: number
}

/** Open membership has no verdicts: issue date, least time of the plan, and a week (S46). */
export function isOld({ body }: KnownRelease, nowMs: number): boolean {
  return nowMs >= body.head.issuedMs + leastMs(body.policy) + 7 * DAY
}
