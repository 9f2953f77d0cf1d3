import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import {
  authIdsMax,
  authWantMax,
  encodeAuthWant,
  type AuthId
} from '../../records/frames/authority.ts'
import { FRAME } from '../../records/frames/index.ts'
import { Later } from '../later.ts'
import type { Peer } from '../peer.ts'
import { shed } from '../pick.ts'
import type { Hub } from '../ports.ts'

/** Who has not answered by then is not waited for alone; the wait doubles with each one asked. */
const hurriedMs = 2 * SECOND
/** An id that was asked for and not given: the longest wait before the next peer is asked. */
const unansweredMs = 10 * SECOND
/** An answer later than that is still no unasked one. */
const lateMs = 2 * MINUTE

interface Offered extends AuthId {
  readonly name: string
}

interface State {
  offers: readonly Offered[]
  /** Asked of this peer, by hex id: when. */
  readonly asked: Map<string, number>
  /** Answered by this peer since our own set last changed: with how many signatures. */
  readonly answered: Map<string, number>
  /** How often it listed something and did not give it. */
  unkept: number
}

/** Which statements are asked of whom: each of one peer, and of further ones when it is slow. */
export class Questions {
  readonly #hub: Hub
  readonly #states = new Map<Peer, State>()
  readonly #later: Later

  constructor(hub: Hub) {
    this.#hub = hub
    this.#later = new Later(hub.clock)
  }

  close(): void {
    this.#later.close()
    this.#states.clear()
  }

  joined(peer: Peer): void {
    this.#states.set(peer, { offers: [], asked: new Map(), answered: new Map(), unkept: 0 })
  }

  left(peer: Peer): void {
    const state = this.#states.get(peer)
    this.#states.delete(peer)
    if (state !== undefined && state.asked.size > 0) this.ask()
  }

  /** What a peer lists; what of it is missing here is asked for. */
  offered(peer: Peer, ids: readonly AuthId[]): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    state.offers = ids.map((one) => ({ ...one, name: toHex(one.id) }))
    if (state.unkept === 0) this.#askOf([[peer, state]])
    else this.ask()
  }

  /** A peer gave a statement; false if nobody had asked it for that one. */
  answered(peer: Peer, id: Bytes): boolean {
    const state = this.#states.get(peer)
    const name = toHex(id)
    if (state?.asked.delete(name) !== true) return false
    const sigs = state.offers.find((offer) => equal(offer.id, id))?.sigs ?? 0
    state.answered.set(name, sigs)
    shed(state.answered, 4 * authIdsMax)
    return true
  }

  /** Our own set changed: what was of no use may be now. */
  changed(): void {
    for (const { answered } of this.#states.values()) answered.clear()
    this.ask()
  }

  /** Whether something is under way that would change our belief once more. */
  get isAsking(): boolean {
    const nowMs = this.#hub.clock.steadyMs()
    return [...this.#states.values()].some(({ offers, asked }) => {
      const open = offers.filter(({ name }) => nowMs < (asked.get(name) ?? -lateMs) + hurriedMs)
      return open.length > 0 && this.#hub.authority.wants(open).length > 0
    })
  }

  /**
   * Asks every peer for what it listed and nobody has given; who keeps its word comes first, or one
   * that lists what it never gives would be asked again and again, and each time waited for (S44).
   */
  ask(): void {
    this.#askOf([...this.#states].toSorted(([, a], [, b]) => a.unkept - b.unkept))
  }

  #askOf(whom: readonly (readonly [Peer, State])[]): void {
    const nowMs = this.#hub.clock.steadyMs()
    const waits = this.#waits(nowMs)
    for (const [peer, state] of whom) {
      const offers = state.offers.filter(({ name, sigs }) => {
        if (nowMs < (waits.get(name) ?? 0) || state.asked.has(name)) return false
        const answered = state.answered.get(name)
        return answered === undefined || answered < sigs
      })
      if (offers.length === 0) continue
      const open = [...state.asked.values()].filter((atMs) => nowMs < atMs + unansweredMs).length
      const wanted = this.#hub.authority.wants(offers).slice(0, authWantMax - open)
      if (wanted.length === 0) continue
      for (const name of wanted.map(toHex)) {
        state.asked.set(name, nowMs)
        waits.set(name, Infinity)
      }
      peer.send(FRAME.authWant, encodeAuthWant(wanted))
    }
    if (waits.size > 0) this.#later.once('ask', hurriedMs, () => this.ask())
  }

  /** Until when each id that was asked for is waited for, by its hex. */
  #waits(nowMs: number): Map<string, number> {
    const asked = new Map<string, { lastMs: number; count: number }>()
    for (const state of this.#states.values()) {
      for (const [name, atMs] of state.asked) {
        if (nowMs >= atMs + lateMs) {
          state.asked.delete(name)
          state.unkept += 1
        } else {
          const { lastMs, count } = asked.get(name) ?? { lastMs: 0, count: 0 }
          asked.set(name, { lastMs: Math.max(lastMs, atMs), count: count + 1 })
        }
      }
    }
    return new Map([...asked].map(([name, { lastMs, count }]) => [name, lastMs + waitMs(count)]))
  }
}

/** How long the last of `count` peers that were asked is waited for. */
function waitMs(count: number): number {
  return Math.min(unansweredMs, hurriedMs * 2 ** (count - 1))
}
