/** The first half of `revoke --move-to`: gives the servers of an invite a slot in another. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull, OtaError } from '../../core/base/errors.ts'
import { countServers } from '../../core/problems/wording.ts'
import { escapeText, listFirst, pluralize } from '../../core/base/format-text.ts'
import { MINUTE } from '../../core/base/units.ts'
import { inviteChannelsOf } from '../../core/records/authority/key-record.ts'
import { addressesOf } from '../../core/records/authority/invite-addresses.ts'
import {
  decodeMembership,
  type Invite,
  type Membership
} from '../../core/records/authority/membership.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { listedInvites } from '../../core/trust/private/current-group.ts'
import { revokedSlotsOf } from '../../core/trust/revocations.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
import { makeInvite, writeInvite } from '../../publisher/drafts/invite.ts'
import { withObserver, type Observation } from '../../publisher/fleet/with-observer.ts'
import { readerPairOf } from '../../publisher/keys/key-store.ts'
import { syncUntil } from '../../publisher/network/peer-session.ts'
import { writeKeyRecord } from '../../publisher/private/key-record.ts'
import { isPrivateNetwork } from '../../publisher/private/usable-record.ts'
import {
  assignSlots,
  movableServers,
  moveNode,
  type NamedMove
} from '../../publisher/remote/move-nodes.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { readLiveInvite } from './commands/rekey.ts'
import type { EnrolKey } from './enrol-key.ts'
import { wroteMessage } from './io.ts'
import { online } from './network-options.ts'
import { requirePeers } from './output/nodes.ts'
import { confirmSigning } from './signing-helpers.ts'

const shownMax = 64
/** A daemon restarts with its new membership within ten seconds, and then finds its peers again. */
const returnMs = 2 * MINUTE

interface Request extends PublisherHome, EnrolKey {
  /** The key of the old invite. */
  readonly from: Bytes
  /** The new invite. If there is no such file, it is created with the terms of the old one. */
  readonly path: string
}

/** Returns the new invite, or null in a dry run. Throws unless every server that is online has moved. */
export async function moveServers(
  context: CommandContext,
  request: Request
): Promise<InviteFile | null> {
  const { authority, key, from, path } = request
  const reader = await orNull(() => readerPairOf(currentTrust(authority.trustState).body, key))
  const options = await online(context, request)
  return await withObserver({ ...context, timeoutMs: null }, options, async (observation) => {
    const { observer, peer, session, sync } = observation
    if (reader !== null) peer.proveReader(reader)
    await sync('rollouts')
    context.signal.throwIfAborted()
    const list = observer.nodes.read()
    requirePeers(list, 'nodes', session.whyNoPeers)
    const memberships = membershipsOf(observation)
    const claims = memberships.map(({ certificate }) => certificate)
    const servers = movableServers(list.nodes, claims, from)
    const terms = memberships.find(({ invite }) => equal(invite.invite, from))?.invite
    const given = await readGivenInvite(request)
    const target = given?.invite ?? terms
    if (target === undefined) {
      throw new OtaError('USAGE', `no known node uses invite ${context.out.id(from)}`, {
        hint: 'revoke it without --move-to'
      })
    }
    const taken = claims
      .filter(({ invite }) => equal(invite, target.invite))
      .map(({ slot }) => slot)
    const revoked = revokedSlotsOf(authority.trustState, target.invite) ?? []
    const moves = assignSlots(servers, target, given === null ? [] : [...taken, ...revoked])
    const names = listFirst(moves.map(labelOf), shownMax)
    const rows = list.nodes.filter((row) => moves.some(({ node }) => toZ32(node) === row.key))
    const count = pluralize(countServers(rows), 'server')
    context.out.note(
      moves.length === 0 ? 'no server with that invite is online' : `${count} to move: ${names}`
    )
    if (context.dryRun) return null
    if (moves.length > 0) await confirmSigning(context, `move ${count} to ${path}?`)
    const file = given ?? (await createLike(context, request, target))
    await addToKeyRecord(request, file)
    await moveAll(context, { ...request, ...observation }, file, moves)
    return file
  })
}

