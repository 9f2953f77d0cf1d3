/** Checks a policy's constraints on the release and schema that a node upgrades from. */
import { equal, type Bytes } from '../../base/bytes.ts'
import type { Policy, Waypoint } from '../../records/authority/policy.ts'
import { readsSchema, schemaReaderOf } from '../../records/authority/data-format.ts'
import type { Release } from '../../records/authority/release.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { findHeldRelease } from '../../trust/state/derive-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { result, type CheckOutcome } from '../state/check-outcome.ts'
import { counterpartIn } from './version-step.ts'

export interface UpgradeOrigin {
  readonly trustState: TrustState
  readonly running: Bytes | null
  /** The channel of the policy's release. */
  readonly channel: string
}

/** What runs, as a release of the channel. `older`: it is from another channel, and precedes them all. */
function positionOf({
  trustState,
  running,
  channel
}: UpgradeOrigin): KnownRelease | 'older' | null {
  const own = running && findHeldRelease(trustState, running)
  return own && (counterpartIn(trustState, own, channel) ?? 'older')
}

/** The barrier release that must be installed first, or null. */
export function missedBarrier(origin: UpgradeOrigin, { targeting }: Policy): Waypoint | null {
  const current = targeting.barriers.length === 0 ? null : positionOf(origin)
  if (current === null) return null
  const missed = targeting.barriers.find(({ release }) => {
    const barrier = findHeldRelease(origin.trustState, release)
    return barrier === null || current === 'older' || compareOrder(current.body, barrier.body) < 0
  })
  return missed ?? null
}

/** Where the statement does not tell, the node downloads the release and asks its `ota.json`. */
export function canMigrateSchema(release: Release, current: number | null = null): boolean {
  return current === null || readsSchema(schemaReaderOf(release), current) !== false
}

/** Whether the plan's `from` range admits a node on this release, or on none. */
export function isInRange({ targeting: { from } }: Policy, current: Release | null): boolean {
  if (from === null) return true
  return (
    current !== null && compareOrder(current, from.min) >= 0 && compareOrder(current, from.max) <= 0
  )
}

/** Checks barriers, dead ends and the `from` range against the running release. */
export function checkUpgradePath(
  origin: UpgradeOrigin,
  policy: Policy
): Record<'barrier' | 'dead-end', CheckOutcome> {
  const { deadends } = policy.targeting
  const { running } = origin
  const current = policy.targeting.from === null ? null : positionOf(origin)
  const deadEnd = deadends.find(({ release }) => running !== null && equal(release, running))
  const missed = missedBarrier(origin, policy)
  const isAllowed = current !== 'older' && isInRange(policy, current?.body ?? null)
  const text =
    missed !== null
      ? `${toShortZ32(missed.release)} must be installed first${reasonSuffix(missed.reason)}`
      : isAllowed
        ? 'no barrier'
        : 'the running release is outside the allowed `from` range'
  return {
    barrier: result(missed === null && isAllowed, text, missed === null ? 'range' : undefined),
    'dead-end': {
      ok: deadEnd === undefined,
      text:
        deadEnd === undefined
          ? 'no dead end'
          : `the running release is a dead end${reasonSuffix(deadEnd.reason)}`
    }
  }
}

function reasonSuffix(reason: string): string {
  return reason === '' ? '' : `: ${reason}`
}
