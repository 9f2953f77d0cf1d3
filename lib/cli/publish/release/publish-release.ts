/** The steps that `release`, `promote` and `rollback` share. */
import { missingPlatforms } from '../../../publisher/pack/previous-release.ts'
import { basename, relative, resolve } from 'node:path'
import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import { isFleetFailing } from '../../../core/rollout/analysis/checks/requests/failure-scopes.ts'
import { OtaError, isOtaError, attempt } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  answersBeside,
  draftFromStatement,
  draftName,
  withEntries,
  type Draft
} from '../../../publisher/drafts/request.ts'
import { withSession, type PeerSession } from '../../../publisher/network/peer-session.ts'
import { commitWithPeer, verifySigned } from '../../../publisher/operations/commit.ts'
import {
  draftRelease,
  releaseOf,
  type ReleaseContent,
  type ReleaseSettings
} from '../../../publisher/operations/propose.ts'
import { startSeeding } from '../../../publisher/operations/seed.ts'
import {
  draftAgain,
  findBlockedRollout,
  knowledgeOf
} from '../../../publisher/operations/settle-clash.ts'
import { RolloutObserver } from '../../../publisher/fleet/rollout-observer.ts'
import { findClash, type Clash } from '../../../publisher/release/clash.ts'
import { describeClash } from '../../../publisher/release/clash-result.ts'
import {
  fetchReplaced,
  warnOfHiddenClients,
  withChannel,
  type ChannelSettings
} from '../../../publisher/operations/channel-defaults.ts'
import {
  findPending,
  findReusable,
  fingerprintOf,
  removePending,
  savePending,
  type PendingRelease
} from '../../../publisher/operations/pending.ts'
import { likelyBlocking } from '../../../publisher/release/queue.ts'
import { countOlderNodes } from '../../../publisher/fleet/node-versions.ts'
import { restoreCores } from '../../../publisher/operations/published-trees.ts'
import { releaseName, selectUnfinished } from '../../../publisher/release/select.ts'
import {
  syncFleet,
  recentNodes,
  onlineNodes,
  countChannel
} from '../../../publisher/release/sync-fleet.ts'
import {
  labelledReleases,
  resolveReleaseArgument
} from '../../../publisher/home/release-argument.ts'
import { reloadStatements, requireAuthority } from '../../../publisher/trust-store.ts'
import { type Artifact, treesKey } from '../../../core/records/authority/release.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { isPrivateNetwork, requireUsableRecord } from '../../../publisher/private/usable-record.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { shellJoin } from '../../../core/base/shell.ts'
import { refuseNews, refuseTakenNumber } from '../../../publisher/drafts/outdated-draft.ts'
import type { KeyInfo } from '../../../publisher/keys/key-codec.ts'
import type { SigningKey } from '../../../publisher/keys/key-store.ts'
import { loadTrusts, signWithKey } from '../../../publisher/operations/sign.ts'
import {
  awaitedSigners,
  neededSigners,
  tally,
  type SignatureCount
} from '../../../publisher/drafts/tally.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { readReleaseSettings } from '../commands/propose.ts'
import { createPublisherContext, withReader, writeRequest } from '../io.ts'
import { askHint, readSeedCount } from '../signing-helpers.ts'
import { Passphrases, openKey } from '../open-key.ts'
import { keepReaderKey, openReaderKey } from '../open-reader.ts'
import { tallyData } from '../output/tally.ts'
import type { ChannelCount } from '../../../publisher/members/fleet-size.ts'
import type { OwnBuild } from '../../../publisher/review/review.ts'
import { countFollowers } from '../../../publisher/fleet/follower-count.ts'
import { showReview } from '../review/show-review.ts'
import { expectsFailureReports } from './first-failure.ts'
import {
  followRelease,
  skipQueueHint,
  type FollowedRelease,
  type ReleaseOrigin
} from './follow-release.ts'
import { candidateKeys } from '../../../publisher/drafts/sign.ts'
import { onlineUnlessAlone } from '../network-options.ts'
import { expiryWarning } from '../../../core/trust/queries/trust-dates.ts'
import { isShared } from '../../../publisher/network/sync-need.ts'
import { syncHome } from '../../../publisher/network/sync-home.ts'
import { offerRenewal } from './renew-trust.ts'
import { requireRoomForChannel } from '../../../publisher/drafts/retire.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { requestFor } from '../../../publisher/cosigning/open-request.ts'
import { SECOND } from '../../../core/base/units.ts'
import { askSigners, requestFileOf, type Asking } from '../cosigning/ask-signers.ts'
import { authorDelegate } from '../cosigning/delegates.ts'
import { planSigning } from '../signing-jobs.ts'
import { acceptedFindingsOf } from '../../../core/records/authority/policy-extensions.ts'