/** Nodes choose their own names, so the key comes first. */
function labelOf({ node, name }: NamedMove): string {
  return `${toShortZ32(node)} (${escapeText(name)})`
}

function membershipsOf({ peer }: Pick<Observation, 'peer'>): readonly Membership[] {
  return peer.memberships().map(({ wire }) => decodeMembership(wire))
}

async function readGivenInvite({
  publisher,
  authority,
  from,
  path
}: Request): Promise<InviteFile | null> {
  if ((await publisher.disk.stat(path)) === null) return null
  const file = await readLiveInvite(publisher, authority.trustState, path)
  if (!equal(file.invite.invite, from)) return file
  throw new OtaError('USAGE', `${path} is the invite to revoke`, {
    hint: 'give --move-to a new file name'
  })
}

async function createLike(
  context: CommandContext,
  { publisher, authority, key, path }: Request,
  old: Invite
): Promise<InviteFile> {
  const nowMs = publisher.clock.wallMs()
  const options = {
    slots: old.slots,
    labels: old.labels,
    weight: old.weight,
    mayVote: (old.rights & 1) === 1,
    channels: inviteChannelsOf(old),
    addresses: addressesOf(old) ?? undefined,
    notAfterMs: old.notAfterMs === 0 ? 0 : nowMs + old.notAfterMs - old.issuedMs,
    nowMs
  }
  await writeInvite(
    publisher,
    path,
    await makeInvite(publisher, authority.trustState, { key, options })
  )
  const text = `${wroteMessage(context, path)}  ${pluralize(old.slots, 'slot')}; new nodes need this file from now on`
  context.out.result('invite', { slots: old.slots, invite: path }, text)
  return await readLiveInvite(publisher, authority.trustState, path)
}

/** A record that overflows has room for the new invite only once the old one is revoked. */
async function addToKeyRecord(
  { publisher, authority, key, formerReaders }: Request,
  file: InviteFile
): Promise<void> {
  const { trustState } = authority
  const isListed = listedInvites(trustState).some(({ invite }) => equal(invite, file.invite.invite))
  if (!isPrivateNetwork(trustState) || isListed) return
  const result = await attempt(() =>
    writeKeyRecord(publisher, authority, key, { added: [file], formerReaders })
  )
  if (isOtaError(result) && result.code !== 'OVER_LIMIT') throw result
}

async function moveAll(
  context: CommandContext,
  { publisher, authority, key, peer }: Request & Observation,
  file: InviteFile,
  moves: readonly NamedMove[]
): Promise<void> {
  const { out, signal, timeoutMs } = context
  const link = { ...publisher, network: authority.trustState.network, peer, key }
  const failures = new Map<NamedMove, string>()
  for (const move of moves) {
    out.progress('moving', labelOf(move))
    const reason = await moveNode(link, file, move, signal)
    if (reason !== null) failures.set(move, reason)
  }
  const awaited = (): readonly NamedMove[] => {
    const arrived = membershipsOf({ peer }).filter(({ invite }) =>
      equal(invite.invite, file.invite.invite)
    )
    return moves.filter(
      (move) =>
        !failures.has(move) &&
        !arrived.some(({ certificate }) => equal(certificate.node, move.node))
    )
  }
  const wait = {
    what: 'waiting for the nodes to reconnect',
    withinMs: timeoutMs ?? returnMs,
    isDone: () => awaited().length === 0
  }
  await syncUntil(context, { publisher, peer }, wait)
  signal.throwIfAborted()
  for (const move of awaited()) failures.set(move, 'it has not reconnected with the new invite')
  for (const move of moves.filter((one) => !failures.has(one))) {
    const { node, name, slot } = move
    out.result('move', { node, name, slot }, `${labelOf(move)}: moved to slot ${slot}`)
  }
  if (failures.size === 0) return
  for (const [move, reason] of failures) out.warn(`${labelOf(move)}: ${escapeText(reason)}`)
  throw new OtaError(
    'TIMEOUT',
    `nothing was revoked: ${pluralize(failures.size, 'node')} did not move`,
    {
      hint: 'repeat this command, or first run there: ota-node reset-identity --keep-key --invite FILE'
    }
  )
}
