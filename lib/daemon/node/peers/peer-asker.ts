/**
 * Sends a canary's signed requests to other members (invited nodes), and collects their encrypted answers. It
 * asks them to run the `verify.peer` command against this node (they are then its testers), or to report
 * trends: how their app's metrics have changed.
 */
import { alloc, fromHex, fromText, toHex } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { SECOND } from '../../../core/base/units.ts'
import { networkRules } from '../../../core/evidence/modes.ts'
import {
  peerReplyFormat,
  peerRequestInput,
  progressKind,
  progressReplyFormat,
  type PeerReply,
  type PeerRequest,
  type ProgressReply
} from '../../../core/records/frames/peer-test.ts'
import {
  emptyRound,
  testersMax,
  type PeerRound
} from '../../../core/rollout/analysis/checks/declared/peer-test.ts'
import type { Trends } from '../../../core/rollout/analysis/checks/declared/readings.ts'
import { sign } from '../../../core/trust/keys.ts'
import { box, boxKeyOf, boxPairOf, unseal } from '../../../core/trust/private/box.ts'
import { fromZ32, toShortZ32 } from '../../../core/trust/z32.ts'
import { sampleItems } from '../../../core/base/collections.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import { addressNonce, type PeerPort } from './peer-port.ts'

/** The time for a request and its answer to cross the network. */
const transitMs = 2 * SECOND
/** The same around a command, which a busy machine may start late. */
const testSlackMs = 10 * SECOND
/** Too few answers would let a release pass unchecked, so slow members get this much more. */
const lateAnswersMs = 6 * SECOND
/** The time in which replies arrive that need no measurement. */
export const promptAnswersMs = transitMs + lateAnswersMs
const answersWanted = 32
const answersMax = 4 * answersWanted
/** Above this many members, only nodes that upgrade before any measured pass send a request to all peers. */
const floodedMembersMax = 128
/** Members that cannot reach this node are replaced by others, in up to so many rounds. */
const selectionRounds = 3
/** Tests that fail after longer than this have timed out. */
const slowFailureMs = 15 * SECOND

interface PeerAskerDeps extends Pick<NodePorts, 'clock' | 'log'> {
  readonly port: PeerPort
  readonly pool: Pick<NodeDeps['pool'], 'memberOf' | 'isOpen' | 'census' | 'aggregate'>
  readonly options: Pick<NodeOptions, 'network' | 'pair'>
}

/** `release` is to replace `previous`. `running` is the one that serves now. */
export interface Subject {
  readonly release: string
  readonly previous: string
  readonly running: string
  readonly signal: AbortSignal
}

export interface Selection extends PeerRound {
  /** No tester has passed, and that took long. */
  readonly isSlow?: boolean
}

export interface TrendAnswer {
  readonly key: string
  /** The member runs the same release. Versions before 0.34.0 do not say so. */
  readonly hasPassed: boolean
  readonly trends: Trends
}

interface Question extends Pick<PeerRequest, 'purpose'> {
  readonly to?: { readonly key: string; readonly address: string }
  readonly oneIn?: number
  readonly ageMs?: number
  readonly waitMs: number
  readonly onProgress?: (key: string, reply: ProgressReply) => void
}

export class PeerAsker {
  readonly #deps: PeerAskerDeps

  constructor(deps: PeerAskerDeps) {
    this.#deps = deps
  }