/** If the last signature arrives just within `--timeout`, nodes get this long to fetch the release. */
const deliveryMs = 10 * SECOND

/** What a command wants to publish. */
export interface Candidate {
  readonly artifacts: readonly Artifact[]
  readonly settings: ChannelSettings
  /** Used if the settings have none. It is not compared with stored drafts, which may predate it. */
  readonly defaultLabel?: string | null
  /** Set if the channel has been counted already. */
  readonly count?: ChannelCount | null
  /** Does the slow work. It is skipped if an earlier run has left a draft. */
  readonly prepare: () => Promise<ReleaseContent>
}

/** The draft to publish. If it is published already, `prepare` may have to supply its files. */
export type Selection = PendingRelease & {
  readonly prepare?: () => Promise<unknown>
  /** For the review of a dry run, which has cached no files. */
  readonly builds?: readonly OwnBuild[]
}

/** Reads the plan file only once: it may be a pipe, or change while the command runs. */
function createReleaseContext(context: CommandContext): PublisherContext {
  const publisher = withReader(context, createPublisherContext(context))
  const { disk } = publisher
  let plan: Promise<Bytes | null> | null = null
  const read: Disk['read'] = (path, bytesMax) =>
    path === context.flags.text('plan')
      ? (plan ??= disk.read(path, bytesMax))
      : disk.read(path, bytesMax)
  return { ...publisher, disk: { ...disk, read } }
}

/** Reads the flags and the plan, so that a mistake is reported before any work is done. */
export async function beginRelease(
  context: CommandContext
): Promise<{ readonly publisher: PublisherContext; readonly settings: ChannelSettings }> {
  const publisher = createReleaseContext(context)
  const ends = ['wait', 'seeds', 'alone'].filter((name) => context.flags.has(name))
  if (ends.length > 1)
    throw new OtaError('USAGE', `--${ends.join(' and --')} are mutually exclusive`)
  if (context.flags.has('allow-replaced') && !context.flags.has('wait'))
    throw new OtaError('USAGE', '--allow-replaced needs --wait')
  readSeedCount(context, 1)
  await requireAuthority(publisher)
  const settings = await readReleaseSettings(context, publisher)
  return { publisher, settings: await withChannel(publisher, settings) }
}

type Select = (session: PeerSession) => Promise<Selection | { readonly result: CommandResult }>

/**
 * Syncs, takes the draft from `select`, has it signed, commits it and follows its rollout. If nothing
 * needs publishing, `select` returns the result instead.
 */
export async function publishRelease(
  context: CommandContext,
  publisher: PublisherContext,
  kind: ReleaseOrigin | 'promotion',
  select: Select
): Promise<CommandResult> {
  return await publishAfterPacking(context, publisher, kind, async () => select)
}

