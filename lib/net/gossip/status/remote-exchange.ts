/** Relays signers' requests to nodes. See spec/node-status.md. */
import { toHex } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { HOUR, KIB, MIB, SECOND } from '../../../core/base/units.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import {
  answerSigningInput,
  remoteAnswerFrame,
  remoteRequestFrame,
  requestSigningInput,
  type RemoteAnswer,
  type RemoteRequest
} from '../../../core/records/frames/remote.ts'
import { verify } from '../../../core/trust/keys.ts'
import { evictOldest } from '../collections.ts'
import type { GossipContext } from '../context.ts'
import type { Peer } from '../peer.ts'
import { TokenBucket } from '../token-bucket.ts'

/** Answers follow the path of a request for this long. */
export const routeMs = 40 * SECOND
/** The error that a node's clock may have. */
const requestAgeMaxMs = HOUR
/** More than the rate limit lets through within that age, so that none is accepted twice. */
const seenMax = 16_384
const routesMax = 128
const answerBudget = { bytes: 4 * MIB, perSecond: 256 * KIB }
/** A small answer costs a signature check too. */
const answerCostMin = KIB

type Receiver = (answer: RemoteAnswer) => void

interface Route {
  readonly untilMs: number
  readonly receive: Receiver
}

/**
 * Carries a signer's requests, such as for logs, to the nodes, and their answers back. Every relay
 * verifies both, and stores nothing. Answers beyond a fixed rate are dropped.
 */
export class RemoteExchange {
  readonly #context: GossipContext
  readonly #links = new Map<Peer, TokenBucket>()
  readonly #seen = new Map<string, true>()
  readonly #routes = new Map<string, Route>()
  readonly #limit: TokenBucket
  /** Anyone can invent nodes that are no members, so those have a budget of their own. */
  readonly #budgets: Readonly<Record<'members' | 'others', TokenBucket>>
  #serve: ((request: RemoteRequest) => void) | null = null

  constructor(context: GossipContext) {
    const { clock } = context
    const budget = (): TokenBucket =>
      new TokenBucket(clock, answerBudget.bytes, answerBudget.perSecond)
    this.#context = context
    this.#limit = new TokenBucket(clock, 32, 2)
    this.#budgets = { members: budget(), others: budget() }
  }

  /** `handle` gets every verified request once, also those for other nodes. */
  serve(handle: (request: RemoteRequest) => void): void {
    this.#serve = handle
  }

  /** Sends a signed request. `receive` gets the verified answers. */
  request(request: RemoteRequest, receive: Receiver): void {
    this.#open(request, receive)
    this.#flood(request, null)
  }

  /** Sends one of this node's signed answers. */
  answer(answer: RemoteAnswer): void {
    this.#routeOf(answer)?.receive(answer)
  }

  joined(peer: Peer): void {
    if (peer.hasFeature(HELLO_FEATURE.remote))
      this.#links.set(peer, new TokenBucket(this.#context.clock, 32, 2))
  }

  left(peer: Peer): void {
    this.#links.delete(peer)
  }

  close(): void {
    this.#links.clear()
    this.#routes.clear()
  }

  /** Throws `BAD_SIGNATURE`. A key that this node's trust does not list is only ignored. */
  handleRequest(peer: Peer, request: RemoteRequest): void {
    const { authority, clock, network } = this.#context
    if (this.#seen.has(toHex(request.id)) || this.#links.get(peer)?.take() !== true) return
    const isFresh = Math.abs(clock.wallMs() - request.issuedMs) <= requestAgeMaxMs
    if (!isFresh || !authority.maySend(request)) return
    if (!verify(requestSigningInput(network, request), request.signature, request.signer))
      throw new OtaError('BAD_SIGNATURE', 'invalid signature on a request')
    if (!this.#limit.take()) return
    this.#open(request, (answer) => {
      if (peer.ready) peer.send(FRAME.remoteAnswer, remoteAnswerFrame.encode(answer))
    })
    this.#flood(request, peer)
    this.#serve?.(request)
  }

  /** Throws `BAD_SIGNATURE`, because relays verify what they send. */
  handleAnswer(answer: RemoteAnswer): void {
    const { network, pool } = this.#context
    const route = this.#routeOf(answer)
    if (route === null) return
    const budget = this.#budgets[pool.memberOf?.(answer.node) === null ? 'others' : 'members']
    const cost = Math.max(answerCostMin, answer.sealed.byteLength)
    if (budget.waitMs(cost) > 0) return
    if (!verify(answerSigningInput(network, answer), answer.signature, answer.node))
      throw new OtaError('BAD_SIGNATURE', 'invalid signature on an answer')
    budget.take(cost)
    route.receive(answer)
  }

  #routeOf({ id }: RemoteAnswer): Route | null {
    const route = this.#routes.get(toHex(id))
    return route !== undefined && this.#context.clock.steadyMs() < route.untilMs ? route : null
  }

  #open({ id }: RemoteRequest, receive: Receiver): void {
    this.#seen.set(toHex(id), true)
    this.#routes.set(toHex(id), { untilMs: this.#context.clock.steadyMs() + routeMs, receive })
    evictOldest(this.#seen, seenMax)
    evictOldest(this.#routes, routesMax)
  }

  #flood(request: RemoteRequest, from: Peer | null): void {
    const frame = remoteRequestFrame.encode(request)
    const feature = request.action === 'move' ? HELLO_FEATURE.move : HELLO_FEATURE.remote
    for (const peer of this.#links.keys())
      if (peer !== from && peer.hasFeature(feature)) peer.send(FRAME.remoteRequest, frame)
  }
}
