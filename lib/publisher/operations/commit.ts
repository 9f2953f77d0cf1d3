/**
 * Verifies and publishes a signed draft: stores the statement, appends it to this publisher's feeds (the logs
 * that peers read) and waits until peers have copies. Also warns of limits that the network is about to
 * reach. A trust is a version of the network's list of keys, and the home is the publisher's folder.
 */

import type { Authority } from '../../core/authority/authority.ts'
import { equal, isZero, toHex, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../../core/base/errors.ts'
import { escapeText, pluralize } from '../../core/base/format-text.ts'
import { shellQuote } from '../../core/base/shell.ts'
import { permanentStatementsMax } from '../../core/base/limits.ts'
import { SECOND } from '../../core/base/units.ts'
import { retirementOf } from '../../core/records/authority/control.ts'
import { normaliseEntries } from '../../core/records/authority/signature-entries.ts'
import { encodeStatement, type Entry } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { drawValues } from '../../core/trust/draw.ts'
import { admit, type AdmissionVerdict } from '../../core/trust/intake/admit.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { Operation, PublisherContext } from '../context.ts'
import { referencedTrustId } from '../drafts/draft-trust.ts'
import { lapsingChanges } from '../drafts/kept-revocations.ts'
import {
  checkNoOrphans,
  countUnlistedAnswers,
  endedByEpoch,
  lapsingEras,
  mergeReleaseSignatures,
  type TrustCarryover
} from '../drafts/orphaned-releases.ts'
import { outdatedError, refuseTakenNumber, whyOutdated } from '../drafts/outdated-draft.ts'
import { nextDrawNumber } from '../drafts/release.ts'
import { draftName, type Draft } from '../drafts/request.ts'
import { requireRoomForChannel } from '../drafts/retire.ts'
import { requireQuorum, tally, type SignatureCount } from '../drafts/tally.ts'
import { isUnsynced, markSynced } from '../home/restored-home.ts'
import { warnOfExpiry } from '../home/trust-renewal.ts'
import { signingSlots } from '../keys/signing-journal.ts'
import { withPeer } from '../network/peer-session.ts'
import type { PublisherNetworkOptions, PublisherPeer } from '../network/publisher-peer.ts'
import { pruneOldCores } from '../network/release-cores.ts'
import { buildCores, waitForCopies, type Copies } from '../network/seeding.ts'
import { syncHome, type ConnectedHome } from '../network/sync-home.ts'
import type { SyncNeed } from '../network/sync-need.ts'
import { refuseStaleKey } from '../private/usable-record.ts'
import { openAuthorityFor, requireAuthority, writeJoin } from '../trust-store.ts'
import { warnOfEnrolChanges } from './enrol-warnings.ts'
import {
  publishRepeats,
  removeRepeats,
  requireRevocationsKept,
  trustChangeOf
} from './repeat-revocations.ts'
import { loadTrusts } from './sign.ts'

const warnedShare = 0.75

function limitWarnings(trustState: TrustState): readonly string[] {
  const { trust } = trustState
  if (trust === null) return []
  const next = nextDrawNumber(trustState)
  const warnings = roleMembers(trust.body, 'draw').flatMap(({ label, draw }) => {
    const used = next - (draw?.first ?? 0)
    if (used < warnedShare * drawValues) return []
    const name = escapeText(label)
    return `draw signer "${name}" has ${Math.max(0, drawValues - used)} values left; replace its key: ota-publish trust rotate --drop ${shellQuote(name)} --add CARD`
  })
  const permanent = [
    trustState.controls.filter(({ body }) => body.action !== 'widen'),
    trustState.releases.filter(({ body }) => body.floor.tag !== 'none'),
    trustState.eras
  ].map((all) => all.filter(({ body }) => equal(body.head.trustId, trust.id)).length)
  const most = Math.max(...permanent)
  if (most < warnedShare * permanentStatementsMax) return warnings
  return [
    ...warnings,
    `trust ${trust.body.version} has used ${most} of its ${permanentStatementsMax} pauses, aborts, floors or eras; a new trust starts again: ota-publish trust propose`
  ]
}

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
  readonly carryover?: TrustCarryover
  /** For a trust: it may end the revocations that it does not list. */
  readonly dropsRevocations?: boolean
  /** True if another sync can add nothing: the caller is still connected, or has found no peer. */
  readonly isSynced?: boolean
  /** True if the user chose to stay offline. An outdated trust is then only warned of. */
  readonly isAlone?: boolean
  /** Replaces what `syncNeedOf` says. */
  readonly need?: SyncNeed
  /** True if the caller has called `warnOfTrustChange`. */
  readonly isReviewed?: boolean
}

export interface Committed {
  /** Local feeds that the statement was appended to. */
  readonly feeds: number
  readonly copies: Copies
  readonly trustState: TrustState
}

/**
 * Checks a draft as a node would, and returns the commit with only its eligible signatures. Writes
 * nothing. Throws `THRESHOLD_NOT_MET`, `DRAW_INCOMPLETE` or the reason for a refusal.
 */