/** Like `publishRelease`. `pack` runs while the session looks for its peers, and before the sync. */
export async function publishAfterPacking(
  context: CommandContext,
  publisher: PublisherContext,
  kind: ReleaseOrigin | 'promotion',
  pack: () => Promise<Select>
): Promise<CommandResult> {
  const origin = kind === 'promotion' ? 'files' : kind
  const authority = await requireAuthority(publisher)
  const home = await onlineUnlessAlone(context, { publisher, authority })
  // They are kept until the rollout ends, in case the release must be signed under another number.
  const passphrases = new Passphrases(context)
  try {
    return await withSession(context, home, async (session) => {
      await proveSigner(context, session)
      await startSeeding(context, session)
      const select = await pack()
      const sync = await syncFleet(context, session)
      const draftedFrom = authority.trustState
      const selected = await select(session)
      if ('result' in selected) return selected.result
      const selection = await unblock(context, session, selected)
      // Which files a rollback or promotion names depends on what this home knows.
      const needsPeer = sync === 'unanswered' && (kind === 'rollback' || kind === 'promotion')
      const options = { origin, passphrases, unconfirmed: needsPeer ? draftedFrom : null }
      return await publishSelection(context, session, selection, options)
    })
  } finally {
    passphrases.wipe()
    // Repeated here, because the review and the rollout have scrolled it away.
    const warning = expiryWarning(
      authority.trustState.trust?.body ?? null,
      publisher.clock.wallMs()
    )
    if (warning !== null) context.out.warn(warning)
  }
}

interface PublishOptions extends Pick<FollowedRelease, 'origin' | 'passphrases'> {
  /** The statements that the draft was made from, if a peer must confirm them before the commit. */
  readonly unconfirmed: TrustState | null
}

async function publishSelection(
  context: CommandContext,
  session: PeerSession,
  { prepare, ...pending }: Selection,
  { origin, passphrases, unconfirmed }: PublishOptions
): Promise<CommandResult> {
  const { out } = context
  const { publisher, authority } = session
  const { id } = pending.draft
  const body = releaseOf(pending.draft)
  const { channel, seq, label } = body
  const published = authority.trustState.releases.find((known) => equal(known.id, id))
  const isNew = published === undefined
  const startMs = publisher.clock.steadyMs()
  const draft = isNew
    ? await collectSignatures(context, session, pending, passphrases)
    : pending.draft
  const data = { release: id, channel, seq, label, published: isNew && !context.dryRun }
  if (context.dryRun) return { data: { ...data, dryRun: true } }
  if (unconfirmed !== null && (await isShared(session))) {
    await syncHome(context, session, { subject: 'releases', refuses: 'if-shared' })
    refuseNews(draft, unconfirmed, authority.trustState)
  }
  if (!isNew) await restoreCores(context, session, published, prepare)
  // A draft that is both admitted and pending was interrupted before it reached the feeds.
  if (isNew || (await findPending(publisher, id)) !== null)
    await commitSigned(context, session, draft)
  const name = releaseName({ id, body })
  const text = isNew ? `published ${name}` : `${name} is already published`
  out.result('release', data, `${text} on ${channel}`)
  await offerRenewal(context, session, passphrases)
  if (session.network !== null) {
    const rest = afterAsking(context, publisher.clock.steadyMs() - startMs)
    return await followRelease(rest, session, { draft, origin, passphrases }, data)
  }
  const earlier = likelyBlocking(authority.trustState, { body }, publisher.clock.wallMs())
  if (earlier !== null) {
    out.note(`if ${releaseName(earlier)} is still rolling out, this release waits for it`)
    out.note(`  ${skipQueueHint(origin, earlier)}`)
  }
  out.note('nodes receive it once "ota-publish seed" is running')
  return { data }
}

/** The wait for signers counts towards `--timeout`. */
function afterAsking(context: CommandContext, spentMs: number): CommandContext {
  const { flags, timeoutMs } = context
  if (!flags.has('ask') || timeoutMs === null) return context
  return { ...context, timeoutMs: Math.max(Math.min(timeoutMs, deliveryMs), timeoutMs - spentMs) }
}

