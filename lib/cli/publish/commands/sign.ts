/** The `review`, `sign`, `verify` and `commit` commands. */
import { toHex } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, orNull, OtaError } from '../../../core/base/errors.ts'
import type { Entry } from '../../../core/records/authority/statement.ts'
import { encodeAnswer } from '../../../core/records/signer-exchange.ts'
import type { KeyInfo } from '../../../publisher/keys/key-codec.ts'
import { wipeKey, type SigningKey } from '../../../publisher/keys/key-store.ts'
import {
  answersBeside,
  draftName,
  readAnswers,
  type Answers
} from '../../../publisher/drafts/request.ts'
import {
  isEligibleSigner,
  isNamedDrawSigner,
  selectSigningKeys,
  signDraft
} from '../../../publisher/drafts/sign.ts'
import {
  neededSigners,
  quorumOfSigner,
  requireQuorum,
  tally
} from '../../../publisher/drafts/tally.ts'
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import { shellJoin, shellQuote } from '../../../core/base/shell.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import {
  checkBeforeSigning,
  confirmSigning,
  publishCommand,
  readSeedCount
} from '../signing-helpers.ts'
import { resolveAllInHome } from '../../../publisher/home/release-argument.ts'
import { readDraft } from '../../../publisher/drafts/read-draft.ts'
import { openAuthority } from '../../../publisher/trust-store.ts'
import type { SyncResult } from '../../../publisher/network/sync-need.ts'
import { syncOpenHome } from '../home.ts'
import { chooseReach, type ViewRequest } from '../sync-request.ts'
import { createPublisherContext, writeLine, wroteMessage } from '../io.ts'
import { showReview, type ReviewInput } from '../review/show-review.ts'
import { Passphrases, openKey } from '../open-key.ts'
import { draftData, tallyData } from '../output/tally.ts'
import { loadTrusts, type LoadedDraft } from '../../../publisher/operations/sign.ts'
import { storedReleases } from '../../../core/trust/state/derive-state.ts'
import { once } from '../../../core/base/memoize.ts'
import type { SyncedView } from '../synced-view.ts'
import { noop } from '../../../core/base/noop.ts'

/** A review compares a release with the one in service, which only the nodes' reports tell. */
const forReview = { needsFleet: true }

/** `review`: prints a request, decoded from the bytes that will be signed. */
export async function review(context: CommandContext): Promise<CommandResult> {
  const answered = await answerIfOpen(context, 'review')
  if (answered !== null) return answered
  const reviewed = await showReview(context, await loadDraft(context, forReview))
  return { data: reviewed.data }
}

/** `sign`: lists the open requests, or signs one of them, a request file or a stored statement. */
export async function sign(context: CommandContext): Promise<CommandResult> {
  if (context.args.length === 0)
    return await (await import('../cosigning/sign-request.ts')).listRequests(context)
  return (await answerIfOpen(context, 'sign')) ?? (await signFile(context))
}

/** Null if the argument names a file or a stored statement, or if the home stays offline. */
async function answerIfOpen(
  context: CommandContext,
  action: 'review' | 'sign'
): Promise<CommandResult | null> {
  const publisher = createPublisherContext(context)
  const [name = ''] = context.args
  const isFile =
    /^-$|\.req$|^[./\\]/.test(name) ||
    ((await publisher.disk.stat(name))?.type ?? 'folder') !== 'folder'
  const authority = isFile ? null : await openAuthority(publisher)
  if (authority === null) return null
  const isStored = async (): Promise<boolean> =>
    !isOtaError(await attempt(() => readDraft(publisher, name, authority.trustState)))
  const home = { publisher, authority }
  const need = { subject: 'statements', isPatient: true, ...forReview } as const
  if ((await isStored()) || (await chooseReach(context, home, need)) === 'none') return null
  // Imported lazily because they load the network stack.
  const { withSyncedView } = await import('../synced-view.ts')
  const { answerRequest } = await import('../cosigning/sign-request.ts')
  return await withSyncedView(context, home, need, async (view) => {
    if (await isStored()) return null
    const result = await answerRequest(context, view, action)
    if (result !== null || (await isStored())) return result
    throw new OtaError(
      'USAGE',
      `"${escapeText(name)}" is not an open request, a file or a known statement`,
      {
        hint: "a request is open only while its author's command runs; list them with: ota-publish sign"
      }
    )
  })
}

