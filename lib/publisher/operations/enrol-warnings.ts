import { equal } from '../../core/base/bytes.ts'
import { escapeText, pluralize } from '../../core/base/format-text.ts'
import { keptRevocationsOf, rotatedKeysOf } from '../../core/records/authority/trust-extensions.ts'
import type { Member } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { listedInvites } from '../../core/trust/private/current-group.ts'
import { isInviteOf } from '../../core/trust/revocations.ts'
import { hasKey, roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { contentOf, countOf, without, withoutRevokesOf } from '../drafts/kept-revocations.ts'
import type { Operation } from '../context.ts'
import { nameInvites, replaceInviteSteps } from '../private/record-warnings.ts'
import { isPrivateNetwork } from '../private/usable-record.ts'

type Out = Pick<Operation, 'out'>

/** Says what the removal of an enrol key does to invites and revocations. */
export function warnOfEnrolChanges(operation: Out, trustState: TrustState, next: Trust): void {
  const before = trustState.trust?.body
  if (before === undefined || next.version <= before.version) return
  const removed = roleMembers(before, 'enrol').filter(({ key }) => !hasKey(next, 'enrol', key))
  for (const member of removed) {
    warnOfEndedInvites(operation, trustState, next, member)
    if (isPrivateNetwork(trustState)) warnOfReading(operation, trustState, next, member)
    warnOfRevocations(operation, trustState, next, member)
  }
}

function warnOfRevocations(
  { out }: Out,
  trustState: TrustState,
  next: Trust,
  member: Member
): void {
  const own = trustState.revokes.filter(({ signers }) =>
    signers.some((key) => equal(key, member.key))
  )
  const others = withoutRevokesOf(trustState, [member.key]).revokes
  const revoked = without(
    contentOf(own.map(({ body }) => body)),
    contentOf(others.map(({ body }) => body))
  )
  if (countOf(revoked) === 0) return
  const what = `${pluralize(countOf(revoked), 'revocation')} by "${escapeText(member.label)}"`
  if (keptRevocationsOf(next).dropped.some((key) => equal(key, member.key)))
    out.warn(
      `this trust ends ${what}, so those nodes and invites are valid again: to keep one, another enroller first runs: ota-publish revoke INVITE:SLOT --key OTHER`,
      ['revoke']
    )
  else
    (out.warnOnStderr ?? out.warn).call(
      out,
      `${what} will stay in force; if a thief has signed any, draft the trust with --drop-revocations`
    )
}

function warnOfEndedInvites(
  operation: Out,
  trustState: TrustState,
  next: Trust,
  { key, label }: Member
): void {
  const { out } = operation
  const kept = rotatedKeysOf(next).find(({ enrol }) => equal(enrol, key))?.invites ?? []
  const fate = next.access === 'members' ? 'are disconnected' : 'do not count in rollouts'
  const effect = isPrivateNetwork(trustState) ? `${fate}, and get no new release,` : fate
  const ending = listedInvites(trustState).filter(
    (entry) => equal(entry.enrol, key) && !isInviteOf(next, entry)
  )
  // Another home may have issued invites that are unknown here.
  const other = kept.length > 0 ? 'with any other invite of' : 'invited by'
  const which = ending.length > 0 ? `of ${nameInvites(operation, ending)} by` : other
  out.warn(`nodes ${which} ${escapeText(label)} ${effect} until they join with a new invite`)
}

function warnOfReading(operation: Out, trustState: TrustState, next: Trust, member: Member): void {
  const { out } = operation
  const label = escapeText(member.label)
  const lasting = listedInvites(trustState).filter((entry) => isInviteOf(next, entry))
  const rotated = rotatedKeysOf(next).find(({ enrol }) => equal(enrol, member.key))
  if (lasting.length > 0) {
    const invites = nameInvites(operation, lasting)
    out.warn(
      rotated?.isPlanned === true
        ? `the old key "${label}" can read later releases through ${invites}: destroy every copy of it after the rekey`
        : `the removed key "${label}" can read later releases until you replace ${invites}: ${replaceInviteSteps}${rotated === undefined ? '' : '; if it is not lost or stolen, rotate with --planned instead'}`
    )
  }
  const hasEarlier = roleMembers(next, 'enrol').some(({ key }) =>
    trustState.trust === null ? false : hasKey(trustState.trust.body, 'enrol', key)
  )
  if (hasEarlier || trustState.releases.length + lasting.length === 0) return
  out.warn(
    `invites and earlier releases stay readable only if the next "ota-publish rekey" has this home and the key "${label}", or the invite files`
  )
}