/** Replaces a published release that a shared number blocks by a draft with the next number. */
async function unblock(
  context: CommandContext,
  session: PeerSession,
  selection: Selection
): Promise<Selection> {
  const { publisher, authority, peer } = session
  const { id } = selection.draft
  const release = findStoredRelease(authority.trustState, id)
  if (release === null || authority.trustState.held.get(toHex(id))?.settled !== true)
    return selection
  const observer = new RolloutObserver(publisher, authority, peer)
  const findBlock = (): Clash | null => {
    const outcome = observer.outcomeOf(release)
    return findClash({
      ...knowledgeOf(session),
      release,
      // New nodes cannot install even a completed release that shares its number.
      outcome: outcome === 'completed' ? null : outcome,
      nodeRows: observer.nodes.read().nodes
    })
  }
  if (findBlock()?.successor !== null) return selection
  // Counting also brings the nodes' reports, which may show that the release has failed.
  await countChannel(context, session, release.body.channel)
  const clash = findBlock()
  if (clash?.successor !== null || clash.isStopped) return selection
  context.out.note(`${describeClash(release, clash)}; drafting it with the next number`)
  if (!context.dryRun) await restoreCores(context, session, release, selection.prepare)
  const fingerprint = `again ${toZ32(id)}`
  const earlier = await findReusable(publisher, authority.trustState, fingerprint)
  return earlier ?? { draft: await draftAgain(session, release, clash), fingerprint, request: null }
}

/**
 * Returns the channel's newest release if it has these files, an earlier run's draft, or a new one.
 */
export async function draftCandidate(
  context: CommandContext,
  session: PeerSession,
  { artifacts, settings, defaultLabel = null, count, prepare }: Candidate
): Promise<Selection> {
  const { out, flags } = context
  const { publisher, authority } = session
  const [newest] = admittedReleases(authority.trustState, settings.channel)
  const unfinished = (): KnownRelease | null =>
    settings.isHotfix === true ? selectUnfinished(knowledgeOf(session), settings.channel) : null
  if (
    newest !== undefined &&
    treesKey(newest.body.artifacts) === treesKey(artifacts) &&
    !flags.has('again') &&
    hasSameOrder(authority.trustState, newest, { ...settings, isHotfix: unfinished() !== null })
  ) {
    out.note('the files are unchanged; --again publishes them as a new release')
    return { ...asPending(draftFromStatement(newest.statement)), prepare }
  }
  requireRoomForChannel(authority.trustState, settings.channel)
  const fingerprint = await fingerprintOf(publisher, artifacts, settings)
  const earlier = await findReusable(publisher, authority.trustState, fingerprint)
  if (earlier !== null && !flags.has('again')) {
    out.note(`continuing ${draftName(earlier.draft)}`)
    return earlier
  }
  // The review says it too, but scripts read the warning.
  for (const platform of missingPlatforms(newest?.body.artifacts ?? [], artifacts))
    out.warn(`unlike the previous release, this one has no build for ${platform}`)
  if (isPrivateNetwork(authority.trustState)) requireUsableRecord(authority.trustState)
  const needsCount = settings.nodes === null && count === undefined
  const counted = needsCount
    ? await countChannel(context, session, settings.channel)
    : (count ?? null)
  const content = await prepare()
  await fetchReplaced(context, session, settings.channel, content)
  await warnOfHiddenClients(context, session, settings.channel, content)
  await reloadStatements(publisher, authority)
  const blocked = findBlockedRollout(session, settings.channel) ?? unfinished()?.id ?? null
  const label = settings.label ?? defaultLabel
  const fleet = {
    counted,
    blocked,
    isFleetFailing: isFleetFailing(onlineNodes(session, settings.channel))
  }
  const request = { ...settings, label, ...content, ...fleet, defaultKind: 'code' as const }
  const { draft } = await draftRelease(context, publisher, authority.trustState, request)
  const pending = { draft, fingerprint, request: null }
  if (!context.dryRun) await savePending(publisher, pending)
  return pending
}

