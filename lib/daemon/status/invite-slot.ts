/**
 * Says for a node's status whether it counts as a member. An invite has numbered slots, and each node that
 * joins claims one. A slot that two nodes claim is `doubled`.
 */

import { equal } from '../../core/base/bytes.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import type { Identity } from '../../net/replica/identity.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { verifyMembership } from '../../core/trust/membership.ts'
import { exposedInvites } from '../../core/trust/private/exposed-invites.ts'
import { toZ32 } from '../../core/trust/z32.ts'

/** The invite slot named in this node's certificate. */
export interface SlotView {
  readonly slot: number
  /** Key of the invite, z32. */
  readonly invite: string
  /** `waiting`: not yet known. `refused`: revoked, or signed by a retired enrol key. */
  readonly state: 'held' | 'doubled' | 'refused' | 'waiting'
  readonly reason: string
  /** Whether a refusal is about this slot alone. */
  readonly isRevoked?: boolean
  /** Files on this machine with an invite that can claim another slot. */
  readonly inviteFiles?: readonly string[]
  /** Set if the holder of a removed key for issuing invites can decrypt private releases through this one. */
  readonly exposed?: true
}

/**
 * Reports whether this node is counted in its slot. Two nodes that claim one slot, such as clones
 * of an image, are both excluded. Each learns of that only when the other's claim arrives from a peer.
 */
export function inviteSlotStatus(
  { pair, membership }: Pick<Identity, 'pair' | 'membership'>,
  { trustState, pool }: { readonly trustState: TrustState; readonly pool: Pick<Pool, PoolMethods> },
  nowMs: number
): SlotView | null {
  if (membership === null) return null
  const decoded = decodeMembership(membership)
  const { slot, invite } = decoded.certificate
  const isExposed = exposedInvites(trustState).some((one) => equal(one.invite, invite))
  const base = { slot, invite: toZ32(invite), ...(isExposed && { exposed: true as const }) }
  if (trustState.trust === null)
    return { ...base, state: 'waiting', reason: 'no trust received yet' }
  const verified = verifyMembership(trustState, decoded, nowMs)
  if (verified.tag === 'refused') {
    const { message: reason, isRevoked = false } = verified
    return { ...base, state: 'refused', reason, isRevoked }
  }
  if (pool.memberOf(pair.key) !== null) return { ...base, state: 'held', reason: '' }
  if (pool.doubledSlots() > 0) return { ...base, state: 'doubled', reason: 'two nodes claim it' }
  return { ...base, state: 'waiting', reason: 'not yet announced to a peer' }
}

/** Whether the slot is another node's or revoked, so that another slot of the invite would do. */
export function isSlotTaken({ state, isRevoked }: SlotView): boolean {
  if (state !== 'refused') return state === 'doubled'
  return isRevoked === true
}

type PoolMethods = 'memberOf' | 'doubledSlots'
