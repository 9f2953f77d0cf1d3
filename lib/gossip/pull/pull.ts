import { isPeerFault } from '../../authority/fault.ts'
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { inBackground } from '../../base/life.ts'
import { decodeStatement } from '../../records/authority/statement.ts'
import {
  authIdsMax,
  authWantMax,
  encodeAuthIds,
  encodeHeads,
  type AuthId,
  type Heads
} from '../../records/frames/authority.ts'
import { FRAME } from '../../records/frames/index.ts'
import { statementId } from '../../trust/ids.ts'
import { Bucket } from '../bucket.ts'
import { Later } from '../later.ts'
import type { Peer } from '../peer.ts'
import { pick } from '../pick.ts'
import type { Hub } from '../ports.ts'
import { pageOf } from './page.ts'
import { Questions } from './questions.ts'

/** Statements that come together are told of together. */
const headsDelayMs = 20
/** Who takes in one statement after the other does not tell of each. */
const catchUpDelayMs = 500
/** Peers told of a change at once; most of the others hear of it from these. */
const toldFirst = 8
/** Then whoever has not said meanwhile that it knows is told too, and the rest where we stand. */
const toldLaterMs = SECOND
/** A list follows right behind the HEADS that tell of a change; ours waits for it. */
const listBehindMs = 150
/** Who runs an old release is served when the others have been, and at the latest after this. */
const servedLastMs = 5 * SECOND
const againMs = 250
/** The same two digests are not talked over again before. */
const samePairMs = MINUTE

interface State {
  readonly serve: Bytes[]
  /** When the oldest of these was asked for. */
  serveSinceMs: number
  readonly idsOut: Bucket
  readonly idsIn: Bucket
  readonly authOut: Bucket
  readonly headsOut: Bucket
  /** The digest it was told of last, in hex. */
  told: string
  lastPair: string
  lastPairMs: number
  /** How many lists it was sent that were too long for one frame. */
  turn: number
  /** Its list will be asked for as soon as the rate allows. */
  isAsking: boolean
  cancel: (() => void) | null
  cancelServe: (() => void) | null
}

/**
 * Authority by id: digests are compared, ids exchanged, missing statements asked for, newest trust
 * first. Nothing is pushed, and what comes unasked is a reject.
 */
export class Pull {
  readonly #hub: Hub
  readonly #fault: (peer: Peer, why: string) => void
  readonly #states = new Map<Peer, State>()
  readonly #questions: Questions
  readonly #stop: () => void
  readonly #later: Later
  /** Our own list as it goes out, by the trust of who gets it, until our belief changes. */
  readonly #lists = new Map<number, Bytes>()
  #last: Heads

  constructor(hub: Hub, fault: (peer: Peer, why: string) => void) {
    this.#hub = hub
    this.#fault = fault
    this.#last = hub.authority.heads()
    this.#later = new Later(hub.clock)
    this.#questions = new Questions(hub)
    this.#stop = hub.authority.onChange(() => this.#changed())
  }

  close(): void {
    this.#stop()
    this.#later.close()
    this.#questions.close()
    for (const { cancel, cancelServe } of this.#states.values()) {
      cancel?.()
      cancelServe?.()
    }
    this.#states.clear()
  }

