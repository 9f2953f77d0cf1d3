/** Builds the unsigned statement that revokes an invite, or some of its slots (one for each node). */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import {
  revokedClaimsExtension,
  revokedClaimsMax,
  type SlotClaim
} from '../../core/records/authority/revoked-claims.ts'
import { repeatTag } from '../../core/records/authority/trust-extensions.ts'
import { revokedSlotsOf } from '../../core/trust/revocations.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { createDraft, type Draft } from './request.ts'
import { currentTrust, statementHead } from './control.ts'
import {
  inServiceExtension,
  type NamedOutcomes
} from '../../core/records/authority/release-extensions.ts'

/** Maximum slots per statement. */
export const slotsMax = 256
/** More revokes than these are published only in merged form. */
export const singleRevokesMax = 256

export interface RevokeTarget {
  /** Key of the invite. */
  readonly invite: Bytes
  /** Empty revokes the whole invite. */
  readonly slots: readonly number[]
  /** The certificates of the revoked nodes for slots that other nodes keep. */
  readonly claims?: readonly SlotClaim[]
  /** These outcomes may rest on the verdicts of the revoked nodes. */
  readonly inService?: NamedOutcomes
}

/**
 * Drafts a revocation for one enrol key to sign. Throws `USAGE` in an open network or for too many
 * slots, and `NOTHING_TO_DO` if already revoked. With `signer`, only that key's revokes count.
 */
export function draftRevoke(
  trustState: TrustState,
  target: RevokeTarget,
  nowMs: number,
  signer: Bytes | null = null
): Draft {
  const trust = currentTrust(trustState)
  if (trust.body.membership === 'open') {
    throw new OtaError('USAGE', `${trust.body.name} is open: there are no invites to revoke`)
  }
  if (target.slots.length > slotsMax) {
    throw new OtaError('USAGE', `too many slots: ${target.slots.length}, at most ${slotsMax}`, {
      hint: 'revoke the whole invite, or revoke the slots in batches'
    })
  }
  const { claims = [] } = target
  if (claims.length > revokedClaimsMax) {
    throw new OtaError(
      'USAGE',
      `too many shared slots: ${claims.length}, at most ${revokedClaimsMax}`,
      {
        hint: 'revoke the nodes in batches'
      }
    )
  }
  // A script may still repeat by hand what the removal of a key has repeated.
  const earlier = trustState.revokes
    .filter(({ body }) => !body.ext.some(({ tag }) => tag === repeatTag))
    .filter(({ signers }) => signer === null || signers.some((key) => equal(key, signer)))
  if (isRevoked(earlier, target)) {
    const subject = target.slots.length === 0 ? 'it' : `slot ${target.slots.join(', ')} of it`
    throw new OtaError(
      'NOTHING_TO_DO',
      `invite ${toShortZ32(target.invite)}: ${subject} is revoked`
    )
  }
  const revoke = {
    head: statementHead(trust, nowMs),
    invite: target.invite,
    slots: [...new Set(target.slots)],
    ext: [...inServiceExtension(target.inService), ...revokedClaimsExtension(claims)]
  }
  return createDraft(trustState.network, { tag: 'revoke', revoke })
}

function isRevoked(revokes: TrustState['revokes'], { invite, slots }: RevokeTarget): boolean {
  const known = revokedSlotsOf({ revokes, trust: null }, invite)
  if (known === null) return true
  const revoked = new Set(known)
  return slots.length > 0 && slots.every((slot) => revoked.has(slot))
}
