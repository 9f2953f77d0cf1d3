import { toHex, type Bytes } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { admittedReleases } from '../../trust/state/release-order.ts'
import { expectedDuration } from '../plan/duration.ts'

export interface CompletionInput {
  readonly trustState: TrustState
  readonly pool: Pick<PoolView, 'verdicts' | 'isOpen' | 'aggregate'>
  readonly nowMs: number
}

/**
 * The channel's newest release that the fleet has completed, based on published verdicts. A node on
 * an older release is behind; one waiting for its turn in a rollout is not.
 */
export function newestCompleted(input: CompletionInput, channel: string): CompletedRelease | null {
  const { trustState, pool } = input
  const isCompleted = (known: KnownRelease): boolean =>
    pool.verdicts(toHex(known.id)).tag === 'completed' || isPresumedCompleted(input, known)
  const found = admittedReleases(trustState, channel).find(isCompleted)
  return found === undefined
    ? null
    : { release: found.id, epoch: found.body.epoch, seq: found.body.seq }
}

export interface CompletedRelease {
  readonly release: Bytes
  readonly epoch: number
  readonly seq: number
}

/**
 * Open networks have no verdicts: assume completion a week after the earliest end, unless the
 * only known results are failures.
 */
export function isPresumedCompleted(
  { pool, nowMs }: CompletionInput,
  { id, body }: KnownRelease
): boolean {
  if (!pool.isOpen) return false
  const endMs = body.head.issuedMs + expectedDuration(body.policy).withoutTrafficMs
  if (nowMs < endMs + 7 * DAY) return false
  const { done, failed } = pool.aggregate(toHex(id))
  return failed === 0 || done > failed
}