  joined(peer: Peer): void {
    const { clock } = this.#hub
    const rate = (burst: number, perSecond: number): Bucket =>
      new Bucket(clock, { burst, perSecond: () => perSecond })
    this.#questions.joined(peer)
    this.#states.set(peer, {
      serve: [],
      serveSinceMs: 0,
      idsOut: rate(3, 0.2),
      idsIn: rate(5, 0.25),
      authOut: rate(16, 0.4),
      headsOut: rate(3, 1),
      told: toHex(this.#last.digest),
      lastPair: '',
      lastPairMs: 0,
      turn: 0,
      isAsking: false,
      cancel: null,
      cancelServe: null
    })
    if (this.#hub.catchingUp()) this.#sendIds(peer)
    else this.#compare(peer)
    if (this.#hub.searching()) this.#askFor(peer)
  }

  /**
   * Asks every peer what it keeps, equal digests or not: something is known to exist that no digest
   * of theirs has shown (S39, S40, S44).
   */
  askAll(): void {
    for (const peer of this.#states.keys()) this.#askFor(peer)
  }

  left(peer: Peer): void {
    const state = this.#states.get(peer)
    state?.cancel?.()
    state?.cancelServe?.()
    this.#states.delete(peer)
    this.#questions.left(peer)
  }

  /** HEADS of a peer. */
  heads(peer: Peer, heads: Heads): void {
    peer.heads = heads
    if (this.agrees(peer)) return
    this.#later.once(`compare ${peer.label}`, listBehindMs, () => this.#compare(peer))
  }

  /** Whether a peer believes what we believe. */
  agrees(peer: Peer): boolean {
    return peer.heads !== null && equal(peer.heads.digest, this.#last.digest)
  }

  /** AUTH_IDS of a peer; none asks for ours. */
  ids(peer: Peer, ids: readonly AuthId[]): void {
    const state = this.#states.get(peer)
    if (state === undefined || !state.idsIn.take()) return
    this.#later.cancel(`compare ${peer.label}`)
    this.#questions.offered(peer, ids)
    const own = this.#hub.authority.list(0)
    if (ids.length > 0) {
      if (hasMore(own, ids)) this.#compare(peer)
    }
    // Two that have nothing would ask each other without end.
    else if (own.length > 0) this.#sendIds(peer)
  }

  /** AUTH_WANT of a peer: given in order, at the rate of one connection. */
  wanted(peer: Peer, ids: readonly Bytes[]): void {
    const state = this.#states.get(peer)
    if (state === undefined) return
    if (state.serve.length === 0) state.serveSinceMs = this.#hub.clock.steadyMs()
    state.serve.push(...ids.slice(0, 2 * authWantMax - state.serve.length))
    this.#serve(peer, state)
  }

  /** AUTH of a peer. */
  auth(peer: Peer, bytes: Bytes): void {
    if (!this.#states.has(peer)) return
    let id: Bytes
    try {
      id = statementId(decodeStatement(bytes).canonical)
    } catch (error) {
      if (!isOtaError(error)) throw error
      return this.#fault(peer, `auth: ${error.message}`)
    }
    if (!this.#questions.answered(peer, id)) return this.#fault(peer, 'auth: nobody asked for it')
    this.#takeIn(peer, bytes).catch((error: unknown) => {
      // A disk that fails is no fault of the peer's, and must not be silent either.
      if (isOtaError(error))
        this.#hub.log('gossip-intake', { code: error.code, why: error.message })
      else inBackground(error)
    })
  }

  /** Tells one peer where we stand; the answer to a SUM ends with it. */
  tell(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state !== undefined) state.told = toHex(this.#last.digest)
    peer.send(FRAME.heads, encodeHeads(this.#last))
  }

  async #takeIn(peer: Peer, bytes: Bytes): Promise<void> {
    const verdict = await this.#hub.authority.intake(bytes, `peer ${peer.label}`)
    if (verdict.tag === 'refused') {
      this.#hub.log('gossip-refused', { peer: peer.label, code: verdict.code })
    }
    // Only what stands with a peer is offered by it: such a refusal is its own fault.
    if (isPeerFault(verdict)) this.#fault(peer, `auth: ${verdict.tag}`)
    this.#questions.ask()
  }

  #changed(): void {
    const heads = this.#hub.authority.heads()
    this.#lists.clear()
    this.#questions.changed()
    if (equal(heads.digest, this.#last.digest)) return
    this.#last = heads
    const delayMs = this.#questions.isAsking ? catchUpDelayMs : headsDelayMs
    this.#later.once('heads', delayMs, () => {
      this.#spread(toldFirst)
      this.#later.once('rest', toldLaterMs, () => this.#spread(Infinity))
    })
  }

  /**
   * Tells `count` peers of the change, with our list behind it; who knows already comes last. Told
   * at once, a fleet of full tables would answer each other instead of taking the statement in.
   */
  #spread(count: number): void {
    const digest = toHex(this.#last.digest)
    const untold = [...this.#states].filter(([, { told }]) => told !== digest)
    const news = untold.filter(([peer]) => !this.agrees(peer))
    const first = pick(this.#hub.dice, news, count)
    let waitMs = 0
    for (const [peer, state] of count === Infinity ? untold : first) {
      if (state.headsOut.take()) this.tell(peer)
      else waitMs = Math.max(waitMs, state.headsOut.waitMs())
      this.#compare(peer)
    }
    if (waitMs > 0) this.#later.once('rest', waitMs, () => this.#spread(Infinity))
  }

  #compare(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || peer.heads === null || this.agrees(peer)) return
    const pair = toHex(this.#last.digest) + toHex(peer.heads.digest)
    const nowMs = this.#hub.clock.steadyMs()
    if (pair === state.lastPair && nowMs < state.lastPairMs + this.#hub.scaled(samePairMs)) return
    this.#sendIds(peer)
  }

  #sendIds(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.cancel !== null) return
    if (!state.idsOut.take()) {
      const waitMs = state.idsOut.waitMs()
      state.cancel = this.#hub.clock.after(waitMs, () => {
        state.cancel = null
        this.#compare(peer)
      })
      return
    }
    state.lastPair = toHex(this.#last.digest) + toHex(peer.heads?.digest ?? this.#last.digest)
    state.lastPairMs = this.#hub.clock.steadyMs()
    peer.send(FRAME.authIds, this.#listFor(state, peer.heads?.trustVersion ?? 0))
  }

  #listFor(state: State, peerTrust: number): Bytes {
    const made = this.#lists.get(peerTrust)
    if (made !== undefined) return made
    const all = this.#hub.authority.list(peerTrust)
    if (all.length > authIdsMax) return encodeAuthIds(pageOf(all, state.turn++))
    const list = encodeAuthIds(all)
    // A peer may claim any version: what is kept for them stays small.
    if (this.#lists.size >= listsMax) this.#lists.clear()
    this.#lists.set(peerTrust, list)
    return list
  }

  /** An empty list asks for the other's; at the rate of lists, so that peers answer. */
  #askFor(peer: Peer): void {
    const state = this.#states.get(peer)
    if (state === undefined || state.isAsking) return
    if (state.idsOut.take()) return peer.send(FRAME.authIds, encodeAuthIds([]))
    state.isAsking = true
    this.#later.after(state.idsOut.waitMs(), () => {
      state.isAsking = false
      this.#askFor(peer)
    })
  }

  /** Never cut off: it comes last, and it comes. */
  #othersWait({ serveSinceMs }: State): boolean {
    if (this.#hub.clock.steadyMs() >= serveSinceMs + servedLastMs) return false
    return [...this.#states].some(([peer, { serve }]) => {
      return serve.length > 0 && !peer.isBehind
    })
  }

  #serve(peer: Peer, state: State): void {
    if (state.cancelServe !== null) return
    while (state.serve.length > 0) {
      const isLast = peer.isBehind && this.#othersWait(state)
      if (isLast || !state.authOut.take()) {
        const waitMs = isLast ? againMs : state.authOut.waitMs()
        state.cancelServe = this.#hub.clock.after(waitMs, () => {
          state.cancelServe = null
          this.#serve(peer, state)
        })
        return
      }
      const id = state.serve.shift()
      const bytes = id === undefined ? null : this.#hub.authority.read(id)
      if (bytes !== null) peer.send(FRAME.auth, bytes)
    }
  }
}

/** Lists made and kept, one per trust version that peers stand on. */
const listsMax = 16

/** Whether we hold a statement, or signatures on one, that `theirs` does not list. */
function hasMore(own: readonly AuthId[], theirs: readonly AuthId[]): boolean {
  const sigsOf = new Map(theirs.map(({ id, sigs }) => [toHex(id), sigs]))
  return own.some(({ id, sigs }) => sigs > (sigsOf.get(toHex(id)) ?? 0))
}
