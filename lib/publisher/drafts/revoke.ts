import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import {
  revokedClaimsExtension,
  revokedClaimsMax,
  type SlotClaim
} from '../../core/records/authority/revoked-claims.ts'
import { keptInvitesOf, revokedSlotsOf } from '../../core/trust/revocations.ts'
import { countSigners, hasKey, hasQuorum, roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { createDraft, type Draft } from './request.ts'
import { currentTrust, statementHead } from './control.ts'
import {
  inServiceExtension,
  type NamedOutcomes
} from '../../core/records/authority/in-service-extension.ts'
import { isMerged } from '../../core/trust/merged-revokes.ts'

/** Maximum slots per statement. */
const SLOTS_MAX = 256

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
  if (target.slots.length > SLOTS_MAX) {
    throw new OtaError('USAGE', `too many slots: ${target.slots.length}, at most ${SLOTS_MAX}`, {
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
  const earlier = trustState.revokes.filter(
    ({ signers }) => signer === null || signers.some((key) => equal(key, signer))
  )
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

/** The arguments of `revoke` for the revocations that end because `next` removes their key. */
export function lapsingRevokes({ revokes, trusts }: TrustState, next: Trust): readonly string[] {
  const lasting = revokes.filter((revoke) => hasQuorum(countSigners(next, 'enrol', revoke)))
  const kept = keptInvitesOf(next)
  const isCarried = ({ invite, slots }: RevokeTarget): boolean => {
    const revoked = kept.find((entry) => equal(entry.invite, invite))?.revoked ?? []
    return slots.length > 0 && slots.every((slot) => revoked.includes(slot))
  }
  // If no enrol key that could have signed an invite remains, it ends unless the trust keeps it.
  const hasEnroller = keepsEnroller(trusts, next)
  const hasEnded = ({ invite, slots }: RevokeTarget): boolean =>
    slots.length === 0 && !hasEnroller && !kept.some((entry) => equal(entry.invite, invite))
  const isLapsing = (target: RevokeTarget): boolean =>
    !isRevoked(lasting, target) && !isCarried(target) && !hasEnded(target)
  const lapsing = revokes.filter(({ body }) => !isMerged(body) && isLapsing(body))
  const args = lapsing.flatMap(({ body: { invite, slots } }) =>
    slots.length === 0 ? [toZ32(invite)] : slots.map((slot) => `${toZ32(invite)}:${slot}`)
  )
  return [...new Set(args)]
}

/** The merged revokes that another enrol key must sign too. They cannot be repeated by name. */
export function lapsingMergedRevokes(
  { revokes, trusts }: TrustState,
  next: Trust
): readonly Bytes[] {
  if (!keepsEnroller(trusts, next)) return []
  return revokes
    .filter((revoke) => isMerged(revoke.body) && !hasQuorum(countSigners(next, 'enrol', revoke)))
    .map(({ id }) => id)
}

function keepsEnroller(trusts: TrustState['trusts'], next: Trust): boolean {
  return trusts.some(({ body }) =>
    roleMembers(body, 'enrol').some(({ key }) => hasKey(next, 'enrol', key))
  )
}

function isRevoked(revokes: TrustState['revokes'], { invite, slots }: RevokeTarget): boolean {
  const known = revokedSlotsOf({ revokes, trust: null }, invite)
  if (known === null) return true
  const revoked = new Set(known)
  return slots.length > 0 && slots.every((slot) => revoked.has(slot))
}