export async function verifyCommit(
  operation: Operation,
  publisher: PublisherContext,
  commit: Commit,
  count: SignatureCount
): Promise<Commit> {
  const { draft } = commit
  if (count.idle > 0) {
    operation.out.warn(`${pluralize(count.idle, 'signature')} from ineligible keys ignored`)
    if (draft.body.tag === 'release') {
      operation.out.note('if the next trust adds this signer, pass the answer to its commit')
    }
  }
  requireQuorum(draft, count, commit.requestName)
  const verified = { ...commit, entries: count.entries }
  if (!isZero(draft.statement.network)) await validateCommit(operation, publisher, verified)
  return verified
}

/** Like `verifyCommit`, for a draft that carries nothing over and waits for no copies. */
export async function verifySigned(
  operation: Operation,
  publisher: PublisherContext,
  draft: Draft,
  entries: readonly Entry[]
): Promise<Commit> {
  const commit = { draft, entries, requestName: 'REQ', wait: 'alone' } as const
  const count = tally(draft, entries, await loadTrusts(publisher, draft))
  return await verifyCommit(operation, publisher, commit, count)
}

/** Opens the home's store and publishes a verified commit. A null `network` stays offline. */
export async function publishCommit(
  operation: Operation,
  publisher: PublisherContext,
  commit: Commit,
  network: PublisherNetworkOptions | null
): Promise<Committed> {
  const { draft } = commit
  const authority = isZero(draft.statement.network)
    ? await joinNewNetwork(publisher, draft)
    : await requireAuthority(publisher)
  return await withPeer(operation, { publisher, authority, network }, (peer) =>
    commitWithPeer(operation, publisher, { peer, authority }, commit)
  )
}

/** Builds the cores, stores the statement, appends it to the local feeds and waits for copies. */
export async function commitWithPeer(
  operation: Operation,
  publisher: PublisherContext,
  { peer, authority }: { readonly peer: PublisherPeer; readonly authority: Authority },
  commit: Commit
): Promise<Committed> {
  const { draft, entries } = commit
  const bytes = encodeStatement({ ...draft.statement, entries: normaliseEntries(entries) })
  await buildCores(operation, publisher, { peer, trustState: authority.trustState }, draft)
  await checkAgain(operation, { publisher, authority, peer }, commit)
  const change = trustChangeOf(publisher, authority.trustState, draft)
  // A remaining key's revokes precede the trust, so that no node ever lacks them.
  if (change !== null) await publishRepeats(change, authority)
  // Releases must follow the trust that authorises their new signers. They are stored in the same
  // batch, because older nodes pass signatures on only while their digests differ.
  const [, updated] = await Promise.all([
    authority.intake(bytes, 'commit').then((verdict) => requireAdmitted(draft, verdict)),
    addReleaseSignatures(operation, authority, commit)
  ])
  if (change !== null) {
    await publishRepeats(change, authority)
    await removeRepeats(change)
  }
  const feeds = await peer.append(bytes, SETTLE_MS)
  for (const release of updated) await peer.append(release, 0)
  for (const warning of limitWarnings(authority.trustState)) operation.out.warn(warning)
  if (peer.hasLostFeed) {
    operation.out.warn(
      "this home's feed is incomplete, and no peer has supplied the rest; statements still reach the nodes; to replace the feed: ota-publish trust propose --new-feed"
    )
  }
  const copies = await waitForCopies(operation, publisher, peer, commit)
  if (draft.body.tag === 'release') await pruneOldCores(publisher, peer, authority.trustState)
  return { feeds, copies, trustState: authority.trustState }
}

const subjects = {
  release: 'releases',
  control: 'releases',
  trust: 'trust',
  variables: 'variables',
  revoke: 'members',
  era: 'eras'
} as const

/** A new home cannot know which numbers are taken. */
export function syncNeedOf({ network, body }: Draft): SyncNeed {
  const subject = subjects[body.tag]
  return signingSlots(network, body).length > 0 ? { subject, refuses: 'if-new' } : { subject }
}

/** A pause or abort is right whatever else was signed, so it never waits. */
export function isUrgent({ body }: Draft): boolean {
  if (body.tag !== 'control' || retirementOf(body.control) !== null) return false
  return body.control.action === 'pause' || body.control.action === 'abort'
}

/**
 * Whether a draft builds on something that this home lacks. The home must then sync before it can
 * verify the draft; otherwise the sync that follows the verification is enough.
 */
export function isAheadOfHome(trustState: TrustState, draft: Draft): boolean {
  const { body } = draft
  const trustId = referencedTrustId(draft)
  if (trustId !== null && !trustState.held.has(toHex(trustId))) return true
  if (body.tag === 'trust') return body.trust.version > (trustState.trust?.body.version ?? 0) + 1
  if (body.tag === 'control') return !trustState.held.has(toHex(body.control.release))
  return isOtaError(attempt(() => refuseStaleKey(trustState, draft)))
}

