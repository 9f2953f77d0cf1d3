/**
 * Finds the invites through which a removed enroller (holder of a key that issues invites) can still decrypt
 * private releases. Key records, which distribute the decryption key, give each enroller the secret key tree
 * of every invite. So an invite is exposed if it existed under a trust (list of keys) that listed that
 * enroller.
 */

import { equal, type Bytes } from '../../base/bytes.ts'
import { rotatedKeysOf } from '../../records/authority/trust-extensions.ts'
import { issueVersionsOf } from '../../records/authority/key-record.ts'
import { hasKey, roleMembers } from '../state/quorum.ts'
import type { TrustState } from '../state/trust-state.ts'
import { listedInvites } from './current-group.ts'
import { heldRecords } from './held-records.ts'

export interface ExposedInvite {
  readonly invite: Bytes
  /** The label of the newest former enroller. */
  readonly holder: string
}

/** Every enroller is given the tree of every invite, whoever signed it. */
export function exposedInvites(trustState: TrustState): readonly ExposedInvite[] {
  const former = newestFormerEnroller(trustState)
  if (former === null) return []
  const versionOf = issueVersions(trustState)
  const firstListed = (enrol: Bytes): number =>
    trustState.trusts.find(({ body }) => hasKey(body, 'enrol', enrol))?.body.version ?? 0
  return listedInvites(trustState)
    .filter(({ slots, revoked }) => revoked.length < slots)
    .filter(({ invite, enrol }) => (versionOf(invite) || firstListed(enrol)) <= former.version)
    .map(({ invite }) => ({ invite, holder: former.label }))
}

/**
 * Returns a function that gives the oldest trust under which an invite existed, or 0 if no record
 * states one. `stated` is the version in its file.
 */
export function issueVersions(trustState: TrustState): (invite: Bytes, stated?: number) => number {
  const records = heldRecords(trustState).flatMap(({ head, read }) => {
    const record = read()
    return record === null ? [] : [{ head, record, versions: issueVersionsOf(record) }]
  })
  return (invite, stated = 0) => {
    const listings = records.flatMap(({ head, record, versions }) => {
      const index = record.invites.findIndex((entry) => equal(entry.invite, invite))
      return index < 0 ? [] : [{ listed: head.trustVersion, issued: versions[index] ?? 0 }]
    })
    const known = [stated, ...listings.map(({ issued }) => issued)].filter((issued) => issued > 0)
    return known.length === 0 ? 0 : Math.min(...known, ...listings.map(({ listed }) => listed))
  }
}

/** The last enroller to be removed, and the last trust that listed it. Planned key rotations do not count. */
function newestFormerEnroller({
  trust,
  trusts
}: TrustState): { readonly label: string; readonly version: number } | null {
  if (trust === null) return null
  const planned = rotatedKeysOf(trust.body).filter(({ isPlanned }) => isPlanned)
  const isFormer = (key: Bytes): boolean =>
    !hasKey(trust.body, 'enrol', key) && !planned.some(({ enrol }) => equal(enrol, key))
  for (const { body } of trusts.toReversed()) {
    const member = roleMembers(body, 'enrol').find(({ key }) => isFormer(key))
    if (member !== undefined) return { label: member.label, version: body.version }
  }
  return null
}
