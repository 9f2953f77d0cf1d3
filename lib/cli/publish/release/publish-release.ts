/** The steps that `release`, `promote` and `rollback` share. */
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { readReleaseSettings } from '../commands/propose.ts'
import { createPublisherContext, withReader } from '../io.ts'
import { readNetworkOptions } from '../network-options.ts'
import { collectSignatures } from './collect-signatures.ts'
import { expectsFailureReports } from './first-failure.ts'
import { followRelease } from './follow-release.ts'
import { proveSigner } from './prove-signer.ts'
import { skipQueueHint, type ReleaseOrigin } from './skip-queue.ts'
import { readSeedCount } from '../signing-helpers.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { draftFromStatement, draftName, type Draft } from '../../../publisher/drafts/request.ts'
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
  fetchReplaced,
  withChannel,
  type ChannelSettings
} from '../../../publisher/release/channel-defaults.ts'
import {
  findPending,
  findReusable,
  fingerprintOf,
  removePending,
  savePending,
  type PendingRelease
} from '../../../publisher/release/pending.ts'
import { likelyBlocking } from '../../../publisher/release/queue.ts'
import { countOlderNodes } from '../../../publisher/fleet/node-versions.ts'
import { restoreCores } from '../../../publisher/release/restore-cores.ts'
import { releaseName, treesKey } from '../../../publisher/release/select.ts'
import { syncFleet, countChannel } from '../../../publisher/release/sync-fleet.ts'
import {
  reloadStatements,
  requireAuthority,
  resolveRelease
} from '../../../publisher/trust-store.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'
import { findHeldRelease } from '../../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../../core/trust/state/release-order.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { isPrivateNetwork, requireUsableRecord } from '../../../publisher/private/usable-record.ts'

/** What a command wants to publish. */
export interface Candidate {
  readonly artifacts: readonly Artifact[]
  readonly settings: ChannelSettings
  /** Does the slow work. It is skipped if an earlier run has left a draft. */
  readonly prepare: () => Promise<ReleaseContent>
}

/** The draft to publish. If it is published already, `prepare` may have to supply its files. */
export type Selection = PendingRelease & { readonly prepare?: () => Promise<unknown> }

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
  readSeedCount(context, 1)
  await requireAuthority(publisher)
  const settings = await readReleaseSettings(context, publisher)
  return { publisher, settings: await withChannel(publisher, settings) }
}

/** Syncs, takes the draft from `select`, has it signed, commits it and follows its rollout. */
export async function publishRelease(
  context: CommandContext,
  publisher: PublisherContext,
  origin: ReleaseOrigin,
  select: (session: PeerSession) => Promise<Selection>
): Promise<CommandResult> {
  const { out, flags } = context
  const authority = await requireAuthority(publisher)
  const network = flags.has('alone') ? null : await readNetworkOptions(context, publisher)
  return await withSession(context, { publisher, authority, network }, async (session) => {
    await proveSigner(context, session)
    await startSeeding(context, session)
    await syncFleet(context, session)
    const { prepare, ...pending } = await select(session)
    const { id } = pending.draft
    const body = releaseOf(pending.draft)
    const { channel, seq, label } = body
    const published = authority.trustState.releases.find((known) => equal(known.id, id))
    const isNew = published === undefined
    const draft = isNew
      ? await collectSignatures(context, publisher, pending, {
          keepsReaderKey: expectsFailureReports(session),
          areNodesNewEnough:
            (await countOlderNodes(
              context,
              session,
              channel,
              body.policy.targeting.requires.daemon
            )) === 0
        })
      : pending.draft
    const data = { release: id, channel, seq, label, published: isNew && !context.dryRun }
    if (context.dryRun) return { data: { ...data, dryRun: true } }
    if (!isNew) await restoreCores(context, session, published, prepare)
    // A draft that is both admitted and pending was interrupted before it reached the feeds.
    if (isNew || (await findPending(publisher, id)) !== null)
      await commitSigned(context, session, draft)
    const name = releaseName({ id, body })
    out.result(
      'release',
      data,
      isNew ? `published ${name} on ${channel}` : `${name} is already published on ${channel}`
    )
    if (network !== null) return await followRelease(context, session, { draft, origin }, data)
    const earlier = likelyBlocking(authority.trustState, { body }, publisher.clock.wallMs())
    if (earlier !== null) {
      out.note(`if ${releaseName(earlier)} is still rolling out, this release waits for it`)
      out.note(`  ${skipQueueHint(origin, earlier)}`)
    }
    out.note('nodes receive it once "ota-publish seed" is running')
    return { data }
  })
}

/** Returns the channel's newest release if it has these files, an earlier run's draft, or a new one. */
export async function draftCandidate(
  context: CommandContext,
  session: PeerSession,
  { artifacts, settings, prepare }: Candidate
): Promise<Selection> {
  const { out, flags } = context
  const { publisher, authority } = session
  const [newest] = admittedReleases(authority.trustState, settings.channel)
  if (
    newest !== undefined &&
    treesKey(newest.body.artifacts) === treesKey(artifacts) &&
    !flags.has('again') &&
    hasSameOrder(authority.trustState, newest, settings)
  ) {
    out.note('the files are unchanged; --again publishes them as a new release')
    return { ...asPending(draftFromStatement(newest.statement)), prepare }
  }
  const fingerprint = await fingerprintOf(publisher, artifacts, settings)
  const earlier = await findReusable(publisher, authority.trustState, fingerprint)
  if (earlier !== null && !flags.has('again')) {
    out.note(`continuing ${draftName(earlier.draft)}`)
    return earlier
  }
  for (const { platform } of newest?.body.artifacts ?? []) {
    if (artifacts.some((artifact) => [platform, 'any'].includes(artifact.platform))) continue
    out.warn(`unlike the previous release, this one has no build for ${platform}`)
  }
  if (isPrivateNetwork(authority.trustState)) requireUsableRecord(authority.trustState)
  const nodes = settings.nodes ?? (await countChannel(context, session, settings.channel))
  const content = await prepare()
  await fetchReplaced(context, session, settings.channel, content)
  const request = { ...settings, ...content, nodes, defaultKind: 'code' as const }
  await reloadStatements(publisher, authority)
  const { draft } = await draftRelease(context, publisher, authority.trustState, request)
  const pending = { draft, fingerprint, request: null }
  if (!context.dryRun) await savePending(publisher, pending)
  return pending
}

/** False if the settings end a rollout or set a floor, and `published` does not. */
export function hasSameOrder(
  trustState: TrustState,
  { body }: Pick<KnownRelease, 'body'>,
  { supersedes, fixes, floor }: ReleaseSettings
): boolean {
  const isSame = (name: string | null, id: Bytes | null): boolean =>
    name === null || (id !== null && isNamed(trustState, id, name))
  const floorId = body.floor.tag === 'release' ? body.floor.id : null
  return (
    isSame(supersedes, body.supersedes) &&
    isSame(fixes, body.fixes) &&
    (floor === 'self' ? body.floor.tag === 'self' : isSame(floor, floorId))
  )
}

/** A repeat has the label of the release it ends, so `resolveRelease` would find it ambiguous. */
function isNamed(trustState: TrustState, id: Bytes, name: string): boolean {
  const body = findHeldRelease(trustState, id)?.body
  if (name === body?.label || name === `${body?.channel}/${body?.label}`) return true
  return equal(resolveRelease(trustState, name), id)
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
  const verified = { ...commit, isSynced: session.network !== null }
  context.signal.throwIfAborted()
  await session.withStore('offline', () => commitWithPeer(context, publisher, session, verified))
  await removePending(publisher, draft)
}
