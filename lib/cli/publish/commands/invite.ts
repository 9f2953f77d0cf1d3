import { currentTrust } from '../../../publish/drafts/control.ts'
import {
  makeInvite,
  parseLabel,
  readInvite,
  writeInvite,
  type InviteOptions
} from '../../../publish/drafts/invite.ts'
import { wipeKey, type SigningKey } from '../../../publish/keys/key-store.ts'
import type { PublisherContext } from '../../../publish/context.ts'
import { addressesOf, type InviteAddresses } from '../../../records/authority/invite-addresses.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize } from '../../../base/format-text.ts'
import { selectRoleKey, openRoleKey } from '../signing-helpers.ts'
import { requireAuthority } from '../../../publish/trust-store.ts'
import { createPublisherContext, wroteMessage } from '../io.ts'
import { addressesForInvite, resolveSettings } from '../../../publish/network/settings.ts'
import { readAddressFlags } from '../network-options.ts'

/** `invite`: writes an invite signed by one enrol key. The file is a secret. */
export async function invite(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const publisher = createPublisherContext(context)
  const { trustState } = await requireAuthority(publisher)
  const slots = flags.count('slots', 1, 65_535) ?? 1
  const weight = flags.count('weight', 1, 65_535) ?? 1
  const labels = flags.list('label').map(parseLabel)
  const untilMs = flags.duration('until')
  const nowMs = publisher.clock.wallMs()
  const path = flags.text('output') ?? `${currentTrust(trustState).body.name}.invite`
  if (context.dryRun) return { data: { slots, invite: path } }
  const notAfterMs = untilMs === null ? 0 : nowMs + untilMs
  const mayVote = flags.has('vote')
  const settings = await resolveSettings(publisher, readAddressFlags(context), null)
  const addresses = flags.has('no-addresses')
    ? undefined
    : await addressesForInvite(publisher, settings)
  const options = { slots, labels, notAfterMs, nowMs, mayVote, weight, addresses }
  const keyInfo = await selectRoleKey(context, publisher, currentTrust(trustState).body, 'enrol')
  const key = await openRoleKey(context, publisher, keyInfo)
  try {
    await issueInvite(context, publisher, path, { key, options })
  } finally {
    wipeKey(key)
  }
  return { data: { slots, invite: path } }
}

/** Signs an invite, writes it to `path` and describes it. */
export async function issueInvite(
  context: CommandContext,
  publisher: PublisherContext,
  path: string,
  request: { readonly key: SigningKey; readonly options: InviteOptions }
): Promise<void> {
  const { out } = context
  const { trustState } = await requireAuthority(publisher)
  await writeInvite(publisher, path, await makeInvite(publisher, trustState, request))
  const addresses = addressesOf(await readInvite(publisher.disk, path))
  const { slots, mayVote = false, weight = 1, addresses: wanted = null } = request.options
  const rights = mayVote ? ', each with a vote' : ''
  const weightText = weight === 1 ? '' : `, each of weight ${weight}`
  const summary = `${pluralize(slots, 'slot')}${weightText}${rights}`
  const text = `${wroteMessage(context, path)}  ${summary}; anyone with this file can join`
  out.result('invite', { slots, invite: path, peers: addresses?.peers }, text)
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
