import { currentTrust } from '../../../publisher/drafts/control.ts'
import { draftRevoke, type RevokeTarget } from '../../../publisher/drafts/revoke.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { signDraft } from '../../../publisher/drafts/sign.ts'
import { escapeText, listFirst } from '../../../core/base/format-text.ts'
import {
  nodeLabel,
  findNode,
  isFullKey,
  liveSlots,
  slotsToRevoke,
  type NodeSlots
} from '../../../publisher/members/find-node.ts'
import { requireAuthority, type PublisherHome } from '../../../publisher/trust-store.ts'
import { isOtaError, OtaError, attempt } from '../../../core/base/errors.ts'
import { writeKeyRecord } from '../../../publisher/private/key-record.ts'
import { warnOfExposure, warnOfRecordSize } from '../../../publisher/private/record-warnings.ts'
import { listedInvites } from '../../../core/trust/private/current-group.ts'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { isPrivateNetwork } from '../../../publisher/private/usable-record.ts'
import { storedInService } from '../../../publisher/home/stored-evidence.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { listIssuedInvites, readInvite } from '../../../publisher/drafts/invite.ts'
import {
  lastSignMs,
  readKnownNodes,
  type KnownNode
} from '../../../publisher/members/known-nodes.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { readSeederRecord } from '../../../publisher/network/seeder-record.ts'
import type { SlotClaim } from '../../../core/records/authority/revoked-claims.ts'
import { findByIdPrefix } from '../../../core/trust/find-by-id-prefix.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { selectRoleKey, confirmSigning, readSeedCount } from '../signing-helpers.ts'
import { withEnrolKey } from '../enrol-key.ts'
import { commitDraft } from '../commit-draft.ts'
import type { Entry } from '../../../core/records/authority/statement.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { warnOfExposedVariables } from '../variables/review.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { isMerged, mergedRevokesSince } from '../../../core/trust/merged-revokes.ts'
import { draftMergedRevokes } from '../../../publisher/drafts/merge-revokes.ts'
import { DAY, HOUR } from '../../../core/base/units.ts'
import { censusMax } from '../../../core/evidence/census/census-set.ts'
import { revokedSlotsOf } from '../../../core/trust/revocations.ts'

const shownMax = 8
/** Each is committed by itself, so more than these are published only in merged form. */
const singlesMax = 256

/** `revoke`: revokes nodes, invites or single slots immediately, with one enrol key. */
export async function revoke(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  const wait = readSeedCount(context, 1)
  const { targets, nodes } = await (flags.has('departed') ? findDeparted : resolveRevokeTargets)(
    context,
    home
  )
  const { trustState } = authority
  const trust = currentTrust(trustState).body
  // A second enrol key may repeat a revocation, so that it outlasts the first.
  const chosen = flags.has('key') ? await selectRoleKey(context, publisher, trust, 'enrol') : null
  const nowMs = publisher.clock.wallMs()
  const inService = await storedInService(publisher, trustState)
  // A single-machine invite ends with its slot, and then takes no room in the key record.
  const single = listedInvites(trustState).filter(({ slots }) => slots === 1)
  const ended = targets.map((item) =>
    single.some(({ invite }) => equal(invite, item.invite)) ? { ...item, slots: [] } : item
  )
  const planned = ended.map((item) =>
    draftRevoke(trustState, { ...item, inService }, nowMs, chosen?.key)
  )
  const keyInfo = chosen ?? (await selectRoleKey(context, publisher, trust, 'enrol'))
  const { label } = keyInfo
  const merged = draftMergedRevokes(trustState, keyInfo.key, { nowMs, inService, planned })
  const drafts = merged.length > 0 && planned.length > singlesMax ? merged : [...planned, ...merged]
  if (merged.length > 0) warnOfFirstMerge(context, trustState)
  const names = listFirst(
    targets.map((item) => formatTarget(context, item)),
    64
  )
  for (const node of nodes) out.note(`node ${nodeLabel(node)}`)
  warnOfRecordSize(context, trustState, ended)
  const data = targets.map(({ invite, slots }) => ({ invite, slots: [...slots] }))
  if (context.dryRun) return { data: { revoked: data, dryRun: true } }
  const name = escapeText(trust.name)
  await confirmSigning(context, `revoke ${names} of ${name} and end the membership of those nodes?`)
  const signed: { draft: Draft; entry: Entry }[] = []
  await withEnrolKey(context, home, keyInfo, async ({ key, formerReaders }) => {
    for (const draft of drafts) {
      signed.push({ draft, entry: await signDraft(publisher, draft, { key, trust }) })
    }
    if (!isPrivateNetwork(trustState)) return
    const change = { revoked: ended, formerReaders }
    const written = await attempt(() => writeKeyRecord(publisher, authority, key, change))
    // The revocation stands even so, and no release can be encrypted for the old key.
    if (isOtaError(written))
      out.warn(`${written.message}; releases are refused until "ota-publish rekey" succeeds`)
  })
  for (const { draft, entry } of signed) {
    const commit = { draft, entries: [entry], requestName: 'the revoke', wait }
    // Already confirmed, so skip the countdown.
    await commitDraft({ ...context, yes: true }, publisher, commit)
  }
  const revokes = signed.map(({ draft }) => draft.id)
  out.result('revoke', { revoked: data, revokes, key: label }, `revoked ${names}`)
  warnOfExposedVariables(
    out,
    trustState,
    targets.map(({ invite }) => invite)
  )
  if (nodes.length > 0) out.note('if the invite file was exposed too, revoke the whole invite')
  const after = (await requireAuthority(publisher)).trustState
  warnOfExposure(context, after)
  await warnOfSpentInvites(context, publisher, after, targets)
  return { data: { revoked: data, revokes, key: label } }
}

