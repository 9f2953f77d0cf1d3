/** Asks again about a release whose turn has come, since a rollout can stop during a download. */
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

/** Why a release that was due must now wait, having lost its ground or a condition; or null. */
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
  // Such a rollout does not wait for a download to be used, and failures may have blocked it since.
  if (input.pool.rollout(toHex(id))?.rules.isIntermittent === true) blocking.push('place', 'gate')
  const unmet = decision.conditions.find(
    (entry) => entry.ok === false && blocking.includes(entry.id)
  )
  return unmet?.text ?? null
}

type Offer = DecideInput['self']['offer']

/** The offer of `release`, which keeps its time if it is the same as before. */
export function nextOffer(before: Offer, release: Bytes | null, nowMs: number): Offer {
  if (release === null) return undefined
  return before !== undefined && equal(before.release, release)
    ? before
    : { release, sinceMs: nowMs }
}
