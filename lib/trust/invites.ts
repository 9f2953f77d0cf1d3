import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Dice } from '../base/ports.ts'
import { encodeCertificate, encodeMembership } from '../records/authority/membership.ts'
import type { InviteFile } from '../records/people.ts'
import { keyPairFromSeed, sign, verify, type KeyPair } from './keys.ts'
import type { NoSeat } from './membership.ts'
import { wipe } from './secretbox.ts'

/**
 * What is wrong with an invite by itself: another key signed it, or its secret is another's.
 * Whether it is of this network, and still runs, is for the caller.
 */
export function inviteFault({ invite, seed }: InviteFile): NoSeat | null {
  if (!verify(invite.canonical, invite.signature, invite.enrol)) {
    return { tag: 'refused', code: 'BAD_SIGNATURE', message: 'no enrol key signed the invite' }
  }
  const pair = keyPairFromSeed(seed)
  const fits = equal(pair.key, invite.invite)
  wipe(pair.secret)
  if (fits) return null
  return { tag: 'refused', code: 'BAD_KEY', message: 'its secret is not that of its key' }
}

/**
 * Whether a node may be made from this invite now. Throws `BAD_SIGNATURE` for one that was changed,
 * `BAD_KEY` for one whose secret is another's, `USAGE` for a slot it does not have, `NOT_ELIGIBLE`
 * for one that is over.
 */
export function checkInvite(
  file: InviteFile,
  { slot, nowMs }: { readonly slot: number | null; readonly nowMs: number }
): void {
  const fault = inviteFault(file)
  if (fault !== null) {
    throw new OtaError(fault.code, `the invite cannot be used: ${fault.message}`, {
      hint: 'ask for the file again: it may have been cut or changed on the way'
    })
  }
  const { slots, notAfterMs } = file.invite
  if (slot !== null && !(Number.isInteger(slot) && slot >= 0 && slot < slots)) {
    throw new OtaError('USAGE', `slot ${slot} is outside the invite, which has ${slots}`, {
      hint: `take one from 0 to ${slots - 1}`
    })
  }
  if (notAfterMs === 0 || nowMs <= notAfterMs) return
  throw new OtaError('NOT_ELIGIBLE', 'the invite is over', {
    hint: 'ask for a new one: ota-publish invite',
    facts: { notAfterMs }
  })
}

/**
 * A new node takes the slot it was told, or one by dice: images of one invite must number their
 * nodes. Throws what `checkInvite` throws.
 */
export function claimSlot(
  file: InviteFile,
  dice: Dice,
  it: { readonly pair: KeyPair; readonly slot: number | null; readonly nowMs: number }
): Bytes {
  checkInvite(file, it)
  const slot = it.slot ?? Math.floor(dice.next() * file.invite.slots)
  return takeSlot(file, { ...it, slot })
}

/** A node takes a slot: invite and certificate as they travel. `nowMs` is the node's clock. */
function takeSlot(
  { invite, seed }: InviteFile,
  it: { readonly pair: KeyPair; readonly slot: number; readonly nowMs: number }
): Bytes {
  const canonical = encodeCertificate({
    network: invite.network,
    invite: invite.invite,
    slot: it.slot,
    node: it.pair.key,
    issuedMs: Math.max(it.nowMs, invite.issuedMs)
  })
  const certificate = { canonical, signature: sign(canonical, keyPairFromSeed(seed)) }
  return encodeMembership(invite, certificate).wire
}