/** The single-slot invites whose machines have long been silent. */
async function findDeparted(
  context: CommandContext,
  home: PublisherHome
): ReturnType<typeof resolveRevokeTargets> {
  const { publisher, authority } = home
  if (context.args.length > 0) throw new OtaError('USAGE', '--departed takes no node or invite')
  const absentMs = context.flags.duration('departed') ?? 0
  if (absentMs < DAY) throw new OtaError('USAGE', '--departed must be at least 1d')
  const known = await lookUpNodes(context, home)
  const { trustState } = authority
  const nowMs = publisher.clock.wallMs()
  const seenWithin = (ms: number): number =>
    known.filter(({ seenMs }) => nowMs - seenMs < ms).length
  if (seenWithin(HOUR) === 0) {
    throw new OtaError('NO_PEERS', 'no node has answered, so it is not known which have left', {
      hint: 'nothing was revoked; name a node with --peers'
    })
  }
  if (seenWithin(HOUR) >= censusMax)
    throw new OtaError('OVER_LIMIT', 'so many nodes are only sampled: name those to revoke')
  const issued = await listIssuedInvites(publisher, trustState.network)
  const single = [...issued, ...listedInvites(trustState)].filter(({ slots }) => slots === 1)
  const isGone = (node: KnownNode): boolean =>
    node.seenMs > 0 && nowMs - lastSignMs(node) >= absentMs
  const invitesOf = (nodes: readonly KnownNode[]): ReadonlySet<string> =>
    new Set(nodes.flatMap((node) => liveSlots(node, trustState)).map(({ invite }) => invite))
  const [gone, inUse] = [
    invitesOf(known.filter(isGone)),
    invitesOf(known.filter((node) => !isGone(node)))
  ]
  const targets = single
    .map(({ invite }) => ({ invite: toZ32(invite), slot: null }))
    .filter(({ invite }) => gone.has(invite) && !inUse.has(invite))
  if (targets.length > 0) return { targets: groupByInvite(targets), nodes: [] }
  throw new OtaError(
    'NOTHING_TO_DO',
    `this home knows of no machine with an invite of its own that has been gone for ${formatDuration(absentMs)}`
  )
}

function warnOfFirstMerge({ out }: CommandContext, { revokes }: TrustState): void {
  if (revokes.some(({ body }) => isMerged(body))) return
  out.warn(
    `revocations are merged from now on; Upswell older than ${mergedRevokesSince} can then miss some: upgrade all nodes, seeders and publishers`
  )
}

/** A revoked slot is never free again. */
async function warnOfSpentInvites(
  { out }: CommandContext,
  publisher: PublisherContext,
  trustState: TrustState,
  targets: readonly RevokeTarget[]
): Promise<void> {
  const issued = await listIssuedInvites(publisher, trustState.network)
  for (const { invite } of targets.filter(({ slots }) => slots.length > 0)) {
    const total = issued.find((one) => equal(one.invite, invite))?.slots ?? Infinity
    const revoked = revokedSlotsOf(trustState, invite)?.length ?? 0
    if (total === 1 || revoked < 0.75 * total) continue
    out.warn(
      `${revoked} of the ${total} slots of invite ${out.id(invite)} are revoked; for new machines, run: ota-publish invite --slots 65535`
    )
  }
}

