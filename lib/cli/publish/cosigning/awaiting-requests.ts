/** The open requests that lack a signature of this home, for `status`. */
import { equal } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { remedy } from '../../../core/problems/problem.ts'
import { authorRoles } from '../../../core/trust/delegation.ts'
import { roleMembers } from '../../../core/trust/state/quorum.ts'
import { wipe } from '../../../core/trust/secretbox.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import { describeCount, subjectOf } from '../../../publisher/cosigning/describe-request.ts'
import { progressOf } from '../../../publisher/cosigning/open-request.ts'
import type { FleetSnapshot } from '../../../publisher/fleet/types.ts'
import { listDelegates } from '../../../publisher/keys/key-store.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import type { CommandContext } from '../../shared/program.ts'
import { collectRequests, pinShortId, requestClients } from './find-requests.ts'

export type AwaitingRequest = {
  /** What `sign` takes. */
  readonly id: string
  /** Such as `abort of 2.0.0 on stable, from ben, has 1 of 2 signatures (ben)`. Safe for a terminal. */
  readonly text: string
  /** The release that the request aborts or pauses, if any. */
  readonly stops: string | null
}

/** Asks for no passphrase. It takes a second, and no time where nobody else could be an author. */
export async function awaitingRequests(
  context: CommandContext,
  session: PeerSession
): Promise<readonly AwaitingRequest[]> {
  const { publisher, authority } = session
  const { trustState } = authority
  const { trust } = trustState
  if (trust === null || session.peer.gossip?.remote.signing.hasRelay !== true) return []
  const delegates = await listDelegates(publisher)
  const isOwn = ({ key }: { readonly key: Uint8Array }): boolean =>
    delegates.some(({ delegation }) => equal(delegation.signer, key))
  const hasOthers = !authorRoles.flatMap((role) => roleMembers(trust.body, role)).every(isOwn)
  const clients = hasOthers ? requestClients(context, session, delegates) : []
  const quick = { ...context, isQuick: true } as const
  const found = clients.length > 0 ? await collectRequests(quick, session, clients, null) : []
  for (const { pair } of delegates) wipe(pair.secret)
  const requests = new Map<string, AwaitingRequest>()
  for (const { request, searchResult } of found) {
    const [{ draft }, progress] = [request, progressOf(trustState, request)]
    if (!progress.needed.some(isOwn)) continue
    const isPinned = await orNull(() => pinShortId(publisher, draft))
    const id = isPinned === true ? toShortZ32(draft.id) : toZ32(draft.id)
    const { kind, text } = subjectOf(trustState, draft)
    const isStop = draft.body.tag === 'control' && (kind === 'abort' || kind === 'pause')
    requests.set(id, {
      id,
      text: `${text}, from ${escapeText(searchResult.author.label)}, has ${describeCount(progress)}`,
      stops: isStop ? toZ32(draft.body.control.release) : null
    })
  }
  return [...requests.values()]
}

const signing = ({ id }: AwaitingRequest, purpose = 'to review and sign it') =>
  remedy(purpose, { kind: 'sign', request: id })

/** A second `abort` would only open a rival request, so the outlook recommends signing the open one. */
export function withRequests(fleet: FleetSnapshot, requests: readonly AwaitingRequest[]) {
  const rollouts = fleet.rollouts.map((rollout) => {
    const { outlook, release } = rollout
    const stop = requests.find(({ stops }) => stops === release)
    if (stop === undefined || outlook?.needsPerson !== true) return rollout
    const remedies = [signing(stop, 'to sign the request that stops it'), ...outlook.remedies]
    return { ...rollout, outlook: { ...outlook, remedies } }
  })
  return { ...fleet, rollouts, requests }
}

export function requestRows(requests: readonly AwaitingRequest[]): (readonly [string, string])[] {
  return requests.flatMap((request) => {
    const { purpose, command } = signing(request)
    return [
      ['request', `${request.text}, and awaits yours`],
      ['', `  ${purpose}: ${command}`]
    ] as const
  })
}