  /** Has members test the running version. Up to three of them are in `passed`. */
  async findTesters(subject: Subject, { isUrgent = false } = {}): Promise<Selection> {
    const { clock, pool } = this.#deps
    if (!networkRules(pool).knowsMembers) return emptyRound
    const replies = await this.#ask(subject, {
      purpose: 'find-testers',
      oneIn: this.#oneIn(subject),
      waitMs: transitMs
    })
    const candidates = this.#inRandomOrder([...replies.keys()])
    const testers: string[] = []
    const failures = new Set<string>()
    const startMs = clock.steadyMs()
    const isSlow = (): boolean => testers.length === 0 && clock.steadyMs() - startMs > slowFailureMs
    for (let left = isUrgent ? 1 : selectionRounds; left > 0;) {
      // The tests are timing out, so the remaining rounds run at once.
      const rounds = isSlow() ? left : 1
      left -= rounds
      const asked = candidates.splice(0, rounds * testersMax)
      if (asked.length === 0 || testers.length >= testersMax) break
      const { passed, failed, addressFailure } = await this.test(subject, asked)
      if (addressFailure !== null) return { passed: testers, failed: [], addressFailure }
      for (const key of failed) failures.add(key)
      testers.push(...passed)
      // A single tester is too few to fail a release, so those that failed are asked again.
      if (testers.length === 1) candidates.push(...asked.filter((key) => !passed.includes(key)))
    }
    const passed = testers.slice(0, testersMax)
    return { passed, failed: [...failures], addressFailure: null, isSlow: isSlow() }
  }

  /** Each tester gets an address of its own, which can therefore name data that only this node has. */
  async test(subject: Subject, testers: readonly string[]): Promise<PeerRound> {
    const { port, log } = this.#deps
    const { release, running, signal } = subject
    if (port.exchange === null) return emptyRound
    const waitMs = (await this.#timeoutMs(subject)) + testSlackMs
    const asked: Promise<ReadonlyMap<string, PeerReply>>[] = []
    for (const key of testers) {
      const printed = await port.commands.address(running, signal)
      if (printed === null) return emptyRound
      const { address, failure } = printed
      if (failure !== null) {
        log('peer-address-failed', { release: running, message: `verify.peer.address ${failure}` })
        return { ...emptyRound, addressFailure: failure }
      }
      asked.push(this.#ask(subject, { purpose: 'test', to: { key, address }, waitMs }))
    }
    const replies = new Map((await Promise.all(asked)).flatMap((one) => [...one]))
    const [passed = [], failed = []] = ['passed', 'failed'].map((result) =>
      testers.filter((key) => replies.get(key)?.result === result)
    )
    if (!signal.aborted)
      log('tested-by-peers', {
        release,
        against: running,
        passed: names(passed),
        failed: names(failed)
      })
    return { passed, failed, addressFailure: null }
  }

  /**
   * The others measure for `forMs`, and compare that with the time before `ageMs` ago. `onProgress` gets
   * each member's further reply, which comes at once.
   */
  async trends(
    subject: Subject,
    {
      forMs,
      ...rest
    }: Required<Pick<Question, 'ageMs' | 'onProgress'>> & { readonly forMs: number }
  ): Promise<readonly TrendAnswer[]> {
    const question = { ...rest, oneIn: this.#oneIn(subject), waitMs: forMs + transitMs }
    const replies = await this.#ask(subject, { purpose: 'trends', ...question })
    return [...replies].map(([key, { result, trends }]) => ({
      key,
      hasPassed: result === 'passed',
      trends: new Map(trends.map(({ name, permille }) => [name, permille && permille / 1_000]))
    }))
  }

  /** The testers use the limit of the old release. */
  async #timeoutMs({ previous }: Subject): Promise<number> {
    return (await this.#deps.port.commands.declaredBy(previous))?.peerTest?.timeoutMs ?? 0
  }

  #oneIn({ release }: Subject): number {
    const { pool, clock } = this.#deps
    const members = pool.census(clock.wallMs()).nodes
    const isEarly = pool.aggregate(toHex(fromZ32(release))).measured === 0
    const floods = members <= floodedMembersMax || (isEarly && networkRules(pool).knowsMembers)
    return floods ? Math.max(1, Math.floor(members / answersWanted)) : 0
  }

  /** Shuffles, so that answering first gains nothing. Each operator gets one node before any gets two. */
  #inRandomOrder(keys: readonly string[]): string[] {
    const { port, pool } = this.#deps
    const shuffled = sampleItems(port.random, keys, keys.length)
    const operators = shuffled.map((key) => pool.memberOf(fromHex(key))?.operator)
    const firsts = shuffled.filter((_, index) => operators.indexOf(operators[index]) === index)
    return [...new Set([...firsts, ...shuffled])]
  }

  /** The first reply of each member, by its key. */
  async #ask(
    { release, signal }: Subject,
    { purpose, to, oneIn = 0, ageMs = 0, waitMs, onProgress }: Question
  ): Promise<ReadonlyMap<string, PeerReply>> {
    const { clock, port, pool, options } = this.#deps
    const { network, pair } = options
    const replies = new Map<string, PeerReply>()
    if (port.exchange === null || pool.memberOf(pair.key) === null || signal.aborted) return replies
    const [id, own] = [port.random.fill(alloc(16)), boxPairOf(pair)]
    const recipient =
      to &&
      orNull(() => ({
        node: fromHex(to.key),
        address: box(fromText(to.address), addressNonce(id), own, boxKeyOf(fromHex(to.key)))
      }))
    const times = { issuedMs: Math.floor(clock.wallMs()), ageMs: Math.floor(ageMs) }
    const request = {
      id,
      node: pair.key,
      release: fromZ32(release),
      purpose,
      to: recipient ?? null,
      oneIn,
      ...times
    }
    const signature = sign(peerRequestInput(network, request), pair)
    const answered = new AbortController()
    const toldProgress = new Set<string>()
    port.exchange.request({ ...request, signature }, ({ node, sealed }) => {
      const key = toHex(node)
      if (pool.memberOf(node) === null || (to?.key ?? key) !== key) return
      const bytes = unseal(sealed, own)
      if (bytes === null) return
      const isProgress = bytes[0] === progressKind
      const reply = isProgress ? null : orNull(() => peerReplyFormat.decode(bytes))
      if (reply !== null && !replies.has(key) && replies.size < answersMax) replies.set(key, reply)
      const progress = isProgress ? orNull(() => progressReplyFormat.decode(bytes)) : null
      if (progress !== null && !toldProgress.has(key) && toldProgress.size < answersMax) {
        toldProgress.add(key)
        onProgress?.(key, progress)
      }
      if (to !== undefined) answered.abort()
    })
    await sleep(clock, waitMs, AbortSignal.any([signal, answered.signal]))
    if (to === undefined && replies.size < 2) await sleep(clock, lateAnswersMs, signal)
    return new Map(replies)
  }
}

function names(keys: readonly string[]): string {
  return keys.map((key) => toShortZ32(fromHex(key))).join(' ')
}
