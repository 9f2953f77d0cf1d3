import { equal, isZero, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { SECOND } from '../../base/units.ts'
import type { Authority } from '../../authority/authority.ts'
import { sleep } from '../../base/sleep.ts'
import { normaliseEntries } from '../../records/authority/signature-entries.ts'
import { encodeStatement, type Entry } from '../../records/authority/statement.ts'
import type { Trust } from '../../records/authority/trust.ts'
import type { PublisherContext } from '../../publish/context.ts'
import {
  endedByEpoch,
  countUnlistedAnswers,
  mergeReleaseSignatures,
  lapsingEras,
  checkNoOrphans,
  type TrustCarryover
} from '../../publish/drafts/orphaned-releases.ts'
import { draftName, type Draft } from '../../publish/drafts/request.ts'
import { requireQuorum, tally } from '../../publish/tally.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { admit, type AdmissionVerdict } from '../../trust/intake/admit.ts'
import { formatJoin } from '../../trust/join-string.ts'
import type { CommandContext, CommandResult } from '../shared/program.ts'
import { pluralize, escapeText } from '../../base/format-text.ts'
import {
  requireAuthority,
  openAuthority,
  openAuthorityFor,
  refuseOtherNetwork,
  effectiveTrust,
  referencedTrust,
  writeJoin
} from '../../publish/trust-store.ts'
import { tallyData } from './output/tally.ts'
import { withPeer } from '../../publish/network/with-peer.ts'
import { pruneOldCores } from '../../publish/network/release-cores.ts'
import { readNetworkOptions } from './network-options.ts'
import { buildCores, waitForCopies, type Copies } from '../../publish/network/seeding.ts'

const COUNTDOWN_MS = 10 * SECOND
/** How long to wait for a longer copy of a local feed from peers before appending to it. */
const SETTLE_MS = 2 * SECOND

export interface Commit {
  readonly draft: Draft
  readonly entries: readonly Entry[]
  /** How the request is named on the command line. */
  readonly requestName: string
  /** `alone`, or how many other peers must hold it. */
  readonly wait: 'alone' | number
  /** For a trust: releases to drop and extra release signatures. */
  readonly carryover: TrustCarryover
}

/**
 * Validates a signed draft, builds its cores, stores it, appends it to the local feeds and waits
 * for peers to replicate it.
 */
export async function commitDraft(
  context: CommandContext,
  publisher: PublisherContext,
  commit: Commit
): Promise<CommandResult> {
  const { draft } = commit
  const { entries, data: counted } = await countedEntries(context, publisher, commit)
  const { network, type, body } = draft.statement
  const bytes = encodeStatement({ network, type, body, entries: normaliseEntries(entries) })
  const isFirst = isZero(draft.statement.network)
  if (!isFirst) await validateCommit(context, publisher, commit, entries)
  if (context.dryRun) return { data: { ...counted, dryRun: true } }
  // No countdown for the first trust: it affects no nodes yet.
  if (!context.yes && !isFirst) {
    context.out.note(`committing ${draftName(draft)} in 10 s, Ctrl-C stops it`)
    await sleep(publisher.clock, COUNTDOWN_MS, context.signal)
    context.signal.throwIfAborted()
  }
  const authority = isFirst
    ? await joinNewNetwork(publisher, draft)
    : await requireAuthority(publisher)
  const alone = commit.wait === 'alone' || isFirst
  const online = alone ? null : await readNetworkOptions(context, publisher)
  return await withPeer(context, { publisher, authority, network: online }, async (peer) => {
    await buildCores(context, publisher, { peer, trustState: authority.trustState }, draft)
    requireAdmitted(draft, await authority.intake(bytes, 'commit'))
    // Releases must follow the trust that authorises their new signers.
    const updated = await addReleaseSignatures(context, authority, commit)
    const feeds = await peer.append(bytes, SETTLE_MS)
    for (const release of updated) await peer.append(release, 0)
    const copies = await waitForCopies(context, publisher, peer, commit)
    if (draft.body.tag === 'release') await pruneOldCores(publisher, peer, authority.trustState)
    return report(context, { draft, feeds, copies, authority, counted })
  })
}

/** Stores release signatures submitted with a trust; returns the statements to append. */
async function addReleaseSignatures(
  { out }: CommandContext,
  authority: Authority,
  { draft, carryover }: Commit
): Promise<readonly Bytes[]> {
  if (draft.body.tag !== 'trust') return []
  const { answers } = carryover
  const unlisted = countUnlistedAnswers(draft.body.trust, answers)
  if (unlisted > 0)
    out.warn(
      `${pluralize(unlisted, 'release signature')} ignored: signer not in ${draftName(draft)}`
    )
  const updated = mergeReleaseSignatures(draft.body.trust, answers)
  for (const bytes of updated) {
    const verdict = await authority.intake(bytes, 'commit')
    if (verdict.tag === 'refused') throw new OtaError(verdict.code, verdict.message)
  }
  if (updated.length > 0)
    out.note(`added new signatures to ${pluralize(updated.length, 'release')}`)
  return updated
}

/** Returns the eligible signatures. Throws `THRESHOLD_NOT_MET` or `DRAW_INCOMPLETE`. */
async function countedEntries(
  context: CommandContext,
  publisher: PublisherContext,
  { draft, entries, requestName: arg }: Commit
) {
  const authority = await openAuthority(publisher)
  const trust = await effectiveTrust(publisher, draft, authority?.trustState ?? null)
  const named = await referencedTrust(publisher, draft, authority?.trustState ?? null)
  const count = tally(draft, entries, { trust, named })
  const data = tallyData(draft, count)
  context.out.result('verify', data, null)
  if (count.idle > 0) {
    context.out.warn(`${pluralize(count.idle, 'signature')} from ineligible keys ignored`)
    if (draft.body.tag === 'release') {
      context.out.note('if the next trust adds this signer, pass the answer to its commit')
    }
  }
  requireQuorum(draft, count, arg)
  return { entries: count.entries, data }
}

/** Validates the statement as a node would, before anything is written. */
async function validateCommit(
  context: CommandContext,
  publisher: PublisherContext,
  { draft, carryover }: Commit,
  entries: readonly Entry[]
): Promise<void> {
  const { trustState } = await requireAuthority(publisher)
  if (!equal(trustState.network, draft.network)) {
    throw new OtaError('WRONG_NETWORK', `${draftName(draft)} is for another network`)
  }
  if (draft.body.tag === 'trust') {
    checkNoOrphans(trustState, draft.body.trust, carryover)
    warnEndedReleases(context, trustState, draft.body.trust)
    for (const { id, body } of lapsingEras(trustState, draft.body.trust)) {
      const remedy = 'its new signers run: ota-publish sign'
      context.out.warn(
        `era "${escapeText(body.name)}" loses its quorum; ${remedy} ${context.out.id(id)}`
      )
    }
  }
  const statement = { ...draft.statement, entries }
  requireAdmitted(draft, admit(trustState, statement, publisher.clock.wallMs()))
}

/** Warns that releases of an older epoch keep running but can no longer be installed. */
function warnEndedReleases({ out }: CommandContext, trustState: TrustState, next: Trust): void {
  const ended = endedByEpoch(trustState, next)
  if (ended.length === 0) return
  const names = ended.map(({ id, body }) => `${out.id(id)} (${body.channel})`).join(', ')
  out.warn(
    `epoch ${next.epoch} ends ${names}: nodes keep running it; propose it again for new nodes`
  )
}

function requireAdmitted(draft: Draft, verdict: AdmissionVerdict): void {
  if (verdict.tag !== 'refused' && verdict.tag !== 'pending') return
  throw new OtaError(verdict.code, `${draftName(draft)}: ${verdict.message}`)
}

/** Makes this home follow the network created by a first trust. */
async function joinNewNetwork(publisher: PublisherContext, draft: Draft): Promise<Authority> {
  await refuseOtherNetwork(publisher, draft.id)
  const join = { network: draft.id, checkpoint: { version: 1, id: draft.id } }
  await writeJoin(publisher, join)
  return await openAuthorityFor(publisher, join)
}

interface CommitResult {
  readonly draft: Draft
  readonly feeds: number
  readonly copies: Copies
  readonly authority: Authority
  readonly counted: ReturnType<typeof tallyData>
}

function report(
  context: CommandContext,
  { draft, feeds, copies, authority, counted }: CommitResult
): CommandResult {
  const { network, trust } = authority.trustState
  const checkpoint = trust === null ? null : { version: trust.body.version, id: trust.id }
  const join = formatJoin(network, checkpoint)
  const { whole, patches } = copies
  const data = {
    ...counted,
    id: draft.id,
    network,
    join,
    feeds,
    copies: whole,
    patchCopies: patches
  }
  if (draft.body.tag === 'trust') {
    context.out.result('commit', data, [`network ${formatJoin(network)}`, `join    ${join}`])
    return { data }
  }
  const live = `appended to ${pluralize(feeds, 'feed')}, live`
  const seedHint = 'keep `ota-publish seed` running until nodes hold it'
  const noun = draft.body.tag === 'release' ? 'full copies' : 'copies'
  const text =
    whole === 0 ? `${live}; 0 ${noun} elsewhere: ${seedHint}` : `${live}; ${whole} ${noun}`
  context.out.result('commit', data, text)
  if (whole > 0 && patches === 0) {
    context.out.note('no peer has all its patches: run `ota-publish seed` to keep downloads small')
  }
  return { data }
}
