/** `sign` and `review` for the requests that authors hold open with `--ask`. */
import { equal } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../../../core/base/errors.ts'
import { escapeText, formatTable } from '../../../core/base/format-text.ts'
import { encodeAnswer, type Answer } from '../../../core/records/signer-exchange.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import {
  describeAwaited,
  describeCount,
  isIdOf,
  subjectOf
} from '../../../publisher/cosigning/describe-request.ts'
import {
  isPublished,
  isSignedBy,
  progressOf,
  requireOpen,
  withAnswers,
  type OpenRequest
} from '../../../publisher/cosigning/open-request.ts'
import {
  isComparable,
  requireReviewable,
  withFetchedParts
} from '../../../publisher/cosigning/review-parts.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { draftName } from '../../../publisher/drafts/request.ts'
import { olderNodesCheck } from '../../../publisher/fleet/node-versions.ts'
import { requireKeys, wipeKey, type SigningKey } from '../../../publisher/keys/key-store.ts'
import { sendRepeats } from '../keep-revocations.ts'
import { warnOfEndings } from '../../../publisher/operations/commit.ts'
import { loadTrusts, type LoadedDraft } from '../../../publisher/operations/sign.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { openHome } from '../home.ts'
import { writeLine, wroteMessage } from '../io.ts'
import { requestData } from '../output/tally.ts'
import { askFollowers, printSupport } from '../era-followers.ts'
import { countFollowers } from '../../../publisher/fleet/follower-count.ts'
import { showReview, type ReviewResult } from '../review/show-review.ts'
import { checkBeforeSigning, confirmSigning } from '../signing-helpers.ts'
import { planSigning, signJobs, type SigningJob } from '../signing-jobs.ts'
import { chooseReach } from '../sync-request.ts'
import { withSyncedView, type SyncedView } from '../synced-view.ts'
import { findRequests, pinShortId, requireOne, type FoundRequest } from './find-requests.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'

/** `sign` without an argument. */
export async function listRequests(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const flag = ['alone', 'build', 'values', 'append', 'output'].find((name) => flags.has(name))
  if (flag !== undefined) throw new OtaError('USAGE', `sign --${flag} needs a request`)
  // A script whose argument is an empty variable must not succeed without signing.
  if (context.yes)
    throw new OtaError('USAGE', 'sign --yes needs a request', {
      hint: 'to list the open requests, leave out --yes'
    })
  const home = await openHome(context)
  const need = { subject: 'statements', isPatient: true, reportsNoPeers: true } as const
  const isOnline = (await chooseReach(context, home, need)) === 'none'
  const found = await withSyncedView(context, home, { ...need, isOnline }, ({ session }) =>
    findRequests(context, session, null)
  )
  const { trustState } = home.authority
  const rows = [['ID', 'REQUEST', 'FROM', 'SIGNATURES']]
  const requests = []
  for (const { request, searchResult } of found) {
    const [{ draft }, author] = [request, searchResult.author.label]
    const [progress, { kind, text }] = [
      progressOf(trustState, request),
      subjectOf(trustState, draft)
    ]
    const id = (await pinShortId(home.publisher, draft)) ? out.id(draft.id) : toZ32(draft.id)
    const authorHasSigned = isSignedBy(draft, searchResult.author.key)
    const from = `${escapeText(author)}${authorHasSigned ? '' : ' (has not signed)'}`
    rows.push([id, text, from, describeCount(progress, '')])
    requests.push({ ...requestData(draft, progress), kind, subject: text, author, authorHasSigned })
  }
  out.result('requests', { requests }, found.length === 0 ? 'no open requests' : formatTable(rows))
  if (found.length > 0) out.note('to review and sign one, run: ota-publish sign ID')
  return { data: { requests } }
}