/** False if the settings end a rollout, set a floor or accept a finding, and `published` does not. */
export function hasSameOrder(
  trustState: TrustState,
  { body }: Pick<KnownRelease, 'body'>,
  { supersedes, fixes, floor, isHotfix = false, accepted = [] }: ReleaseSettings
): boolean {
  const isSame = (name: string | null, id: Bytes | null): boolean =>
    name === null || (id !== null && isNamed(trustState, id, name))
  const floorId = body.floor.tag === 'release' ? body.floor.id : null
  return (
    (!isHotfix || planRules(body.policy).isHotfix) &&
    accepted.every((kind) => acceptedFindingsOf(body.policy.ext).includes(kind)) &&
    isSame(supersedes, body.supersedes) &&
    isSame(fixes, body.fixes) &&
    (floor === 'self' ? body.floor.tag === 'self' : isSame(floor, floorId))
  )
}

/** Any release of the label counts, since a repeat may have the label of the release that it ends. */
function isNamed(trustState: TrustState, id: Bytes, name: string): boolean {
  const body = findStoredRelease(trustState, id)?.body
  if (name === body?.label || name === `${body?.channel}/${body?.label}`) return true
  if (labelledReleases(trustState, name).length > 0) return false
  return equal(resolveReleaseArgument(trustState, name), id)
}

export function asPending(draft: Draft): PendingRelease {
  return { draft, fingerprint: '', request: null }
}

async function commitSigned(
  context: CommandContext,
  session: PeerSession,
  draft: Draft
): Promise<void> {
  const { publisher } = session
  const commit = await verifySigned(context, publisher, draft, draft.statement.entries)
  const verified = { ...commit, isSynced: true, isAlone: session.network === null }
  context.signal.throwIfAborted()
  await session.withStore('offline', () => commitWithPeer(context, publisher, session, verified))
  await removePending(publisher, draft)
}

/**
 * Shows the review and returns the draft with its quorum, using as few local keys as possible. If
 * others must sign, asks them, or writes the request and throws `THRESHOLD_NOT_MET` or `DRAW_INCOMPLETE`.
 */
async function collectSignatures(
  context: CommandContext,
  session: PeerSession,
  { builds = [], ...pending }: Selection,
  passphrases: Passphrases
): Promise<Draft> {
  const { publisher } = session
  const { channel, policy } = releaseOf(pending.draft)
  const keepsReaderKey = expectsFailureReports(session)
  const older = await countOlderNodes(context, session, channel, policy.targeting.requires.daemon)
  const loaded = await loadTrusts(publisher, pending.draft)
  if (loaded.trustState !== null) refuseTakenNumber(loaded.trustState, pending.draft)
  const { trustState } = session.authority
  const warn = (text: string): void => context.out.warn(text)
  const files =
    pending.request && (await answersBeside(publisher, pending.request, pending.draft, warn))
  const entries = [...pending.draft.statement.entries, ...(files || [])]
  const count = (): SignatureCount => tally(pending.draft, entries, loaded)
  const signed = (): Draft => withEntries(pending.draft, count().entries)
  const isNeeded = ({ key }: KeyInfo): boolean =>
    neededSigners(count()).some((member) => equal(member.key, key))
  const keys = (await candidateKeys(loaded, context.flags.text('key'))).filter(isNeeded)
  const input = {
    ...loaded,
    draft: signed(),
    hasOlderNodes: () => (older === null ? null : older > 0),
    nodes: recentNodes(session, channel),
    async countNodes() {
      if (session.countedNodes.length === 0) await countChannel(context, session, channel)
      return session.countedNodes
    },
    followers: countFollowers(session, channel),
    statuses: session.peer.gossip?.names.list(),
    pool: session.peer.pool
  }
  const { sentence } = await showReview(context, input, builds)
  if (context.dryRun) return signed()
  if (keys.length > 0 || neededSigners(count()).length === 0) {
    const question = `${keys.length > 0 ? 'sign and publish' : 'publish'} ${sentence}?`
    if (!(await context.confirm(question))) throw new OtaError('USAGE', 'nothing was published')
  }
  const { id: trustId, body: trust } = currentTrust(trustState)
  const isShort = planSigning(trustState, requestFor(signed()), keys).some((job) => !job.isEnough)
  const asks = isShort && context.flags.has('ask')
  const delegate = asks ? await authorDelegate(context, publisher, trust, pending.draft) : null
  for (const info of keys) {
    context.signal.throwIfAborted()
    if (!isNeeded(info)) continue
    const open = async (draws: boolean): Promise<SigningKey> => {
      const key = await openKey(context, publisher, info, { passphrases, draws })
      if (keepsReaderKey) await keepReaderKey(context, trust, key)
      return key
    }
    const entry = await attempt(() => signWithKey(loaded, info, open), 'EQUIVOCATION')
    if (isOtaError(entry)) {
      await removePending(publisher, pending.draft)
      throw new OtaError(entry.code, entry.message, {
        hint: 'nothing was published: another command of this home used the number first; release the files again',
        facts: entry.facts
      })
    }
    entries.push(entry)
    await savePending(publisher, { ...pending, draft: signed() })
  }
  if (neededSigners(count()).length === 0) return signed()
  const partial = { ...pending, draft: signed() }
  if (delegate === null) throw await requestSignatures(context, publisher, partial, count())
  return await askForRelease(context, session, partial, { delegate, trustId })
}

