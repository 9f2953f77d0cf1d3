/** `rekey`, and the same step for other commands that change who may read releases. */
import { equal } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { readerPairOf, type SigningKey } from '../../../publisher/keys/key-store.ts'
import { syncUntil } from '../../../publisher/network/peer-session.ts'
import { writeKeyRecord, type KeyChange } from '../../../publisher/private/key-record.ts'
import { isPrivateNetwork } from '../../../publisher/private/usable-record.ts'
import { warnOfKeyRecord } from '../../../publisher/private/record-warnings.ts'
import { requireAuthority, type PublisherHome } from '../../../publisher/trust-store.ts'
import { decodeInviteFile, type InviteFile } from '../../../core/records/signer-exchange.ts'
import { findInviteError } from '../../../core/trust/invites.ts'
import type { BoxPair } from '../../../core/trust/private/box.ts'
import { revokedSlots } from '../../../core/trust/private/current-group.ts'
import { heldRecords } from '../../../core/trust/private/held-records.ts'
import { wipe } from '../../../core/trust/secretbox.ts'
import { hasKey } from '../../../core/trust/state/quorum.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { lastTrustOf, withEnrolKey, type EnrolKey } from '../enrol-key.ts'
import { selectRoleKey } from '../signing-helpers.ts'
import { withSyncedView, type SyncedView } from '../synced-view.ts'
import { openHome } from '../home.ts'
import { readFileOfKind } from '../../../publisher/keys/card.ts'

const DELIVERY_MS = 10 * SECOND

export async function rekey(context: CommandContext): Promise<CommandResult> {
  const home = await openHome(context)
  const request = { subject: 'members', isOnline: !context.dryRun } as const
  return await withSyncedView(context, home, request, (view) => rekeyHome(context, home, view))
}

async function rekeyHome(
  context: CommandContext,
  home: PublisherHome,
  view: SyncedView
): Promise<CommandResult> {
  const { publisher, authority } = home
  const trust = currentTrust(authority.trustState).body
  if (!isPrivateNetwork(authority.trustState)) {
    throw new OtaError('USAGE', `${escapeText(trust.name)} is not private`, {
      hint: 'only members can install the releases of a private network; to make it one, which cannot be undone, run: ota-publish trust propose --private'
    })
  }
  const added: InviteFile[] = []
  for (const path of context.args)
    added.push(await readLiveInvite(publisher, authority.trustState, path))
  const keyInfo = await selectRoleKey(context, publisher, trust, 'enrol')
  if (context.dryRun)
    return { data: { dryRun: true }, message: 'would update who can read releases' }
  return await withEnrolKey(context, home, keyInfo, (key) =>
    publishKeyRecord(context, home, view, { ...key, added })
  )
}

/** Rekeys after a new trust with the keys that signed it, if one of them is an enrol key. */
export async function rekeyWith(
  context: CommandContext,
  publisher: PublisherContext,
  keys: readonly SigningKey[]
): Promise<void> {
  const authority = await requireAuthority(publisher)
  const { trustState } = authority
  const key = keys.find((one) => hasKey(currentTrust(trustState).body, 'enrol', one.key))
  if (key === undefined || heldRecords(trustState).length === 0) return
  const formerReaders: BoxPair[] = []
  try {
    for (const other of keys) {
      const trust = lastTrustOf(trustState, other.key)
      if (trust !== null) formerReaders.push(await readerPairOf(trust, other))
    }
    const home = { publisher, authority }
    const publish = (view: SyncedView | null): Promise<CommandResult> =>
      publishKeyRecord(context, home, view, { key, formerReaders })
    if (context.flags.has('alone')) await publish(null)
    else await withSyncedView(context, home, { subject: 'members', isOnline: true }, publish)
  } catch (error) {
    if (!isOtaError(error)) throw error
    context.out.warn(`${error.message}; an enroller must run: ota-publish rekey`)
  } finally {
    for (const { secret } of formerReaders) wipe(secret)
  }
}

async function publishKeyRecord(
  context: CommandContext,
  home: PublisherHome,
  view: SyncedView | null,
  { key, ...change }: EnrolKey & KeyChange
): Promise<CommandResult> {
  const { record, isRotated } = await writeKeyRecord(home.publisher, home.authority, key, change)
  if (view !== null) await sendKeyRecord(context, view)
  const [signers, invites] = [record.signers.length, record.invites.length]
  const data = { signers, invites, rotated: isRotated }
  const readers = `${pluralize(signers, 'signer')} and the nodes of ${pluralize(invites, 'invite')}`
  const text = `${readers} can read releases${isRotated ? ', with a new key' : ''}`
  context.out.result('rekey', data, text)
  await warnOfKeyRecord(context, home.publisher, home.authority.trustState)
  return { data }
}

/** Waits until a peer has the key record that was just written, unless the command is offline. */
export async function sendKeyRecord(
  context: CommandContext,
  { result, peer, session }: SyncedView
): Promise<void> {
  if (result === 'offline') return
  const isDone = (): boolean => peer.countSyncedPeers() > 0
  const request = { what: 'sending the key record', withinMs: DELIVERY_MS, isDone }
  if (result === 'synced') await syncUntil(context, session, request)
  if (!isDone())
    context.out.warn('no peer has the new key record: nodes get it from "seed" or "release"')
}

export async function readLiveInvite(
  { disk }: PublisherContext,
  trustState: TrustState,
  path: string
): Promise<InviteFile> {
  const file = decodeInviteFile(await readFileOfKind(disk, 'invite', path))
  if (!equal(file.invite.network, trustState.network))
    throw new OtaError('WRONG_NETWORK', `${path} is an invite for another network`)
  const error = findInviteError(file)
  if (error !== null) throw new OtaError(error.code, `${path} cannot be used: ${error.message}`)
  if (revokedSlots(trustState, { ...file.invite, revoked: [] }, []) !== null) return file
  throw new OtaError('NOT_ELIGIBLE', `${path} is revoked, or its enroller has been removed`)
}
