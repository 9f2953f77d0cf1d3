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
import type { GossipContext } from '../context.ts'
import { RequestRelay, type RelayRules } from './request-relay.ts'

const knownRequestsMax = 256

export interface FailureSource {
  readonly pair: KeyPair
  /** The encrypted report, or null to refuse. */
  readonly read: () => Promise<Bytes | null>
}

/**
 * Carries failure reports from a node to a publisher. A request is not signed, and is flooded until
 * it reaches the node, which signs one answer.
 */
export class FailureExchange {
  readonly relay: RequestRelay<FailureRequest, FailureAnswer>
  readonly #context: GossipContext
  #node: Bytes | null = null

  constructor(context: GossipContext) {
    this.#context = context
    this.relay = new RequestRelay(context.clock, {
      ...failureRules(context.network),
      endsHere: (request) => this.#isForThisNode(request)
    })
  }

  /** Starts to answer the requests for this node. */
  serve(source: FailureSource): void {
    this.#node = source.pair.key
    this.relay.serve((request) => {
      if (!this.#isForThisNode(request)) return
      this.#answer(request, source).catch((error: unknown) => {
        this.#context.log('status-failed', { error: errorMessage(error) })
      })
    })
  }

  /** Asks once. `receive` gets the verified answer, if one arrives. */
  request(node: Bytes, receive: (answer: FailureAnswer) => void): void {
    this.relay.request({ id: this.#context.random.fill(alloc(16)), node }, receive)
  }

  #isForThisNode({ node }: FailureRequest): boolean {
    return this.#node !== null && equal(this.#node, node)
  }

  async #answer(request: FailureRequest, { pair, read }: FailureSource): Promise<void> {
    const signed = { ...request, sealed: await read() }
    const signature = sign(failureSigningInput(this.#context.network, signed), pair)
    this.relay.answer({ ...signed, signature })
  }
}

function failureRules(network: Bytes): RelayRules<FailureRequest, FailureAnswer> {
  return {
    feature: HELLO_FEATURE.privacy,
    rates: { peer: { burst: 8, perSecond: 0.5 }, total: { burst: 16, perSecond: 2 } },
    seenMax: knownRequestsMax,
    routes: { max: knownRequestsMax, lastsMs: Infinity },
    hasOneAnswer: true,
    nameOf: ({ id, node }) => toHex(id) + toHex(node),
    admitRequest: () => true,
    admitAnswer(answer) {
      if (!verify(failureSigningInput(network, answer), answer.signature, answer.node))
        throw new OtaError('BAD_SIGNATURE', 'invalid failure report signature')
      return true
    },
    sendRequest(peers, request) {
      const frame = failureRequestFrame.encode(request)
      for (const peer of peers) peer.send(FRAME.failuresWant, frame)
    },
    sendAnswer: (peer, answer) => peer.send(FRAME.failures, failureAnswerFrame.encode(answer))
  }
}
