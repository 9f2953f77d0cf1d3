/** Checks a policy's constraints on the release and schema that a node upgrades from. */
import { equal, type Bytes } from '../../base/bytes.ts'
import type { Policy, Waypoint } from '../../records/authority/policy.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { findHeldRelease } from '../../trust/state/derive-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { CheckOutcome } from '../state/check-outcome.ts'

export interface UpgradeOrigin {
  readonly trustState: TrustState
  readonly running: Bytes | null
}

/** The barrier release that must be installed first, or null. */
export function missedBarrier(
  { trustState, running }: UpgradeOrigin,
  { targeting }: Policy
): Waypoint | null {
  const current = running === null ? null : findHeldRelease(trustState, running)
  if (current === null) return null
  const missed = targeting.barriers.find(({ release }) => {
    const barrier = findHeldRelease(trustState, release)
    return barrier === null || compareOrder(current.body, barrier.body) < 0
  })
  return missed ?? null
}

/**
 * Whether state of the `current` schema may be migratable, going by the policy alone. The policy
 * lists only source schemas, so a higher one may be the release's own.
 */
export function canMigrateSchema({ targeting }: Policy, current: number | null): boolean {
  const { schemas } = targeting.requires
  if (current === null || schemas.length === 0) return true
  return schemas.includes(current) || current > Math.max(...schemas)
}

/** Checks barriers, dead ends and the `from` range against the running release. */
export function checkUpgradePath(
  origin: UpgradeOrigin,
  policy: Policy
): Record<'barrier' | 'dead-end', CheckOutcome> {
  const { deadends, from } = policy.targeting
  const { trustState, running } = origin
  const current = running === null ? null : findHeldRelease(trustState, running)
  const deadEnd = deadends.find(({ release }) => running !== null && equal(release, running))
  const missed = missedBarrier(origin, policy)
  const isInRange =
    from === null ||
    (current !== null &&
      compareOrder(current.body, from.min) >= 0 &&
      compareOrder(current.body, from.max) <= 0)
  const text =
    missed !== null
      ? `${toShortZ32(missed.release)} must be installed first${reasonSuffix(missed.reason)}`
      : isInRange
        ? 'no barrier'
        : 'the running release is outside the allowed `from` range'
  return {
    barrier: { ok: missed === null && isInRange, text },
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
