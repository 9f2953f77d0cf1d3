/**
 * Moves a node to another invite without giving it the secret invite file. A grant, encrypted to the node,
 * holds its certificate for one slot (place) of that invite, and the slot's decryption keys. The node can
 * thus still be revoked alone.
 */

import { equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { membershipBytesMax } from '../../base/limits.ts'
import type { Random } from '../../base/ports.ts'
import { KIB } from '../../base/units.ts'
import { decodeMembership, type Membership } from '../../records/authority/membership.ts'
import { encodeAndDecode, struct } from '../../records/codec/codec.ts'
import { blob, key } from '../../records/codec/primitives.ts'
import type { InviteFile } from '../../records/signer-exchange.ts'
import { claimSlot } from '../invites.ts'
import type { KeyPair } from '../keys.ts'
import { verifyMembership } from '../membership.ts'
import type { TrustState } from '../state/trust-state.ts'
import { boxKeyOf, boxPairOf, seal, unseal } from './box.ts'
import { decodeSlotKeys, deriveSlotKeys, encodeSlotKeys, type SlotKeys } from './key-tree.ts'

const [encodeGrant, decodeGrant] = encodeAndDecode(
  'grant',
  struct({ from: key, membership: blob(membershipBytesMax), slotKeys: blob(KIB) }),
  2 * KIB
)

export interface Move {
  readonly node: Bytes
  /** The key of the invite that the node leaves. */
  readonly from: Bytes
  /** Its slot in the new invite. */
  readonly slot: number
}

export function sealGrant(
  file: InviteFile,
  { node, from, slot }: Move,
  { random, nowMs }: { readonly random: Random; readonly nowMs: number }
): Bytes {
  const membership = claimSlot(file, random, { pair: { key: node }, slot, nowMs })
  const slotKeys = encodeSlotKeys(deriveSlotKeys(file, slot))
  return seal(encodeGrant({ from, membership, slotKeys }), boxKeyOf(node))
}

interface Receiver {
  readonly pair: KeyPair
  /** The membership that the node has now. */
  readonly own: Membership | null
  readonly trustState: TrustState
  readonly nowMs: number
}

/** Throws unless the grant makes this node a member. A grant that was already applied opens again. */
export function openGrant(
  sealed: Bytes,
  { pair, own, trustState, nowMs }: Receiver
): { readonly membership: Membership; readonly slotKeys: SlotKeys } {
  const bytes = unseal(sealed, boxPairOf(pair))
  if (bytes === null) throw new OtaError('NO_KEY', 'the request is encrypted for another node')
  const grant = decodeGrant(bytes)
  const membership = decodeMembership(grant.membership)
  const { node, invite, slot } = membership.certificate
  const slotKeys = decodeSlotKeys(grant.slotKeys)
  if (!equal(node, pair.key) || slotKeys?.slot !== slot || !equal(slotKeys.invite, invite))
    throw new OtaError('BAD_KEY', 'the membership or its keys are not for this node')
  // This keeps a repeated request from undoing a later move.
  if (own === null || ![grant.from, invite].some((one) => equal(one, own.certificate.invite)))
    throw new OtaError('NOT_ELIGIBLE', 'it uses another invite')
  const verdict = verifyMembership(trustState, membership, nowMs)
  if (verdict.tag === 'refused') throw new OtaError(verdict.code, verdict.message)
  return { membership, slotKeys }
}