function formatTarget({ out }: CommandContext, { invite, slots }: RevokeTarget): string {
  if (slots.length === 0) return `invite ${out.id(invite)}`
  return `slot ${slots.join(', ')} of invite ${out.id(invite)}`
}

interface Target {
  /** The invite's key, z32. */
  readonly invite: string
  /** Null for the whole invite. */
  readonly slot: number | null
  readonly claims?: readonly SlotClaim[]
}

/** An argument that names no invite known here, and the error if it names no node either. */
interface Unresolved {
  readonly text: string
  readonly error: OtaError | null
}

/** Resolves the arguments of `revoke`: nodes, invites and slots. */
async function resolveRevokeTargets(
  context: CommandContext,
  home: PublisherHome
): Promise<{ readonly targets: readonly RevokeTarget[]; readonly nodes: readonly KnownNode[] }> {
  const { publisher, authority } = home
  if (context.args.length === 0)
    throw new OtaError('USAGE', 'missing a node or an invite', {
      hint: 'name one, or pass --departed'
    })
  const targets: Target[] = []
  const unresolved: Unresolved[] = []
  let known = await readKnownNodes(publisher)
  for (const text of context.args) {
    const result = await resolveInviteArgument(publisher, authority.trustState, text)
    if ('text' in result) unresolved.push(result)
    else targets.push(requireUnambiguous(result, text, findNode(known, text, authority.trustState)))
  }
  // Nodes may have moved to another invite since this home last saw them.
  const hasMembers = targets.some(({ invite, slot }) =>
    known.some(({ slots }) => slot === null && slots.some((one) => one.invite === invite))
  )
  if (unresolved.length > 0 || hasMembers) known = await lookUpNodes(context, home)
  const { trustState } = authority
  const nodes = new Set<KnownNode>()
  for (const { text, error } of unresolved) {
    const isInvite = known.some(({ slots }) => slots.some(({ invite }) => invite === text))
    const node = isInvite ? null : findNode(known, text, trustState)
    if (node !== null) nodes.add(node)
    else if (error !== null) throw error
    else {
      if (!isInvite) context.out.warn(`no known node has the key ${text}: taking it for an invite`)
      targets.push({ invite: toZ32(fromZ32(text)), slot: null })
    }
  }
  const others = known.filter((node) => !nodes.has(node))
  for (const node of nodes) {
    const { slots, left } = slotsToRevoke(node, others, trustState)
    const claims = left.map(({ invite, slot }) => ({
      invite: fromZ32(invite),
      slot,
      node: fromZ32(node.key)
    }))
    targets.push(...slots.map((slot, index) => ({ ...slot, claims: index === 0 ? claims : [] })))
    warnOfRemainingKeys(context, node, isPrivateNetwork(trustState) ? left : [])
  }
  warnOfMembers(context, targets, others, trustState)
  return { targets: groupByInvite(targets), nodes: [...nodes] }
}

function warnOfRemainingKeys(
  { out }: CommandContext,
  node: KnownNode,
  left: NodeSlots['left']
): void {
  for (const { invite, slot, holder } of left) {
    out.warn(
      `${nodeLabel(node)} once had the keys of slot ${slot}, which ${nodeLabel(holder)} keeps; if it may still have them, run "ota-node reset-identity --keep-key --invite FILE" on the latter, and revoke ${invite}:${slot}`
    )
  }
  if (node.hasInvite !== true) return
  out.warn(
    `${nodeLabel(node)} still has its invite file, and can join again until you replace that invite`
  )
}

/** Names the nodes that have not moved to another invite yet. */
function warnOfMembers(
  { out }: CommandContext,
  targets: readonly Target[],
  nodes: readonly KnownNode[],
  trustState: TrustState
): void {
  const whole = new Set(targets.filter(({ slot }) => slot === null).map(({ invite }) => invite))
  const members = nodes.filter((node) => {
    const slots = liveSlots(node, trustState)
    return slots.length > 0 && slots.every(({ invite }) => whole.has(invite))
  })
  if (members.length === 0) return
  const names = members.map((node) => nodeLabel(node))
  out.warn(`no other invite is known for ${listFirst(names, shownMax)}`)
}

