/** Loads the draft (a statement to be signed) that a user names by a request file or a statement id. */
import { DelegatingError, orNull } from '../../core/base/errors.ts'
import type { PublisherContext } from '../context.ts'
import { draftFromStatement, readRequest, type Draft } from './request.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { findByIdPrefix } from '../../core/trust/z32.ts'

/** Loads a draft from a request file or by the id of a stored statement. */
export async function readDraft(
  publisher: PublisherContext,
  arg: string,
  trustState: TrustState | null
): Promise<Draft> {
  const looksLikeFile = arg === '-' || /[./\\]/.test(arg)
  if (looksLikeFile || (await publisher.disk.stat(arg)) !== null) {
    return await readRequest(publisher.disk, arg)
  }
  if (trustState === null) {
    throw new DelegatingError(
      'USAGE',
      `there is no file ${arg}, and this home has joined no network`,
      {
        hint: requestHint(arg),
        forOthers: ['show']
      }
    )
  }
  return draftFromStatement(findStatement(trustState, arg))
}

function requestHint(id: string): string {
  return `ask a home that has the statement for its request: ota-publish show ${id} -o ${id}.req`
}

function findStatement(trustState: TrustState, arg: string) {
  const all = [...trustState.held.values()].map(({ parsed }) => parsed.known)
  const ids = all.map(({ id }) => id)
  const wanted = orNull(() => findByIdPrefix(arg, ids, 'statement'), 'USAGE')
  const found = all.find(({ id }) => id === wanted)
  if (found !== undefined) return found.statement
  throw new DelegatingError('USAGE', `"${arg}" is neither a file nor the id of a known statement`, {
    hint: `see: ota-publish log; or ${requestHint(arg)}`,
    forOthers: ['show']
  })
}
