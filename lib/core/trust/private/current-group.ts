/**
 * Decides whether the group key, to which private releases are encrypted, is still safe to use. A key record
 * gives its secret to the signers and to each invite's slots (one per node). The key is stale if a removed
 * signer or revoked node can read it, or if the newest record leaves out a valid invite.
 */

import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { keptRevocationsOf } from '../../records/authority/trust-extensions.ts'
import type { InviteEntry, KeyRecord } from '../../records/authority/key-record.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { isInviteOf, keptInvitesOf, revokedSlotsOf } from '../revocations.ts'
import { roleMembers } from '../state/quorum.ts'
import type { TrustState } from '../state/trust-state.ts'
import { heldRecords, type HeldRecord } from './held-records.ts'
import { readerKeys, readerRoles } from './readers.ts'
import { needsRoot } from './record-boxes.ts'

/** No slots means the whole invite. */
export interface Revocation {
  readonly invite: Bytes
  readonly slots: readonly number[]
}

export type CurrentGroup =
  | { readonly tag: 'usable'; readonly author: Bytes; readonly record: KeyRecord }
  | { readonly tag: 'stale'; readonly reason: string }

/** `planned` are revocations that are about to be published. */
export function currentGroup(
  trustState: TrustState,
  planned: readonly Revocation[] = []
): CurrentGroup {
  const [newest, ...older] = heldRecords(trustState).filter(({ isInForce }) => isInForce)
  if (newest === undefined) return stale('the network has no key record')
  const record = newest.read()
  if (record === null) return stale('the newest key record is incomplete or invalid')
  if (hasLostReader(trustState, newest)) return stale('a removed signer can read the current key')
  for (const entry of record.invites) {
    const revoked = revokedSlots(trustState, entry, planned)
    if (revoked === null || revoked.length > entry.revoked.length)
      return stale('a revoked node can read the current key')
  }
  const listed = new Set(record.invites.map(({ invite }) => toHex(invite)))
  const isMissing = (entry: InviteEntry): boolean =>
    !listed.has(toHex(entry.invite)) && revokedSlots(trustState, entry, planned) !== null
  if (older.some((other) => other.read()?.invites.some(isMissing)))
    return stale('the newest key record lacks an invite')
  const rootless = rootlessInvites(older)
  if (record.invites.some((entry) => needsRoot(entry) && rootless.has(toHex(entry.invite))))
    return stale('an older version wrote the newest key record, and newer nodes cannot read it')
  return { tag: 'usable', author: newest.author, record }
}

/** The hex keys of the invites whose nodes may have erased the root of the invite's key tree. */
export function rootlessInvites(records: readonly HeldRecord[]): ReadonlySet<string> {
  const entries = records.flatMap(({ read }) => read()?.invites ?? [])
  return new Set(entries.filter((entry) => !needsRoot(entry)).map(({ invite }) => toHex(invite)))
}

/** The slots that the entry or a revocation excludes; null if the whole invite has ended. */
export function revokedSlots(
  trustState: TrustState,
  entry: Omit<InviteEntry, 'boxes'>,
  planned: readonly Revocation[]
): readonly number[] | null {
  if (trustState.trust === null || !isInviteOf(trustState.trust.body, entry)) return null
  const revoked = revokedSlotsOf(trustState, entry.invite)
  const matching = planned.filter(({ invite }) => equal(invite, entry.invite))
  if (revoked === null || matching.some(({ slots }) => slots.length === 0)) return null
  const slots = new Set([...entry.revoked, ...revoked, ...matching.flatMap((one) => one.slots)])
  return [...slots].filter((slot) => slot < entry.slots)
}

/**
 * The invites that the next record must list, with every slot that a record or revocation excludes.
 * A record that is no longer in force contributes only the invites that the trust keeps, and
 * nothing if a trust has dropped its author's revocations.
 */
export function listedInvites(
  trustState: TrustState,
  planned: readonly Revocation[] = []
): readonly Omit<InviteEntry, 'boxes'>[] {
  const kept = new Set(keptInvitesOf(trustState.trust?.body).map(({ invite }) => toHex(invite)))
  const merged = new Map<string, Omit<InviteEntry, 'boxes'>>()
  const dropped = trustState.trusts.flatMap(({ body }) => keptRevocationsOf(body).dropped)
  const held = heldRecords(trustState).filter(
    ({ author, isInForce }) => isInForce || !dropped.some((key) => equal(key, author))
  )
  for (const { isInForce, read } of held.toSorted((a, b) => +b.isInForce - +a.isInForce)) {
    for (const entry of read()?.invites ?? []) {
      const name = toHex(entry.invite)
      if (!isInForce && !kept.has(name)) continue
      const { invite, enrol, slots, revoked: earlier } = merged.get(name) ?? entry
      const listed = { invite, enrol, slots, revoked: [...earlier, ...entry.revoked] }
      const revoked = revokedSlots(trustState, listed, planned)
      if (revoked !== null) merged.set(name, { ...listed, revoked })
    }
  }
  return [...merged.values()]
}

/** A signer who came and went may have been given the key by a record that no longer counts. */
function hasLostReader({ trust, trusts }: TrustState, { head }: HeldRecord): boolean {
  if (trust === null || !trusts.some(({ id }) => equal(id, head.trustId))) return true
  const current = new Set(privileges(trust.body))
  return trusts.some(
    ({ body }) =>
      body.version >= head.trustVersion && privileges(body).some((name) => !current.has(name))
  )
}

function privileges(trust: Trust): readonly string[] {
  return [
    ...readerKeys(trust, readerRoles).map((key) => `read ${toHex(key)}`),
    ...roleMembers(trust, 'enrol').map(({ key }) => `enrol ${toHex(key)}`)
  ]
}

function stale(reason: string): CurrentGroup {
  return { tag: 'stale', reason }
}