/** Asks the peers, which updates the known nodes. `--alone` does so only beside a running seeder. */
async function lookUpNodes(
  context: CommandContext,
  home: PublisherHome
): Promise<readonly KnownNode[]> {
  if (!context.flags.has('alone') || (await readSeederRecord(home.publisher)) !== null) {
    // `--timeout` is for the copies of the revocation.
    const operation = { ...context, timeoutMs: null }
    const { network, ...rest } = await online(context, home)
    const options = { ...rest, network: { ...network, syncsDeparted: true } }
    await withObserver(operation, options, ({ sync }) => sync('rollouts'))
    context.signal.throwIfAborted()
  }
  return await readKnownNodes(home.publisher)
}

/** A node must not get an invite revoked by taking its name. */
function requireUnambiguous(target: Target, text: string, node: KnownNode | null): Target {
  if (node === null || isFullKey(text)) return target
  const invite = target.slot === null ? target.invite : `${target.invite}:${target.slot}`
  throw new OtaError(
    'USAGE',
    `"${escapeText(text)}" is ambiguous: it names an invite and node ${nodeLabel(node)}`,
    { hint: `give ${invite} for the invite, or ${node.key} for the node` }
  )
}

/** Resolves `INVITE` or `INVITE:SLOT`. An existing file name is never split. */
async function resolveInviteArgument(
  publisher: PublisherContext,
  trustState: TrustState,
  text: string
): Promise<Target | Unresolved> {
  const isFile = async (path: string): Promise<boolean> =>
    ((await publisher.disk.stat(path))?.type ?? 'folder') !== 'folder'
  const match = (await isFile(text)) ? null : /^(.+):(\d{1,5})$/.exec(text)
  const [name, slot] = match === null ? [text, null] : [match[1] ?? '', Number(match[2])]
  const own = await listIssuedInvites(publisher, trustState.network)
  const isOther = ({ invite }: { invite: Bytes }) => !own.some((one) => equal(one.invite, invite))
  const issued = [...own, ...listedInvites(trustState).filter(isOther)]
  if (await isFile(name)) {
    const invite = await readInvite(publisher.disk, name)
    if (equal(invite.network, trustState.network)) return toTarget(invite, slot)
    throw new OtaError('WRONG_NETWORK', `${name} is an invite for another network`)
  }
  const matching = issued.filter(({ invite }) => toZ32(invite).startsWith(name))
  if (isFullKey(name) && matching.length === 0) {
    return slot === null
      ? { text, error: null }
      : toTarget({ invite: fromZ32(name), slots: 65_536 }, slot)
  }
  const keys = issued.map(({ invite }) => invite)
  const key = /[./\\]/.test(name)
    ? new OtaError('USAGE', `there is no file ${name}`)
    : attempt(() => findByIdPrefix(name, keys, 'locally issued invite'))
  if (isOtaError(key)) return { text, error: unknownTarget(text, key) }
  return toTarget(matching[0] ?? { invite: key, slots: 65_536 }, slot)
}

/** Keeps the error about the invite unless the argument looks like a name. */
function unknownTarget(text: string, cause: OtaError): OtaError {
  const isInviteLike = /[/\\]|\.invite\b|^[ybndrfg8ejkmcpqxot1uwisza345h769]{6,}(:\d+)?$/.test(text)
  const message = isInviteLike ? cause.message : `no node or invite "${escapeText(text)}" is known`
  const hint = 'give an invite, or a name or key that "ota-publish nodes" shows'
  return new OtaError('USAGE', message, { hint, cause })
}

function toTarget(
  { invite, slots }: { readonly invite: Bytes; readonly slots: number },
  slot: number | null
): Target {
  if (slot !== null && slot > 65_535) throw new OtaError('USAGE', `invalid slot ${slot}`)
  if (slot === null || slot < slots) return { invite: toZ32(invite), slot }
  throw new OtaError('USAGE', `slot ${slot} is outside the invite, which has ${slots}`, {
    hint: `slots are 0 to ${slots - 1}`
  })
}

/** A whole invite overrides its slots. */
function groupByInvite(targets: readonly Target[]): readonly RevokeTarget[] {
  return [...new Set(targets.map(({ invite }) => invite))].map((invite) => {
    const own = targets.filter((target) => target.invite === invite)
    const given = own.map(({ slot }) => slot)
    const claims = own.flatMap((target) => target.claims ?? [])
    const slots = given.includes(null) ? [] : given.filter((slot) => slot !== null)
    return { invite: fromZ32(invite), slots: [...new Set(slots)].toSorted((a, b) => a - b), claims }
  })
}
