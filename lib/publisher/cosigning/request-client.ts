/** A signer's side of the protocol: finds open requests, reads them and returns signatures. */
import { alloc, concat, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { orNull, OtaError } from '../../core/base/errors.ts'
import { manifestBytesMax } from '../../core/base/limits.ts'
import type { Clock, Random } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Member } from '../../core/records/authority/roles.ts'
import {
  callAnswersMax,
  chunkBytes,
  decodeChunk,
  decodeSummary,
  encodeCall,
  offerBytesMax,
  queryInput,
  type RequestSummary,
  type ReviewPart,
  type SigningCall,
  type SigningQuery,
  type SigningReply
} from '../../core/records/frames/signing.ts'
import type { Answer } from '../../core/records/signer-exchange.ts'
import { authorRoles, verifyReply, type Delegate } from '../../core/trust/delegation.ts'
import { hash } from '../../core/trust/hash.ts'
import { sign } from '../../core/trust/keys.ts'
import { boxPairFromSeed, seal, unseal, type BoxPair } from '../../core/trust/private/box.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { currentTrust } from '../drafts/control.ts'
import { decodeOpenRequest, isPublished, type OpenRequest } from './open-request.ts'

/** How long each attempt of a call waits. A new search between two of them finds a new path. */
const attemptsMs = [2, 3, 5, 8, 12].map((seconds) => seconds * SECOND)
/** So many chunks are read at once, and no more often than relays allow. */
const window = { chunks: 8, ms: 250 }
/** One author cannot crowd out the others. */
const requestsPerAuthorMax = 16

interface ClientDeps {
  readonly clock: Clock
  readonly random: Random
  readonly signal: AbortSignal
  readonly delegate: Delegate
  readonly authority: { readonly trustState: TrustState }
  readonly send: (query: SigningQuery, receive: (reply: SigningReply) => void) => void
}

/** An author's reply to a search. */
export interface SearchResult extends RequestSummary {
  readonly author: Member
  readonly path: { readonly search: Bytes; readonly author: Bytes }
}

interface Received {
  readonly author: Member
  readonly reply: SigningReply
  readonly content: Bytes
}

export class RequestClient {
  readonly #deps: ClientDeps
  readonly #session: BoxPair
  readonly #searchResults = new Map<string, SearchResult>()
  #searchedMs = -Infinity

  constructor(deps: ClientDeps) {
    this.#deps = deps
    this.#session = boxPairFromSeed(deps.random.fill(alloc(32)))
  }

  /** The newest of each request and author. */
  get searchResults(): readonly SearchResult[] {
    return [...this.#searchResults.values()]
  }

  /** Asks every author. Their replies appear in `searchResults`. */
  search(): void {
    this.#send(null, ({ author, reply, content }) => {
      const summary = orNull(() => decodeSummary(content))
      if (summary === null) return
      const searchResult = { ...summary, author, path: { search: reply.id, author: reply.session } }
      const { length } = this.searchResults.filter((other) => equal(other.author.key, author.key))
      if (length < requestsPerAuthorMax || this.#searchResults.has(nameOf(searchResult)))
        this.#searchResults.set(nameOf(searchResult), searchResult)
    })
  }

