/** Warns of invites that cannot read releases, that a removed key can use, or that fill the key record. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { escapeText, pluralize, listFirst } from '../../core/base/format-text.ts'
import { recordBytesMax } from '../../core/records/authority/key-record.ts'
import {
  currentGroup,
  listedInvites,
  type Revocation
} from '../../core/trust/private/current-group.ts'
import { exposedInvites } from '../../core/trust/private/exposed-invites.ts'
import { heldRecords } from '../../core/trust/private/held-records.ts'
import { cover } from '../../core/trust/private/key-tree.ts'
import { rootlessInvitesMax } from '../../core/trust/private/next-record.ts'
import { isInviteOf, keptInvitesOf, revokedSlotsOf } from '../../core/trust/revocations.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { currentTrust } from '../drafts/control.ts'
import { listIssuedInvites } from '../drafts/invite.ts'
import { isPrivateNetwork } from './usable-record.ts'

type Out = Pick<Operation, 'out'>

const shownMax = 8
const warnedShare = 0.6

export const replaceInviteSteps = 'run "ota-publish revoke OLD --move-to new.invite"'

export function nameInvites({ out }: Out, invites: readonly { readonly invite: Bytes }[]): string {
  const ids = invites.map(({ invite }) => out.id(invite))
  return `${invites.length === 1 ? 'invite' : 'invites'} ${listFirst(ids, shownMax)}`
}

export async function warnOfKeyRecord(
  operation: Out,
  publisher: PublisherContext,
  trustState: TrustState
): Promise<void> {
  if (!isPrivateNetwork(trustState)) return
  const unlisted = await unlistedInvites(publisher, trustState)
  if (unlisted.length > 0) {
    operation.out.warn(
      `the nodes of ${nameInvites(operation, unlisted)} cannot read releases: pass each invite's file to "ota-publish rekey", or revoke it`,
      ['rekey']
    )
  }
  warnOfExposure(operation, trustState)
  warnOfRecordSize(operation, trustState)
}

export function warnOfExposure(operation: Out, trustState: TrustState): void {
  const exposed = exposedInvites(trustState)
  const [first] = exposed
  if (first === undefined) return
  operation.out.warn(
    `the removed key "${escapeText(first.holder)}" can read new releases until you replace ${nameInvites(operation, exposed)}: ${replaceInviteSteps}`
  )
}

/** `planned` are revocations that are about to be signed. */
export function warnOfRecordSize(
  operation: Out,
  trustState: TrustState,
  planned: readonly Revocation[] = []
): void {
  const enrollers = roleMembers(currentTrust(trustState).body, 'enrol').length
  const entries = listedInvites(trustState, planned).map(({ invite, slots, revoked }) => {
    const boxes = cover(slots, revoked).length
    return { invite, revoked, bytes: 80 + 32 * enrollers + 2 * revoked.length + 48 * boxes }
  })
  const beyondCovers = 48 * Math.min(entries.length, rootlessInvitesMax)
  const share = entries.reduce((sum, { bytes }) => sum + bytes, beyondCovers) / recordBytesMax
  const [largest] = entries.toSorted((a, b) => b.bytes - a.bytes)
  if (share < warnedShare || largest === undefined) return
  const state =
    share < 1
      ? `the key record is ${Math.floor(100 * share)} % full, and a full one blocks releases`
      : 'the key record overflows, which blocks releases'
  const remedy =
    largest.bytes > recordBytesMax / 10
      ? `replace ${nameInvites(operation, [largest])}, which has ${pluralize(largest.revoked.length, 'revoked slot')}: ota-publish revoke ${operation.out.id(largest.invite)} --move-to new.invite`
      : 'revoke the invites that are no longer used, as with "ota-publish revoke --departed 7d"'
  operation.out.warn(`${state}: ${remedy}`)
}

/** Kept invites and those from this home that have not ended, but that the record leaves out. */
async function unlistedInvites(
  publisher: PublisherContext,
  trustState: TrustState
): Promise<readonly { readonly invite: Bytes }[]> {
  const current = currentGroup(trustState)
  if (current.tag === 'stale') return []
  const trust = currentTrust(trustState).body
  const recorded = heldRecords(trustState).flatMap(({ read }) => read()?.invites ?? [])
  const known = [...current.record.invites, ...recorded.filter((one) => !isInviteOf(trust, one))]
  const issued = await listIssuedInvites(publisher, trustState.network)
  return [...keptInvitesOf(trust), ...issued].filter(
    ({ invite }, index, all) =>
      !known.some((other) => equal(other.invite, invite)) &&
      revokedSlotsOf(trustState, invite) !== null &&
      all.findIndex((other) => equal(other.invite, invite)) === index
  )
}
