/**
 * Answers the requests of canaries (nodes that try a new release), within rate limits: runs the `verify.peer`
 * command against a canary, or reports how this app's metrics (readings) have changed, for comparison.
 */
import { equal, toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import { errorMessage } from '../../../core/base/errors.ts'
import { networkRules } from '../../../core/evidence/modes.ts'
import {
  addressFault,
  peerAnswerInput,
  peerReplyFormat,
  progressOnlyAgeMs,
  progressReplyFormat,
  type PeerReply,
  type PeerRequest,
  type ProgressReply
} from '../../../core/records/frames/peer-test.ts'
import type { Trends } from '../../../core/rollout/analysis/checks/declared/readings.ts'
import { hash } from '../../../core/trust/hash.ts'
import { sign } from '../../../core/trust/keys.ts'
import { boxKeyOf, boxPairOf, openBox, seal } from '../../../core/trust/private/box.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import { evictOldest } from '../../../core/base/collections.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import { addressNonce, type PeerPort } from './peer-port.ts'

const limits = {
  testsAtOnce: 4,
  trendsAtOnce: 32,
  perCanary: { burst: 30, perSecond: 1 / 30 },
  total: { burst: 90, perSecond: 1 / 10 },
  canariesMax: 1_024
}

interface PeerResponderDeps extends Pick<NodePorts, 'clock' | 'log'> {
  readonly port: PeerPort
  readonly pool: Pick<NodeDeps['pool'], 'memberOf' | 'isOpen'>
  readonly options: Pick<NodeOptions, 'network' | 'pair'>
  /** The running release, if it is older than this one and the node is free to test. */
  readonly oldRelease: (release: string) => string | null
  /** Null if this node is no fair comparison for that release. */
  readonly measureTrends: (release: string, ageMs: number) => Promise<Trends | null>
  /** Null if this node is on another channel, or has no reading that only rises. */
  readonly progress: (release: string) => Promise<ProgressReply | null>
  readonly signal: AbortSignal
}

export class PeerResponder {
  readonly #deps: PeerResponderDeps
  readonly #total: TokenBucket
  readonly #perCanary = new Map<string, TokenBucket>()
  /** The canaries whose requests are being worked on. */
  readonly #testing = new Set<string>()
  readonly #measuring = new Set<string>()
  #hasTested = false

  constructor(deps: PeerResponderDeps) {
    this.#deps = deps
    this.#total = new TokenBucket(deps.clock, limits.total.burst, limits.total.perSecond)
    deps.port.exchange?.serveAs(deps.options.pair.key, (request) => {
      this.#answer(request).catch((error: unknown) =>
        deps.log('peer-not-answered', { error: errorMessage(error) })
      )
    })
  }

  /** Whether a test has run here since the last call. */
  takeHasTested(): boolean {
    const hasTested = this.#hasTested
    this.#hasTested = this.#testing.size > 0
    return hasTested
  }

  async #answer(request: PeerRequest): Promise<void> {
    const { pool, options, progress, signal } = this.#deps
    const { pair } = options
    const { id, node, oneIn } = request
    const areMembers = [node, pair.key].every((key) => pool.memberOf(key) !== null)
    const draw = Number.parseInt(toHex(hash([id, pair.key])).slice(0, 8), 16)
    if (signal.aborted || !areMembers || equal(node, pair.key) || draw % (oneIn || 1) !== 0) return
    const rises = request.purpose === 'trends' ? await progress(toZ32(request.release)) : null
    if (rises !== null) this.#send(request, progressReplyFormat.encode(rises))
    const reply = await this.#reply(request)
    if (reply !== null) this.#send(request, peerReplyFormat.encode(reply))
  }

  #send({ id, node }: PeerRequest, reply: Bytes): void {
    const { port, options, signal } = this.#deps
    const { network, pair } = options
    if (signal.aborted) return
    const answer = { id, node: pair.key, sealed: seal(reply, boxKeyOf(node)) }
    port.exchange?.answer({ ...answer, signature: sign(peerAnswerInput(network, answer), pair) })
  }

  async #reply(request: PeerRequest): Promise<PeerReply | null> {
    const { port, pool, oldRelease } = this.#deps
    if (request.purpose === 'trends') return await this.#trends(request)
    if (!networkRules(pool).knowsMembers) return null
    const running = oldRelease(toZ32(request.release))
    const canTest =
      running !== null && (await port.commands.declaredBy(running))?.peerTest !== undefined
    if (request.purpose === 'find-testers') return canTest ? { result: 'ready', trends: [] } : null
    return { result: canTest ? await this.#test(request, running) : 'declined', trends: [] }
  }

  async #test({ id, node, to }: PeerRequest, running: string): Promise<PeerReply['result']> {
    const { port, options, log, signal } = this.#deps
    const bytes =
      to && openBox(to.address, addressNonce(id), boxKeyOf(node), boxPairOf(options.pair))
    const [address, canary] = [bytes === null ? '' : toText(bytes), toHex(node)]
    if (addressFault(address) !== null || !this.#admits(canary)) return 'declined'
    this.#testing.add(canary)
    this.#hasTested = true
    try {
      const outcome = await port.commands.test(running, address, signal)
      if (outcome === null) return 'declined'
      const message = `verify.peer ${outcome.failure ?? 'passed'}`
      log('peer-tested', { node: toShortZ32(node), message })
      return outcome.failure === null ? 'passed' : 'failed'
    } finally {
      this.#testing.delete(canary)
    }
  }

  #admits(canary: string): boolean {
    if (this.#testing.has(canary) || this.#testing.size >= limits.testsAtOnce) return false
    const { burst, perSecond } = limits.perCanary
    const own = this.#perCanary.get(canary) ?? new TokenBucket(this.#deps.clock, burst, perSecond)
    evictOldest(this.#perCanary.set(canary, own), limits.canariesMax)
    return own.take() && this.#total.take()
  }

  async #trends({ node, release, ageMs }: PeerRequest): Promise<PeerReply | null> {
    const canary = toHex(node)
    if (ageMs === progressOnlyAgeMs) return null
    if (this.#measuring.has(canary) || this.#measuring.size >= limits.trendsAtOnce) return null
    this.#measuring.add(canary)
    try {
      const measured = await this.#deps.measureTrends(toZ32(release), ageMs)
      const trends = [...(measured ?? [])].map(([name, trend]) => ({
        name,
        permille: trend && Math.round(1_000 * trend)
      }))
      const isOld = this.#deps.oldRelease(toZ32(release)) !== null
      return trends.length === 0 ? null : { result: isOld ? 'ready' : 'passed', trends }
    } finally {
      this.#measuring.delete(canary)
    }
  }
}