  /** Throws `HASH_MISMATCH` unless the author sends the statement that it has named. */
  async fetch(searchResult: SearchResult): Promise<OpenRequest> {
    // An author that has restarted has only its current offer.
    const bytes =
      (await this.read(searchResult, 'offer', searchResult.offer)) ??
      (await this.read(searchResult, 'offer', (await this.#deliver(searchResult, [])).offer))
    const request = bytes && decodeOpenRequest(bytes)
    if (request === null || !equal(request.draft.id, searchResult.statement))
      throw mismatch(searchResult)
    if (equal(request.draft.network, this.#deps.authority.trustState.network)) return request
    throw new OtaError('WRONG_NETWORK', `${requestName(searchResult)} is for another network`)
  }

  /** Returns the request as the author has stored it afterwards. */
  async submit(searchResult: SearchResult, answers: readonly Answer[]): Promise<OpenRequest> {
    let { offer } = searchResult
    for (let at = 0; at < answers.length; at += callAnswersMax)
      offer = (await this.#deliver(searchResult, answers.slice(at, at + callAnswersMax))).offer
    return await this.fetch({ ...searchResult, offer })
  }

  /** Null if the author lacks the part. The caller verifies every part but an offer. */
  async read(
    searchResult: SearchResult,
    part: ReviewPart | 'offer',
    digest: Bytes
  ): Promise<Bytes | null> {
    const { clock, signal } = this.#deps
    const readAt = async (offset: number): Promise<ReturnType<typeof decodeChunk>> =>
      decodeChunk(await this.#call(searchResult, { answers: [], read: { part, digest, offset } }))
    const first = await readAt(0)
    if (first === null) return null
    if (first.size > (part === 'offer' ? offerBytesMax : manifestBytesMax))
      throw new OtaError('OVER_LIMIT', `${requestName(searchResult)} has ${first.size} bytes`)
    const chunks = [first.bytes]
    const total = Math.ceil(first.size / chunkBytes)
    while (chunks.length < total) {
      const length = Math.min(window.chunks, total - chunks.length)
      const reads = Array.from({ length }, (_, at) => readAt((chunks.length + at) * chunkBytes))
      const [next] = await Promise.all([Promise.all(reads), sleep(clock, window.ms, signal)])
      if (next.includes(null)) return null
      chunks.push(...next.flatMap((chunk) => chunk?.bytes ?? []))
    }
    const bytes = concat(chunks)
    if (part === 'offer' && !equal(hash([bytes]), digest)) throw mismatch(searchResult)
    return bytes
  }

  async #deliver(searchResult: SearchResult, answers: readonly Answer[]): Promise<RequestSummary> {
    return decodeSummary(await this.#call(searchResult, { answers, read: null }))
  }

  /** Throws `NO_PEERS` if the author does not reply. Every call can safely be repeated. */
  async #call(searchResult: SearchResult, call: SigningCall): Promise<Bytes> {
    const { clock, signal, authority } = this.#deps
    const answered = new AbortController()
    const replies: Bytes[] = []
    const stop = AbortSignal.any([signal, answered.signal])
    for (const waitMs of attemptsMs) {
      const { path } = this.#searchResults.get(nameOf(searchResult)) ?? searchResult
      this.#send(
        { ...path, sealed: seal(encodeCall(call), path.author) },
        ({ author, content }) => {
          if (!equal(author.key, searchResult.author.key)) return
          replies.push(content)
          answered.abort()
        }
      )
      await sleep(clock, waitMs / 2, stop)
      if (!stop.aborted) this.#searchAgain()
      await sleep(clock, waitMs / 2, stop)
      signal.throwIfAborted()
      if (replies[0] !== undefined) return replies[0]
      if (isPublished(authority.trustState, { id: searchResult.statement })) break
    }
    throw new OtaError('NO_PEERS', `the author of ${requestName(searchResult)} no longer answers`, {
      hint: "a request is open only while its author's command runs; once it does, repeat this command"
    })
  }

  /** The calls of one window fail together, and share one search. */
  #searchAgain(): void {
    const nowMs = this.#deps.clock.steadyMs()
    if (nowMs - this.#searchedMs < SECOND) return
    this.#searchedMs = nowMs
    this.search()
  }

  #send(call: SigningQuery['call'], receive: (received: Received) => void): void {
    const { clock, random, delegate, authority, send } = this.#deps
    const { network } = authority.trustState
    const [id, issuedMs] = [random.fill(alloc(16)), Math.floor(clock.wallMs())]
    const query = { id, issuedMs, from: delegate.delegation, session: this.#session.key, call }
    send({ ...query, signature: sign(queryInput(network, query), delegate.pair) }, (reply) => {
      const trust = currentTrust(authority.trustState).body
      const authors = authorRoles.flatMap((role) => roleMembers(trust, role))
      const author = authors.find(({ key }) => equal(key, reply.from.signer))
      if (author === undefined || !equal(reply.id, id) || !verifyReply(network, reply)) return
      const content = unseal(reply.sealed, this.#session)
      if (content !== null) receive({ author, reply, content })
    })
  }
}

function nameOf({ statement, author }: SearchResult): string {
  return `${toHex(statement)} ${toHex(author.key)}`
}

function requestName({ statement }: SearchResult): string {
  return `request ${toShortZ32(statement)}`
}

function mismatch(searchResult: SearchResult): OtaError {
  return new OtaError(
    'HASH_MISMATCH',
    `the content of ${requestName(searchResult)} differs from its id`
  )
}