/** Shows the review, asks for confirmation and writes one answer file per key. */
export async function signFile(context: CommandContext) {
  const { flags } = context
  const loaded = await loadDraft(context, forReview)
  const { publisher, draft, trust } = loaded
  const reviewed = await showReview(context, loaded)
  const keys = await selectSigningKeys(publisher, draft, { trust, label: flags.text('key') })
  const output = flags.text('output')
  if (output !== null && keys.length > 1) {
    throw new OtaError('USAGE', `${keys.length} local keys are eligible, but -o names one file`, {
      hint: `select one with --key: ${keys.map(({ label }) => label).join(', ')}`
    })
  }
  await checkBeforeSigning(context, loaded, keys)
  await confirmSigning(context, `sign ${reviewed.sentence}?`)
  const [request = ''] = context.args
  const baseName = request === '-' ? 'request' : request.replace(/\.req$/, '')
  const files = keys.map(({ label }) => output ?? `${baseName}.${label}.sig`)
  const data = { ...draftData(draft), files }
  if (context.dryRun) return { data, message: `would write ${files.join(', ')}` }
  const beside = (await orNull(() => answersBeside(publisher, request, draft, noop))) ?? []
  const entries = await signAll(context, loaded, { keys, files, beside })
  if (flags.has('append')) {
    const { appendAnswer } = await import('../../../publisher/network/local-feeds.ts')
    const feeds = await appendAnswer(context, publisher, draft, entries)
    context.out.detail(`appended to ${pluralize(feeds, 'local feed')}`)
    if (feeds === 0) context.out.warn('this home cannot send signatures: pass on the file instead')
    else context.out.note('to send the signature to peers, keep ota-publish seed running')
  } else if (loaded.trustState?.held.has(toHex(draft.id)) !== true) {
    const others = neededSigners(tally(draft, entries, loaded)).length > 0 ? ' SIG...' : ''
    const command = `${publishCommand(draft)} ${shellJoin([request, ...files])}${others}`
    context.out.note(`not published yet; with enough signatures, its author runs: ${command}`, [
      'release'
    ])
  } else if (loaded.trustState.held.get(toHex(draft.id))?.settled === true) {
    context.out.note(`${draftName(draft)} is already published`)
  }
  return { data }
}

interface AnswerFiles {
  readonly keys: readonly KeyInfo[]
  readonly files: readonly string[]
  /** The signatures that others have left beside the request. */
  readonly beside: readonly Entry[]
}

/** Signs with each key in turn, writing each answer before opening the next key. */
async function signAll(
  context: CommandContext,
  loaded: LoadedDraft,
  { keys, files, beside }: AnswerFiles
): Promise<readonly Entry[]> {
  const { publisher, draft } = loaded
  const entries: Entry[] = [...draft.statement.entries]
  const opened: SigningKey[] = []
  const passphrases = new Passphrases(context)
  try {
    for (const [index, info] of keys.entries()) {
      const path = files[index] ?? ''
      const draws = isNamedDrawSigner(draft, info.key)
      const key = await openKey(context, publisher, info, { passphrases, draws })
      opened.push(key)
      const entry = await signDraft(publisher, draft, { key, trust: loaded.named })
      entries.push(entry)
      const answer = encodeAnswer({ statement: draft.id, entry })
      await writeLine(context, publisher, { path, bytes: answer })
      reportSignature(context, loaded, { entries, beside, info, path })
    }
    if (draft.body.tag !== 'trust') return entries
    // Imported lazily because it loads the network stack.
    const { repeatRevocations, sendRepeats } = await import('../keep-revocations.ts')
    await repeatRevocations(context, loaded, { opened, passphrases })
    await sendRepeats(context, loaded, null)
    return entries
  } finally {
    for (const key of opened) wipeKey(key)
    passphrases.wipe()
  }
}

/** Reports progress towards the quorum, or why the signature does not count yet. */
function reportSignature(
  context: CommandContext,
  { draft, trust, named }: LoadedDraft,
  {
    entries,
    beside,
    info,
    path
  }: Pick<AnswerFiles, 'beside'> & { entries: readonly Entry[]; info: KeyInfo; path: string }
): void {
  const { out } = context
  const count = tally(draft, entries, { trust, named })
  const quorum = quorumOfSigner(tally(draft, [...entries, ...beside], { trust, named }), info.key)
  const counts = trust === null || isEligibleSigner(draft, trust, info.key)
  const progress = quorum === null || !counts ? '' : `  signature ${quorum.have} of ${quorum.need}`
  const data = { ...tallyData(draft, count), key: info.label, file: path, counts }
  out.result('sign', data, `${wroteMessage(context, path)}${progress}`)
  if (trust === null) {
    out.note('trust unknown here: the eligibility of this key is checked at commit')
  }
  if (counts) return
  const version = trust?.version ?? 0
  out.warn(
    `"${info.label}" is not eligible under trust ${version}: it counts once a trust lists it`
  )
  const command = `ota-publish trust commit REQ SIG... ${shellQuote(path)}`
  out.note(`have its committer add ${path}: ${command}`, ['trust commit'])
}

