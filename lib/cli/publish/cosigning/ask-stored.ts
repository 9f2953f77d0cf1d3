/** `--ask` for decisions and for `commit`, which keep their signatures in a stored request. */
import { resolve } from 'node:path'
import { equal } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import {
  carryoverOf,
  progressOf,
  withAnswers,
  type OpenRequest
} from '../../../publisher/cosigning/open-request.ts'
import {
  storedOrNew,
  storeRequest,
  type StoredRequest
} from '../../../publisher/cosigning/stored-requests.ts'
import { withEntries } from '../../../publisher/drafts/request.ts'
import { withPeer } from '../../../publisher/network/peer-session.ts'
import type { Commit } from '../../../publisher/operations/commit.ts'
import type { LoadedDraft } from '../../../publisher/operations/sign.ts'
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
