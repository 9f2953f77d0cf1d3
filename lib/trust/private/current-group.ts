/** Decides whether the newest key record may still be used to encrypt a release. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import type { InviteEntry, KeyRecord } from '../../records/authority/key-record.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { hasKey, roleMembers } from '../state/quorum.ts'
import type { TrustState } from '../state/trust-state.ts'
import { heldRecords, type HeldRecord } from './held-records.ts'
import { readerKeys, readerRoles } from './readers.ts'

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
  return { tag: 'usable', author: newest.author, record }
}

/** The slots that the entry or a revocation excludes; null if the whole invite has ended. */
export function revokedSlots(
  { trust, revokes }: TrustState,
  entry: Omit<InviteEntry, 'boxes'>,
  planned: readonly Revocation[]
): readonly number[] | null {
  if (trust === null || !hasKey(trust.body, 'enrol', entry.enrol)) return null
  const all = [...revokes.map(({ body }) => body), ...planned]
  const matching = all.filter(({ invite }) => equal(invite, entry.invite))
  if (matching.some(({ slots }) => slots.length === 0)) return null
  const slots = new Set([...entry.revoked, ...matching.flatMap((revocation) => revocation.slots)])
  return [...slots].filter((slot) => slot < entry.slots)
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