/** `verify`: lists present and missing signatures. Exits 10 without a quorum. */
export async function verify(context: CommandContext): Promise<CommandResult> {
  const loaded = await loadDraft(context)
  const { draft } = loaded
  const { own } = await readAnswerArgs(context, loaded)
  const count = tally(draft, [...draft.statement.entries, ...own], loaded)
  const data = tallyData(draft, count)
  const lines = count.quorums.map(({ of, have, need, signers }) => {
    const labels = signers.map(({ label }) => label).join(', ') || 'none'
    return `${draftName(draft)}  ${have} of ${need} signatures${of === '' ? '' : ` ${of}`}  ${labels}`
  })
  const valid = pluralize(count.entries.length, 'valid signature')
  const unknown = `${draftName(draft)}  ${valid}, trust unknown`
  context.out.result('verify', data, lines.length === 0 ? [unknown] : lines)
  requireQuorum(draft, count, context.args[0] ?? 'REQ')
  return { data }
}

/** `commit`: publishes a statement that has its quorum. */
export async function commit(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const wait = readSeedCount(context, 2)
  const loaded = await loadForCommit(context)
  const { publisher, draft, trustState, sync } = loaded
  const dropped = flags.list('drop')
  const flag = ['drop', 'drop-revocations'].find((name) => flags.has(name))
  if (flag !== undefined && draft.body.tag !== 'trust') {
    throw new OtaError('USAGE', `--${flag} applies only to a trust, not to ${draftName(draft)}`)
  }
  const ids = trustState === null ? [] : await resolveAllInHome(publisher, trustState, dropped)
  const { own, releases } = await readAnswerArgs(context, loaded)
  // Imported lazily because they load the network stack.
  const { commitDraft } = await import('../commit-draft.ts')
  const { completeCommit } = await import('../cosigning/ask-stored.ts')
  const completed = await completeCommit(context, loaded, {
    draft,
    entries: [...draft.statement.entries, ...own],
    requestName: context.args[0] ?? 'REQ',
    wait,
    isSynced: sync !== null && sync !== 'synced',
    dropsRevocations: flags.has('drop-revocations'),
    carryover: { dropped: ids, answers: releases }
  })
  return await commitDraft(context, publisher, completed)
}

/** A home that has joined no network has nothing to sync. */
async function loadDraft(
  context: CommandContext,
  options: Omit<ViewRequest, 'subject'> = {}
): Promise<ReviewInput & { readonly sync: SyncResult }> {
  const publisher = createPublisherContext(context)
  const authority = await openAuthority(publisher)
  const request = { subject: 'statements', ...options } as const
  // Standard input can be read only once.
  const read = once(() =>
    readDraft(publisher, context.args[0] ?? '', authority?.trustState ?? null)
  )
  const ask = async (view: SyncedView): Promise<void> => {
    const { body } = await read()
    if (body.tag !== 'era' || body.era.action !== 'date') return
    const { askFollowers, printSupport } = await import('../era-followers.ts')
    printSupport(context, (await askFollowers(context, view, { mayDownload: false }))(body.era))
  }
  const home = authority && (await syncOpenHome(context, { publisher, authority }, request, ask))
  const { hasOlderNodes, nodes, statuses, pool } = home ?? {}
  return {
    ...(await loadTrusts(publisher, await read(), authority?.trustState ?? null)),
    ...(hasOlderNodes && nodes && pool && { hasOlderNodes, nodes, statuses, pool }),
    sync: home?.sync ?? 'offline'
  }
}

/** `sync` is null if the commit's own sync is enough, so that mistakes are reported at once. */
async function loadForCommit(
  context: CommandContext
): Promise<LoadedDraft & { readonly sync: SyncResult | null }> {
  const publisher = createPublisherContext(context)
  const [arg = ''] = context.args
  // A statement that is named by its id gets its signatures from peers.
  const isId = /^[a-z0-9]+$/.test(arg) && (await publisher.disk.stat(arg)) === null
  if (isId || context.flags.has('drop') || context.flags.has('ask') || context.dryRun)
    return await loadDraft(context, { isOnline: !context.dryRun })
  const authority = await openAuthority(publisher)
  const draft = await readDraft(publisher, arg, authority?.trustState ?? null)
  const { isAheadOfHome } = await import('../../../publisher/operations/commit.ts')
  const request = { subject: 'statements', isOnline: true } as const
  const home =
    authority !== null && isAheadOfHome(authority.trustState, draft)
      ? await syncOpenHome(context, { publisher, authority }, request)
      : null
  return {
    ...(await loadTrusts(publisher, draft, authority?.trustState)),
    sync: home?.sync ?? null
  }
}

async function readAnswerArgs({ args }: CommandContext, loaded: LoadedDraft): Promise<Answers> {
  const { publisher, draft, trustState } = loaded
  return await readAnswers(
    publisher,
    args.slice(1),
    draft,
    trustState ? storedReleases(trustState) : []
  )
}
