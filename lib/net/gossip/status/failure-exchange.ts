import { alloc, equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { errorMessage, OtaError } from '../../../core/base/errors.ts'
import {
  failureAnswerFrame,
  failureRequestFrame,
  failureSigningInput,
  type FailureAnswer,
  type FailureRequest
} from '../../../core/records/frames/failures.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import { sign, verify, type KeyPair } from '../../../core/trust/keys.ts'
import { evictOldest } from '../collections.ts'
import type { GossipContext } from '../context.ts'
import type { Peer } from '../peer.ts'
import { TokenBucket } from '../token-bucket.ts'

const knownRequestsMax = 256

export interface FailureSource {
  readonly pair: KeyPair
  /** The encrypted report, or null to refuse. */
  readonly read: () => Promise<Bytes | null>
}

type Receiver = (answer: FailureAnswer) => void

/**
 * Carries failure reports from a node to a publisher. A request is flooded until it reaches the
 * node, whose signed answer travels back along its path. Relays store nothing.
 */
export class FailureExchange {
  readonly #context: GossipContext
  readonly #links = new Map<Peer, TokenBucket>()
  /** Where the answer to each recent request goes; null once it has gone. */
  readonly #requests = new Map<string, Receiver | null>()
  /** Limits the requests that a node relays or answers, as `#links` does for each peer. */
  readonly #limit: TokenBucket
  #source: FailureSource | null = null

  constructor(context: GossipContext) {
    this.#context = context
    this.#limit = new TokenBucket(context.clock, 16, 2)
  }

  /** Starts to answer the requests for this node. */
  serve(source: FailureSource): void {
    this.#source = source
  }

  /** Asks once. `receive` gets the verified answer, if one arrives. */
  request(node: Bytes, receive: Receiver): void {
    const request = { id: this.#context.random.fill(alloc(16)), node }
    this.#remember(request, receive)
    this.#flood(request, null)
  }

  joined(peer: Peer): void {
    if (((peer.hello?.features ?? 0) & HELLO_FEATURE.privacy) === 0) return
    this.#links.set(peer, new TokenBucket(this.#context.clock, 8, 0.5))
  }

  left(peer: Peer): void {
    this.#links.delete(peer)
  }

  close(): void {
    this.#links.clear()
    this.#requests.clear()
  }

  handleRequest(peer: Peer, request: FailureRequest): void {
    if (this.#requests.has(nameOf(request))) return
    if (this.#links.get(peer)?.take() !== true || !this.#limit.take()) return
    this.#remember(request, (answer) => {
      if (peer.ready) peer.send(FRAME.failures, failureAnswerFrame.encode(answer))
    })
    const source = this.#source
    if (source === null || !equal(source.pair.key, request.node)) return this.#flood(request, peer)
    this.#answer(request, source).catch((error: unknown) => {
      this.#context.log('status-failed', { error: errorMessage(error) })
    })
  }

  /** Throws `BAD_SIGNATURE`, because relays verify what they send. */
  handleAnswer(answer: FailureAnswer): void {
    if (!this.#requests.get(nameOf(answer))) return
    const input = failureSigningInput(this.#context.network, answer)
    if (!verify(input, answer.signature, answer.node)) {
      throw new OtaError('BAD_SIGNATURE', 'invalid failure report signature')
    }
    this.#deliver(answer)
  }

  async #answer(request: FailureRequest, { pair, read }: FailureSource): Promise<void> {
    const signed = { ...request, sealed: await read() }
    const signature = sign(failureSigningInput(this.#context.network, signed), pair)
    this.#deliver({ ...signed, signature })
  }

  #deliver(answer: FailureAnswer): void {
    const receive = this.#requests.get(nameOf(answer))
    this.#remember(answer, null)
    receive?.(answer)
  }

  #remember(request: FailureRequest, receiver: Receiver | null): void {
    this.#requests.set(nameOf(request), receiver)
    evictOldest(this.#requests, knownRequestsMax)
  }

  #flood(request: FailureRequest, from: Peer | null): void {
    const frame = failureRequestFrame.encode(request)
    for (const peer of this.#links.keys()) if (peer !== from) peer.send(FRAME.failuresWant, frame)
  }
}

function nameOf({ id, node }: FailureRequest): string {
  return toHex(id) + toHex(node)
}
