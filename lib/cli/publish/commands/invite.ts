import { extname } from 'node:path'
import type { Bytes } from '../../../core/base/bytes.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import {
  makeInvite,
  parseLabel,
  readInvite,
  refuseExisting,
  writeInvite,
  type InviteOptions
} from '../../../publisher/drafts/invite.ts'
import { warnOfRecordSize } from '../../../publisher/private/record-warnings.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  addressesOf,
  type InviteAddresses
} from '../../../core/records/authority/invite-addresses.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { withEnrolKey, type EnrolKey } from '../enrol-key.ts'
import { selectRoleKey } from '../signing-helpers.ts'
import { wroteMessage } from '../io.ts'
import { addressesForInvite, resolveSettings } from '../../../publisher/network/settings.ts'
import { readAddressFlags } from '../network-options.ts'
import type { Authority } from '../../../core/authority/authority.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { withSyncedView, type SyncedView } from '../synced-view.ts'
import { sendKeyRecord } from './rekey.ts'
import { isPrivateNetwork } from '../../../publisher/private/usable-record.ts'
import { decodeInviteFile } from '../../../core/records/signer-exchange.ts'
import { openHome } from '../home.ts'
import { checkChannel } from '../../../publisher/operations/channel-defaults.ts'
import { OtaError } from '../../../core/base/errors.ts'

/** `invite`: writes an invite signed by one enrol key. The file is a secret. */
export async function invite(context: CommandContext): Promise<CommandResult> {
  const home = await openHome(context)
  const { trustState } = home.authority
  // Before the first release, the key record can travel with it.
  const isOnline = !context.dryRun && isPrivateNetwork(trustState) && trustState.releases.length > 0
  // The addresses in the flags are for the invite's nodes, and may be out of this machine's reach.
  const request = { subject: 'members', isOnline, ignoresFlags: true } as const
  return await withSyncedView(context, home, request, (view) => inviteFrom(context, home, view))
}

async function inviteFrom(
  context: CommandContext,
  home: PublisherHome,
  view: SyncedView
): Promise<CommandResult> {
  const { flags } = context
  const { publisher, authority } = home
  const { trustState } = authority
  const slots = flags.count('slots', 1, 65_535) ?? 1
  const weight = flags.count('weight', 1, 65_535) ?? 1
  const labels = flags.list('label').map(parseLabel)
  const untilMs = flags.duration('until')
  const nowMs = publisher.clock.wallMs()
  const path = flags.text('output') ?? `${currentTrust(trustState).body.name}.invite`
  const count = flags.count('count', 1, 1_000)
  const paths = count === null ? [path] : numberedPaths(path, count)
  const data = { slots, invite: paths[0], ...(count !== null && { invites: paths }) }
  if (context.dryRun) return { data, message: `would write ${paths.join(', ')}` }
  const notAfterMs = untilMs === null ? 0 : nowMs + untilMs
  const mayVote = flags.has('vote')
  const settings = await resolveSettings(publisher, readAddressFlags(context), null)
  const addresses = flags.has('no-addresses')
    ? undefined
    : await addressesForInvite(publisher, settings)
  const channels = [...new Set(flags.commaList('env').map(checkChannel))]
  if (channels.length > 0 && !isPrivateNetwork(trustState))
    throw new OtaError('USAGE', '--env needs a private network, since only that has variables')
  const options = { channels, slots, labels, notAfterMs, nowMs, mayVote, weight, addresses }
  const keyInfo = await selectRoleKey(context, publisher, currentTrust(trustState).body, 'enrol')
  await withEnrolKey(context, home, keyInfo, (key) =>
    issueInvites(context, publisher, paths, { ...key, options, authority })
  )
  if (isPrivateNetwork(authority.trustState)) await sendKeyRecord(context, view)
  return { data }
}

/** `web.invite` gives `web-1.invite`, `web-2.invite` and so on. */
function numberedPaths(path: string, count: number): readonly string[] {
  const suffix = extname(path)
  const stem = path.slice(0, path.length - suffix.length)
  return Array.from({ length: count }, (_, index) => `${stem}-${index + 1}${suffix}`)
}

/** Signs an invite for each path, writes it there and describes it. */
export async function issueInvites(
  context: CommandContext,
  publisher: PublisherContext,
  paths: readonly string[],
  request: EnrolKey & { readonly options: InviteOptions; readonly authority: Authority }
): Promise<void> {
  const { out } = context
  const { authority, key, formerReaders } = request
  const files = new Map<string, Bytes>()
  for (const path of paths) {
    files.set(path, await makeInvite(publisher, authority.trustState, request))
    await refuseExisting(publisher, path)
  }
  // The record comes first: without it the invite's nodes could not read any release.
  if (isPrivateNetwork(authority.trustState)) {
    const { writeKeyRecord } = await import('../../../publisher/private/key-record.ts')
    const added = [...files.values()].map((file) => decodeInviteFile(file))
    await writeKeyRecord(publisher, authority, key, { added, formerReaders })
    warnOfRecordSize(context, authority.trustState)
  }
  for (const [path, file] of files) await writeInvite(publisher, path, file)
  const [path = ''] = paths
  const addresses = addressesOf(await readInvite(publisher.disk, path))
  const { slots, mayVote = false, weight = 1, addresses: wanted = null } = request.options
  const rights = mayVote ? ', each with a vote' : ''
  const weightText = weight === 1 ? '' : `, each of weight ${weight}`
  const { channels = [] } = request.options
  const limit = channels.length === 0 ? '' : `, for the variables of ${channels.join(', ')} only`
  const summary = `${pluralize(slots, 'slot')}${weightText}${rights}${limit}`
  const power = isPrivateNetwork(authority.trustState) ? 'join and read releases' : 'join'
  for (const one of paths) {
    const text = `${wroteMessage(context, one)}  ${summary}; anyone with this file can ${power}`
    out.result('invite', { slots, invite: one, peers: addresses?.peers }, text)
  }
  const omitted = listAddresses(wanted).filter((one) => !listAddresses(addresses).includes(one))
  if (omitted.length > 0) {
    const remedy = 'give them to nodes with --peers or --bootstrap'
    out.warn(`the invite has no room for ${omitted.join(', ')}: ${remedy}`)
  }
  if (addresses === null) return
  const hosts = addresses.peers.map((peer) => peer.replace(/#.*/, ''))
  if (hosts.length > 0) out.note(`its nodes connect to ${hosts.join(', ')}`)
  else if (addresses.bootstrap?.length === 0) {
    out.warn('the invite names no peer and no DHT: pass --peers, or --advertise with --port')
  }
}

function listAddresses(addresses: InviteAddresses | null): readonly string[] {
  return [...(addresses?.peers ?? []), ...(addresses?.bootstrap ?? [])]
}
