/** `rekey`, and the same step for other commands that change who may read releases. */
import type { Authority } from '../../../authority/authority.ts'
import { equal } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { escapeText, pluralize } from '../../../base/format-text.ts'
import { SECOND } from '../../../base/units.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { currentTrust } from '../../../publish/drafts/control.ts'
import { checkFileKind } from '../../../publish/drafts/request.ts'
import { wipeKey } from '../../../publish/keys/key-store.ts'
import type { PublisherNetworkOptions } from '../../../publish/network/publisher-peer.ts'
import { syncStatements } from '../../../publish/network/sync.ts'
import { syncUntil, withPeer } from '../../../publish/network/with-peer.ts'
import { unlistedInvites, writeKeyRecord } from '../../../publish/private/key-record.ts'
import { isPrivateNetwork } from '../../../publish/private/usable-record.ts'
import { requireAuthority } from '../../../publish/trust-store.ts'
import { readLineFile } from '../../../publish/z32-file.ts'
import { decodeInviteFile, type InviteFile } from '../../../records/signer-exchange.ts'
import { findInviteError } from '../../../trust/invites.ts'
import { revokedSlots } from '../../../trust/private/current-group.ts'
import type { TrustState } from '../../../trust/state/trust-state.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { createPublisherContext } from '../io.ts'
import { readNetworkOptions } from '../network-options.ts'
import { openRoleKey, selectRoleKey } from '../signing-helpers.ts'

const DELIVERY_MS = 10 * SECOND

export async function rekey(context: CommandContext): Promise<CommandResult> {
  const { flags, out } = context
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const trust = currentTrust(authority.trustState).body
  if (!isPrivateNetwork(authority.trustState)) {
    throw new OtaError('USAGE', `${escapeText(trust.name)} is not private`, {
      hint: 'make it so with: ota-publish trust propose --private'
    })
  }
  const added: InviteFile[] = []
  for (const path of context.args)
    added.push(await readLiveInvite(publisher, authority.trustState, path))
  const keyInfo = await selectRoleKey(context, publisher, trust, 'enrol')
  if (context.dryRun) return { data: { dryRun: true } }
  const network = flags.has('alone') ? null : await readNetworkOptions(context, publisher)
  const key = await openRoleKey(context, publisher, keyInfo)
  const { record, isRotated } = await shareKeyRecord(
    context,
    publisher,
    { authority, network },
    () => writeKeyRecord(publisher, authority, key, { added })
  ).finally(() => wipeKey(key))
  const [signers, invites] = [record.signers.length, record.invites.length]
  const data = { signers, invites, rotated: isRotated }
  const readers = `${pluralize(signers, 'signer')} and the nodes of ${pluralize(invites, 'invite')}`
  out.result('rekey', data, `${readers} can read releases${isRotated ? ', with a new key' : ''}`)
  for (const invite of await unlistedInvites(publisher, authority.trustState, record)) {
    out.warn(`the nodes of invite ${out.id(invite)} cannot: pass its file to rekey, or revoke it`)
  }
  return { data }
}

/** Runs `write` on the newest statements, and hands its record to a peer. Null stays offline. */
export async function shareKeyRecord<T>(
  context: CommandContext,
  publisher: PublisherContext,
  home: { readonly authority: Authority; readonly network: PublisherNetworkOptions | null },
  write: () => Promise<T>
): Promise<T> {
  if (home.network === null) return await write()
  return await withPeer(context, { publisher, ...home, feeds: false }, async (peer) => {
    const isSynced = await syncStatements(context, publisher, { peer, authority: home.authority })
    const result = await write()
    const isDone = (): boolean => peer.countSyncedPeers() > 0
    const request = { what: 'sending the key record', withinMs: DELIVERY_MS, isDone }
    if (isSynced) await syncUntil(context, { publisher, peer }, request)
    if (!isDone())
      context.out.warn('no peer has the new key record: nodes get it from "seed" or "release"')
    return result
  })
}

async function readLiveInvite(
  { disk }: PublisherContext,
  trustState: TrustState,
  path: string
): Promise<InviteFile> {
  const bytes = await readLineFile(disk, path)
  checkFileKind(bytes, 'invite', path)
  const file = decodeInviteFile(bytes)
  if (!equal(file.invite.network, trustState.network))
    throw new OtaError('WRONG_NETWORK', `${path} is an invite for another network`)
  const error = findInviteError(file)
  if (error !== null) throw new OtaError(error.code, `${path} cannot be used: ${error.message}`)
  if (revokedSlots(trustState, { ...file.invite, revoked: [] }, []) !== null) return file
  throw new OtaError('NOT_ELIGIBLE', `${path} is revoked, or its enroller has been removed`)
}
