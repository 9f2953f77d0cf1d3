/** Finds the requests that authors hold open for this home's keys. */
import { equal, toHex } from '../../../core/base/bytes.ts'
import { errorMessage, OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { Delegate } from '../../../core/trust/delegation.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { OperationOptions, PublisherContext } from '../../../publisher/context.ts'
import { isIdOf, isLabelOf, subjectOf } from '../../../publisher/cosigning/describe-request.ts'
import { isPublished, type OpenRequest } from '../../../publisher/cosigning/open-request.ts'
import { RequestClient, type SearchResult } from '../../../publisher/cosigning/request-client.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import type { CommandContext } from '../../shared/program.ts'
import { signerDelegates } from './delegates.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'

/** Searches are a second apart. More are made while nothing is found, as connections still open. */
const searches = { least: 2, forList: 4, forName: 10 }
/** Once a request is found, an author that is slow to send another one is waited for only so long. */
const slowAuthorRounds = 5

export interface FoundRequest {
  readonly client: RequestClient
  readonly searchResult: SearchResult
  readonly request: OpenRequest
  /** Further authors that hold the same request open. */
  readonly others?: readonly FoundRequest[]
}

/** All open requests, or those that `name` fits. Throws `NO_PEERS` if nobody could be asked. */
export async function findRequests(
  context: CommandContext,
  session: PeerSession,
  name: string | null
): Promise<readonly FoundRequest[]> {
  const { publisher, authority, peer } = session
  const trust = currentTrust(authority.trustState).body
  const clients = requestClients(context, session, await signerDelegates(context, publisher, trust))
  const found = await collectRequests(context, session, clients, name)
  if (found.length > 0 || peer.gossip?.remote.signing.hasRelay === true) return found
  throw new OtaError('NO_PEERS', 'cannot tell whether a request is open', {
    hint: 'no peer answered; name one with --peers, or ask the author for a request file'
  })
}

export function requestClients(
  { signal }: Pick<OperationOptions, 'signal'>,
  { publisher, authority, peer }: PeerSession,
  delegates: readonly Delegate[]
): readonly RequestClient[] {
  return delegates.map(
    (delegate) =>
      new RequestClient({
        ...publisher,
        authority,
        signal,
        delegate,
        send: (query, receive) => peer.gossip?.remote.signing.send(query, receive)
      })
  )
}

interface Fetch {
  readonly searchResult: SearchResult
  /** Undefined while the author is still sending. */
  result?: FoundRequest | Error
}

interface SearchingHome {
  readonly publisher: Pick<PublisherContext, 'clock'>
  readonly authority: { readonly trustState: TrustState }
}

/** Searches repeatedly, and reads the requests that turn up. `isQuick` searches only once. */
export async function collectRequests(
  { out, signal, isQuick }: Pick<OperationOptions, 'out' | 'signal'> & { readonly isQuick?: true },
  home: SearchingHome,
  clients: readonly RequestClient[],
  name: string | null
): Promise<readonly FoundRequest[]> {
  const fetches = new Map<string, Fetch>()
  const rounds = isQuick ? 1 : name === null ? searches.forList : searches.forName
  for (let round = 1; ; round++) {
    out.progress('looking for requests', '')
    if (round <= rounds) for (const client of clients) client.search()
    await sleep(home.publisher.clock, SECOND, signal)
    signal.throwIfAborted()
    for (const client of clients) startFetches(client, fetches)
    // An id comes first, since an author could use another request's id as a label.
    const byId = [...fetches.values()].filter(({ searchResult }) =>
      isIdOf(name ?? '', { id: searchResult.statement })
    )
    const wanted = byId.length > 0 ? byId : [...fetches.values()]
    const all = wanted.flatMap(({ result }) =>
      result === undefined || result instanceof Error ? [] : result
    )
    const found = selectNamed(home, all, byId.length > 0 ? null : name)
    const isSending = wanted.some(({ result }) => result === undefined)
    const isOver =
      found.length > 0 || isQuick === true
        ? round >= (isSending ? slowAuthorRounds : Math.min(rounds, searches.least))
        : round >= rounds && !isSending
    if (!isOver) continue
    for (const { searchResult, result = new Error('its author is slow to send it') } of wanted) {
      if (result instanceof Error)
        out.warn(
          `ignored a request from ${escapeText(searchResult.author.label)}: ${result.message}`
        )
    }
    return found
  }
}

/** Throws `USAGE` unless all that were found are one request. */
export function requireOne(
  { authority }: PeerSession,
  name: string,
  found: readonly [FoundRequest, ...FoundRequest[]]
): FoundRequest {
  const [first, ...others] = found
  if (found.every(({ request }) => equal(request.draft.id, first.request.draft.id)))
    return { ...first, others }
  const choices = found.map(({ request: { draft }, searchResult: { author } }) => {
    const id = isIdOf(name, draft) ? toZ32(draft.id) : toShortZ32(draft.id)
    return `${id} (${subjectOf(authority.trustState, draft).text}, from ${escapeText(author.label)})`
  })
  throw new OtaError('USAGE', `"${escapeText(name)}" fits ${found.length} open requests`, {
    hint: `name one by its id: ${choices.join(' or ')}`
  })
}

/**
 * An author can cheaply draft two statements with one short id, show the first and then offer the
 * second. So a short id stays with the request that this home was first shown under it.
 */
export async function pinShortId(
  { disk, paths }: PublisherContext,
  { id }: Draft
): Promise<boolean> {
  const folder = `${paths.home}/requests`
  const path = `${folder}/${toShortZ32(id)}.seen`
  const seen = await disk.read(path)
  if (seen !== null) return equal(seen, id)
  await disk.makeFolder(folder, 0o700)
  await disk.writeDurable(path, id)
  return true
}

function startFetches(client: RequestClient, fetches: Map<string, Fetch>): void {
  for (const searchResult of client.searchResults) {
    const key = toHex(searchResult.statement) + toHex(searchResult.author.key)
    if (fetches.has(key)) continue
    const fetch: Fetch = { searchResult }
    fetches.set(key, fetch)
    client.fetch(searchResult).then(
      (request) => (fetch.result = { client, searchResult, request }),
      (error: unknown) => (fetch.result = new Error(errorMessage(error)))
    )
  }
}

function selectNamed(
  { authority: { trustState } }: SearchingHome,
  all: readonly FoundRequest[],
  name: string | null
): readonly FoundRequest[] {
  const open = all.filter(({ request }) => !isPublished(trustState, request.draft))
  if (name === null) return open
  return open.filter(({ request }) => isLabelOf(name, trustState, request.draft))
}
