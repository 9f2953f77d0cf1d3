/** The command line's last step for a draft (a statement prepared for signing): publishing it. */
import { dirname, join } from 'node:path'
import { isZero, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError, type OtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { sleep } from '../../core/base/sleep.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import type { PublisherNetworkOptions } from '../../publisher/network/publisher-peer.ts'
import { requireRelease } from '../../publisher/drafts/release.ts'
import { draftFromStatement, draftName, type Draft } from '../../publisher/drafts/request.ts'
import { requireAuthority } from '../../publisher/trust-store.ts'
import { fromZ32, toShortZ32 } from '../../core/trust/z32.ts'
import { wroteMessage, writeRequest } from './io.ts'
import { tally } from '../../publisher/drafts/tally.ts'
import { formatJoin } from '../../core/trust/join-string.ts'
import type { CommandContext, CommandResult } from '../shared/program.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { tallyData } from './output/tally.ts'
import { readNetworkOptions } from './network-options.ts'
import {
  publishCommit,
  verifyCommit,
  type Commit,
  type Committed
} from '../../publisher/operations/commit.ts'
import { loadTrusts } from '../../publisher/operations/sign.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import { currentGroup } from '../../core/trust/private/current-group.ts'
import { heldRecords } from '../../core/trust/private/held-records.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { removeStored } from '../../publisher/cosigning/stored-requests.ts'

const COUNTDOWN_MS = 10 * SECOND

/**
 * Validates a signed draft, builds its cores, stores it, appends it to the local feeds and waits
 * for peers to replicate it.
 */
export async function commitDraft(
  context: CommandContext,
  publisher: PublisherContext,
  commit: Commit,
  afterCommit?: () => Promise<void>
): Promise<CommandResult> {
  const { draft } = commit
  const count = tally(draft, commit.entries, await loadTrusts(publisher, draft))
  const counted = tallyData(draft, count)
  context.out.result('verify', counted, null)
  // The sync before the commit may bring a release that the first check could not see.
  const explainOrphans = async (error: unknown): Promise<never> => {
    if (isOtaError(error, 'ORPHANS_RELEASE'))
      await writeOrphanRequests(context, publisher, commit, error)
    throw error
  }
  const verified = await verifyCommit(context, publisher, commit, count).catch(explainOrphans)
  const isFirst = isZero(draft.statement.network)
  if (context.dryRun)
    return { data: { ...counted, dryRun: true }, message: `would publish ${draftName(draft)}` }
  // No countdown for the first trust: it affects no nodes yet.
  if (!context.yes && !isFirst) {
    context.out.note(`committing ${draftName(draft)} in 10 s, Ctrl-C stops it`)
    await sleep(publisher.clock, COUNTDOWN_MS, context.signal)
    context.signal.throwIfAborted()
  }
  const alone = commit.wait === 'alone' || isFirst
  const online = alone ? null : await readNetworkOptions(context, publisher)
  const checked = { ...verified, isAlone: alone }
  const committed = await publish(context, publisher, checked, online).catch(explainOrphans)
  await removeStored(publisher, draft)
  await afterCommit?.()
  const { trustState } = afterCommit === undefined ? committed : await requireAuthority(publisher)
  return report(context, draft, counted, { ...committed, trustState })
}

async function publish(
  context: CommandContext,
  publisher: PublisherContext,
  commit: Commit,
  network: PublisherNetworkOptions | null
): Promise<Committed & { readonly id?: Bytes }> {
  if (commit.draft.body.tag !== 'release' || network === null)
    return await publishCommit(context, publisher, commit, network)
  const { publishReleaseCommit } = await import('../../publisher/operations/commit-release.ts')
  return await publishReleaseCommit(context, publisher, commit, { network, openKey: null })
}

/** Writes the requests that the error's hint names, beside the trust's own. */
async function writeOrphanRequests(
  context: CommandContext,
  publisher: PublisherContext,
  { requestName }: Commit,
  { facts }: OtaError
): Promise<void> {
  const { trustState } = await requireAuthority(publisher)
  for (const text of String(facts['ids']).split(' ')) {
    const { id, statement } = requireRelease(trustState, fromZ32(text))
    const path = join(dirname(requestName), `${toShortZ32(id)}.req`)
    await writeRequest(context, publisher, path, draftFromStatement(statement))
    context.out.note(`${wroteMessage(context, path)}: send it to the signers named below`)
  }
}

function noteRekey({ out }: CommandContext, trustState: TrustState): void {
  const [newest] = heldRecords(trustState).filter(({ isInForce }) => isInForce)
  if (newest?.head.trustVersion === trustState.trust?.body.version) return
  if (newest === undefined && heldRecords(trustState).length > 0)
    out.note('new nodes can read no release until an enroller runs: ota-publish rekey')
  else if (newest === undefined)
    out.note('next, an enroller passes every invite file in use to: ota-publish rekey INVITE...', [
      'rekey'
    ])
  else if (currentGroup(trustState).tag === 'stale')
    out.note('before the next release, an enroller runs: ota-publish rekey')
  else
    out.note('added signers can read releases once an enroller runs: ota-publish rekey', ['rekey'])
}

function report(
  context: CommandContext,
  draft: Draft,
  counted: ReturnType<typeof tallyData>,
  { feeds, copies, trustState, id = draft.id }: Committed & { readonly id?: Bytes }
): CommandResult {
  const { network, trust } = trustState
  const joinString = formatJoin(network, trust && { version: trust.body.version, id: trust.id })
  const { whole, patches } = copies
  const data = {
    ...counted,
    id,
    network,
    join: joinString,
    feeds,
    copies: whole,
    patchCopies: patches
  }
  if (draft.body.tag === 'trust') {
    context.out.result('commit', data, [`network ${formatJoin(network)}`, `join    ${joinString}`])
    if (isPrivate(draft.body.trust) && draft.body.trust.version > 1) noteRekey(context, trustState)
    return { data }
  }
  const where =
    whole === 0
      ? 'only this machine has it: keep `ota-publish seed` running until nodes have it'
      : `${pluralize(whole, 'other machine')} received it`
  const text = `committed ${draftName({ ...draft, id })}; ${where}`
  context.out.result('commit', data, context.out.completeHints(text))
  if (whole > 0 && patches === 0) {
    context.out.detail(
      'no peer has all its patches: run `ota-publish seed` to keep downloads small'
    )
  }
  return { data }
}