/** Syncs once more, since signing takes time, and checks the draft against what has arrived. */
async function checkAgain(
  operation: Operation,
  home: ConnectedHome,
  commit: Commit
): Promise<void> {
  const { publisher, authority } = home
  const { draft, need = syncNeedOf(draft) } = commit
  if (isZero(draft.statement.network)) return
  const isOnline = home.peer.gossip !== null
  const mustAsk =
    isOnline && need.refuses !== undefined && (await isUnsynced(publisher, 'statements'))
  const isSkipped = commit.isSynced === true || (isOnline && isUrgent(draft))
  if (mustAsk || !isSkipped) await syncHome(operation, home, need)
  const { trustState } = authority
  checkAgainstHome(publisher, trustState, commit)
  const reason = whyOutdated(trustState, draft)
  if (reason !== null) {
    // A later statement overrides any other outdated draft.
    if (commit.isAlone !== true || draft.body.tag !== 'trust') throw outdatedError(draft, reason)
    operation.out.warn(outdatedError(draft, reason).message)
  }
  const change = trustChangeOf(publisher, trustState, draft)
  if (change !== null && commit.dropsRevocations !== true) await requireRevocationsKept(change)
  if (signingSlots(draft.network, draft.body).length === 0) return
  if (draft.body.tag !== 'trust') warnOfExpiry(operation, publisher, trustState)
  // Committing offline declares the home up to date; it may never have peers to ask.
  await markSynced(publisher, 'statements')
}

/** Stores release signatures submitted with a trust; returns the statements to append. */
async function addReleaseSignatures(
  { out }: Operation,
  authority: Authority,
  { draft, carryover }: Commit
): Promise<readonly Bytes[]> {
  if (draft.body.tag !== 'trust') return []
  const answers = carryover?.answers ?? []
  const unlisted = countUnlistedAnswers(draft.body.trust, answers)
  if (unlisted > 0)
    out.warn(
      `${pluralize(unlisted, 'release signature')} ignored: signer not in ${draftName(draft)}`
    )
  const updated = mergeReleaseSignatures(draft.body.trust, answers)
  const verdicts = await Promise.all(updated.map((bytes) => authority.intake(bytes, 'commit')))
  for (const verdict of verdicts) {
    if (verdict.tag === 'refused') throw new OtaError(verdict.code, verdict.message)
  }
  if (updated.length > 0)
    out.note(`added new signatures to ${pluralize(updated.length, 'release')}`)
  return updated
}

/** Validates the statement as a node would, before anything is written. */
async function validateCommit(
  operation: Operation,
  publisher: PublisherContext,
  commit: Commit
): Promise<void> {
  const { draft, isReviewed } = commit
  const { trustState } = await requireAuthority(publisher)
  if (!equal(trustState.network, draft.network)) {
    throw new OtaError('WRONG_NETWORK', `${draftName(draft)} is for another network`)
  }
  checkAgainstHome(publisher, trustState, commit)
  const change = trustChangeOf(publisher, trustState, draft)
  if (change !== null && commit.dropsRevocations !== true) await requireRevocationsKept(change)
  if (draft.body.tag === 'trust' && isReviewed !== true)
    warnOfTrustChange(operation, trustState, draft.body.trust)
}

function checkAgainstHome(
  { clock }: PublisherContext,
  trustState: TrustState,
  { draft, entries, carryover = { dropped: [], answers: [] } }: Commit
): void {
  if (draft.body.tag === 'trust') checkNoOrphans(trustState, draft.body.trust, carryover)
  if (draft.body.tag === 'release') requireRoomForChannel(trustState, draft.body.release.channel)
  refuseTakenNumber(trustState, draft)
  refuseStaleKey(trustState, draft)
  requireAdmitted(draft, admit(trustState, { ...draft.statement, entries }, clock.wallMs()))
}

/** Warns of what a new trust ends. Commands that sign call it first. */
export function warnOfTrustChange(operation: Operation, trustState: TrustState, next: Trust): void {
  warnOfEndings(operation, trustState, next)
  warnOfEnrolChanges(operation, trustState, next)
}

/** The part of those warnings that a review lacks. */
export function warnOfEndings(operation: Operation, trustState: TrustState, next: Trust): void {
  warnEndedReleases(operation, trustState, next)
  for (const channel of new Set(lapsingChanges(trustState, next).map(({ body }) => body.channel))) {
    operation.out.warn(
      `the variables of ${channel} lose their quorum: nodes keep them, but new nodes start no app until you import all of them again`
    )
  }
  for (const { id, body } of lapsingEras(trustState, next)) {
    const name = operation.out.id(id)
    operation.out.warn(
      `era "${escapeText(body.name)}" loses its quorum; write its request: ota-publish show ${name} -o ${name}.req; its new signers run: ota-publish sign ${name}.req`,
      ['sign']
    )
  }
}

/** Warns that releases of an older epoch keep running but can no longer be installed. */
function warnEndedReleases({ out }: Operation, trustState: TrustState, next: Trust): void {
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
  const join = { network: draft.id, checkpoint: { version: 1, id: draft.id } }
  await writeJoin(publisher, join)
  return await openAuthorityFor(publisher, join)
}
