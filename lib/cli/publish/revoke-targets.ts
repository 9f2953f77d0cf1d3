/** Resolves the arguments of `revoke` to invites and their slots (numbered places, one for each node). */
import type { RevokeTarget } from '../../publisher/drafts/revoke.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import {
  nodeLabel,
  findNode,
  isFullKey,
  liveSlots,
  slotsToRevoke,
  type NodeSlots
} from '../../publisher/members/find-node.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import { isOtaError, OtaError, attempt } from '../../core/base/errors.ts'
import { listedInvites } from '../../core/trust/private/current-group.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { isPrivateNetwork } from '../../publisher/private/usable-record.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { listIssuedInvites, readInvite } from '../../publisher/drafts/invite.ts'
import {
  lastSignMs,
  readKnownNodes,
  readWatchedTime,
  type KnownNode
} from '../../publisher/members/known-nodes.ts'
import { confirmedSilenceMs } from '../../publisher/members/watched-time.ts'
import type { SlotClaim } from '../../core/records/authority/revoked-claims.ts'
import { findByIdPrefix, fromZ32, toZ32 } from '../../core/trust/z32.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { CommandContext } from '../shared/program.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { DAY, HOUR } from '../../core/base/units.ts'
import { censusMax } from '../../core/evidence/census/census-set.ts'

const shownMax = 8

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
export async function resolveRevokeTargets(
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
  const known = await readKnownNodes(publisher)
  for (const text of context.args) {
    const result = await resolveInviteArgument(publisher, authority.trustState, text)
    if ('text' in result) unresolved.push(result)
    else targets.push(requireUnambiguous(result, text, findNode(known, text, authority.trustState)))
  }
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

/** The single-slot invites whose machines have long been silent. */
export async function findDeparted(
  context: CommandContext,
  home: PublisherHome
): ReturnType<typeof resolveRevokeTargets> {
  const { publisher, authority } = home
  if (context.args.length > 0) throw new OtaError('USAGE', '--departed takes no node or invite')
  const absentMs = context.flags.duration('departed') ?? 0
  if (absentMs < DAY) throw new OtaError('USAGE', '--departed must be at least 1d')
  const known = await readKnownNodes(publisher)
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
  const watched = await readWatchedTime(publisher)
  const unseenMs = (node: KnownNode): number => (node.seenMs > 0 ? nowMs - lastSignMs(node) : 0)
  const silentMs = (node: KnownNode): number =>
    watched === null || node.seenMs === 0
      ? unseenMs(node)
      : confirmedSilenceMs(watched, {
          lastSignMs: lastSignMs(node),
          isAlone: node.isAlone === true
        })
  const invitesOf = (nodes: readonly KnownNode[]): ReadonlySet<string> =>
    new Set(nodes.flatMap((node) => liveSlots(node, trustState)).map(({ invite }) => invite))
  const own = new Set(single.map(({ invite }) => toZ32(invite)))
  const candidates = known.filter((node) => [...invitesOf([node])].some((one) => own.has(one)))
  const inUse = invitesOf(candidates.filter((node) => silentMs(node) < absentMs))
  const gone = [...invitesOf(candidates)].filter((invite) => own.has(invite) && !inUse.has(invite))
  const unsure = candidates.filter(
    (node) => silentMs(node) < absentMs && (node.seenMs === 0 || unseenMs(node) >= absentMs)
  )
  const span = formatDuration(absentMs)
  const names = listFirst(
    unsure.map((node) => nodeLabel(node)),
    shownMax
  )
  const doubt = `this home has not seen ${names} for ${span}, but they may have been online while it was not`
  if (gone.length > 0) {
    if (watched === null)
      context.out.warn('these nodes may have been online while this home was not')
    if (unsure.length > 0) context.out.warn(doubt)
    return { targets: groupByInvite(gone.map((invite) => ({ invite, slot: null }))), nodes: [] }
  }
  if (unsure.length === 0) {
    const message = `this home knows of no node with an invite of its own that has been gone for ${span}`
    throw new OtaError('NOTHING_TO_DO', message)
  }
  const days = Math.floor(Math.max(...unsure.map(silentMs)) / DAY)
  const shorter = days === 0 ? '' : `, or use --departed ${days}d`
  throw new OtaError('NOTHING_TO_DO', doubt, {
    hint: `nothing was revoked; revoke those that are gone by name${shorter}`
  })
}

/** The one invite that `--move-to` replaces. */
export async function resolveWholeInvite(
  { args, flags }: CommandContext,
  { publisher, authority }: PublisherHome
): Promise<Bytes> {
  const other = ['alone', 'departed'].find((name) => flags.has(name))
  if (other !== undefined)
    throw new OtaError('USAGE', `--move-to cannot be combined with --${other}`)
  const [text = ''] = args
  const result =
    args.length === 1 ? await resolveInviteArgument(publisher, authority.trustState, text) : null
  if (result !== null && 'slot' in result && result.slot === null) return fromZ32(result.invite)
  if (result !== null && 'text' in result && result.error === null) return fromZ32(text)
  throw new OtaError('USAGE', '--move-to needs exactly one whole invite to revoke', {
    hint: 'give its file or its key'
  })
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
