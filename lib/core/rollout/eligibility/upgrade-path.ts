/** Checks a policy's constraints on the release and schema that a node upgrades from. */
import { equal, type Bytes } from '../../base/bytes.ts'
import type { Policy, Waypoint } from '../../records/authority/policy.ts'
import { dataFormatOf } from '../../records/authority/data-format.ts'
import type { Release } from '../../records/authority/release.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { findHeldRelease } from '../../trust/state/derive-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { CheckOutcome } from '../state/check-outcome.ts'

/** Begins the text of a requirement that quotes nothing of the machine, and so may be published. */
export const schemaMismatchPrefix = 'requires state schema'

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
 * Whether the release may accept data of the `current` schema, going by its statement alone. An older
 * publisher lists only source schemas, so a higher one may be the release's own.
 */
export function canMigrateSchema(release: Release, current: number | null = null): boolean {
  const { schemas } = release.policy.targeting.requires
  if (current === null || schemas.includes(current)) return true
  const own = dataFormatOf(release)?.schema
  return own === undefined ? current > Math.max(...schemas) : current === own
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
  const { trustState, running } = origin
  const current = running === null ? null : findHeldRelease(trustState, running)
  const deadEnd = deadends.find(({ release }) => running !== null && equal(release, running))
  const missed = missedBarrier(origin, policy)
  const isAllowed = isInRange(policy, current?.body ?? null)
  const text =
    missed !== null
      ? `${toShortZ32(missed.release)} must be installed first${reasonSuffix(missed.reason)}`
      : isAllowed
        ? 'no barrier'
        : 'the running release is outside the allowed `from` range'
  return {
    barrier: { ok: missed === null && isAllowed, text },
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
