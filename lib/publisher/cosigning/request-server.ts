/** The author's side of the protocol: answers the signers of one request, and nobody else. */
import { alloc, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import type { Clock, Random } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { Member } from '../../core/records/authority/roles.ts'
import {
  chunkBytes,
  decodeCall,
  encodeChunk,
  encodeSummary,
  replyInput,
  type ReviewPart,
  type SigningCall,
  type SigningQuery,
  type SigningReply
} from '../../core/records/frames/signing.ts'
import type { Answer } from '../../core/records/signer-exchange.ts'
import { verifyQuery, type Delegate } from '../../core/trust/delegation.ts'
import { hash } from '../../core/trust/hash.ts'
import { sign } from '../../core/trust/keys.ts'
import { boxPairFromSeed, seal, unseal, type BoxPair } from '../../core/trust/private/box.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { audienceOf, encodeOpenRequest, withAnswers, type OpenRequest } from './open-request.ts'

/** Any peer can repeat a signer's search, and would learn from a reply that a request is open. */
const queryAgeMaxMs = 5 * MINUTE

interface ServerDeps {
  readonly clock: Clock
  readonly random: Random
  readonly delegate: Delegate
  readonly authority: { readonly trustState: TrustState }
  /** Stores the signatures. A signer gets its reply only afterwards. */
  readonly save: (request: OpenRequest) => Promise<void>
  readonly readPart: (part: ReviewPart, digest: Bytes) => Promise<Bytes | null>
  /** Is told of a signer who gets no reply, because the two clocks differ. */
  readonly onSkew: (signer: Member, skewMs: number) => void
}

export class RequestServer {
  readonly #deps: ServerDeps
  readonly #session: BoxPair
  readonly #saving = new SerialQueue()
  /** Earlier offers stay readable, since a signature may arrive while another signer reads one. */
  readonly #offers = new Map<string, Bytes>()
  /** The searches that were answered, with their dates. */
  readonly #answered = new Map<string, number>()
  #request: OpenRequest
  #isClosed = false

  constructor(deps: ServerDeps, request: OpenRequest) {
    this.#deps = deps
    this.#session = boxPairFromSeed(deps.random.fill(alloc(32)))
    this.#request = request
  }

  get request(): OpenRequest {
    return this.#request
  }

  /** Adds and stores those of the signatures that count. */
  async add(answers: readonly Answer[]): Promise<void> {
    await this.#saving.run(async () => {
      const { authority, save } = this.#deps
      const next = withAnswers(authority.trustState, this.#request, answers)
      if (next === this.#request || this.#isClosed) return
      await save(next)
      this.#request = next
    })
  }

  /** Withdraws the request, once a signature that is being stored has been. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.add([])
  }

  /** Null means silence, as if there were no request. Throws only if the home cannot be used. */
  async answer(query: SigningQuery): Promise<SigningReply | null> {
    const { authority, delegate } = this.#deps
    const call = this.#admits(query) ? this.#open(query) : null
    if (call === null) return null
    await this.add(call.answers)
    const content = call.read === null ? this.#summary() : await this.#read(call.read)
    const sealed = orNull(() => seal(content, query.session))
    if (sealed === null || this.#isClosed) return null
    const [asker, from] = [query.from.delegate, delegate.delegation]
    const reply = { id: query.id, asker, from, session: this.#session.key, sealed }
    const signature = sign(replyInput(authority.trustState.network, reply), delegate.pair)
    return { ...reply, signature }
  }

  #admits(query: SigningQuery): boolean {
    const { authority, clock, onSkew } = this.#deps
    const { trustState } = authority
    const audience = this.#isClosed ? [] : audienceOf(trustState, this.#request)
    const signer = audience.find(({ key }) => equal(key, query.from.signer))
    if (signer === undefined || !verifyQuery(trustState.network, query)) return false
    const skewMs = Math.abs(clock.wallMs() - query.issuedMs)
    if (skewMs <= queryAgeMaxMs) return query.call !== null || this.#isNewSearch(query)
    onSkew(signer, skewMs)
    return false
  }

  #isNewSearch({ signature, issuedMs }: SigningQuery): boolean {
    const oldestMs = this.#deps.clock.wallMs() - queryAgeMaxMs
    for (const [name, atMs] of this.#answered) if (atMs < oldestMs) this.#answered.delete(name)
    if (this.#answered.has(toHex(signature))) return false
    this.#answered.set(toHex(signature), issuedMs)
    return true
  }

  #open({ call }: SigningQuery): SigningCall | null {
    if (call === null) return { answers: [], read: null }
    const bytes = unseal(call.sealed, this.#session)
    return bytes && orNull(() => decodeCall(bytes))
  }

  #summary(): Bytes {
    const bytes = encodeOpenRequest(this.#request)
    const offer = hash([bytes])
    this.#offers.set(toHex(offer), bytes)
    return encodeSummary({ statement: this.#request.draft.id, offer })
  }

  async #read({ part, digest, offset }: NonNullable<SigningCall['read']>): Promise<Bytes> {
    const whole =
      part === 'offer' ? this.#offers.get(toHex(digest)) : await this.#deps.readPart(part, digest)
    if (!whole) return encodeChunk(null)
    return encodeChunk({
      size: whole.byteLength,
      bytes: whole.subarray(offset, offset + chunkBytes)
    })
  }
}
