/** Floods signed requests, and routes the nodes' answers back. See spec/node-status.md. */
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { KIB, MIB, SECOND } from '../../../core/base/units.ts'
import { evictOldest } from '../collections.ts'
import type { GossipContext } from '../context.ts'
import type { Peer } from '../peer.ts'
import { TokenBucket } from '../token-bucket.ts'

/** Answers follow the path of a request for this long. */
export const routeMs = 40 * SECOND
const seenMax = 16_384
const answerBudget = { bytes: 4 * MIB, perSecond: 256 * KIB }
/** A small answer costs a signature check too. */
const answerCostMin = KIB

/** What distinguishes one kind of request. */
export interface RelayRules<Request, Answer> {
  /** The bit of `HELLO_FEATURE` that a peer needs. */
  readonly feature: number
  /** The limit on requests, for each peer and for all together. */
  readonly rate: { readonly burst: number; readonly perSecond: number }
  readonly routesMax: number
  /** A request that its sender may not make is only ignored, since trusts can differ. */
  isPermitted(request: Request): boolean
  verifyRequest(request: Request): boolean
  verifyAnswer(answer: Answer): boolean
  sizeOf(answer: Answer): number
  sendRequest(peers: readonly Peer[], request: Request): void
  sendAnswer(peer: Peer, answer: Answer): void
}

interface Route<Answer> {
  readonly untilMs: number
  readonly receive: (answer: Answer) => void
}

/** Every relay verifies both directions, and stores nothing. Answers beyond a fixed rate are dropped. */
export class RequestRelay<
  Request extends { readonly id: Bytes },
  Answer extends { readonly id: Bytes; readonly node: Bytes }
> {
  readonly #context: GossipContext
  readonly #rules: RelayRules<Request, Answer>
  readonly #links = new Map<Peer, TokenBucket>()
  readonly #seen = new Map<string, true>()
  readonly #routes = new Map<string, Route<Answer>>()
  readonly #limit: TokenBucket
  /** Anyone can invent nodes that are no members, so those have a budget of their own. */
  readonly #budgets: Readonly<Record<'members' | 'others', TokenBucket>>
  #serve: ((request: Request) => void) | null = null

  constructor(context: GossipContext, rules: RelayRules<Request, Answer>) {
    const budget = (): TokenBucket =>
      new TokenBucket(context.clock, answerBudget.bytes, answerBudget.perSecond)
    this.#context = context
    this.#rules = rules
    this.#limit = this.#requestLimit()
    this.#budgets = { members: budget(), others: budget() }
  }

  /** `handle` gets every verified request once, also those for other nodes. */
  serve(handle: (request: Request) => void): void {
    this.#serve = handle
  }

  /** Sends a signed request. `receive` gets the verified answers. */
  request(request: Request, receive: (answer: Answer) => void): void {
    this.#open(request, receive)
    this.#flood(request, null)
  }

  /** Sends one of this node's signed answers. */
  answer(answer: Answer): void {
    this.#routeOf(answer)?.receive(answer)
  }

  joined(peer: Peer): void {
    if (peer.hasFeature(this.#rules.feature)) this.#links.set(peer, this.#requestLimit())
  }

  left(peer: Peer): void {
    this.#links.delete(peer)
  }

  close(): void {
    this.#links.clear()
    this.#routes.clear()
  }

  /** Throws `BAD_SIGNATURE`. */
  handleRequest(peer: Peer, request: Request): void {
    const rules = this.#rules
    if (this.#seen.has(toHex(request.id)) || this.#links.get(peer)?.take() !== true) return
    if (!rules.isPermitted(request)) return
    if (!rules.verifyRequest(request))
      throw new OtaError('BAD_SIGNATURE', 'invalid signature on a request')
    if (!this.#limit.take()) return
    this.#open(request, (answer) => {
      if (peer.ready) rules.sendAnswer(peer, answer)
    })
    this.#flood(request, peer)
    this.#serve?.(request)
  }

  /** Throws `BAD_SIGNATURE`, because relays verify what they send. */
  handleAnswer(answer: Answer): void {
    const { pool } = this.#context
    const route = this.#routeOf(answer)
    if (route === null) return
    const budget = this.#budgets[pool.memberOf?.(answer.node) === null ? 'others' : 'members']
    const cost = Math.max(answerCostMin, this.#rules.sizeOf(answer))
    if (budget.waitMs(cost) > 0) return
    if (!this.#rules.verifyAnswer(answer))
      throw new OtaError('BAD_SIGNATURE', 'invalid signature on an answer')
    budget.take(cost)
    route.receive(answer)
  }

  #requestLimit(): TokenBucket {
    const { burst, perSecond } = this.#rules.rate
    return new TokenBucket(this.#context.clock, burst, perSecond)
  }

  #routeOf({ id }: Answer): Route<Answer> | null {
    const route = this.#routes.get(toHex(id))
    return route !== undefined && this.#context.clock.steadyMs() < route.untilMs ? route : null
  }

  #open({ id }: Request, receive: (answer: Answer) => void): void {
    this.#seen.set(toHex(id), true)
    this.#routes.set(toHex(id), { untilMs: this.#context.clock.steadyMs() + routeMs, receive })
    evictOldest(this.#seen, seenMax)
    evictOldest(this.#routes, this.#rules.routesMax)
  }

  #flood(request: Request, from: Peer | null): void {
    const peers = [...this.#links.keys()].filter((peer) => peer !== from)
    this.#rules.sendRequest(peers, request)
  }
}