/** Reviews the open request that the argument names, and may sign it. Null if there is none. */
export async function answerRequest(
  context: CommandContext,
  view: SyncedView,
  action: 'review' | 'sign'
): Promise<CommandResult | null> {
  const { out, flags, args } = context
  const { publisher, authority } = view.session
  const [name = ''] = args
  // The name may be a mistyped file, whose exit code does not depend on peers.
  const named = await attempt(() => findRequests(context, view.session, name), 'NO_PEERS')
  if (isOtaError(named))
    throw new OtaError(
      'USAGE',
      `there is no file ${escapeText(name)}, and this home ${named.message}`,
      { hint: named.hint ?? '' }
    )
  const [first, ...others] = named
  if (first === undefined) return null
  const found = requireOne(view.session, name, [first, ...others])
  const { draft } = found.request
  if (!(await pinShortId(publisher, draft)) && name !== toZ32(draft.id)) {
    throw new OtaError('HASH_MISMATCH', `this home has seen another request ${out.id(draft.id)}`, {
      hint: `do not sign before its author has explained that; its full id is ${toZ32(draft.id)}`
    })
  }
  if (flags.isGiven('append'))
    throw new OtaError('USAGE', '--append would disclose an open request to every peer')
  const loaded = await loadTrusts(publisher, draft, authority.trustState)
  const reviewed = await reviewRequest(context, view, found, loaded)
  if (action === 'review') return { data: reviewed.data }
  // Any author can choose any label, so only the id or the signer's own files say what is meant.
  const mayBuild = draft.body.tag === 'release' && isSignedBy(draft, found.searchResult.author.key)
  const isBuilt = mayBuild && flags.has('build') && reviewed.unbuilt?.length === 0
  if (context.yes && !isIdOf(name, draft) && !isBuilt) {
    const build = mayBuild ? ', or --build for each platform' : ''
    throw new OtaError('USAGE', `with --yes, sign needs the request's id${build}`, {
      hint: `nothing was signed; if this is the right request, run: ota-publish sign ${out.id(draft.id)}`
    })
  }
  return await signReviewed(context, view, found, { ...loaded, ...reviewed })
}

async function reviewRequest(
  context: CommandContext,
  view: SyncedView,
  { client, searchResult, request }: FoundRequest,
  loaded: LoadedDraft
): Promise<ReviewResult> {
  const { out } = context
  const { session, peer, observer } = view
  const { trustState } = session.authority
  const { id, body } = request.draft
  const count = describeCount(progressOf(trustState, request))
  out.note(`request ${out.id(id)} from ${escapeText(searchResult.author.label)} has ${count}`)
  const publisher = withFetchedParts(session.publisher, (part, digest) =>
    client.read(searchResult, part, digest)
  )
  const statuses = peer.gossip?.names.list() ?? []
  const reviewed = await showReview(context, {
    ...loaded,
    publisher,
    pool: peer.pool,
    statuses,
    hasOlderNodes: olderNodesCheck(observer.nodes.read(), statuses),
    nodes: observer.nodes.read().nodes,
    followers: body.tag === 'release' ? countFollowers(session, body.release.channel) : null
  })
  if (body.tag === 'era' && body.era.action === 'date')
    printSupport(context, (await askFollowers(context, view, { mayDownload: false }))(body.era))
  for (const artifact of reviewed.unbuilt ?? []) await requireReviewable(publisher, artifact)
  const lastId = reviewed.data['last']
  const last = lastId instanceof Uint8Array ? findStoredRelease(trustState, lastId) : null
  if (
    body.tag === 'release' &&
    last &&
    !(await isComparable(publisher, last, body.release.artifacts))
  )
    out.warn(
      `the author did not supply ${releaseName(last)}, so the review cannot show what has changed`
    )
  // A copy of a signer's key folder is enough to offer a draft in that signer's name.
  if (!isSignedBy(request.draft, searchResult.author.key))
    out.warn(
      `${escapeText(searchResult.author.label)} has not signed this request: ask whether it is theirs`
    )
  if (body.tag === 'trust') warnOfEndings(context, trustState, body.trust)
  for (const release of request.dropped)
    out.warn(`its author lets release ${out.id(release)} lose its quorum`)
  return reviewed
}

