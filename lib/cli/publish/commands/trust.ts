import { dirname, join as joinPath } from 'node:path'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { orNull, OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { ROLE, type RoleName } from '../../../core/records/authority/roles.ts'
import type { FeedOwner } from '../../../core/records/authority/trust-extensions.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { describeMissingFeeds, explainTrust } from '../../../publisher/drafts/initial-trust.ts'
import {
  dropEverywhere,
  diffRoleMembers,
  proposeTrust,
  replaceSigner,
  rotateFeeds,
  type Rotation
} from '../../../publisher/drafts/trust-rotation.ts'
import { withoutRevokesOf } from '../../../publisher/drafts/kept-revocations.ts'
import { roleMembers } from '../../../core/trust/state/quorum.ts'
import { knownInvites } from '../../../publisher/members/known-invites.ts'
import { warnOfExposure } from '../../../publisher/private/record-warnings.ts'
import { readCard } from '../../../publisher/keys/card.ts'
import { highestSigned } from '../../../publisher/keys/signing-journal.ts'
import { draftName } from '../../../publisher/drafts/request.ts'
import { formatJoin } from '../../../core/trust/join-string.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { roleName, trustChanges, trustEffects, trustLines } from '../review/trust.ts'
import { saveProposedTrust, warnOfExpiry } from '../../../publisher/home/trust-renewal.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import { openSyncedHome, type SyncedHome } from '../home.ts'
import { syncBeforeDecision } from '../publish-intent.ts'
import { readerKeys, signerRoles } from '../../../core/trust/private/readers.ts'
import { trustLifetimeMs } from '../../../publisher/drafts/draft-trust.ts'
import { continueDraft } from '../cosigning/continue-draft.ts'
import { listKeys } from '../../../publisher/keys/key-store.ts'

/** `trust show`: prints the current roles and thresholds. */
export async function trustShow(context: CommandContext): Promise<CommandResult> {
  const { publisher, authority } = await openSyncedHome(context, { subject: 'statements' })
  const { trustState } = authority
  warnOfExpiry(context, publisher, trustState)
  const { body, id } = currentTrust(trustState)
  const join = formatJoin(trustState.network, { version: body.version, id })
  const roles = body.roles.map(({ role, threshold, members }) => ({
    role: roleName(role),
    threshold,
    members: members.map(({ label, key }) => ({ label, key }))
  }))
  const { version, epoch, membership, expiresMs, feeds, name } = body
  const terms = { name, version, epoch, membership, expiresMs }
  const data = { trust: id, ...terms, roles, feeds, join, private: isPrivate(body) }
  const lines = [...trustLines(context.out, body), ...explainTrust(body), `join ${join}`]
  context.out.result('trust', data, lines)
  warnOfExposure(context, trustState)
  return { data }
}

/** `trust propose`: drafts the next trust, which the root keys of both trusts must sign. */
export async function trustPropose(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  // Only a private trust needs a certain version on the nodes.
  const request = { ...syncBeforeDecision(context, 'trust'), needsFleet: flags.has('private') }
  const home = await openSyncedHome(context, request)
  const { publisher } = home
  const add = []
  for (const text of flags.list('add')) add.push(await readNewMember(publisher, text))
  const drop = flags.list('drop').map((text) => {
    const { role, value } = parseRolePair(text, '--drop ROLE=LABEL')
    return { role, label: value }
  })
  let feeds = readFeeds(context)
  if (flags.has('new-feed')) {
    // Imported lazily because it loads the network stack.
    const { replaceOwnFeeds } = await import('../../../publisher/network/local-feeds.ts')
    const listed = feeds ?? currentTrust(home.authority.trustState).body.feeds
    feeds = await replaceOwnFeeds(publisher, listed, context)
  }
  const cards = await Promise.all(flags.list('card').map((path) => readCard(publisher, path)))
  const access = flags.choice('access', ['any', 'members'])
  const edits = { add, drop, feeds, cards, access, isPrivate: flags.has('private') }
  return await writeTrustDraft(context, home, edits)
}

/** `trust rotate`: replaces a signer in every role. */
export async function trustRotate(context: CommandContext): Promise<CommandResult> {
  // Only the nodes tell of the invites that other homes have issued.
  const fleet = { needsFleet: true, syncsDeparted: true }
  const home = await openSyncedHome(context, { ...syncBeforeDecision(context, 'trust'), ...fleet })
  const { publisher, authority } = home
  const { body } = currentTrust(authority.trustState)
  const label = context.flags.required('drop')
  const card = await readCard(publisher, context.flags.required('add'))
  const feeds =
    readFeeds(context) ?? rotateFeeds(body, label, card, await knownOwners(context, publisher))
  const stolen = context.flags.has('drop-revocations')
    ? roleMembers(body, 'enrol').filter((member) => member.label === label)
    : []
  const believed = withoutRevokesOf(
    authority.trustState,
    stolen.map(({ key }) => key)
  )
  const invites = await knownInvites(publisher, believed)
  const keep = { invites, isPlanned: context.flags.has('planned') }
  return await writeTrustDraft(context, home, {
    ...replaceSigner(body, label, card),
    feeds,
    keep,
    choosesFeeds: readFeeds(context) === null
  })
}

/** `trust revoke`: removes signers from every role. */
export async function trustRevoke(context: CommandContext): Promise<CommandResult> {
  const home = await openSyncedHome(context, syncBeforeDecision(context, 'trust'))
  const { body } = currentTrust(home.authority.trustState)
  const drop = context.args.flatMap((label) => dropEverywhere(body, label))
  return await writeTrustDraft(context, home, { add: [], drop, feeds: readFeeds(context) })
}

type TrustEdits = Pick<
  Rotation,
  'add' | 'drop' | 'feeds' | 'cards' | 'access' | 'isPrivate' | 'keep'
>

async function writeTrustDraft(
  context: CommandContext,
  { publisher, authority, sync }: SyncedHome,
  edits: TrustEdits & { readonly choosesFeeds?: boolean }
): Promise<CommandResult> {
  const { flags, out } = context
  const { trustState } = authority
  const before = currentTrust(trustState).body
  const fresh = proposeTrust(trustState, {
    ...edits,
    need: flags.list('need').map(parseThreshold),
    number: flags.count('number', 1, Number.MAX_SAFE_INTEGER),
    signed: (await highestSigned(publisher, trustState.network, { tag: 'trust' })) ?? 0,
    raiseEpoch: flags.has('raise-epoch'),
    dropsRevocations: flags.has('drop-revocations'),
    protocol: flags.count('protocol', 1, 255),
    expiresMs: flags.duration('expires') ?? trustLifetimeMs,
    allowSplit: flags.has('allow-split'),
    nowMs: publisher.clock.wallMs()
  })
  const stable = {
    version: flags.text('number'),
    ...(flags.isGiven('new-feed') && { feeds: ['new', ...flags.list('feed')] })
  }
  const request = await continueDraft(context, { publisher, authority }, fresh, stable)
  if (request.body.tag !== 'trust') throw new OtaError('INTERNAL', 'expected a trust draft')
  const next = request.body.trust
  if (!context.dryRun) await saveProposedTrust(publisher, next)
  const data = { trust: request.id, version: next.version, ...diffRoleMembers(before, next) }
  const text = [...trustChanges(out, before, next), ...trustEffects(out, before, next)]
  const signers = edits.add.filter(({ role }) => role === 'root' || role === 'release')
  const missing = describeMissingFeeds(
    next,
    signers.map(({ card }) => card)
  )
  const warning = `${missing}; choose the feeds with --feed`
  // Only after a rotation do scripts expect this warning among the JSON lines.
  if (missing !== null && edits.choosesFeeds === true) out.warn(warning)
  else if (missing !== null) out.warnOnStderr(warning)
  // Imported lazily because it loads the network stack.
  const { publishDecision } = await import('../publish-draft.ts')
  if (
    readerKeys(before, signerRoles).some(
      (key) => !readerKeys(next, signerRoles).some((kept) => equal(kept, key))
    )
  )
    (await import('../variables/review.ts')).warnOfExposedVariables(out, trustState, null)
  return await publishDecision(context, publisher, {
    draft: request,
    sync,
    file: `t${next.version}.req`,
    subject: `${draftName(request)} of ${escapeText(next.name)}`,
    result: { tag: 'propose', data, text }
  })
}

/** Parses `--feed`. Null keeps the current feeds. */
function readFeeds({ flags }: CommandContext): readonly Bytes[] | null {
  const feeds = flags.list('feed')
  return feeds.length === 0 ? null : feeds.map(fromZ32)
}

/** For a trust that records no owners: the local keys, and the old card if it is beside the new one. */
async function knownOwners(
  { flags }: CommandContext,
  publisher: PublisherContext
): Promise<readonly FeedOwner[]> {
  const path = joinPath(dirname(flags.required('add')), `${flags.required('drop')}.card`)
  const card = await orNull(() => readCard(publisher, path))
  return [...(await listKeys(publisher)), ...(card === null ? [] : [card])]
}

function parseThreshold(text: string): Rotation['need'][number] {
  const { role, value } = parseRolePair(text, '--need ROLE=K')
  const number = Number(value)
  const min = role === 'build' ? 0 : 1
  if (/^\d+$/.test(value) && Number.isSafeInteger(number) && number >= min) {
    return { role, threshold: number }
  }
  throw new OtaError('USAGE', `--need ${text}: the threshold must be an integer of at least ${min}`)
}

/** Parses `ROLE=CARD`, or `build=ORG=CARD` for a builder. */
async function readNewMember(
  publisher: PublisherContext,
  text: string
): Promise<Rotation['add'][number]> {
  const { role, value } = parseRolePair(text, '--add ROLE=CARD')
  if (role !== 'build') return { role, card: await readCard(publisher, value), organisation: null }
  const at = value.indexOf('=')
  if (at < 1 || at === value.length - 1) {
    throw new OtaError('USAGE', `--add ${text}: a builder needs an organisation`, {
      hint: 'write it as --add build=ORG=CARD'
    })
  }
  const card = await readCard(publisher, value.slice(at + 1))
  return { role, card, organisation: value.slice(0, at) }
}

function parseRolePair(text: string, form: string): { role: RoleName; value: string } {
  const at = text.indexOf('=')
  const name = text.slice(0, at)
  const value = text.slice(at + 1)
  if (at < 1 || value === '') throw new OtaError('USAGE', `"${text}" is not ${form}`)
  if (Object.hasOwn(ROLE, name)) {
    // Cast: the keys of ROLE are the role names.
    return { role: name as RoleName, value }
  }
  throw new OtaError('USAGE', `unknown role "${name}"`, {
    hint: `roles are ${Object.keys(ROLE).join(', ')}`
  })
}