async function askForRelease(
  context: CommandContext,
  session: PeerSession,
  pending: PendingRelease,
  author: Pick<Asking, 'delegate' | 'trustId'>
): Promise<Draft> {
  const file = requestFileOf(context) ?? pending.request
  const save: Asking['save'] = ({ draft }) =>
    savePending(session.publisher, { ...pending, draft, request: file, isAsked: true })
  const request = requestFor(pending.draft)
  return (await askSigners(context, session, { ...author, request, file, save })).draft
}

/** Writes the request, prints the next steps and returns the error to exit with. */
async function requestSignatures(
  context: CommandContext,
  publisher: PublisherContext,
  pending: PendingRelease,
  count: SignatureCount
): Promise<OtaError> {
  const { draft, request } = pending
  const { channel, seq } = releaseOf(draft)
  const path =
    context.flags.text('output') ??
    (request === null ? `${channel}-${seq}.req` : relative('.', request))
  await writeRequest(context, publisher, path, draft)
  await savePending(publisher, { ...pending, request: resolve(path) })
  const missing = [...new Set(neededSigners(count).map(({ label }) => escapeText(label)))]
  const { have, need } = tallyData(draft, count)
  const isShort = have < need
  const who = awaitedSigners(count)
  context.out.result('request', { ...tallyData(draft, count), request: path, missing }, [
    `wrote ${path}: send it to ${who}`,
    `  they run:      ota-publish sign ${shellJoin([basename(path)])}`,
    context.out.completeHints(`  you then run:  ota-publish release ${shellJoin([path])} SIG...`)
  ])
  const state = isShort ? `has ${have} of ${need} signatures` : `lacks the draw value of ${who}`
  return new OtaError(
    isShort ? 'THRESHOLD_NOT_MET' : 'DRAW_INCOMPLETE',
    `${draftName(draft)} ${state} and is not published yet`,
    {
      hint: askHint,
      facts: { have, need, request: path, release: toZ32(draft.id) }
    }
  )
}

/**
 * Opens the key early in a home that a private network would not recognise otherwise, as in CI.
 * Such a home is not sent invites with labels, and would leave their nodes out of the plan.
 */
async function proveSigner(context: CommandContext, session: PeerSession): Promise<void> {
  const { publisher, authority, network, peer } = session
  const trust = authority.trustState.trust?.body
  if (network === null || trust === undefined || !isPrivate(trust)) return
  if (network.identity !== null || (await ownsFeed(publisher, authority.trustState))) return
  try {
    peer.proveReader(await openReaderKey(context, publisher, trust))
  } catch (error) {
    if (!isOtaError(error, 'NO_KEY') && !isOtaError(error, 'USAGE')) throw error
    context.out.warn(`node names and invites with labels stay hidden: ${error.message}`)
  }
}