async function signReviewed(
  context: CommandContext,
  view: SyncedView,
  found: FoundRequest,
  reviewed: LoadedDraft & ReviewResult
): Promise<CommandResult> {
  const { out, flags } = context
  const { publisher, authority } = view.session
  const { request } = found
  const { draft } = request
  const { trustState } = authority
  const jobs = planSigning(trustState, request, await requireKeys(publisher, flags.text('key')))
  const keys = [...new Set(jobs.flatMap((job) => job.keys))]
  const data = { ...requestData(draft, progressOf(trustState, request)), files: [] }
  if (keys.length === 0)
    return out.conclude(
      'sign',
      data,
      `${draftName(draft)} needs no further signature from this home`
    )
  if (flags.has('output') && keys.length > 1)
    throw new OtaError('USAGE', `${keys.length} local keys are needed, but -o names one file`)
  await checkBeforeSigning(context, reviewed, keys)
  const renewed = jobs.flatMap((job) => (job.keys.length > 0 && job.release ? [job.release] : []))
  for (const release of renewed) {
    const text = `also signs the published release ${releaseName(release)}, so that it keeps its quorum`
    out.result('renewal', { release: release.id }, text)
  }
  await confirmSigning(context, `sign ${reviewed.sentence}?`)
  if (context.dryRun) return { data }
  requireOpen(authority.trustState, draft, currentTrust(reviewed.trustState ?? trustState).id)
  const answers = await signAll(context, reviewed, jobs)
  if (answers.length === 0) throw new OtaError('EQUIVOCATION', 'nothing was signed')
  const [path, own] = [flags.text('output'), answers.find((one) => equal(one.statement, draft.id))]
  const files = path === null || own === undefined ? [] : [path]
  if (path !== null && own !== undefined) {
    await writeLine(context, publisher, { path, bytes: encodeAnswer(own) })
    out.note(wroteMessage(context, path))
  }
  await sendRepeats(context, reviewed, view)
  const stored = await deliver(view, found, answers)
  if (stored === null)
    return out.conclude(
      'sign',
      { ...data, files, published: true },
      `${draftName(draft)} is published`
    )
  const progress = progressOf(trustState, stored)
  const author = escapeText(found.searchResult.author.label)
  const text = `sent to ${author}: request ${out.id(draft.id)} has ${describeCount(progress)}`
  const result = out.conclude('sign', { ...requestData(draft, progress), files }, text)
  if (!progress.isComplete) out.note(`not published yet: it waits for ${describeAwaited(progress)}`)
  return result
}

async function signAll(
  context: CommandContext,
  loaded: LoadedDraft,
  jobs: readonly SigningJob[]
): Promise<readonly Answer[]> {
  const opened: SigningKey[] = []
  try {
    const withOthers = jobs.map((job) => ({ ...job, isEnough: false }))
    return await signJobs(context, loaded, withOthers, opened)
  } catch (error) {
    if (!isOtaError(error, 'EQUIVOCATION')) throw error
    const hint =
      'nothing was sent; if too few others can sign, its author repeats the command with --again, which takes the next number'
    throw new OtaError(error.code, error.message, { hint, facts: error.facts })
  } finally {
    for (const key of opened) wipeKey(key)
  }
}

/** Returns the request as its author has stored it, or null if it was published meanwhile. */
async function deliver(
  { session: { authority } }: SyncedView,
  { client, searchResult, request, others = [] }: FoundRequest,
  answers: readonly Answer[]
): Promise<OpenRequest | null> {
  const { trustState } = authority
  const [stored] = await Promise.all([
    attempt(() => client.submit(searchResult, answers), 'NO_PEERS'),
    // Otherwise a signer could offer a copy of the request, and keep the signatures from its author.
    ...others.map((other) => attempt(() => other.client.submit(other.searchResult, answers)))
  ])
  if (isOtaError(stored)) {
    if (isPublished(authority.trustState, request.draft)) return null
    throw stored
  }
  if (withAnswers(trustState, stored, answers) === stored) return stored
  throw new OtaError('THRESHOLD_NOT_MET', "the request's author did not count the signature", {
    hint: 'one of your homes may lack a newer trust; repeat this command'
  })
}
