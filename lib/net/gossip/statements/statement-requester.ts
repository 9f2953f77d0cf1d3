import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import {
  authIdsMax,
  authWantMax,
  encodeAuthWant,
  type AuthId
} from '../../../core/records/frames/authority.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { TimerGroup } from '../timer-group.ts'
import type { Peer } from '../peer.ts'
import { evictOldest } from '../collections.ts'
import type { GossipContext } from '../context.ts'

/** Delay before also asking another peer. Doubles with each peer asked. */
const initialRetryMs = 2 * SECOND
/** Upper bound for that delay. */
const maxRetryMs = 10 * SECOND
/** Requests are remembered this long, so that a late reply does not count as unsolicited. */
const requestTtlMs = 2 * MINUTE

interface Offered extends AuthId {
  readonly name: string
}

interface State {
  offers: readonly Offered[]
  /** Time of each pending request, by hex id. */
  readonly asked: Map<string, number>
  /** Signature count of each statement received from this peer since our set last changed. */
  readonly answered: Map<string, number>
  /** Number of statements the peer offered but did not deliver. */
  undelivered: number
}

/** Requests each missing statement from one peer, and from further peers if that one is slow. */
export class StatementRequester {
  readonly #context: GossipContext
  readonly #states = new Map<Peer, State>()
  readonly #timers: TimerGroup

  constructor(context: GossipContext) {
    this.#context = context
    this.#timers = new TimerGroup(context.clock)
  }

  close(): void {
    this.#timers.close()
    this.#states.clear()
  }

  joined(peer: Peer): void {
    this.#states.set(peer, { offers: [], asked: new Map(), answered: new Map(), undelivered: 0 })
  }

  left(peer: Peer): void {
    const state = this.#states.get(peer)
    this.#states.delete(peer)
    if (state !== undefined && state.asked.size > 0) this.requestMissing()
  }

  /** Records a peer's id list and requests the missing statements. */
  recordOffers(peer: Peer, ids: readonly AuthId[]): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    state.offers = ids.map((offer) => ({ ...offer, name: toHex(offer.id) }))
    if (ids.length > 0) peer.offers = state.offers
    if (state.undelivered === 0) this.#requestFrom([[peer, state]])
    else this.requestMissing()
  }

  /** Records a reply. Returns false if the statement was not requested from this peer. */
  recordReply(peer: Peer, id: Bytes): boolean {
    const state = this.#states.get(peer)
    const name = toHex(id)
    if (state?.asked.delete(name) !== true) return false
    const sigs = state.offers.find((offer) => equal(offer.id, id))?.sigs ?? 0
    state.answered.set(name, sigs)
    evictOldest(state.answered, 4 * authIdsMax)
    return true
  }

  /** Call when the local set changes: previously unusable statements may now be valid. */
  changed(): void {
    for (const { answered } of this.#states.values()) answered.clear()
    this.requestMissing()
  }

  /** Whether a recent request for a statement that is still needed is pending. */
  get hasPending(): boolean {
    const nowMs = this.#context.clock.steadyMs()
    return [...this.#states.values()].some(({ offers, asked }) => {
      const pending = offers.filter(
        ({ name }) => nowMs < (asked.get(name) ?? -requestTtlMs) + initialRetryMs
      )
      return pending.length > 0 && this.#context.authority.wants(pending).length > 0
    })
  }

  /**
   * Requests outstanding offers, from the most reliable peers first. Otherwise a peer that offers
   * statements but never delivers could cause repeated delays (S44).
   */
  requestMissing(): void {
    this.#requestFrom([...this.#states].toSorted(([, a], [, b]) => a.undelivered - b.undelivered))
  }

  #requestFrom(peers: readonly (readonly [Peer, State])[]): void {
    const nowMs = this.#context.clock.steadyMs()
    const retryTimes = this.#retryTimes(nowMs)
    for (const [peer, state] of peers) {
      const offers = state.offers.filter(({ name, sigs }) => {
        if (nowMs < (retryTimes.get(name) ?? 0) || state.asked.has(name)) return false
        const answered = state.answered.get(name)
        return answered === undefined || answered < sigs
      })
      if (offers.length === 0) continue
      const pending = [...state.asked.values()].filter((atMs) => nowMs < atMs + maxRetryMs).length
      const wanted = this.#context.authority.wants(offers).slice(0, authWantMax - pending)
      if (wanted.length === 0) continue
      for (const name of wanted.map(toHex)) {
        state.asked.set(name, nowMs)
        retryTimes.set(name, Infinity)
      }
      peer.send(FRAME.authWant, encodeAuthWant(wanted))
    }
    if (retryTimes.size > 0) this.#timers.once('ask', initialRetryMs, () => this.requestMissing())
  }

  /** For each pending hex id, when another peer may be asked. Also expires old requests. */
  #retryTimes(nowMs: number): Map<string, number> {
    const asked = new Map<string, { lastMs: number; count: number }>()
    for (const state of this.#states.values()) {
      for (const [name, atMs] of state.asked) {
        if (nowMs >= atMs + requestTtlMs) {
          state.asked.delete(name)
          state.undelivered += 1
        } else {
          const { lastMs, count } = asked.get(name) ?? { lastMs: 0, count: 0 }
          asked.set(name, { lastMs: Math.max(lastMs, atMs), count: count + 1 })
        }
      }
    }
    return new Map(
      [...asked].map(([name, { lastMs, count }]) => [name, lastMs + retryDelayMs(count)])
    )
  }
}

/** The retry delay after `count` peers have been asked. */
function retryDelayMs(count: number): number {
  return Math.min(maxRetryMs, initialRetryMs * 2 ** (count - 1))
}
