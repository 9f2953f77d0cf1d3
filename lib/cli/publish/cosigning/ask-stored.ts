/** `--ask` for decisions and for `commit`, which keep their signatures in a stored request. */
import { resolve } from 'node:path'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import {
  carryoverOf,
  progressOf,
  withAnswers,
  type OpenRequest
} from '../../../publisher/cosigning/open-request.ts'
import {
  findContinued,
  intentOf,
  storedOrNew,
  storeRequest,
  type StoredRequest
} from '../../../publisher/cosigning/stored-requests.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { draftName, withEntries, type Draft } from '../../../publisher/drafts/request.ts'
import { withPeer } from '../../../publisher/network/peer-session.ts'
import type { Commit } from '../../../publisher/operations/commit.ts'
import type { LoadedDraft } from '../../../publisher/operations/sign.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import type { CommandContext } from '../../shared/program.ts'
import { openHome } from '../home.ts'
import { online } from '../network-options.ts'
import { askSigners, type Asking } from './ask-signers.ts'
import { authorDelegate } from './delegates.ts'

/** `askSigners`, for a command that is not connected yet. */
export async function askForStored(
  context: CommandContext,
  stored: StoredRequest,
  author: Pick<Asking, 'delegate' | 'trustId'>
): Promise<OpenRequest> {
  const home = await online(context, await openHome(context))
  const save = (request: OpenRequest): Promise<void> =>
    storeRequest(home.publisher, { ...stored, request, isAsked: true })
  return await withPeer(context, { ...home, feeds: false }, (_, session) =>
    askSigners(context, session, { ...stored, ...author, save })
  )
}

/** Adds the signatures that this home has stored for the draft, and with `--ask` those it still needs. */
export async function completeCommit(
  context: CommandContext,
  { publisher, draft, trustState }: LoadedDraft,
  commit: Commit & Required<Pick<Commit, 'carryover'>>
): Promise<Commit> {
  const asks = context.flags.has('ask') && !context.dryRun
  if (!trustState?.trust || !equal(trustState.network, draft.network)) {
    if (asks)
      throw new OtaError('USAGE', "--ask works only once this home follows the request's network")
    return commit
  }
  const { dropped, answers } = commit.carryover
  const stored = await storedOrNew(publisher, withEntries(draft, []))
  const including = (state: TrustState, request: OpenRequest): Commit => ({
    ...commit,
    entries: [...commit.entries, ...request.draft.statement.entries],
    carryover: { dropped, answers: [...answers, ...carryoverOf(state, request).answers] }
  })
  if (!asks) return including(trustState, stored.request)
  const request = withAnswers(trustState, { ...stored.request, dropped }, [
    ...commit.entries.map((entry) => ({ statement: draft.id, entry })),
    ...answers.map(({ release, entry }) => ({ statement: release.id, entry }))
  ])
  if (progressOf(trustState, request).isComplete) return including(trustState, request)
  const { id: trustId, body: trust } = trustState.trust
  const delegate = await authorDelegate(context, publisher, trust, draft)
  const isFile = (await publisher.disk.stat(commit.requestName))?.type === 'file'
  const file = isFile ? resolve(commit.requestName) : null
  const complete = await askForStored(context, { ...stored, request, file }, { delegate, trustId })
  return { ...including((await openHome(context)).authority.trustState, complete), isSynced: false }
}

/** A draft that a repeated command can find again. */
export interface RepeatableDraft extends Draft {
  readonly origin?: { readonly intent: string; readonly trustId: Bytes }
}

/**
 * Returns the draft of an earlier run of this command, with its signatures, if either run has
 * `--ask`. Otherwise returns `fresh`. `stable` is as for `intentOf`.
 */
export async function continueDraft(
  { flags, out }: CommandContext,
  { publisher, authority: { trustState } }: PublisherHome,
  fresh: Draft,
  stable?: object
): Promise<RepeatableDraft> {
  const intent = intentOf(trustState, fresh, stable)
  const origin = { intent, trustId: currentTrust(trustState).id }
  const stored = flags.has('again') ? null : await findContinued(publisher, trustState, intent)
  if (stored === null || !(stored.isAsked || flags.has('ask'))) return { ...fresh, origin }
  out.note(`continuing ${draftName(stored.request.draft)}`)
  return { ...stored.request.draft, origin }
}
