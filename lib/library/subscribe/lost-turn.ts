/**
 * A program downloads a release once its turn (permission to install) has come, but the rollout can stop
 * meanwhile. These functions check against the latest decision whether the release may still be started.
 */

import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { findLostGround } from '../../core/rollout/decide/turn.ts'
import type { ConditionId, Decision } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import { permission } from '../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'

export interface Decided {
  readonly input: DecideInput
  readonly decision: Decision
}

/** Whether the fleet or the signers stopped a release, or its signatures are no longer valid. */
export function isWithdrawn({ input, decision }: Decided, release: string): boolean {
  const id = fromZ32(release)
  const known = findStoredRelease(input.trustState, id)
  if (known === null) return true
  const { have, need } = permission(input.trustState, known)
  return have < need || decision.halted.some((other) => equal(other, id))
}

/** Why a release that was due must now wait, or null. Its ground is the reason for which it was allowed. */
export function findObstacle({ input, decision }: Decided, release: string): string | null {
  const id = fromZ32(release)
  const lost = findLostGround({ ...input, memory: decision.memory }, id)
  if (lost !== null || decision.about === null || !equal(decision.about, id)) return lost
  const blocking: ConditionId[] = [
    'floor',
    'pause',
    'brake',
    'attestations',
    'equal',
    'requirements'
  ]
  // A rollout for programs that are rarely online goes on without this one, and may have been blocked since.
  if (input.pool.rollout(toHex(id))?.rules.isIntermittent === true) blocking.push('place', 'gate')
  const unmet = decision.conditions.find(
    (entry) => entry.ok === false && blocking.includes(entry.id)
  )
  return unmet?.text ?? null
}

type Offer = DecideInput['self']['offer']

/** Records since when the program has been offered `release`. The time is kept if the release is the same. */
export function nextOffer(before: Offer, release: Bytes | null, nowMs: number): Offer {
  if (release === null) return undefined
  return before !== undefined && equal(before.release, release)
    ? before
    : { release, sinceMs: nowMs }
}
