/** Verifies records that need no quorum: cards, invites, memberships and evidence. */
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import type { Code } from '../../../core/base/error-codes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { decodeMembership } from '../../../core/records/authority/membership.ts'
import type { RoleName } from '../../../core/records/authority/roles.ts'
import { decodeEvidence } from '../../../core/records/evidence/envelope.ts'
import type { Evidence } from '../../../core/records/evidence/types.ts'
import {
  cardCanonical,
  decodeCard,
  decodeInviteFile,
  type InviteFile
} from '../../../core/records/signer-exchange.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { isInviteOf } from '../../../core/trust/revocations.ts'
import { roleMembers } from '../../../core/trust/state/quorum.ts'
import { statementId } from '../../../core/trust/ids.ts'
import { findInviteError } from '../../../core/trust/invites.ts'
import { verify } from '../../../core/trust/keys.ts'
import { verifyMembership } from '../../../core/trust/membership.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import { verifyEvidence } from '../../../core/trust/sign.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import type { InputRecord } from './read-records.ts'
import type { VerificationRow } from './result-row.ts'

type CheckResult = Pick<VerificationRow, 'what' | 'code' | 'reason'> &
  Partial<Pick<VerificationRow, 'id' | 'signers' | 'hint'>>

/** Returns no rows for statements and answers, which `verifyRecords` handles. */
export function verifySingleSigner(
  record: InputRecord,
  trustState: TrustState | null
): readonly VerificationRow[] {
  if (record.tag === 'statement' || record.tag === 'answer') return []
  const { source } = record
  const result =
    record.tag === 'unreadable' ? unreadableResult(record) : checkRecord(record, trustState)
  const have = result.code === null ? 1 : 0
  const verdict = result.code === null ? 'admitted' : 'refused'
  return [{ source, verdict, have, need: 1, id: null, signers: [], hint: null, ...result }]
}

function unreadableResult({
  code,
  message,
  hint
}: Extract<InputRecord, { readonly tag: 'unreadable' }>): CheckResult {
  return { what: 'file', code, reason: message, hint }
}

type DecodableRecord = Exclude<InputRecord, { readonly tag: 'answer' | 'unreadable' }>

function checkRecord({ tag, bytes }: DecodableRecord, trustState: TrustState | null): CheckResult {
  try {
    if (tag === 'card') return checkCard(bytes)
    if (tag === 'invite') return checkInviteFile(decodeInviteFile(bytes), trustState)
    if (tag === 'membership') return checkMembership(bytes, trustState)
    return checkEvidence(bytes, trustState)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { what: tag, code: error.code, reason: error.message }
  }
}

function checkCard(bytes: Bytes): CheckResult {
  const card = decodeCard(bytes)
  const what = `card of "${escapeText(card.label)}"`
  if (!verify(cardCanonical(card), card.signature, card.key)) {
    return { what, code: 'BAD_SIGNATURE', reason: 'the card is not signed by its key' }
  }
  return { what, code: null, reason: `signed by key ${toShortZ32(card.key)}`, id: card.key }
}

/**
 * Checks the enrol key's signature and that the seed matches the invite's key. Given a trust state,
 * also checks that the invite is valid in that network.
 */
function checkInviteFile(file: InviteFile, trustState: TrustState | null): CheckResult {
  const { invite } = file
  const what = `invite for ${invite.slots} slots`
  const id = invite.invite
  const error = findInviteError(file)
  if (error !== null) return { what, id, code: error.code, reason: error.message }
  const rejection = trustState === null ? null : checkInviteAgainstTrust(invite, trustState)
  if (rejection !== null) return { what, id, ...rejection }
  const signers = trustState?.trust ? signerLabels(trustState, 'enrol', invite.enrol) : []
  return { what, id, code: null, reason: 'signed by an enrol key', signers }
}

function checkInviteAgainstTrust(
  { network, enrol, invite }: InviteFile['invite'],
  { network: expectedNetwork, trust, revokes }: TrustState
): { readonly code: Code; readonly reason: string } | null {
  if (!equal(network, expectedNetwork)) {
    return { code: 'WRONG_NETWORK', reason: 'the invite belongs to another network' }
  }
  if (trust !== null && !isInviteOf(trust.body, { invite, enrol })) {
    return { code: 'NOT_ELIGIBLE', reason: 'not signed by an enrol key of the current trust' }
  }
  const isRevoked = revokes.some(
    ({ body }) => equal(body.invite, invite) && body.slots.length === 0
  )
  return isRevoked ? { code: 'NOT_ELIGIBLE', reason: 'the invite is revoked' } : null
}

function checkMembership(bytes: Bytes, trustState: TrustState | null): CheckResult {
  const membership = decodeMembership(bytes)
  const { slot, node, issuedMs } = membership.certificate
  const what = `certificate of slot ${slot}`
  if (trustState === null) return { what, id: node, ...noTrust }
  const seat = verifyMembership(trustState, membership, issuedMs)
  if (seat.tag === 'refused') return { what, id: node, code: seat.code, reason: seat.message }
  return { what, id: node, code: null, reason: `node ${toShortZ32(node)} holds slot ${slot}` }
}

/** The role required to sign each kind of evidence. */
const roles: Partial<Record<Evidence['body']['tag'], RoleName>> = {
  attest: 'build',
  brake: 'brake',
  beacon: 'beacon'
}

function checkEvidence(bytes: Bytes, trustState: TrustState | null): CheckResult {
  if (trustState === null) return { what: 'evidence', ...noTrust }
  const evidence = decodeEvidence(bytes, trustState.network)
  const { body, signer, canonical } = evidence
  const what = body.tag
  const id = statementId(canonical)
  if (!verifyEvidence(evidence)) {
    return { what, id, code: 'BAD_SIGNATURE', reason: 'the signature does not verify' }
  }
  const role = roles[body.tag]
  if (role === undefined) return { what, id, code: null, reason: 'signed by its node' }
  const signers = signerLabels(trustState, role, signer)
  if (signers.length === 0) {
    const reason = `key ${toShortZ32(signer)} does not have role ${role}`
    return { what, id, code: 'BAD_KEY', reason }
  }
  return { what, id, code: null, reason: `signed by a key with role ${role}`, signers }
}

const noTrust = {
  code: 'TRUST_GAP',
  reason: 'no trust is available to verify the signer',
  hint: 'pass --network JOIN, --home DIR, or a folder that also contains the trusts'
} as const

function signerLabels({ trust }: TrustState, role: RoleName, key: Bytes): readonly string[] {
  const members = trust === null ? [] : roleMembers(trust.body, role)
  return members.filter((member) => equal(member.key, key)).map(({ label }) => label)
}

/** Returns a key's label in any known trust, or null. */
export function findKeyLabel(trustState: TrustState | null, key: Bytes): string | null {
  const trusts = [...(trustState?.held.values() ?? [])].flatMap(({ parsed }) =>
    parsed.tag === 'trust' ? [parsed.known.body] : []
  )
  for (const { roles: all } of trusts.toReversed()) {
    const found = all.flatMap(({ members }) => members).find((member) => equal(member.key, key))
    if (found !== undefined) return found.label
  }
  return null
}
