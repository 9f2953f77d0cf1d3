/** Tells who can read a channel's variables, and what someone who loses access has known. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { channelKeysOf } from '../../core/records/authority/key-record.ts'
import { limitedInvites } from '../../core/trust/private/channel-boxes.ts'
import { listedInvites } from '../../core/trust/private/current-group.ts'
import { heldRecords } from '../../core/trust/private/held-records.ts'
import { rootlessInvitesMax } from '../../core/trust/private/next-record.ts'
import { needsRoot } from '../../core/trust/private/record-boxes.ts'
import { signerRoles } from '../../core/trust/private/readers.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { changeRef, changesByChannel } from '../../core/trust/state/variable-changes.ts'

export interface Readers {
  readonly signers: readonly string[]
  readonly invites: readonly Bytes[]
  /** The invites that are limited to other channels. */
  readonly excluded: readonly Bytes[]
}

/** Null if this home has no key record that says so. */
export function readersOf(trustState: TrustState, channel: string): Readers | null {
  const record = heldRecords(trustState)
    .find(({ isInForce }) => isInForce)
    ?.read()
  const keys = record && channelKeysOf(record)
  const trust = trustState.trust?.body
  if (!record || !keys || trust === undefined) return null
  const live = listedInvites(trustState)
  const invites = record.invites
    .map(({ invite }, index) => ({ invite, channels: keys.invites[index]?.channels ?? [] }))
    .filter(({ invite }) => live.some((one) => equal(one.invite, invite)))
  const others = invites.filter(
    ({ channels }) => channels.length > 0 && !channels.includes(channel)
  )
  const labels = signerRoles.flatMap((role) => roleMembers(trust, role).map(({ label }) => label))
  return {
    signers: [...new Set(labels)].toSorted(),
    invites: invites.filter((one) => !others.includes(one)).map(({ invite }) => invite),
    excluded: others.map(({ invite }) => invite)
  }
}

/** Whether the nodes of other channels keep this channel's key only because the key record is old. */
export function awaitsRekey(trustState: TrustState, channel: string): boolean {
  const record = heldRecords(trustState).find(({ isInForce }) => isInForce)
  const { invites = [] } = record?.read() ?? {}
  const hasOthers = trustState.releases.some(({ body }) => body.channel !== channel)
  return hasOthers && invites.length <= rootlessInvitesMax && invites.some(needsRoot)
}

/** By channel, the names whose values these invites could read. Null stands for a signer. */
export function exposedNames(
  trustState: TrustState,
  invites: readonly Bytes[] | null
): ReadonlyMap<string, readonly string[]> {
  const limited = limitedInvites(heldRecords(trustState).flatMap(({ read }) => read() ?? []))
  const isExposed = (channel: string): boolean =>
    invites?.some((invite) => limited.get(toHex(invite))?.includes(channel) ?? true) ?? true
  const exposed = [...changesByChannel(trustState)].map(([channel, { changes, verdicts }]) => {
    const names = new Set<string>()
    for (const known of isExposed(channel) ? changes : []) {
      for (const { name, action } of known.body.edits) {
        if (action !== 'unset') names.add(name)
        else if (verdicts.get(changeRef(known)) === 'passed') names.delete(name)
      }
    }
    return [channel, [...names].toSorted()] as const
  })
  return new Map(exposed.filter(([, names]) => names.length > 0))
}
