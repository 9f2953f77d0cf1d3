/**
 * Validates an invite file, and uses its secret to sign a certificate that gives a node one of the invite's
 * slots. That makes the node a member. An enrol key is a key that may issue invites.
 */

import { equal, type Bytes } from '../base/bytes.ts'
import { DelegatingError, OtaError } from '../base/errors.ts'
import type { Random } from '../base/ports.ts'
import { encodeCertificate, encodeMembership } from '../records/authority/membership.ts'
import type { InviteFile } from '../records/signer-exchange.ts'
import { keyPairFromSeed, sign, verify, type KeyPair } from './keys.ts'
import type { MembershipRefusal } from './membership.ts'
import { wipe } from './secretbox.ts'

/**
 * Checks an invite's signature and that its secret matches its key; returns null if both are valid.
 * The caller checks network and expiry.
 */
export function findInviteError({ invite, seed }: InviteFile): MembershipRefusal | null {
  if (!verify(invite.canonical, invite.signature, invite.enrol)) {
    return { tag: 'refused', code: 'BAD_SIGNATURE', message: 'no enrol key signed the invite' }
  }
  const pair = keyPairFromSeed(seed)
  const matches = equal(pair.key, invite.invite)
  wipe(pair.secret)
  if (matches) return null
  return { tag: 'refused', code: 'BAD_KEY', message: 'its secret does not match its key' }
}

/**
 * Checks that a node can enrol with this invite now. Throws `BAD_SIGNATURE` if it was modified,
 * `BAD_KEY` if its secret does not match, `USAGE` if the slot is out of range, and `NOT_ELIGIBLE`
 * if it has expired.
 */
export function checkInvite(
  file: InviteFile,
  { slot, nowMs }: { readonly slot: number | null; readonly nowMs: number }
): void {
  const error = findInviteError(file)
  if (error !== null) {
    throw new OtaError(error.code, `the invite cannot be used: ${error.message}`, {
      hint: 'ask for the file again: it may have been truncated or modified in transit'
    })
  }
  const { slots, notAfterMs } = file.invite
  if (slot !== null && !(Number.isInteger(slot) && slot >= 0 && slot < slots)) {
    throw new OtaError('USAGE', `slot ${slot} is outside the invite, which has ${slots}`, {
      hint: `choose a slot from 0 to ${slots - 1}`
    })
  }
  if (notAfterMs === 0 || nowMs <= notAfterMs) return
  throw new DelegatingError('NOT_ELIGIBLE', 'the invite has expired', {
    hint: 'ask for a new one: ota-publish invite',
    forOthers: ['invite'],
    facts: { notAfterMs }
  })
}

/**
 * Claims the given slot, or a random one. Machine images that share an invite must assign slots
 * explicitly to avoid collisions. Throws the same errors as `checkInvite`.
 */
export function claimSlot(
  file: InviteFile,
  random: Random,
  options: {
    readonly pair: Pick<KeyPair, 'key'>
    readonly slot: number | null
    readonly nowMs: number
  }
): Bytes {
  checkInvite(file, options)
  const slot = options.slot ?? Math.floor(random.next() * file.invite.slots)
  const { invite, seed } = file
  const canonical = encodeCertificate({
    network: invite.network,
    invite: invite.invite,
    slot,
    node: options.pair.key,
    issuedMs: Math.max(options.nowMs, invite.issuedMs)
  })
  const certificate = { canonical, signature: sign(canonical, keyPairFromSeed(seed)) }
  return encodeMembership(invite, certificate).wire
}
